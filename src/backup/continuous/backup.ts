/**
 * The continuous backup at one URL, for a member or for `walnut archive` (docs/operate/backup.md).
 * The URL names an S3 bucket or a directory. Comments in this module say "bucket" for both.
 *
 * The leader uploads its committed log entries once a second, as one object called a _frame_. Now
 * and then it also uploads a snapshot of `db`. A snapshot and the frames after it rebuild the state
 * at any point in time. Frames form a _timeline_, which is one history of one cluster without gaps.
 * A restore, a change of the owner, or a loss of entries begins the next timeline.
 *
 * A timeline's _record_ says whose timeline it is and where it begins, and its newest frame is its
 * _head_. Each snapshot has a _manifest_, a small object that is written last, with the snapshot's
 * checksum and a copy of the record. A reader asks for a _point_, which is a time, an index or a
 * revision. etcd's entries have no timestamp, so an _arrival_ notes one time for a range of
 * entries.
 *
 * The leader's periodic _upkeep_ merges runs of frames into larger objects, and removes expired
 * objects. The leader also checks the backup. An audit looks for missing objects, and a rehearsal
 * is a trial restore.
 *
 * ## Why two clusters cannot write one backup
 *
 * If a second cluster wrote into a backup, a restore could bring back staging's data in place of
 * production's. That is an easy mistake: a clone, which starts from copies of production's disks,
 * has production's cluster ID, log and backup URL. So only one cluster, the _owner_, may write. A
 * bucket has no locks, and the clusters may not reach each other, so Walnut has these safeguards:
 *
 * 1. Frames have consecutive numbers, and each is written on the condition that its number is still
 *    free. Of two writers that race, one loses, and must qualify again by the following rules
 *    (`writing/log/frame-appender.ts`).
 * 2. A writer appends only if it has the timeline's cluster ID, and its own log has the timeline's
 *    very last entry (`format/proof.ts`). That keeps out unrelated clusters, and a clone whose
 *    history has diverged.
 * 3. A fresh clone passes that test, and looks just like a restart. So a cluster that has started
 *    leaves a question in the bucket, and uploads nothing for 8 s. If the owner still runs, it
 *    answers, and the newcomer is rejected (`owner-check.ts`).
 * 4. The owner may be silent only because it was switched off to be cloned. So a cluster that
 *    shares no peer address with the owner is rejected even without an answer
 *    (`writing/attach/addresses.ts`).
 * 5. The owner changes through a _seal_, a last frame that names the successor. The seal takes the
 *    number that the former owner needs next, so rule 1 fences that cluster out
 *    (`writing/attach/begin-timeline.ts`). A person can order such a change (`hand-over.ts`).
 *
 * `writing/attach/attacher.ts` gathers the facts for these rules, and the table in
 * `backup/service/ownership.ts` decides. A rejected cluster serves its clients, but is not backed
 * up.
 *
 * The safeguards have two limits. Rule 1 needs a bucket with conditional writes
 * (`writing/checked-store.ts`). And a clone that seems to have the owner's addresses takes the
 * backup if the owner does not answer. The former owner then fails rule 2, so even in that case no
 * timeline mixes two histories.
 *
 * ## Directories
 *
 * `format/` defines the stored objects, `writing/` uploads them, and `reading/` has their readers.
 * `node/` has the real buckets and the real codec. `thread/` runs a `Backup` on a worker thread.
 */
import { invariant } from "../../base/errors.ts";
import type { Entry } from "../../base/proto/raft.ts";
import {
  type Addressee,
  type BackupComparison,
  type BackupFinding,
  type BackupService,
  type BackupSource,
  type BackupState,
  NOT_UPLOADING,
  type OwnerReply,
  type RestoreOrder,
  type StoredMember,
} from "../service/contract.ts";
import type { WriteCounts } from "../service/histories.ts";
import { advertisedBy } from "../service/peer-addresses.ts";
import { keyIdsOf } from "./codec.ts";
import type { BackupDependencies } from "./dependencies.ts";
import { handOver } from "./hand-over.ts";
import { OwnerProbe, OwnerResponder, type Owner } from "./owner-check.ts";
import { Catalog } from "./reading/catalog.ts";
import { rejectParentOfBackup } from "./reading/parent-url.ts";
import { TwoPhaseRestore, type PreparedRestore } from "./two-phase-restore.ts";
import { compareMember, countWritesOfMember, entriesAfter } from "./writing/attach/compare.ts";
import { CheckedStore } from "./writing/checked-store.ts";
import { CopyGuard } from "./writing/copy-guard.ts";
import type { BackupOptions } from "./writing/options.ts";
import { Pacer } from "./writing/pacer.ts";
import { ScratchSpace } from "./writing/scratch-space.ts";
import { Tasks, type Problem } from "./writing/tasks.ts";
import { Writer, type Totals } from "./writing/writer.ts";

