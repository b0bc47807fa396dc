/**
 * Attaches a writer to the backup: finds the timeline that the member may continue, begins a new
 * timeline, or rejects the member's cluster. No frame is uploaded before that, so this is the gate
 * that keeps a second cluster out. The header of `continuous/backup.ts` explains the safeguards.
 *
 * One attempt has three steps:
 *
 * 1. Gather the facts: the backup's end, the member's notes, its addresses, and how its log
 *    compares.
 * 2. Decide. `finding.ts` condenses the facts, and the rules in `backup/service/ownership.ts` turn
 *    them into effects. Neither does any I/O.
 * 3. Carry out the effects: ask the owner, record a conflict, and then continue, begin or reject.
 *
 * An attempt does not wait for the owner or for the member. The writer repeats it.
 */
import type { OwnerReply, SourceStatus } from "../../../service/contract.ts";
import { BackupError } from "../../../service/errors.ts";
import type { WriteCounts } from "../../../service/histories.ts";
import {
  AT_START,
  type Effect,
  isConflict,
  type Ownership,
  type OwnershipEvent,
  step,
  type WriterView,
} from "../../../service/ownership.ts";
import { disputeKey } from "../../format/keys.ts";
import { encodeRecord, REJECTION_NOTE_FILE } from "../../format/records.ts";
import type { OwnerProbe } from "../../owner-check.ts";
import type { Head, Timeline } from "../../reading/timeline.ts";
import { CommittedLog } from "../log/committed-log.ts";
import { FrameAppender } from "../log/frame-appender.ts";
import { AddressNote } from "./address-note.ts";
import { compareWithNewest } from "./compare-log.ts";
import { countWrites } from "./count-writes.ts";
import { explainRejection } from "./explain-rejection.ts";
import {
  causeOf,
  mayContinue,
  positionOf,
  tenureOf,
  viewOf,
  type AttachFacts,
  type LogComparison,
} from "./finding.ts";
import { FirstSnapshot, type FirstSnapshotDependencies } from "./first-snapshot.ts";
import { maybeNewestTimeline, type NewestTimeline } from "./newest-timeline.ts";
import { maybeReadNote, writeNote } from "./notes.ts";

/**
 * Within this many upload intervals, a leader has applied every entry that another member of its
 * cluster could have uploaded. If it is behind the backup for longer, it has another history.
 */
const BEHIND_INTERVALS_MAX = 5;

export interface AttacherDependencies extends FirstSnapshotDependencies {
  readonly probe: OwnerProbe;
  /** The ID of the timeline that this process has begun by restoring the member, if it has. */
  readonly restoredId: string | undefined;
}

/** The result of an attempt that lets the member write. */
export interface Attached {
  readonly appender: FrameAppender;
  /** Set if the member has begun a timeline, and not continued one. */
  readonly newTimeline?: {
    /** Whether entries were lost between the previous timeline and this timeline. */
    readonly followsGap: boolean;
    /** The size of the snapshot that was uploaded for it. */
    readonly snapshotBytes: number;
  };
}

/** The facts of one attempt, with the full status and a timeline that can be read. */
interface Facts extends AttachFacts {
  readonly status: SourceStatus;
  readonly newest: NewestTimeline | undefined;
}

/** The client writes of both sides of a conflict, as an earlier attempt has counted them. */
interface CachedCounts {
  readonly timelineId: string;
  /** The entry up to which the member's log was counted. */
  readonly appliedIndex: number;
  readonly counts: WriteCounts;
}

export class Attacher {
  readonly firstSnapshot: FirstSnapshot;
  readonly addressNote: AddressNote;
  readonly #dependencies: AttacherDependencies;

  #ownership = AT_START;
  /** The entry that the member had applied at its first status, when it began to serve. */
  #startIndex: number | undefined;
  /** The ID of the timeline for which this member has written a dispute record. */
  #disputedTimelineId: string | undefined;
  /** Counting may read megabytes, so the result is kept, unless the backup's count was 0. */
  #cachedCounts: CachedCounts | undefined;
  /** An entry of the backup that the member has not applied, and since when on the monotonic clock. */
  #awaitedEntry: { readonly index: number; readonly since: number } | undefined;

  constructor(dependencies: AttacherDependencies) {
    this.#dependencies = dependencies;
    this.firstSnapshot = new FirstSnapshot(dependencies);
    this.addressNote = new AddressNote(dependencies);
  }

  get ownership(): Ownership {
    return this.#ownership;
  }

  /** Call it with the member's first status, and with each status that has a new role. */
  onRole({ role, appliedIndex }: SourceStatus): void {
    this.#startIndex ??= appliedIndex;
    this.#step({ kind: "role", isFollower: role === "none" });
  }

