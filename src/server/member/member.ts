/**
 * One running member: raft, its log and its state machine, without the network ports. It is the
 * counterpart of etcd's `EtcdServer`.
 *
 * `Member` itself only starts the member, drives its ticks, and ends it. All other work is done by
 * its parts, which `parts.ts` creates. `Member` exposes the parts that serve calls, such as
 * `member.writes`.
 *
 * A member ends in one of two ways:
 *
 * - `stop` is graceful. Requests are rejected, the writes to the disk that are in flight are
 *   completed, and `db` is committed.
 * - `fail` follows a failed sync or a violated invariant. The state in memory can no longer be
 *   trusted, so nothing more is acknowledged or applied, and `db` is not committed again. Pending
 *   requests are rejected, and `onFailure` is called once. The process should then exit; the next
 *   start recovers from the disk.
 */
import { CodedError, describeError } from "../../base/errors.ts";
import { PURGE_INTERVAL_MS } from "../../base/limits.ts";
import type { Timer } from "../../base/platform/clock.ts";
import type { Platform } from "../../base/platform/platform.ts";
import type { WorkMemory } from "../../base/platform/work-memory.ts";
import { SWITCH_WARNINGS } from "../../base/versions/switch-warnings.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import type { PeerTransport } from "../../storage/membership/peer-transport.ts";
import type { Credentials } from "../auth/credentials.ts";
import type { Access } from "./access/access.ts";
import type { LoggedAuthCalls } from "./access/auth-calls.ts";
import { InitialAuth } from "./access/initial-auth.ts";
import { clearLostAuth, rejectLostAuth } from "./access/lost-auth.ts";
import { withoutPasswords } from "./access/without-passwords.ts";
import type { ClusterRequests } from "./cluster/cluster-requests.ts";
import type { Leadership } from "./cluster/leadership.ts";
import type { OwnVersion } from "./cluster/own-version.ts";
import type { ClusterView } from "./cluster/reconfiguration.ts";
import type { Steering } from "./cluster/steering.ts";
import { MemberError, RequestError } from "./errors.ts";
import type { Recording } from "./incidents/recorder.ts";
import { AutoCompactor } from "./keys/auto-compaction.ts";
import type { KeyReads } from "./keys/key-reads.ts";
import type { KeyWrites } from "./keys/key-writes.ts";
import type { LeaseRequests } from "./leases/lease-requests.ts";
import type { FailureHandler } from "./lifecycle.ts";
import type { LoggedRequests } from "./log/logged-requests.ts";
import type { MaintenanceRequests } from "./maintenance/maintenance-requests.ts";
import type { Space } from "./maintenance/space.ts";
import { stateMetrics } from "./maintenance/state-metrics.ts";
import type { StoredFiles } from "./maintenance/stored-files.ts";
import type { StoredLog } from "./maintenance/stored-log.ts";
import { noMetrics, type Metrics } from "./metrics.ts";
import { type MemberObservation, observeMember, stateForMetrics } from "./observation.ts";
import type { MemberOptions } from "./options.ts";
import { createParts, type MemberContext, type MemberParts } from "./parts.ts";
import type { PrefixQuotas } from "./quotas/prefix-quotas.ts";
import type { MemberServices } from "./services.ts";
import {
  type CallerBootHooks,
  prepareBoot,
  type StartControl,
  WAITING_ELECTIONS,
} from "./start-hooks.ts";
import { boot } from "./start/boot.ts";
import type { Booted } from "./start/booted.ts";
import { defragmentAtBoot } from "./start/defragment-at-boot.ts";
import { adviseDoctor } from "./start/doctor-advice.ts";
import { checkPeerReleases, hasServedBefore } from "./start/peer-releases.ts";
import type { Tables } from "./tables/tables.ts";
import type { OpenStreams } from "./watches/open-streams.ts";
import type { WatchStreams } from "./watches/watch-streams.ts";

/** How long the report of a failure waits for the event log to be written. */
const FAILURE_RECORD_MS_MAX = 5_000;