/** The interval between two reads of the identity file. */
const KEY_RELOAD_MS = 1000;

/**
 * Connects the parts of the backup. `BackupService` describes the public methods. A `Backup`
 * outlives the restarts of its member within a process, and has a new `Writer` for each run of the
 * member.
 */
export class Backup implements BackupService {
  readonly url: string;

  /** The given dependencies, with `#store` in place of the bare bucket. */
  readonly #dependencies: BackupDependencies;
  readonly #options: BackupOptions;
  readonly #copyGuard: CopyGuard;
  readonly #store: CheckedStore;
  readonly #tasks: Tasks;
  readonly #scratch: ScratchSpace;
  /** Lets `close` cancel the background loops and a restore. It limits no rate. */
  readonly #pacer: Pacer;
  readonly #totals: Totals = { uploadedBytes: { log: 0, snapshot: 0 }, gaps: 0 };
  readonly #probe: OwnerProbe;
  readonly #responder: OwnerResponder;
  readonly #restore: TwoPhaseRestore;

  /** The cluster ID of a member that has data, but does not serve yet. See `answerFor`. */
  #waitingClusterId: string | undefined;
  /** Exists from `follow` until `unfollow`. */
  #writer: Writer | undefined;

  /**
   * Begins to check the bucket in the background, so that each member reports wrong settings at its
   * start, and not when it first leads.
   */
  constructor(dependencies: BackupDependencies, options: BackupOptions) {
    const { clock, codec, disk, log, store } = dependencies;
    this.url = store.url;
    this.#options = options;

    this.#copyGuard = new CopyGuard(dependencies);
    const guardedDependencies = { ...dependencies, store: this.#copyGuard.store };
    this.#store = new CheckedStore(guardedDependencies);
    this.#dependencies = { ...dependencies, store: this.#store };

    this.#tasks = new Tasks(dependencies, options.uploadMs);
    this.#scratch = new ScratchSpace(disk, options.scratch);
    this.#pacer = new Pacer(clock, Infinity);
    this.#probe = new OwnerProbe(this.#dependencies);
    this.#responder = new OwnerResponder(guardedDependencies, this.#probe, () =>
      this.#maybeOwner(),
    );
    this.#restore = new TwoPhaseRestore(this.#dependencies, this.#pacer);

    if (codec.encrypts && !codec.canDecrypt) {
      log.warn(
        "the backup is encrypted and there is no identity file: a rehearsal only compares checksums, and autopilot cannot restore",
      );
    }
    void this.#checkStore();
    if (codec.canDecrypt && codec.reload !== undefined) void this.#reloadKeysUntilClosed();
  }