  /**
   * Makes one attempt to attach.
   *
   * @param readStatus is called after the bucket was read, so that the member has had time to apply
   *   the entries that are there
   * @returns undefined if the member must wait, and try again
   * @throws BackupError, which is a `BackupRejection` if the cluster may not write; DiskError
   */
  async attach(readStatus: () => Promise<SourceStatus>): Promise<Attached | undefined> {
    const startedAt = this.#dependencies.clock.now();
    const facts = await this.#gatherFacts(readStatus);
    const effects = await this.#decide(facts);
    const mustBegin = effects.includes("begin");
    const mustContinue = effects.includes("continue");

    // If a process may write for the first time although its machine lacks the noted address, then
    // a person has given it the backup, or there was no backup. The old address no longer counts.
    const isFirstAdmission = (mustBegin || mustContinue) && this.#ownership.held === undefined;
    if (isFirstAdmission && facts.lostAddress !== undefined) await this.addressNote.forget();

    if (mustBegin) return this.#beginTimeline(facts);

    // A snapshot that an earlier attempt has prepared is kept only while the owner is being asked.
    const isAskingOwner = !mustContinue && this.#ownership.question !== undefined;
    if (!isAskingOwner) await this.firstSnapshot.drop();
    if (!mustContinue) return undefined;

    const { timeline, head } = facts.newest!;
    return { appender: this.#becomeOwner(timeline, head!, startedAt) };
  }

  /** Passes an event to the rules of ownership, and returns their effects. */
  #step(event: OwnershipEvent): readonly Effect[] {
    const { state, effects } = step(this.#ownership, event);
    this.#ownership = state;
    return effects;
  }

  async #gatherFacts(readStatus: () => Promise<SourceStatus>): Promise<Facts> {
    const dependencies = this.#dependencies;
    const { source } = dependencies;
    const newest = await maybeNewestTimeline(dependencies);
    const restoreNote = await maybeReadNote(dependencies, source);
    const rejectionNote = await maybeReadNote(dependencies, source, REJECTION_NOTE_FILE);
    const status = await readStatus();

    const comparison = newest && (await compareWithNewest(dependencies, source, status, newest));
    const behindMs = this.#trackTimeBehind(comparison, status, newest);
    const isOnlyVoter = status.voters.length === 1;
    const lostAddress = isOnlyVoter ? await this.addressNote.maybeLost(status) : undefined;
    return {
      status,
      newest,
      comparison,
      restoreNote,
      rejectionNote,
      startIndex: this.#startIndex!,
      isLongBehind: behindMs >= BEHIND_INTERVALS_MAX * dependencies.options.uploadMs,
      lostAddress,
    };
  }

