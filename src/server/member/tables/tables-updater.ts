/**
 * Brings a member's tables up to date with the log. It does so in one of two ways: it applies a
 * committed entry, or it replaces the tables with those of a snapshot from the leader.
 *
 * The other parts of the member see the result in `CurrentTables`. Many of them read the tables and
 * also react to their changes. So they are created after `CurrentTables`, and before this class,
 * which calls them.
 */
import { SNAPSHOT_PAUSES_MS_MAX } from "../../../base/limits.ts";
import { PausingClock } from "../../../base/platform/pausing-clock.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import type { Entry, Snapshot } from "../../../base/proto/raft.ts";
import { urgently } from "../../../storage/bolt/page-miss.ts";
import { loadProgress, type Progress } from "../../../storage/data-directory/progress.ts";
import type { Backend } from "../../../storage/mvcc/backend/backend.ts";
import type { OutcomeWriter } from "../../../storage/outcomes/writer.ts";
import type { Credentials } from "../../auth/credentials.ts";
import type { OwnVersion } from "../cluster/own-version.ts";
import { MemberError } from "../errors.ts";
import type { Lifecycle } from "../lifecycle.ts";
import type { Metrics } from "../metrics.ts";
import type { MemberOptions } from "../options.ts";
import type { BootHooks, Booted } from "../start/booted.ts";
import { adoptDatabase, openBackend } from "../start/steps/database-file.ts";
import { recordCompaction } from "../start/storage-timings.ts";
import { checkClusterVersion, checkDowngrade } from "../start/supported-versions.ts";
import type { WatchStreams } from "../watches/watch-streams.ts";
import { AppliedProgress } from "./applied-progress.ts";
import type { AppliedRequests } from "./applied-requests.ts";
import type { ApplierEvents } from "./applier-contract.ts";
import { Applier } from "./applier.ts";
import { AuthApplier } from "./auth-applier.ts";
import type { CurrentTables } from "./current-tables.ts";
import { EntryRun } from "./entry-run.ts";
import type { OutcomeReceiver } from "./outcome.ts";
import { openTables } from "./tables.ts";

export interface TablesUpdaterDependencies {
  readonly platform: Platform;
  readonly options: MemberOptions;
  readonly booted: Booted;
  readonly bootHooks: BootHooks;
  readonly metrics: Metrics;
  readonly credentials: Credentials;
  readonly lifecycle: Lifecycle;
  readonly ownVersion: OwnVersion;
  readonly currentTables: CurrentTables;
  readonly appliedRequests: AppliedRequests;

  // These parts react to changes of the tables.
  readonly proposals: OutcomeReceiver;
  readonly outcomeWriter: OutcomeWriter;
  readonly entryEffects: ApplierEvents;
  readonly watchStreams: Pick<WatchStreams, "attach" | "detach" | "reviewPermissions">;
}

/** Changes the current tables. The Ready loop calls it for one entry or snapshot at a time. */
export class TablesUpdater {
  readonly #dependencies: TablesUpdaterDependencies;
  /** The applier for the current tables. It is replaced together with them. */
  #applier: Applier;
  /**
   * The clock with which the tables of the last snapshot were opened. It slows their restore down
   * with pauses, so that other processes on the machine still get the processor.
   */
  #pausingClock: PausingClock | undefined;

  constructor(dependencies: TablesUpdaterDependencies) {
    this.#dependencies = dependencies;
    this.#applier = this.#makeApplier();
    dependencies.watchStreams.attach(dependencies.currentTables.tables.store);
  }

  /**
   * Applies an entry. Returns undefined if that is done, or a promise if the entry continues in
   * later event loop iterations. See `EntryRun`.
   *
   * @param deadline the time at which the entry must pause, if it can
   * @param onPageMiss called whenever the entry has to wait for a page from the disk
   */
  apply(
    entry: Entry,
    deadline: number,
    onPageMiss: () => Promise<void>,
  ): Promise<void> | undefined {
    const task = this.#applier.apply(entry);
    if (task === undefined) return undefined;
    const { currentTables, platform, options } = this.#dependencies;
    const run = new EntryRun(task, {
      tables: currentTables.tables,
      gate: currentTables.readGate,
      clock: platform.clock,
      workMax: options.appliedKeysPerTurnMax,
      onPageMiss,
    });
    return run.begin(deadline);
  }