export interface MemberDependencies {
  readonly platform: Platform;
  /** By default, metrics are discarded. */
  readonly metrics?: Metrics;
  /** Connects to the other members. Omit it for a cluster of one that no other member joins. */
  readonly peers?: PeerTransport;
  /** Hashes passwords and issues tokens. The default has etcd's simple tokens, and no passwords. */
  readonly credentials?: Credentials;
  /** Where the member records its events. Without it, no events are recorded. */
  readonly recording?: Recording | undefined;
}

/** All hooks of the caller of `Member.start`. */
export interface MemberHooks extends StartControl, CallerBootHooks {
  /**
   * Called when the data directory has been read, before the member starts raft or connects to its
   * peers. A rejection ends the start.
   */
  readonly onBooted?: (member: Member) => Promise<void>;
  /** Called once if the member fails. The member must then be discarded. */
  readonly onFailure: (error: unknown) => void;
}

/** A member of a cluster. `Member.start` creates it, and `stop` releases its files. */
export class Member implements MemberServices, FailureHandler {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly name: string;
  readonly limits: { readonly requestBytesMax: number; readonly txnOperationsMax: number };

  // The parts that the API calls. `MemberServices` lists the methods that it may use.
  readonly memory: WorkMemory | undefined;
  readonly reads: KeyReads;
  readonly writes: KeyWrites;
  readonly quotas: PrefixQuotas | undefined;
  readonly leases: LeaseRequests;
  readonly watches: WatchStreams;
  readonly streams: OpenStreams;
  readonly cluster: ClusterRequests;
  readonly maintenance: MaintenanceRequests;
  readonly auth: LoggedAuthCalls;
  readonly access: Access;
  readonly requests: LoggedRequests;
  readonly leadership: Leadership;
  readonly ownVersion: OwnVersion;

  // The parts for the modules above the member, such as autopilot and the backup.
  readonly steering: Steering;
  readonly space: Space;
  readonly files: StoredFiles;
  readonly log: StoredLog;

  readonly #context: MemberContext;
  readonly #hooks: MemberHooks;
  readonly #parts: MemberParts;

  /** The timers of the ticks and of the periodic checks. Empty until `#startRaft`. */
  readonly #timers: Timer[] = [];
  /** Created by `#startRaft`, because its constructor sets a timer. */
  #autoCompactor: AutoCompactor | undefined;
  /** Ends the latest wait of the start. See `#waitForCluster`. */
  #endWait: (() => void) | undefined;
  /** The result of the first call of `stop`. */
  #stopped: Promise<void> | undefined;

  /**
   * Starts a member, like etcd's `NewServer` and `Start`. Unlike those, it also waits until the
   * member has published its attributes to the cluster, which needs a majority of the members. The
   * member that it returns is ready to serve.
   *
   * @throws MemberError, or an error of the module that failed. All files are then closed again.
   */
  static async start(
    dependencies: MemberDependencies,
    options: MemberOptions,
    hooks: MemberHooks,
  ): Promise<Member> {
    const { metrics = noMetrics, platform, peers: transport, recording } = dependencies;
    const credentials = dependencies.credentials ?? withoutPasswords(platform);

    // `db` can fail in the background before there is a member. The caller is then told directly.
    let reportFailure = hooks.onFailure;
    const onBackendFailure = (error: Error): void => reportFailure(error);
    const preparedBoot = prepareBoot(
      { platform, options, metrics, credentials, onBackendFailure },
      hooks,
    );
    const { bootHooks } = preparedBoot;

    // 1. Open the data directory, or create it.
    let booted: Booted | undefined;
    try {
      booted = await boot(platform, transport, options, bootHooks);
      await defragmentAtBoot(booted.backend, options, platform);
    } catch (error) {
      // The first failure is the cause, so a failure to close must not replace it.
      await booted?.wal.close().catch(() => undefined);
      await booted?.backend.close().catch(() => undefined);
      await transport?.close().catch(() => undefined);
      adviseDoctor(error, options);
      throw error;
    }

    // 2. Create the parts.
    const context = {
      platform,
      options,
      metrics,
      transport,
      credentials,
      recording,
      booted,
      bootHooks,
    };
    const member = new Member(context, preparedBoot.openedTables(), hooks);
    reportFailure = (error) => member.fail(error);

    // 3. Start them, and wait for the cluster.
    try {
      await member.#becomeReady();
    } catch (error) {
      // Here, too, the first failure is the one to report.
      await member.stop().catch(() => undefined);
      throw error;
    }
    return member;
  }