  /** Returns for how long the member has failed to reach one entry of the backup, or 0. */
  #trackTimeBehind(
    comparison: LogComparison | undefined,
    { appliedIndex }: SourceStatus,
    newest: NewestTimeline | undefined,
  ): number {
    const isBehind = comparison === "behind";
    const hasReachedEntry = appliedIndex >= (this.#awaitedEntry?.index ?? Infinity);
    if (!isBehind || hasReachedEntry) this.#awaitedEntry = undefined;
    if (!isBehind) return 0;

    const now = this.#dependencies.clock.now();
    this.#awaitedEntry ??= { index: newest!.head?.position.index ?? Infinity, since: now };
    return now - this.#awaitedEntry.since;
  }

  /**
   * Applies the rules of ownership, and carries out their effects, except `begin` and `continue`.
   * Returns all effects.
   *
   * @throws BackupRejection for the effect `reject`
   */
  async #decide(facts: Facts): Promise<readonly Effect[]> {
    const { probe, restoredId, store } = this.#dependencies;
    const { newest } = facts;
    const view = await this.#withWriteCounts(viewOf(facts), facts);

    // The process that has begun this timeline with a restore is no clone, and it has asked the
    // owner before that restore. So it counts as the owner from the start.
    const hasRestoredTimeline = view.finding === "proven" && newest!.end.timelineId === restoredId;
    if (hasRestoredTimeline && this.#ownership.held === undefined) {
      this.#step({ kind: "attached", tenure: view.tenure });
    }

    const effects = [...this.#step({ kind: "look", ...view })];
    const { question } = this.#ownership;
    let reply: OwnerReply | undefined;
    // The owner's reply has effects, too. They are appended, so this loop also reaches them.
    for (const effect of effects) {
      if (effect === "ask") {
        reply = await probe.ask(question!.to, question!.isNew);
        effects.push(...this.#step({ kind: "reply", ...reply }));
      } else if (effect === "note-dispute") {
        await this.#recordDispute(view, newest!);
      } else if (effect === "note-answer") {
        await this.#writeRejectionNote(view, newest!);
      }
    }
    if (!effects.includes("reject")) return effects;

    await this.firstSnapshot.drop();
    throw explainRejection(store.url, facts, { ...reply, counts: view.counts });
  }

  /**
   * For a leader in a conflict, adds to the view whether each side has client writes since the
   * fork. The rules let a cluster take its backup back only if that loses no write.
   */
  async #withWriteCounts(view: WriterView, { status, newest }: Facts): Promise<WriterView> {
    if (!isConflict(view.finding) || !view.isLeader) return view;
    const { timelineId } = newest!.end;
    const { appliedIndex } = status;

    // A count above 0 stays valid. The member's count of 0 is valid only until its next entry.
    const cached = this.#cachedCounts;
    const isCacheValid =
      cached?.timelineId === timelineId &&
      (cached.counts.own !== 0 || cached.appliedIndex === appliedIndex);
    if (isCacheValid) return { ...view, counts: cached.counts };

    const { walDir, memberDir } = this.#dependencies.source;
    const ownLog = { ...status, walDir, memberDir, addresses: status, writesMax: 1 };
    const counts = await countWrites(this.#dependencies, ownLog, newest!);
    if (counts.backup !== 0) this.#cachedCounts = { timelineId, appliedIndex, counts };
    return { ...view, counts };
  }

  /**
   * Records in the bucket that two histories have this timeline's cluster ID. Once the member's log
   * is purged, the conflict would otherwise look like a gap, after which the member may write.
   */
  async #recordDispute(
    { finding, owner }: WriterView,
    { timeline, end }: NewestTimeline,
  ): Promise<void> {
    const hasSameClusterId = owner.needsLeader;
    const isRecorded = this.#disputedTimelineId === end.timelineId;
    if (!isConflict(finding) || !hasSameClusterId || isRecorded) return;
    try {
      await this.#dependencies.store.create(disputeKey(timeline.number), encodeRecord(end));
      this.#disputedTimelineId = end.timelineId;
    } catch (error) {
      // A failed write must not hide the rejection. The next attempt writes the record again.
      if (!(error instanceof BackupError)) throw error;
    }
  }

  /** Remembers that the owner has answered, so that the rejection also holds while it is down. */
  #writeRejectionNote({ tenure, owner }: WriterView, { end }: NewestTimeline): Promise<void> {
    const note = { timelineId: tenure, sequence: end.sequence, clusterId: owner.clusterId };
    return writeNote(this.#dependencies, this.#dependencies.source, note, REJECTION_NOTE_FILE);
  }

  /** Begins a timeline. Returns undefined if the member must wait after all, or has lost a race. */
  async #beginTimeline(facts: Facts): Promise<Attached | undefined> {
    const { clock, log, store } = this.#dependencies;
    const { status, newest } = facts;

    // 1. Upload the first snapshot, which may take long.
    const snapshotBytes = await this.firstSnapshot.upload(status, newest, causeOf(facts));

    // 2. Decide again, because the owner may have answered during the upload.
    const effects = await this.#decide(facts);
    if (!effects.includes("begin")) return undefined;

    // 3. Seal the previous timeline, and write the new record.
    const startedAt = clock.now();
    const { finding, isOrdered } = viewOf(facts);
    const isTakeover = isConflict(finding);
    const isForOtherHistory = isTakeover ? !mayContinue(facts) : undefined;
    const timeline = await this.firstSnapshot.commit(newest, isForOtherHistory);
    if (timeline === undefined) return undefined;

    if (isTakeover && !isOrdered) {
      log.warn(
        "took the backup back from another cluster, which had put no client's write into it: check who else has this backup URL",
        { url: store.url, "other-voters": positionOf(newest!).voters.join(" ") },
      );
    }
    const head = { sequence: 0, position: timeline.record.start, successor: undefined };
    return {
      appender: this.#becomeOwner(timeline, head, startedAt),
      newTimeline: { snapshotBytes, followsGap: followsGap(timeline, facts) },
    };
  }

  /**
   * Records that this process now writes the timeline, and returns the appender.
   *
   * @param confirmedAt a time before `head` was known to be the newest frame
   */
  #becomeOwner(timeline: Timeline, head: Head, confirmedAt: number): FrameAppender {
    const dependencies = this.#dependencies;
    const { disk, options, probe, source } = dependencies;
    this.#step({ kind: "attached", tenure: tenureOf({ timeline, head }) });
    // As the owner, this member must now answer its own question, since other askers may wait on
    // it.
    probe.forget();

    const committedLog = new CommittedLog(disk, source.walDir, head.position.index + 1);
    return new FrameAppender(dependencies, options, timeline, head, committedLog, confirmedAt);
  }
}

/** Whether points in time were lost before a timeline that was just begun on these facts. */
function followsGap({ record }: Timeline, { newest, comparison }: Facts): boolean {
  if (record.cause === "damage") return true;
  if (record.cause !== "gap") return false;

  // The cause is also `gap` in two cases that do not count as a loss.
  const followsRevisionBump = record.earlyWrites !== undefined;
  const hasSameRevision =
    comparison === "unproven" && record.start.revision === positionOf(newest!).revision;
  return !followsRevisionBump && !hasSameRevision;
}
