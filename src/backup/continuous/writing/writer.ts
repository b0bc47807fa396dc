/**
 * Backs up one member, from its start to its stop. It polls the member's status, and acts by the
 * member's role:
 *
 * - The `leader` uploads the committed entries, and also maintains the timeline.
 * - A `stand-in` is a member that has lost touch with its leader. It uploads the entries that the
 *   leader may have missed, but only if the bucket has conditional writes.
 * - A follower has the role `none`. It uploads only at its stop, if it has recently applied
 *   entries.
 *
 * Before it uploads, a writer must attach: it finds or begins the timeline that it may write, and
 * gets a `FrameAppender` for it. That is where a second cluster is rejected. The writer attaches
 * again whenever another writer may have been at work: after a change of its role, after it has
 * lost the race for a frame, and when the bucket differs from what it expects.
 *
 * `attach/` finds or begins the timeline, `log/` appends the entries to it, and `maintenance/` has
 * the leader's other work. A running member never waits for its writer, which reads the entries
 * from the files of the WAL.
 */
import { describeError } from "../../../base/errors.ts";
import type {
  BackupSource,
  BackupState,
  HandledStatus,
  SourceStatus,
  UploadRole,
} from "../../service/contract.ts";
import { BackupError } from "../../service/errors.ts";
import { answersAs } from "../../service/ownership.ts";
import type { BackupDependencies } from "../dependencies.ts";
import type { Owner, OwnerProbe } from "../owner-check.ts";
import { Retry } from "../retry.ts";
import { Attacher, type Attached } from "./attach/attacher.ts";
import { Arrivals } from "./log/arrivals.ts";
import type { FrameAppender } from "./log/frame-appender.ts";
import { LagTracker } from "./log/lag-tracker.ts";
import {
  TimelineMaintainer,
  type EndCause,
  type LogWriter,
} from "./maintenance/timeline-maintainer.ts";
import { Upkeep } from "./maintenance/upkeep.ts";
import type { BackupOptions } from "./options.ts";
import { Pacer } from "./pacer.ts";
import type { ScratchSpace } from "./scratch-space.ts";
import type { Problem, Tasks } from "./tasks.ts";

// The following times are counted in upload intervals (`uploadMs`), which are seconds by default.

/** The pause between two polls of the member's status. */
const TICK_INTERVALS = 1 / 8;
/** The longest pause between two attempts to attach. */
const ATTACH_PAUSE_INTERVALS_MAX = 30;
/** After this time, an entry that was applied must be in the files of the WAL. */
const UNREADABLE_INTERVALS_MAX = 10;
/** At a stop, entries that are this new may not have been uploaded by another member. */
const RECENT_INTERVALS = 5;
/** The time that a stop gives the last upload. */
const STOP_INTERVALS_MAX = 3;
/**
 * The time that a new uploader has to find the backup's end. After that, it reports the lag by what
 * it knew as a follower.
 */
const ATTACH_INTERVALS_MAX = 3;

/** Counters that outlive a writer. `BackupState` describes them. */
export interface Totals {
  readonly uploadedBytes: Record<"log" | "snapshot", number>;
  gaps: number;
  gapAt?: number;
}

export interface WriterDependencies extends BackupDependencies {
  readonly options: BackupOptions;
  readonly source: BackupSource;
  readonly probe: OwnerProbe;
  /** The ID of the timeline that this process has begun by restoring the member, if it has. */
  readonly restoredId: string | undefined;
  readonly tasks: Tasks;
  readonly scratch: ScratchSpace;
  readonly totals: Totals;
  /** Called with the member's cluster ID before anything is written for that cluster. */
  readonly onCluster: (clusterId: string) => void;
  /** Whether the bucket is known to have conditional writes, which keep two writers apart. */
  readonly isConditional: () => boolean;
}

/** The part of the backup's state that a writer knows. */
type WriterState = Omit<BackupState, "isConditional" | "problems" | "failures" | keyof Totals>;

