/**
 * Creates the parts of a member and connects them. Each part receives the parts that it calls, and callbacks for its events. Nothing here
 * decides anything, and nothing runs before `Member` starts it.
 */
import type { Credentials } from "../auth/index.js";
import { EMPTY_BYTES } from "../base/bytes.js";
import { LOOP_WRITE_ENTRIES_MAX } from "../base/limits.js";
import { bytesFromLatin1 } from "../base/text.js";
import type { Platform } from "../platform/index.js";
import type { ResponseHeader } from "../proto/generated/etcdserverpb/header.js";
import { ConfChangeType, type ConfChange } from "../proto/raft.js";
import { type AnswerBehaviour, ANSWERS, clusterBehaviour, isOlderVersion } from "../versions/index.js";
import { NONE } from "../raft/index.js";
import { Access } from "./access/access.js";
import { rootCaller } from "./tables/auth-applier.js";
import { LoggedAuthCalls } from "./access/auth-calls.js";
import { AppliedRequests } from "./tables/applied-requests.js";
import type { ApplierEvents } from "./tables/applier.js";
import type { BootHooks, Booted } from "./start/boot.js";
import { checkClusterVersion, checkDowngrade } from "./start/supported-versions.js";
import { ClusterRequests } from "./cluster/cluster-requests.js";
import { ClusterVersionMonitor } from "./cluster/cluster-version.js";
import { OwnVersion } from "./cluster/own-version.js";
import { CorruptionCheck } from "./maintenance/corruption-check.js";
import { CurrentTables } from "./tables/current-tables.js";
import { Abstention } from "./start/damaged-end.js";
import { KeyReads } from "./keys/key-reads.js";
import { KeyWrites } from "./keys/key-writes.js";
import { Leadership } from "./cluster/leadership.js";
import { MISSED_TICKS_MAX } from "./cluster/stale-leader-detector.js";
import { LeaseKeeper } from "./leases/lease-keeper.js";
import { LeaseRequests } from "./leases/lease-requests.js";
import { Lifecycle } from "./lifecycle.js";
import { LoggedRequests } from "./log/logged-requests.js";
import { MaintenanceRequests } from "./maintenance/maintenance-requests.js";
import type { Metrics } from "./metrics.js";
import { OpenStreams } from "./watches/open-streams.js";
import { requestTimeoutMs, type MemberOptions } from "./options.js";
import { PeerLinks } from "./peers/peer-links.js";
import { PeerMessages } from "./peers/peer-messages.js";
import type { PeerTransport } from "../membership/peer-transport.js";
import { Proposals } from "./log/proposals.js";
import { Publication } from "./cluster/publication.js";
import { LinearizableReads } from "./keys/linearizable-reads.js";
import { ReadyLoop } from "./log/ready-loop.js";
import { idBytes, RequestIds } from "./log/request-ids.js";
import { RequestTimes } from "./keys/request-times.js";
import { SlowRequests } from "./keys/slow-requests.js";
import { SnapshotExchange } from "./snapshots/snapshot-exchange.js";
import { SnapshotInstaller } from "./snapshots/snapshot-installer.js";
import { Snapshotter } from "./snapshots/snapshotter.js";
import { DiskStall } from "./stalls/disk-stall.js";
import { Handover } from "./stalls/handover.js";
import type { Tables } from "./tables/tables.js";
import { Ticks } from "./cluster/ticks.js";
import { timeoutError } from "./log/timeout-error.js";
import { WatchStreams } from "./watches/watch-streams.js";

/** The range end that means "all keys >= key". */
const FROM_KEY_ON = Uint8Array.of(0);
/** Passed to raft for a rejected configuration change: adds and removes no member. */
const NO_CHANGE: ConfChange = { id: 0n, type: ConfChangeType.addNode, nodeId: NONE, context: EMPTY_BYTES };