  /** Prefetches the pages that these entries will read. See `Applier.fetchAhead`. */
  fetchAhead(entries: readonly Entry[]): Promise<void> {
    return urgently(() => this.#applier.fetchAhead(entries));
  }

  /**
   * Replaces the tables with those of a snapshot's database, as etcd's `applySnapshot` does. The
   * WAL must already have the snapshot. If the member crashes here, its next start then finds the
   * database beside `db` and installs it.
   */
  async replace(snapshot: Snapshot): Promise<void> {
    const { currentTables } = this.#dependencies;
    await currentTables.readGate.whileClosed(() => this.#replace(snapshot));
    currentTables.onCommitted(snapshot.metadata.index);
  }

  /**
   * Lets a running `replace` go on at full speed. A stopping member calls this, since it waits for
   * `replace`.
   */
  endPauses(): void {
    this.#pausingClock?.endPauses();
  }

  async #replace(snapshot: Snapshot): Promise<void> {
    const { platform, options, booted, bootHooks, credentials, metrics } = this.#dependencies;
    const { lifecycle, ownVersion, currentTables, watchStreams } = this.#dependencies;
    const { snapshots, layout } = booted;
    const { index } = snapshot.metadata;

    // 1. Find the received database before anything is closed.
    const received = await snapshots.findDatabase(index);
    if (received === undefined) {
      throw new MemberError(
        "DB_MISSING",
        `${snapshots.databasePath(index)}, the database of snapshot ${index}, is missing`,
      );
    }

    // 2. Close the old tables, and make the received file the new `db`.
    watchStreams.detach();
    await currentTables.tables.store.close();
    await currentTables.tables.backend.closeAfterReads();
    await adoptDatabase(platform.disk, layout, received);
    const backend = await openBackend(platform, options, layout, bootHooks);

    try {
      // 3. Check the new `db`, and recover the state that the snapshot itself has.
      const progress = loadProgress(backend);
      this.#assertCoversSnapshot(progress, index);
      this.#recoverMembership(snapshot, backend);

      // 4. Open the new tables. They keep this clock, so its pauses must end after the restore.
      const pausesMsMax = lifecycle.isRunning ? SNAPSHOT_PAUSES_MS_MAX : 0;
      const clock = new PausingClock(platform.clock, pausesMsMax);
      this.#pausingClock = clock;
      const tables = await openTables(
        { ...platform, clock },
        options,
        backend,
        credentials.tokens,
        () => undefined,
        (compaction) => recordCompaction(platform.clock, metrics, compaction),
        currentTables.tables.store.counts,
      );
      clock.endPauses();

      // 5. Switch to the new tables. They may have other permissions, so the review of the watchers
      //    begins before any watcher can get an event.
      currentTables.switchTo(tables, new AppliedProgress({ ...snapshot.metadata, progress }));
      ownVersion.onDatabase(backend);
      this.#applier = this.#makeApplier();
      watchStreams.reviewPermissions();
      watchStreams.attach(tables.store);
    } catch (error) {
      // The first failure is the cause, so a failure to close must not replace it.
      await backend.close().catch(() => undefined);
      throw error;
    }
  }

  #assertCoversSnapshot(progress: Progress, snapshotIndex: number): void {
    if (progress.consistentIndex >= snapshotIndex) return;
    const { dbPath } = this.#dependencies.booted.layout;
    throw new MemberError(
      "DB_BEHIND_SNAPSHOT",
      `${dbPath}, the database of snapshot ${snapshotIndex}, ends at entry ${progress.consistentIndex}: remove this member and add it again`,
    );
  }

  /** Recovers the v2 store and the membership. Throws if this member cannot run in that cluster. */
  #recoverMembership(snapshot: Snapshot, backend: Backend): void {
    const { snapshotData, membership } = this.#dependencies.booted;
    const { dataDir } = this.#dependencies.options;
    snapshotData.recover(snapshot.data);
    membership.recover(snapshotData.state());
    membership.recoverDowngrade(backend);
    checkDowngrade(dataDir, membership.downgrade);
    checkClusterVersion(dataDir, membership.clusterVersion);
  }

  /** Creates the applier for the current tables, and has each commit of `db` save its progress. */
  #makeApplier(): Applier {
    const { platform, booted, credentials, ownVersion, appliedRequests } = this.#dependencies;
    const { currentTables, proposals, outcomeWriter, entryEffects } = this.#dependencies;
    const { tables, appliedProgress } = currentTables;
    const { backend, store, leases, alarms, auth } = tables;
    const applier = new Applier(
      {
        store,
        leases,
        alarms,
        auth: new AuthApplier(auth, credentials.tokens, leases),
        appliedRequests,
        membership: booted.membership,
        snapshotData: booted.snapshotData,
        table: backend,
        outcomes: proposals,
        outcomeWriter,
        ownVersion,
        log: platform.log,
      },
      entryEffects,
      appliedProgress,
      {
        quotaBytes: currentTables.quotaBytes,
        allowsOverrun: (dbBytes) => currentTables.allowsOverrun(dbBytes),
        forcedAt: booted.forcedAt,
      },
    );
    backend.setBeforeCommit((table) => {
      appliedProgress.save(table);
      outcomeWriter.flush();
      currentTables.quotaGuard?.onCommit();
    });
    return applier;
  }
}
