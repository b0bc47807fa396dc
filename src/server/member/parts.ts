/**
 * Creates the parts of a member and hands them each other. Nothing here decides anything, and nothing runs before `Member` starts it.
 *
 * Each part receives the parts that it calls. Two are also called by those parts, the tables and the Ready loop: they are created first and
 * connected last.
 */
import type { Credentials } from "../auth/index.js";
import type { Platform } from "../../base/platform/index.js";
import { Access } from "./access/access.js";
import { LoggedAuthCalls } from "./access/auth-calls.js";
import { AppliedRequests } from "./tables/applied-requests.js";
import type { BootHooks, Booted } from "./start/boot.js";
import { ClusterRequests } from "./cluster/cluster-requests.js";
import { ClusterVersionMonitor } from "./cluster/cluster-version.js";
import { Steering } from "./cluster/steering.js";
import { OwnVersion } from "./cluster/own-version.js";
import { CorruptionCheck } from "./maintenance/corruption-check.js";
import { CurrentTables } from "./tables/current-tables.js";
import { Abstention } from "./start/damaged-end.js";
import { KeyReads } from "./keys/key-reads.js";
import { KeyWrites } from "./keys/key-writes.js";
import { Leadership } from "./cluster/leadership.js";
import { LeaseKeeper, leaseKeeperOptions } from "./leases/lease-keeper.js";
import { LeaseRequests } from "./leases/lease-requests.js";
import { type FailureHandler, Lifecycle } from "./lifecycle.js";
import { LoggedRequests } from "./log/logged-requests.js";
import { MaintenanceRequests } from "./maintenance/maintenance-requests.js";
import { Space } from "./maintenance/space.js";
import type { Metrics } from "./metrics.js";
import { OpenStreams } from "./watches/open-streams.js";
import { requestTimeoutMs, type MemberOptions } from "./options.js";
import { PeerLinks } from "./peers/peer-links.js";
import { PeerMessages } from "./peers/peer-messages.js";
import type { PeerTransport } from "../../storage/membership/peer-transport.js";
import { Proposals } from "./log/proposals.js";
import { Publication } from "./cluster/publication.js";
import { LinearizableReads } from "./keys/linearizable-reads.js";
import { ReadyLoop } from "./log/ready-loop.js";
import { RequestIds } from "./log/request-ids.js";
import { RequestTimes } from "./keys/request-times.js";
import { SlowRequests } from "./keys/slow-requests.js";
import { SnapshotExchange } from "./snapshots/snapshot-exchange.js";
import { SnapshotInstaller } from "./snapshots/snapshot-installer.js";
import { Snapshotter } from "./snapshots/snapshotter.js";
import { DiskStall } from "./stalls/disk-stall.js";
import { Handover } from "./stalls/handover.js";
import type { Tables } from "./tables/tables.js";
import { Ticks } from "./cluster/ticks.js";
import { RequestTimeouts } from "./log/request-timeouts.js";
import { WatchStreams } from "./watches/watch-streams.js";
import { LeaderChanges } from "./cluster/leader-changes.js";
import { LeaseConsensus } from "./leases/lease-consensus.js";
import { EntryEffects } from "./log/entry-effects.js";

export interface PartsDependencies {
  readonly platform: Platform;
  readonly metrics: Metrics;
  readonly transport: PeerTransport | undefined;
  readonly credentials: Credentials;
  readonly options: MemberOptions;
  readonly booted: Booted;
  readonly bootHooks: BootHooks;
  readonly tables: Tables;
  readonly member: FailureHandler;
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
  readonly steering: Steering;
  readonly space: Space;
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
}