export interface PartsDependencies {
  readonly platform: Platform;
  readonly metrics: Metrics;
  readonly transport: PeerTransport | undefined;
  readonly credentials: Credentials;
  readonly options: MemberOptions;
  readonly booted: Booted;
  readonly bootHooks: BootHooks;
  readonly tables: Tables;
  /** The member must stop. */
  readonly onFailure: (error: unknown) => void;
  /** The member has published its attributes. */
  readonly onPublished: () => void;
}

export interface MemberParts {
  readonly lifecycle: Lifecycle;
  readonly own: OwnVersion;
  readonly current: CurrentTables;
  readonly leadership: Leadership;
  readonly abstention: Abstention;
  readonly stall: DiskStall;
  readonly ticks: Ticks;
  readonly links: PeerLinks;
  readonly messages: PeerMessages;
  readonly loop: ReadyLoop;
  readonly proposals: Proposals;
  readonly confirmations: LinearizableReads;
  readonly access: Access;
  readonly requests: LoggedRequests;
  readonly reads: KeyReads;
  readonly writes: KeyWrites;
  readonly leases: LeaseRequests;
  readonly cluster: ClusterRequests;
  readonly maintenance: MaintenanceRequests;
  readonly auth: LoggedAuthCalls;
  readonly leaseKeeper: LeaseKeeper;
  readonly versions: ClusterVersionMonitor;
  readonly publication: Publication;
  readonly corruption: CorruptionCheck;
  readonly watches: WatchStreams;
  readonly streams: OpenStreams;
  readonly exchange: SnapshotExchange;
  readonly snapshotter: Snapshotter;
  /** For the tables that exist when the member starts. */
  readonly onLeaseRevoked: (id: bigint) => void;
}