/** Returns the member's status for an upload, which then uploads up to that status's applied index. */
type StatusReader = () => Promise<SourceStatus>;

/** The last entry that the bucket was seen to have. */
interface DurableEnd {
  readonly timeline: number;
  readonly index: number;
  /**
   * When this writer uploaded the entry or, after an attach, when the entry had been applied. In
   * milliseconds since 1970.
   */
  readonly at: number;
}

const UNKNOWN_END: DurableEnd = { timeline: 0, index: 0, at: 0 };

export class Writer implements LogWriter {
  /** Appends to the timeline. Undefined while the writer is not attached. */
  appender: FrameAppender | undefined;

  readonly #dependencies: WriterDependencies;
  readonly #pacer: Pacer;
  readonly #attacher: Attacher;
  readonly #arrivals = new Arrivals();
  readonly #lag: LagTracker;
  /** Spaces the attempts to attach that end in a rejection, or in waiting for another member. */
  readonly #attachRetry: Retry;
  /** Upkeep counts how long objects have existed, so it outlives this member's terms as leader. */
  readonly #upkeep: Upkeep;
  /** Resolves when the loop that polls the status has ended. */
  readonly #pollLoop: Promise<void>;

  /** Exists while this member leads and has a timeline. */
  #maintainer: TimelineMaintainer | undefined;
  /** Resolves when the last maintainer has made its last write to the bucket. */
  #maintainerEnded: Promise<void> = Promise.resolve();

  /** The member's status at the last poll. */
  #status: SourceStatus | undefined;
  /** Whether `appender` may be out of date, so that the next upload must attach first. */
  #mustAttach = false;
  #durableEnd = UNKNOWN_END;
  /** The restore by autopilot that the timeline's record names, if there was one. */
  #restore: BackupState["restore"];
  /** Since when the member has had an upload role, in milliseconds since 1970; 0 without one. */
  #uploaderSince = 0;

  // The next four times are on the monotonic clock.

  /** When a poll last showed a new applied index. */
  #lastAppliedAt = -Infinity;
  /** When the upload of the last frame began. */
  #lastUploadAt = -Infinity;
  /** When to check again whether the backup's owner has answered. */
  #nextOwnerCheckAt = -Infinity;
  /** Since when the files of the WAL have not shown an entry that is applied. */
  #unreadableSince: number | undefined;

  #isStopping = false;
  /** What `stop` reports if its time runs out now. Undefined once nothing is left to upload. */
  #stopProblem: string | undefined = "the backup storage has not responded in time";