export function connectParts(d: PartsDependencies): MemberParts {
  const { platform, metrics, transport, credentials, options, booted, bootHooks, member } = d;
  const { clock, log } = platform;
  const { node, storage, membership, wal, snapshots, snapshotData: data, memberId, clusterId, aloneAt } = booted;
  const { dataDir } = options;
  const local = { memberId, clusterId };
  const timeoutMs = requestTimeoutMs(options);

  // ---- the member's state and its tables ---------------------------------------------------------------------------

  const lifecycle = new Lifecycle();
  const own = new OwnVersion(options.emulate, membership, booted.version);
  const ids = new RequestIds(memberId, clock, storage.entries(storage.firstIndex(), storage.lastIndex() + 1, Infinity));
  const times = new RequestTimes({ clock, metrics, own });
  const appliedRequests = new AppliedRequests(metrics);
  const slow = new SlowRequests({ clock, log, metrics }, options.slowApplyMs);
  const leadership = new Leadership({ memberId, clock, metrics, options });
  const current = new CurrentTables(
    { platform, options, booted, bootHooks, metrics, credentials, lifecycle, appliedRequests, own },
    d.tables,
  );

  // ---- raft and the other members ----------------------------------------------------------------------------------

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
  const stall = new DiskStall({ clock, log, options });
  const handover = new Handover({ log, options, node, leadership, stall });
  const links = new PeerLinks({ local, transport, clock, membership, abstention, stall, current, aloneAt });
  const ticks = new Ticks({
    memberId,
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
  const loop = new ReadyLoop({ memberId, node, storage, wal, snapshots, links, clock, options, member });
  const timeouts = new RequestTimeouts({ options, leadership, links });
  const proposals = new Proposals({ node, clock, metrics, leadership, loop, timeouts });
  const confirmations = new LinearizableReads({ node, loop, ids, current, clock, metrics, member }, timeoutMs);

  // ---- requests ----------------------------------------------------------------------------------------------------

  const access = new Access(
    { current, tokens: credentials.tokens, own, confirmations, clock, log },
    { timeoutMs, clientCertAuth: options.clientCertAuth },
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
  const reads = new KeyReads({ clock, lifecycle, current, access, confirmations, stall, slow, times, requests, own });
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
  const writes = new KeyWrites({ current, membership, access, requests, reads, maintenance });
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
    loop,
  });
  const steering = new Steering({
    clock,
    node,
    storage,
    membership,
    lifecycle,
    leadership,
    current,
    links,
    handover,
    reads,
    proposals,
    ids,
    loop,
  });
  const auth = new LoggedAuthCalls({ current, credentials, access, own, reads, requests, log });

  // ---- leases and watches ------------------------------------------------------------------------------------------

  const consensus = new LeaseConsensus({ leadership, current, reads, requests });
  const leaseKeeper = new LeaseKeeper({ clock, log, metrics, current, consensus }, leaseKeeperOptions(options));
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
    requests,
    ids,
    keeper: leaseKeeper,
    consensus,
    maintenance,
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
    access,
    member,
  });
  const streams = new OpenStreams(watches, leadership.loss);
  const space = new Space({ current, requests, proposals, watches });

  // ---- background tasks and snapshots ------------------------------------------------------------------------------

  const isVersionChosen = options.emulate !== undefined;
  const versions = new ClusterVersionMonitor(
    { local, transport, clock, log, node, membership, leadership, own, isVersionChosen, requests, cluster },
    options.downgradeCheckMs,
  );
  const publication = new Publication({ clock, log, local, options, lifecycle, leadership, requests });
  const corruption = new CorruptionCheck({ local, transport, log, membership, own, current, reads, maintenance });
  const exchange = new SnapshotExchange({ platform, snapshots, data, membership, current, links, steering });
  const snapshotter = new Snapshotter(
    { snapshots, wal, storage, data, log, membership, own, lifecycle, current, exchange, member },
    options,
    booted,
  );
  const installer = new SnapshotInstaller({
    current,
    snapshots,
    log,
    metrics,
    membership,
    snapshotter,
    links,
    confirmations,
    access,
    publication,
    ticks,
  });

  // ---- what messages, leaders and entries cause --------------------------------------------------------------------

  const messages = new PeerMessages({
    dataDir,
    node,
    log,
    membership,
    own,
    lifecycle,
    leadership,
    abstention,
    links,
    handover,
    steering,
    exchange,
    access,
    leases,
    cluster,
    maintenance,
    loop,
    member,
  });
  const leaderChanges = new LeaderChanges({ leadership, links, leaseKeeper, confirmations, proposals });
  const effects = new EntryEffects({
    dataDir,
    metrics,
    node,
    membership,
    own,
    current,
    links,
    ticks,
    confirmations,
    maintenance,
    leaseKeeper,
    versions,
    snapshotter,
  });
  current.connect({ outcomes: proposals, effects, watches });
  loop.connect({
    ids,
    proposals,
    confirmations,
    leaderChanges,
    current,
    access,
    ticks,
    appliedRequests,
    slow,
    snapshotter,
    exchange,
    installer,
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
    steering,
    space,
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
  };
}