  private constructor(context: MemberContext, tables: Tables, hooks: MemberHooks) {
    const { booted, options } = context;
    const parts = createParts(context, tables, this);
    this.#context = context;
    this.#hooks = hooks;
    this.#parts = parts;

    this.memberId = booted.memberId;
    this.clusterId = booted.clusterId;
    this.name = options.name;
    this.limits = {
      requestBytesMax: options.requestBytesMax,
      txnOperationsMax: options.txnOperationsMax,
    };

    this.memory = parts.workMemory;
    this.reads = parts.keyReads;
    this.writes = parts.keyWrites;
    this.quotas = parts.prefixQuotas;
    this.leases = parts.leaseRequests;
    this.watches = parts.watchStreams;
    this.streams = parts.openStreams;
    this.cluster = parts.clusterRequests;
    this.maintenance = parts.maintenanceRequests;
    this.auth = parts.authCalls;
    this.access = parts.access;
    this.requests = parts.loggedRequests;
    this.leadership = parts.leadership;
    this.ownVersion = parts.ownVersion;

    this.steering = parts.steering;
    this.space = parts.space;
    this.files = parts.storedFiles;
    this.log = parts.storedLog;
  }

  /** Returns the member's state at this instant. */
  observe(): MemberObservation {
    return observeMember(this.#context.booted, this.#parts);
  }

  /** Returns the members of the cluster, and which of them are connected to this member. */
  clusterView(): ClusterView {
    return this.#parts.peerLinks.view();
  }

  // ---- The start ----

  /** Takes a member whose files are open to the point at which it may serve clients. */
  async #becomeReady(): Promise<void> {
    const { options, booted } = this.#context;
    const { currentTables, prefixQuotas, corruptionCheck, recorder } = this.#parts;
    const { ticks, readyLoop, publication } = this.#parts;
    const hooks = this.#hooks;

    this.#logStart();
    this.ownVersion.onDatabase(currentTables.tables.backend);
    this.#registerMetrics();

    // 1. Do the checks and preparations that must precede raft. No entry has been applied yet, so
    //    etcd can still take the directory back if the releases of the peers are rejected.
    const isAuthDecided =
      hooks.initialRootPassword !== undefined || options.acceptLostAuth === true;
    if (!isAuthDecided) rejectLostAuth(currentTables.tables);
    await hooks.onBooted?.(this);
    const checksReleases = await this.#mustCheckReleases();
    if (checksReleases && booted.kind === "restart") await this.#checkPeerReleases();
    if (prefixQuotas !== undefined) await prefixQuotas.start();
    if (options.initialCorruptCheck) await corruptionCheck.checkAtStart();
    if (recorder !== undefined) await recorder.start();

    // 2. Run raft, and wait until this member has applied the entry that publishes its attributes.
    this.#startRaft();
    const waitEnded = this.#waitForCluster();
    ticks.maybeCampaignAlone();
    readyLoop.schedule();
    publication.begin(() => this.#endWait?.());
    await waitEnded;
    this.#throwIfStartHasEnded();

    // 3. Do what depends on the state of the cluster, which is known only now.
    if (checksReleases) await this.#checkPeerReleases();
    this.#warnOfV2Keys();
    if (hooks.initialRootPassword !== undefined) await this.#setUpAuth(hooks.initialRootPassword);
    await currentTables.read(clearLostAuth);
    recorder?.onServing();
  }

  #logStart(): void {
    const { platform, booted } = this.#context;
    platform.log.info("starting etcd server", {
      "local-member-id": memberIdText(this.memberId),
      "local-server-version": this.ownVersion.report().server,
      "cluster-id": memberIdText(this.clusterId),
      "cluster-version": booted.membership.clusterVersion ?? "to_be_decided",
    });
  }