export function connectParts(d: PartsDependencies): MemberParts {
  const { platform, metrics, transport, credentials, options, booted, bootHooks, onFailure } = d;
  const { clock, log } = platform;
  const { node, storage, membership, wal, snapshots, snapshotData } = booted;
  const local = { memberId: booted.memberId, clusterId: booted.clusterId };
  const schedule = (): void => loop.schedule();

  const lifecycle = new Lifecycle();
  const own = new OwnVersion(options.emulate, membership, booted.version);
  const ids = new RequestIds(
    local.memberId,
    () => clock.wallNow(),
    storage.entries(storage.firstIndex(), storage.lastIndex() + 1, Infinity),
  );
  const answers = (): AnswerBehaviour => ANSWERS[own.version];
  const times = new RequestTimes({ clock, metrics, answers });
  const appliedRequests = new AppliedRequests(metrics);
  const slow = new SlowRequests({ clock, log, metrics }, options.slowApplyMs);
  const leadership = new Leadership({ memberId: local.memberId, clock, metrics, options });
  const abstention = new Abstention(
    {
      disk: platform.disk,
      layout: booted.layout,
      log,
      electionTicks: Math.floor(options.electionMs / options.heartbeatMs),
      preVote: options.preVote,
      term: node.basicStatus().term,
    },
    booted.damagedEnd,
  );
  const isFormerCluster = (): boolean => current.appliedIndex < booted.aloneAt;
  const stall = new DiskStall({ clock, log, options });
  const handover = new Handover({ log, options, node, leadership, stall });
  const links = new PeerLinks({ local, transport, clock, membership, abstention, stall, isFormerCluster });

  // ---- the tables, and the effects of entries on them --------------------------------------------------------------

  const applierEvents: ApplierEvents = {
    onOutcome: (id, outcome) => proposals.onOutcome(id, outcome),
    changeConfiguration: (change) => node.applyConfChange(change),
    dropConfiguration: () => node.applyConfChange(NO_CHANGE),
    onMembershipChanged: (change) => links.onMembershipChanged(change),
    onClusterVersion: (version, isNew) => {
      checkClusterVersion(options.dataDir, version);
      if (isNew) own.onClusterVersion(version, current.tables.backend);
      // etcd stops when it replays certain entries of another version. A snapshot lets it start after them.
      const before = membership.clusterVersion ?? version;
      const isUpgrade = isOlderVersion(before, version) && clusterBehaviour(version).snapshotsAtUpgrade;
      if (isUpgrade || isOlderVersion(version, before)) snapshotter.requestSnapshot();
      checkDowngrade(options.dataDir, membership.downgrade);
    },
    onTermBegun: (term) => {
      confirmations.onTermBegun();
      versions.onTermBegun(term);
    },
    onQuotaExceeded: () => maintenance.raiseNoSpace(),
    onLeaseGranted: (seconds) => {
      metrics.count("etcd_debugging_lease_granted_total");
      metrics.observe("etcd_debugging_lease_ttl_total", seconds);
    },
    onRemoved: () => ticks.onRemoved(),
  };
  const onLeaseRevoked = (id: bigint): void => {
    metrics.count("etcd_debugging_lease_revoked_total");
    leaseKeeper.onRevoked(id);
  };
  const current = new CurrentTables(
    {
      platform,
      options,
      booted,
      bootHooks,
      metrics,
      credentials,
      lifecycle,
      appliedRequests,
      applierEvents,
      answers,
      watches: () => watches,
      onDatabase: (backend) => own.onDatabase(backend),
      onLeaseRevoked,
    },
    d.tables,
  );
  const ticks = new Ticks({
    memberId: local.memberId,
    clock,
    log,
    metrics,
    options,
    node,
    storage,
    membership,
    current,
    leadership,
    abstention,
    links,
    wal,
    stall,
    handover,
  });

  // ---- proposals and reads -----------------------------------------------------------------------------------------

  const access = new Access(
    {
      tables: () => current.tables,
      tokens: credentials.tokens,
      answers,
      appliedIndex: () => current.appliedIndex,
      clock,
      log,
    },
    { timeoutMs: requestTimeoutMs(options), clientCertAuth: options.clientCertAuth },
  );
  const proposals = new Proposals(
    {
      node,
      hasLeader: () => leadership.hasLeader,
      now: () => clock.now(),
      schedule,
      timeoutError: (since) => timeoutError(since, options, leadership, cluster.view()),
      onFailed: (count) => metrics.count("etcd_server_proposals_failed_total", count),
    },
    requestTimeoutMs(options),
  );
  const confirmations = new LinearizableReads(
    {
      request: (context) => {
        node.readIndex(context);
        schedule();
      },
      nextContext: () => idBytes(ids.next()),
      now: () => clock.now(),
      later: (run) => void clock.yield().then(run).catch(onFailure),
      appliedIndex: () => current.appliedIndex,
      onLateAnswer: () => metrics.count("etcd_server_slow_read_indexes_total"),
      onFailed: () => metrics.count("etcd_server_read_indexes_failed_total"),
    },
    requestTimeoutMs(options),
  );
  const requests = new LoggedRequests({
    local,
    options,
    membership,
    lifecycle,
    current,
    access,
    ids,
    proposals,
    times,
  });
  const reads = new KeyReads({
    clock,
    lifecycle,
    current,
    access,
    reads: confirmations,
    stall,
    slow,
    times,
    requests,
    answers,
  });
  const maintenance = new MaintenanceRequests({
    local,
    clock,
    log,
    metrics,
    options,
    membership,
    own,
    lifecycle,
    leadership,
    stall,
    current,
    requests,
  });
  const refuseForQuota = (): Promise<never> => maintenance.refuseForQuota();
  const writes = new KeyWrites({ current, membership, access, requests, reads, refuseForQuota });
  const leases = new LeaseRequests({
    local,
    transport,
    clock,
    options,
    node,
    membership,
    lifecycle,
    leadership,
    current,
    access,
    reads,
    requests,
    ids,
    keeper: () => leaseKeeper,
    refuseForQuota,
  });
  const cluster = new ClusterRequests({
    local,
    transport,
    clock,
    log,
    metrics,
    options,
    node,
    membership,
    own,
    lifecycle,
    leadership,
    links,
    handover,
    reads,
    requests,
    proposals,
    ids,
    schedule,
  });
  const auth = new LoggedAuthCalls({
    tables: () => current.tables.auth,
    credentials,
    access,
    answers,
    linearizableRead: () => reads.linearizable(),
    request: async (fields, caller) => {
      const { response } = await requests.request(fields, caller);
      return requests.withHeader(response as { header: ResponseHeader | undefined });
    },
    log,
  });

  // ---- background tasks --------------------------------------------------------------------------------------------

  const leaseKeeper = new LeaseKeeper(
    {
      clock,
      log,
      metrics,
      leases: () => current.tables.leases,
      confirmLeadership: () => leases.confirmLeadership(),
      revoke: async (ID) => void (await requests.request({ leaseRevoke: { ID } }, rootCaller(current.tables.auth))),
      checkpoint: async (checkpoints) =>
        void (await requests.request({ leaseCheckpoint: { checkpoints: [...checkpoints] } })),
    },
    {
      extendMs: options.electionMs,
      pauseAfterMs: options.leasesPauseInStalls ? MISSED_TICKS_MAX * options.heartbeatMs : undefined,
      revocationsPerSecond: options.leaseRevocationsPerSecond,
      checkpoints: options.leaseCheckpoint,
      checkpointMs: options.leaseCheckpointMs,
    },
  );
  const versions = new ClusterVersionMonitor(
    {
      local,
      transport,
      clock,
      log,
      isLeader: () => leadership.isLeader,
      term: () => node.basicStatus().term,
      members: () => membership.members(),
      serverVersion: () => own.behaviour.release,
      isVersionChosen: options.emulate !== undefined,
      clusterVersion: () => membership.clusterVersion,
      downgrade: () => membership.downgrade,
      propose: (version) => requests.proposeMembershipUpdate({ kind: "version", version }),
      endDowngrade: (returnTo) => cluster.endDowngrade(returnTo),
    },
    options.downgradeCheckMs,
  );
  const attributes = { name: options.name, clientUrls: options.advertiseClientUrls };
  const publication = new Publication(
    {
      clock,
      log,
      ...local,
      attributes,
      propose: () => requests.proposeMembershipUpdate({ kind: "attributes", memberId: local.memberId, attributes }),
      isFollowing: () => leadership.hasLeader && !leadership.isLeader,
      electionMs: options.electionMs,
      isRunning: () => lifecycle.isRunning,
      onPublished: d.onPublished,
    },
    options.heartbeatMs,
  );
  const corruption = new CorruptionCheck({
    local,
    transport,
    log,
    members: () => membership.members(),
    hashKv: (revision) => maintenance.hashKv({ revision }),
    compactionHashes: () => current.tables.store.compactionHashes,
    linearizableRead: () => reads.linearizable(),
    behaviour: () => own.behaviour,
    raiseAlarm: (memberId) => maintenance.raiseCorrupt(memberId),
  });
  const watches = new WatchStreams({
    clock,
    random: platform.random,
    metrics,
    progressMs: options.watchProgressMs,
    limits: {
      deliveriesPerTurnMax: options.watchDeliveriesPerTurnMax,
      // oxlint-disable-next-line typescript/no-deprecated -- existing programs set it
      scanRowsMax: options.watchWalkRowsMax ?? options.watchScanRowsMax,
    },
    leaderLoss: leadership.loss,
    stall,
    mayWatch: ({ key, end }, context) =>
      access.mustRead(
        context,
        bytesFromLatin1(key),
        end === undefined ? EMPTY_BYTES : end === "" ? FROM_KEY_ON : bytesFromLatin1(end),
      ),
    onFailure,
  });
  watches.attach(current.tables.store);
  const streams = new OpenStreams(watches, leadership.loss);

  // ---- snapshots, and the ready loop -------------------------------------------------------------------------------

  const exchange = new SnapshotExchange({
    platform,
    snapshots,
    data: snapshotData,
    backend: () => current.tables.backend,
    applied: () => ({
      index: current.appliedIndex,
      term: current.appliedTerm,
      confState: current.confState,
      state: membership.state(),
    }),
    saveProgress: () => current.saveProgress(),
    peers: () => links.peers,
  });
  const snapshotter = new Snapshotter(
    {
      backend: () => current.tables.backend,
      snapshots,
      wal,
      storage,
      data: snapshotData,
      log,
      snapshotCount: () => options.snapshotCount ?? own.behaviour.snapshotCount,
      savedMessage: () => own.behaviour.snapshotSavedMessage,
      mayCompact: () => !exchange.isSending,
      onRequestedAgain: () => maybeSnapshot(),
    },
    options,
    current.appliedIndex,
  );
  if (booted.lacksSnapshotFile) snapshotter.requestSnapshot();
  snapshotter.dropEntriesUpTo(booted.forcedAt);
  const maybeSnapshot = (): void => {
    if (lifecycle.hasFailed || current.readsAllowed !== undefined) return;
    snapshotter.maybeSnapshot(
      {
        index: current.appliedIndex,
        confState: current.confState,
        state: () => membership.state(),
        saveProgress: () => current.saveProgress(),
      },
      onFailure,
    );
  };
  const installer = new SnapshotInstaller({
    current,
    snapshots,
    log,
    metrics,
    onInstalled: (index) => {
      snapshotter.onInstalled(index);
      links.sync();
      confirmations.onApplied();
      access.onApplied();
      publication.onSnapshotInstalled();
      if (membership.isRemoved(local.memberId)) ticks.onRemoved();
    },
  });
  /** Whether the save of these entries is all that pending requests wait for. */
  const isOnlyPendingWork = (entryCount: number): boolean =>
    entryCount <= LOOP_WRITE_ENTRIES_MAX && proposals.size <= entryCount && !confirmations.hasPending;
  const loop = new ReadyLoop(
    {
      memberId: local.memberId,
      node,
      storage,
      wal,
      snapshots,
      peers: links,
      clock,
      isAlone: (count) => options.syncOnLoop && isOnlyPendingWork(count),
    },
    {
      flushProposals: () => {
        ids.endTurn();
        proposals.flush();
      },
      onSoftState: ({ leader }) => {
        const isNew = leadership.onLeader(leader);
        if (!leadership.isLeader) links.catchUp.dropAll();
        leaseKeeper.onLeadership(leadership.isLeader);
        if (!isNew) return;
        confirmations.onLeaderChanged();
        proposals.retry();
      },
      onReadStates: (states) => confirmations.onReadStates(states),
      onHardState: ({ commit }) => current.onCommitted(commit),
      apply: (entry) => current.apply(entry),
      pauseBeforeApply: () => current.tables.backend.whenWritable(),
      onAppliedBatch: (entries, from, to, tookMs) => {
        appliedRequests.onTime(tookMs);
        slow.onApplied(entries, from, to, tookMs);
      },
      onApplied: () => {
        current.onCommitted(current.appliedIndex);
        if (ticks.maybeCampaignAlone()) schedule();
        confirmations.onApplied();
        access.onApplied();
        maybeSnapshot();
      },
      sendSnapshot: (message) => void exchange.send(message),
      beforeSnapshot: () => snapshotter.idle(),
      installSnapshot: (snapshot) => installer.install(snapshot),
      onFailure,
    },
  );
  const messages = new PeerMessages({
    dataDir: options.dataDir,
    node,
    log,
    membership,
    own,
    lifecycle,
    leadership,
    abstention,
    links,
    handover,
    exchange,
    access,
    leases,
    cluster,
    maintenance,
    schedule,
    onFailure,
  });

  return {
    lifecycle,
    own,
    current,
    leadership,
    abstention,
    stall,
    ticks,
    links,
    messages,
    access,
    proposals,
    confirmations,
    requests,
    reads,
    writes,
    maintenance,
    leases,
    cluster,
    auth,
    leaseKeeper,
    versions,
    publication,
    corruption,
    watches,
    streams,
    exchange,
    snapshotter,
    loop,
    onLeaseRevoked,
  };
}