  get keyIds(): readonly string[] {
    return keyIdsOf(this.#dependencies.codec);
  }

  get state(): BackupState {
    const { codec } = this.#dependencies;
    const { problems: taskProblems, failures } = this.#tasks;
    const { uploadedBytes, gaps, gapAt } = this.#totals;
    return {
      ...(this.#writer?.state ?? NOT_UPLOADING),
      isConditional: this.#store.isConditional,
      isEncrypted: codec.encrypts,
      recipientsId: codec.recipientsId,
      problems: [...taskProblems, ...this.#keyProblems(), ...(this.#writer?.problems ?? [])],
      failures: { ...failures },
      uploadedBytes: { ...uploadedBytes },
      gaps,
      ...(gapAt !== undefined && { gapAt }),
    };
  }

  answerFor(clusterId: string): void {
    this.#copyGuard.onCluster(clusterId);
    this.#waitingClusterId = clusterId;
  }

  follow(source: BackupSource): void {
    invariant(this.#writer === undefined, "a backup follows one member at a time");
    this.#waitingClusterId = undefined;
    this.#writer = new Writer({
      ...this.#dependencies,
      options: this.#options,
      tasks: this.#tasks,
      scratch: this.#scratch,
      totals: this.#totals,
      source,
      probe: this.#probe,
      restoredId: this.#restore.takeTimelineId(),
      onCluster: (clusterId) => this.#copyGuard.onCluster(clusterId),
      isConditional: () => this.#store.isConditional === true,
    });
  }

  async unfollow(): Promise<void> {
    const writer = this.#writer;
    this.#writer = undefined;
    this.#waitingClusterId = undefined;
    await writer?.stop();
  }

  async find(): Promise<BackupFinding> {
    const catalog = await Catalog.maybeOpen(this.#dependencies);
    if (catalog === undefined) {
      await rejectParentOfBackup(this.#store);
      return { kind: "empty" };
    }

    const position = await catalog.lastPosition();
    return {
      kind: "backup",
      end: catalog.end,
      clusterId: catalog.newest.timeline.record.clusterId,
      index: position.index,
      at: position.at,
      voters: advertisedBy(position),
    };
  }

  async isStillStored(): Promise<boolean | undefined> {
    return this.#writer?.isStillStored();
  }

  askOwner(to: Addressee, isNew: boolean): Promise<OwnerReply> {
    return this.#probe.ask(to, isNew);
  }

  compare(member: StoredMember): Promise<BackupComparison> {
    return compareMember(this.#dependencies, member);
  }

  countWrites(member: StoredMember): Promise<WriteCounts> {
    return countWritesOfMember(this.#dependencies, member);
  }

  entriesAfter(clusterId: string, index: number): Promise<Entry[]> {
    return entriesAfter(this.#dependencies, clusterId, index);
  }

  async handOver(clusterId: string, seen?: BackupComparison): Promise<void> {
    const isForOtherHistory = seen?.mayContinue !== true;
    await handOver(this.#dependencies, clusterId, isForOtherHistory, seen?.tenure);
  }

  prepareRestore(order: RestoreOrder): Promise<PreparedRestore> {
    return this.#restore.prepare(order);
  }

  completeRestore(): Promise<boolean> {
    return this.#restore.complete();
  }

  async close(): Promise<void> {
    this.#pacer.cancel();
    this.#responder.stop();
    await this.unfollow();
    this.#store.close();
  }

  /** Returns the cluster for which this process answers questions to the owner, if there is one. */
  #maybeOwner(): Owner | undefined {
    const clusterId = this.#waitingClusterId;
    if (clusterId !== undefined) return { clusterId, isLeader: false };
    return this.#writer?.maybeOwner();
  }

  /** Returns the fault of the identity file, if there is one, as a problem of the task `store`. */
  #keyProblems(): Problem[] {
    const error = this.#dependencies.codec.keyFault?.error;
    if (error === undefined) return [];
    return [{ task: "store", code: error.code, reason: error.detail }];
  }

  /** Runs the task `store` until it has found out whether the bucket has conditional writes. */
  async #checkStore(): Promise<void> {
    while (!this.#pacer.isCanceled) {
      this.#tasks.begin("store", async () => {
        await this.#store.check();
      });
      await this.#tasks.ended("store");
      if (this.#store.isConditional !== undefined) {
        this.#tasks.forget("store");
        return;
      }
      await this.#pacer.pause(this.#options.uploadMs);
    }
  }

  /**
   * Reads the identity file again at intervals, and logs what has changed. A key that exists only
   * in memory restores nothing after a disaster.
   */
  async #reloadKeysUntilClosed(): Promise<void> {
    const { codec, log } = this.#dependencies;
    while (!this.#pacer.isCanceled) {
      const previousKeys = this.keyIds.join();
      const previousReason = codec.keyFault?.error.detail;
      const isInUse = this.#writer !== undefined;
      await codec.reload!(isInUse);

      const keys = this.keyIds.join();
      const reason = codec.keyFault?.error.detail;
      if (keys !== previousKeys) log.info("the backup's keys have changed", { keys });
      if (reason !== undefined && reason !== previousReason) {
        log.error("the backup's identity file needs attention", { reason });
      }
      await this.#pacer.pause(KEY_RELOAD_MS);
    }
  }
}