  /** Sets the constant metrics, and has each scrape refresh the metrics that mirror the state. */
  #registerMetrics(): void {
    const { metrics, booted } = this.#context;
    metrics.set("etcd_server_id", 1, { server_id: memberIdText(this.memberId) });
    metrics.set("etcd_server_quota_backend_bytes", this.#parts.currentTables.quotaBytes ?? 0);

    const refreshState = stateMetrics(metrics, () => {
      const hasRaftStarted = this.#timers.length > 0;
      return stateForMetrics(booted, this.#parts, hasRaftStarted);
    });
    metrics.beforeScrape(() => {
      refreshState();
      for (const code of this.#hooks.settingWarnings?.() ?? []) {
        metrics.set("walnut_switch_warning", 1, { code });
      }
    });
  }

  /**
   * Whether this start checks the etcd releases of the peers, which only a first start does. A
   * member without a record of events, as in a simulation, cannot tell its first start from later
   * starts, and never checks.
   */
  async #mustCheckReleases(): Promise<boolean> {
    const { platform, options, booted, recording } = this.#context;
    if (options.allowEtcdDifferences === true || recording === undefined) return false;
    return !(await hasServedBefore(platform.disk, booted.layout));
  }

  #checkPeerReleases(): Promise<void> {
    const { clock } = this.#context.platform;
    const { memberId, membership } = this.#context.booted;
    const { transport } = this.#context;
    const { steering, currentTables } = this.#parts;
    return checkPeerReleases({ memberId, clock, transport, membership, steering, currentTables });
  }

  /** Connects to the peers, and starts the ticks and the periodic tasks. */
  #startRaft(): void {
    const { platform, options, booted } = this.#context;
    const { peerLinks, peerMessages, ticks, snapshotter } = this.#parts;
    const { currentTables, leadership, loggedRequests } = this.#parts;
    const { clock, log } = platform;

    peerLinks.connect(peerMessages, booted.joined);
    if (options.initialElectionTickAdvance) ticks.advanceAtStart();

    this.#timers.push(
      clock.every(options.heartbeatMs, () => this.#tick()),
      clock.every(PURGE_INTERVAL_MS, () => snapshotter.purger.onTimer()),
    );
    if (options.corruptCheckMs > 0) {
      this.#timers.push(clock.every(options.corruptCheckMs, () => this.#checkCorruption()));
    }
    if (options.compactHashCheckMs > 0) {
      this.#timers.push(clock.every(options.compactHashCheckMs, () => this.#checkCompactions()));
    }
    if (options.autoCompaction !== undefined) {
      this.#autoCompactor = new AutoCompactor(
        { clock, log, currentTables, leadership, loggedRequests },
        options.autoCompaction,
      );
    }
  }

  /**
   * Begins a wait of the start, and calls the hook `onWaiting` at intervals while it lasts. The
   * promise resolves when the awaited work calls `#endWait`, when the member fails, or when the
   * caller cancels the start. `#throwIfStartHasEnded` tells these cases apart.
   */
  #waitForCluster(): Promise<void> {
    const { platform, options } = this.#context;
    const { signal, onWaiting } = this.#hooks;

    let reportTimer: Timer | undefined;
    if (onWaiting !== undefined) {
      const intervalMs = WAITING_ELECTIONS * options.electionMs;
      reportTimer = platform.clock.every(intervalMs, () => onWaiting(this.clusterView()));
    }

    const { promise, resolve } = Promise.withResolvers<void>();
    const endWait = (): void => {
      reportTimer?.cancel();
      signal?.removeEventListener("abort", endWait);
      resolve();
    };
    this.#endWait = endWait;
    signal?.addEventListener("abort", endWait);
    if (signal?.aborted === true) endWait();
    return promise;
  }

  /** Throws if the member has failed, or if the caller has canceled the start. */
  #throwIfStartHasEnded(): void {
    const { lifecycle } = this.#parts;
    if (lifecycle.hasFailed) throw lifecycle.failure;
    this.#hooks.signal?.throwIfAborted();
  }

  /** Warns if the v2 store has keys of clients. */
  #warnOfV2Keys(): void {
    const { booted, platform, metrics } = this.#context;
    if (booted.snapshotData.v2Paths().length === 0) return;
    const { message, advice } = SWITCH_WARNINGS["v2-keys"];
    platform.log.warn(message, { advice });
    metrics.set("walnut_switch_warning", 1, { code: "v2-keys" });
  }

  /** Enables authentication with this password for root, if the cluster has never had it. */
  async #setUpAuth(rootPassword: string): Promise<void> {
    const { platform, credentials, options } = this.#context;
    const { currentTables, keyReads, loggedRequests, lifecycle } = this.#parts;
    const { clock, log } = platform;

    const waitEnded = this.#waitForCluster();
    const setup = new InitialAuth(
      {
        clock,
        log,
        hasher: credentials.hasher,
        lifecycle,
        currentTables,
        loggedRequests,
        keyReads,
      },
      { rootPassword, retryMs: options.heartbeatMs },
    ).run();
    const endWait = (): void => this.#endWait?.();
    setup.then(endWait, endWait);
    await waitEnded;

    // If this throws, the setup may still be running. The `stop` that follows ends it.
    this.#throwIfStartHasEnded();
    await setup;
  }

  // ---- Periodic work ----

  /** Runs once per heartbeat interval. It advances raft's clock, and the parts that count ticks. */
  #tick(): void {
    const parts = this.#parts;
    if (!parts.lifecycle.isRunning) return;

    parts.ticks.onTick();
    parts.peerMessages.onTick();
    parts.recorder?.onTick();
    parts.leaderReach.onTick();
    parts.leaseExpirer.onTick(parts.diskStall.isStalled);
    parts.proposals.onTick();
    parts.linearizableReads.onTick(parts.diskStall.isStalled);
    parts.access.onTick();
    parts.snapshotExchange.ownDatabase.onTick();
    parts.readyLoop.schedule();

    if (parts.ticks.mustStop()) {
      const message = "the member has been permanently removed from the cluster";
      this.fail(new MemberError("MEMBER_REMOVED", message));
    }
  }

  /** On the leader, compares the hash of the keys with the hashes of the other members. */
  #checkCorruption(): void {
    const { lifecycle, leadership, corruptionCheck } = this.#parts;
    if (!lifecycle.isRunning || !leadership.isLeader) return;
    corruptionCheck.check().catch((error: unknown) => {
      this.#context.platform.log.warn("failed to check hash KV", { error: describeError(error) });
    });
  }

  /** On the leader, compares the hashes of past compactions with those of the other members. */
  #checkCompactions(): void {
    const { lifecycle, leadership, corruptionCheck } = this.#parts;
    if (!lifecycle.isRunning || !leadership.isLeader) return;
    corruptionCheck.checkCompactions().catch((error: unknown) => {
      this.#context.platform.log.warn("failed to check the hashes of compactions", {
        error: describeError(error),
      });
    });
  }

  // ---- The end ----

  /**
   * Transfers the leadership to another voter, if this member leads. Call it before a stop, so that
   * the cluster does not have to wait for an election timeout.
   */
  async resign(): Promise<void> {
    const { lifecycle, leadership, ticks, clusterRequests } = this.#parts;
    const canTransfer = lifecycle.isRunning && leadership.isLeader && !ticks.isOnlyVoter;
    if (canTransfer) await clusterRequests.resign();
  }

  /**
   * Ends all open streams, which otherwise never end. Call it before stopping the servers that wait
   * for their streams.
   */
  endStreams(): void {
    this.streams.end(new RequestError("SERVER_STOPPED", "the member is stopping"));
  }

  /** Whether `stop` has been called. The stop need not have finished. */
  get isStopped(): boolean {
    return this.#stopped !== undefined;
  }

  /**
   * Stops the member gracefully and closes its files, like etcd's `EtcdServer.Stop`. After a
   * failure it only closes the files. A second call waits for the first call.
   */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    const { lifecycle, currentTables, peerLinks, readyLoop, recorder } = this.#parts;
    const { snapshotter, snapshotExchange, prefixQuotas } = this.#parts;

    // 1. Hand the leadership over while the member still works, and then reject all requests.
    await this.resign();
    const { hasFailed } = lifecycle;
    lifecycle.stop();
    this.#endTasksAndRequests("the member is stopping");
    recorder?.onEnd();

    // 2. Wait for everything that still uses the files.
    await peerLinks.stop();
    await readyLoop.stop();
    peerLinks.catchUp.dropAll();
    await snapshotter.stop();
    await snapshotExchange.ownDatabase.stop();
    if (prefixQuotas !== undefined) await prefixQuotas.stop();
    await currentTables.tables.store.close();

    // 3. Save the consistent index, even if the last entries have changed nothing in `db`. A login
    //    is such an entry: the next start would apply it again, and revive its token.
    const { backend } = currentTables.tables;
    const mayWrite = !hasFailed && backend.failed === undefined;
    if (mayWrite) currentTables.saveProgress();

    // 4. Close both the WAL and `db`, even if one of them fails. After a failure of the member,
    //    their errors are not reported, and `db` commits nothing. The WAL still syncs the records
    //    that it has, unless one of its own writes has failed.
    const results = await Promise.allSettled([this.#context.booted.wal.close(), backend.close()]);
    await Promise.all([recorder?.close(), this.#closeOutcomes()]);
    for (const result of results) {
      if (result.status === "rejected" && !hasFailed) throw result.reason;
    }
  }

  /**
   * Ends the member at once because of an error, and reports the error to the hook `onFailure`.
   * Only the first call has an effect. The files stay open until `stop`.
   */
  fail(error: unknown): void {
    const { lifecycle, currentTables, readyLoop } = this.#parts;
    const isFirstFailure = lifecycle.fail(error);
    if (!isFirstFailure) return;

    this.#context.platform.log.error(
      "the member has failed and stops; no further request is acknowledged",
      {
        error: describeError(error),
        ...(error instanceof CodedError ? { code: error.code } : {}),
      },
    );
    this.#endTasksAndRequests("the member has failed");

    // An entry may be half applied, so the open transaction of `db` must never be committed. The
    // next start applies its entries again.
    currentTables.tables.backend.abandon();
    void readyLoop.stop();
    this.#endWait?.();
    void this.#reportFailure(error);
  }

  /**
   * Records the failure in the event log, and then calls `onFailure`. That hook may end the
   * process, and without the record, the next start would report a crash.
   */
  async #reportFailure(error: unknown): Promise<void> {
    const { recorder } = this.#parts;
    if (recorder !== undefined) {
      recorder.onEnd(error);
      await recorder.close(FAILURE_RECORD_MS_MAX);
      await this.#closeOutcomes();
    }
    this.#hooks.onFailure(error);
  }

  async #closeOutcomes(): Promise<void> {
    const { outcomeWriter } = this.#parts;
    await outcomeWriter.close();
    if (outcomeWriter.isHung) this.#context.recording?.onWriteHangs?.(outcomeWriter);
  }

  /**
   * Stops the timers and background tasks, and rejects every waiting request and open stream.
   *
   * @param reason the message of the `SERVER_STOPPED` error that the callers get
   */
  #endTasksAndRequests(reason: string): void {
    const parts = this.#parts;
    for (const timer of this.#timers) timer.cancel();
    parts.earlyElection.stop();
    parts.clusterVersionMonitor.stop();
    this.#autoCompactor?.stop();
    void parts.prefixQuotas?.stop();
    parts.peerLinks.catchUp.dropAll();
    parts.peerLinks.loader.stop();
    // `stop` waits for a snapshot that is being installed, so let that run at full speed.
    parts.tablesUpdater.endPauses();
    parts.leaseExpirer.stop();

    const error = new RequestError("SERVER_STOPPED", reason);
    parts.openStreams.end(error);
    parts.proposals.close(error);
    parts.linearizableReads.close(error);
    parts.access.close();
  }
}