  /** Begins to poll the member at once. */
  constructor(dependencies: WriterDependencies) {
    const { clock, options } = dependencies;
    this.#dependencies = dependencies;
    this.#pacer = new Pacer(clock, options.bytesPerSecondMax);
    this.#attacher = new Attacher({ ...dependencies, pacer: this.#pacer });
    this.#upkeep = new Upkeep(dependencies, options);
    this.#lag = new LagTracker(dependencies, this.#arrivals);
    this.#attachRetry = new Retry(
      this.#msOf(TICK_INTERVALS),
      this.#msOf(ATTACH_PAUSE_INTERVALS_MAX),
    );
    this.#pollLoop = this.#pollUntilStopped();
  }

  get state(): WriterState {
    const role = this.#status?.role ?? "none";
    return {
      role,
      timeline: this.#durableEnd.timeline,
      durableIndex: this.#durableEnd.index,
      uploadedAt: this.#durableEnd.at,
      completeAt: role === "none" ? 0 : this.#completeAt(),
      snapshotAt: this.#maintainer?.snapshot?.at ?? 0,
      rehearsal: this.#maintainer?.rehearsal,
      rehearsalDueAt: this.#maintainer?.rehearsalDueAt ?? 0,
      restore: this.#restore,
      seen: this.#lag.seen,
      conflict: this.#attacher.ownership.conflict,
    };
  }

  /**
   * The problems that are no failures of a task: why a follower cannot read the bucket, or what the
   * leader's last audit has found, until a new snapshot has repaired it.
   */
  get problems(): Problem[] {
    if (this.#lag.problem !== undefined) return [this.#lag.problem];
    const flaw = this.#maintainer?.flaw;
    if (flaw === undefined) return [];
    const reason = `${flaw.detail}. A new snapshot is being uploaded`;
    return [{ task: "snapshot", code: flaw.code, reason }];
  }

  /**
   * Reads whether the bucket still has the newest state that this member has uploaded. Returns
   * undefined unless the member writes as the leader.
   */
  async isStillStored(): Promise<boolean | undefined> {
    if (this.appender === undefined) return undefined;
    return this.#maintainer?.isStillStored(this.appender.head);
  }

  /**
   * Another process may ask through the bucket whether the backup's owner still runs
   * (`../owner-check.ts`). Returns the cluster in whose name this member answers. A follower leaves
   * the answer to its leader, and a rejected member does not answer.
   */
  maybeOwner(): Owner | undefined {
    const status = this.#status;
    if (status === undefined || status.role === "none") return undefined;
    const answerRole = answersAs(this.#attacher.ownership, status.role === "leader");
    if (answerRole === undefined) return undefined;
    return { clusterId: status.clusterId, isLeader: answerRole === "leader" };
  }

  // The maintainer calls the next three methods, which `LogWriter` describes.

  attachAgain(): void {
    this.#mustAttach = true;
  }

  onSnapshotUploaded(bytes: number): void {
    this.#dependencies.totals.uploadedBytes.snapshot += bytes;
  }

  onGap(): void {
    const { totals, clock } = this.#dependencies;
    totals.gaps++;
    totals.gapAt = clock.wallNow();
  }

  /** Ends the writer. It uploads the last entries, and logs a warning if that fails or is too slow. */
  async stop(): Promise<void> {
    const { clock, log } = this.#dependencies;
    this.#isStopping = true;
    this.#pacer.cancel();
    this.#endMaintainer("interrupted");

    const deadline = new Pacer(clock, Infinity);
    const lastWrites = Promise.all([this.#finishUploads(deadline), this.#maintainerEnded]);
    await Promise.race([lastWrites, deadline.pause(this.#msOf(STOP_INTERVALS_MAX))]);
    deadline.cancel();

    await this.#lag.stop();
    if (this.#stopProblem !== undefined) {
      log.warn("the last entries were not uploaded before the stop", { error: this.#stopProblem });
    }
  }

  async #pollUntilStopped(): Promise<void> {
    while (!this.#isStopping) {
      try {
        const status = await this.#poll(this.#maybeHandled());
        this.#onTick(status);
        await this.#attacher.addressNote.onStatus(status);
      } catch (error) {
        // The error is recorded as a problem of the task `log`, and stays until that task succeeds.
        // An idle member has nothing to upload, so make the task run by attaching again.
        this.#mustAttach = true;
        this.#dependencies.tasks.fail("log", error);
      }
      await this.#pacer.pause(this.#msOf(TICK_INTERVALS));
    }
  }

  /**
   * Returns what the writer has dealt with, if it is idle. The source may then hold the next poll
   * back until it has news. Returns undefined while there is work to do.
   */
  #maybeHandled(): HandledStatus | undefined {
    if (this.#status === undefined) return undefined;
    const { role, appliedIndex } = this.#status;
    // A follower need not wake up for new entries, because its leader uploads them.
    if (role === "none") return { role, appliedIndex: Infinity };
    const isAllUploaded = !this.#mustAttach && this.appender?.head.position.index === appliedIndex;
    return role === "leader" && isAllUploaded ? { role, appliedIndex } : undefined;
  }

  /** Reads the member's status, dates its new entries, and reacts to a change of its role. */
  async #poll(handled?: HandledStatus): Promise<SourceStatus> {
    const { clock, source } = this.#dependencies;
    const calledAt = Math.floor(clock.wallNow());
    const status = await source.status(handled);

    // A source that has held the poll back says until when it had no new entry.
    const askedAt = status.quietAt ?? calledAt;
    if (handled?.role === "leader" && status.quietAt !== undefined) {
      this.#arrivals.record(handled.appliedIndex, askedAt, askedAt);
    }

    const previous = this.#status;
    this.#status = status;
    this.#dependencies.onCluster(status.clusterId);
    this.#arrivals.record(status.appliedIndex, askedAt, Math.ceil(clock.wallNow()));
    this.#lag.onStatus(status);
    if (status.appliedIndex !== previous?.appliedIndex) this.#lastAppliedAt = clock.now();
    if (status.role !== previous?.role) this.#onRoleChanged(status, askedAt);
    return status;
  }

  #onRoleChanged(status: SourceStatus, changedAt: number): void {
    this.#attachRetry.succeeded();
    this.#dependencies.tasks.forget("log");
    this.#attacher.onRole(status);
    // Another member may have written meanwhile.
    this.#mustAttach = true;
    if (status.role !== "leader") this.#endMaintainer("interrupted");

    if (status.role === "none") {
      this.#durableEnd = UNKNOWN_END;
      this.#uploaderSince = 0;
    } else if (this.#uploaderSince === 0) {
      this.#uploaderSince = changedAt;
    }
  }

  /** Starts the tasks that are due after a poll. */
  #onTick(status: SourceStatus): void {
    if (this.#isStopping) return;
    const { clock, tasks, isConditional } = this.#dependencies;
    const { appender } = this;

    // A member that must not upload only releases what it still holds.
    const mayUpload = status.role === "leader" || (status.role === "stand-in" && isConditional());
    if (!mayUpload) {
      const holdsFiles = appender !== undefined || this.#attacher.firstSnapshot.hasCopy;
      if (holdsFiles) tasks.begin("log", () => this.#release());
      return;
    }

    if (appender === undefined || this.#mustAttach) {
      const now = clock.now();
      const isAttachDue = this.#attachRetry.isDue(now) && now >= this.#nextOwnerCheckAt;
      if (isAttachDue) tasks.begin("log", () => this.#upload(() => this.#poll()));
      return;
    }

    // The leader uploads at the tick that is closest to the end of the interval. A stand-in does
    // not wait for the interval.
    const isIntervalOver = clock.now() - this.#lastUploadAt >= this.#msOf(1 - TICK_INTERVALS / 2);
    const isDue = isIntervalOver || status.role === "stand-in";
    if (isDue && status.appliedIndex > appender.head.position.index) {
      tasks.begin("log", () => this.#upload(() => Promise.resolve(status)));
    }

    if (status.role !== "leader") return;
    this.#maintainer ??= new TimelineMaintainer(
      { ...this.#dependencies, writer: this, upkeep: this.#upkeep },
      appender.timeline,
    );
    this.#maintainer.onTick(status, appender);
  }

  /**
   * Uploads all applied entries, and attaches first if that is needed. Returns `unfinished` if a
   * later attempt must go on.
   */
  async #upload(readStatus: StatusReader): Promise<"unfinished" | void> {
    if (this.#mustAttach) await this.#detach();
    const appender = this.appender ?? (await this.#attach(readStatus));
    if (appender === undefined) return "unfinished";

    const status = await readStatus();
    while (appender.head.position.index < status.appliedIndex) {
      this.#lastUploadAt = this.#dependencies.clock.now();
      const result = await appender.append(status, this.#arrivals);
      switch (result.kind) {
        case "uploaded":
          this.#onUploaded(appender, result.bytes);
          break;
        case "no-entry":
          return this.#onUnreadableEntry(appender);
        case "must-attach":
          return this.#detach().then(() => "unfinished");
      }
    }
    return undefined;
  }

  /**
   * Makes one attempt to attach. Returns undefined if the writer must wait and try again.
   *
   * @throws BackupError `BACKUP_OTHER_CLUSTER` if this cluster is rejected
   */
  async #attach(readStatus: StatusReader): Promise<FrameAppender | undefined> {
    const { clock, options } = this.#dependencies;
    const attached = await this.#attacher.attach(readStatus).catch((error: unknown) => {
      const isRejected = error instanceof BackupError && error.code === "BACKUP_OTHER_CLUSTER";
      if (isRejected) {
        this.#endMaintainer("timeline-lost");
        this.#attachRetry.failed(clock.now());
      }
      throw error;
    });

    if (attached !== undefined) {
      this.#onAttached(attached);
      return attached.appender;
    }
    const isAskingOwner = this.#attacher.ownership.question !== undefined;
    if (isAskingOwner) {
      this.#nextOwnerCheckAt = clock.now() + options.uploadMs;
    } else {
      this.#attachRetry.failed(clock.now());
    }
    return undefined;
  }

  #onAttached(attached: Attached): void {
    const { clock, totals } = this.#dependencies;
    const { appender, newTimeline } = attached;
    const { number: timeline, id: timelineId, restore } = appender.timeline.record;
    const { index, at } = appender.head.position;

    // A maintainer goes on only with the same timeline, and only if no frame was lost. Lost frames
    // are written again with other entries, so an unfinished snapshot would name the wrong frame as
    // the frame that follows it.
    const hasLostFrames = index < this.#durableEnd.index;
    if (this.#maintainer?.timeline.record.id !== timelineId) {
      this.#endMaintainer("timeline-lost");
    } else if (hasLostFrames) {
      this.#endMaintainer("interrupted");
    }

    this.#reportAttached(attached);
    totals.uploadedBytes.snapshot += newTimeline?.snapshotBytes ?? 0;

    this.appender = appender;
    this.#restore = restore;
    this.#durableEnd = { timeline, index, at };
    this.#lag.onStored({ index, at });
    this.#lag.seen = { timeline, timelineId, index, at: clock.wallNow() };
    this.#attachRetry.succeeded();
  }

  /** Logs which timeline the writer has continued or begun, and counts a gap before it. */
  #reportAttached({ appender, newTimeline }: Attached): void {
    const { log, store } = this.#dependencies;
    const { number: timeline, cause } = appender.timeline.record;
    const fields = { url: store.url, timeline, index: appender.head.position.index };
    if (newTimeline === undefined) {
      if (this.#durableEnd.timeline !== timeline) log.info("continuing the backup", fields);
      return;
    }

    const wasBackupDeleted = cause === "first" && this.#lag.hasSeenBackup;
    if (!newTimeline.followsGap && !wasBackupDeleted) {
      log.info("began a timeline of the backup", { ...fields, cause });
      return;
    }

    this.onGap();
    const lostTimes = wasBackupDeleted
      ? "the backup storage has lost the backup, so earlier points in time"
      : "the points in time since the end of the last one";
    log.warn(`began a new timeline of the backup: ${lostTimes} cannot be restored`, {
      ...fields,
      cause,
    });
  }

  #onUploaded({ timeline, head }: FrameAppender, bytes: number): void {
    const { clock, totals } = this.#dependencies;
    const { index } = head.position;
    totals.uploadedBytes.log += bytes;
    this.#durableEnd = { timeline: timeline.number, index, at: Math.floor(clock.wallNow()) };
    this.#lag.onStored(head.position);
    this.#unreadableSince = undefined;
    this.#arrivals.forgetUpTo(index);
  }

  /**
   * Handles an applied entry that the files of the WAL do not show. That is normal for a short
   * time, because a follower of etcd applies entries before it has written them. If it lasts, it is
   * an error.
   */
  async #onUnreadableEntry({ head }: FrameAppender): Promise<"unfinished"> {
    const { clock, source } = this.#dependencies;
    // Nothing was uploaded, so the next tick may try again.
    this.#lastUploadAt = -Infinity;
    this.#unreadableSince ??= clock.now();
    const unreadableMs = clock.now() - this.#unreadableSince;
    if (unreadableMs < this.#msOf(UNREADABLE_INTERVALS_MAX)) return "unfinished";

    await this.#detach();
    throw new BackupError(
      "BACKUP_SOURCE_FAILED",
      `the member has applied entry ${head.position.index + 1}, but it cannot be read from ${source.walDir}: ` +
        "check that this is the member's log, and run `walnut doctor` on it",
    );
  }

  /** The work of `stop`: waits for the running upload, and uploads what is left. */
  async #finishUploads(deadline: Pacer): Promise<void> {
    const { tasks, clock, isConditional } = this.#dependencies;
    await this.#pollLoop;
    await tasks.ended("log");
    try {
      const { role } = await this.#poll();
      // A follower uploads its recent entries, too. All members may be stopping at once, and each
      // may take another member for the leader.
      const hasRecentEntries = clock.now() - this.#lastAppliedAt < this.#msOf(RECENT_INTERVALS);
      const isNeeded = role !== "none" || hasRecentEntries;
      const isSafe = role === "leader" || isConditional();
      if (isNeeded && isSafe) {
        await this.#uploadLastEntries(role, deadline);
      } else {
        this.#stopProblem = undefined;
      }
    } catch (error) {
      this.#stopProblem = describeError(error);
    }
    await this.#release();
  }

  /**
   * Uploads the entries of the stopped member. There may be no member left to upload them later. So
   * until the deadline, it repeats an upload that could not reach the bucket, could not read an
   * entry yet, or has lost its frame number to a member with fewer entries.
   */
  async #uploadLastEntries(role: UploadRole, deadline: Pacer): Promise<void> {
    // A stopped member cannot give a snapshot, so it attaches as a stand-in, which begins no
    // timeline.
    const readStatus: StatusReader = async () => ({ ...(await this.#poll()), role: "stand-in" });

    while (!deadline.isCanceled) {
      try {
        if (this.#mustAttach) await this.#detach();
        const appender = this.appender ?? (await this.#attach(readStatus));
        if (appender === undefined) {
          // A follower that cannot attach is behind the backup, so nothing is missing.
          this.#stopProblem = role === "leader" ? this.#whyLeaderCannotAttach() : undefined;
          return;
        }
        const result = await this.#upload(readStatus);
        if (result !== "unfinished") {
          this.#stopProblem = undefined;
          return;
        }
      } catch (error) {
        const isTransient = error instanceof BackupError && error.code === "BACKUP_UNREACHABLE";
        if (!isTransient) throw error;
        this.#stopProblem = describeError(error);
      }
      await deadline.pause(this.#msOf(TICK_INTERVALS));
    }
  }

  #whyLeaderCannotAttach(): string {
    return this.#attacher.ownership.phase === "asking"
      ? "the member has not yet found out whether the backup's owner still runs"
      : "the backup needs a new snapshot before it can take more log entries";
  }

  /** Detaches, and deletes the local copy of `db` that was made for a new timeline. */
  async #release(): Promise<void> {
    await this.#detach();
    await this.#attacher.firstSnapshot.drop();
  }

  async #detach(): Promise<void> {
    const { appender } = this;
    this.appender = undefined;
    this.#mustAttach = false;
    await appender?.close();
  }

  #endMaintainer(cause: EndCause): void {
    if (this.#maintainer === undefined) return;
    this.#maintainerEnded = this.#maintainer.end(cause);
    this.#upkeep.onTermEnded();
    this.#maintainer = undefined;
  }

  /** Returns the time from which the lag is counted, in milliseconds since 1970. */
  #completeAt(): number {
    const { clock, tasks } = this.#dependencies;
    const isStillAttaching =
      this.#durableEnd.timeline === 0 &&
      clock.wallNow() - this.#uploaderSince < this.#msOf(ATTACH_INTERVALS_MAX) &&
      tasks.problems.length === 0;
    return isStillAttaching ? this.#uploaderSince : this.#lag.completeAt;
  }

  /** Converts a number of upload intervals to milliseconds. */
  #msOf(intervals: number): number {
    return intervals * this.#dependencies.options.uploadMs;
  }
}
