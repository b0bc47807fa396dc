/**
 * Reads the final entries of a log, with the outcomes that the member has recorded. This is the
 * lower half of `read-entries.ts`, and the input of the inference.
 *
 * An entry waits in a queue (`entry-queue.ts`) until the record has its outcome, which also proves
 * that it is committed. If the record lacks the entry, it waits until the log shows the commit.
 *
 * A running member records an entry a moment after it has logged it. So where the record ends, the
 * reading waits a while for it to grow, before it gives an entry up as not recorded.
 */
import { equalBytes, EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { ChunkedBytes } from "../../../base/binary/chunked-bytes.ts";
import { textFromUtf8 } from "../../../base/binary/text.ts";
import { CodedError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import { silentLog } from "../../../base/platform/log.ts";
import { EntryParts, RequestField } from "../../../base/proto/entry-parts.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import { mebibytes } from "../../../base/units.ts";
import { ROOT } from "../../../server/auth/caller.ts";
import { readDatabaseFacts } from "../../../storage/data-directory/database-facts.ts";
import type { Outcome } from "../../../storage/outcomes/outcome.ts";
import { OutcomeReader, type Recorded } from "../../../storage/outcomes/reader.ts";
import {
  IgnoringReceiver,
  LogReader,
  type ReadPosition,
  type ScannedDamage,
} from "../../../storage/wal/follow/log-reader.ts";
import type { EntryFields } from "../../../storage/wal/format/entry-fields.ts";
import type { IndexRange } from "../../../storage/wal/index-ranges.ts";
import type { SegmentName } from "../../../storage/wal/segment-names.ts";
import type { LogSource } from "../log-source.ts";
import type { TimeBounds } from "../time-text.ts";
import type { EntryTimes } from "../times/entry-times.ts";
import { EntryQueue, type QueuedEntry } from "./entry-queue.ts";
import { knownOutcomeOf, OPEN_OUTCOME } from "./known-outcome.ts";
import type { EntryRange, EntryReceiver, LogExtent } from "./log-entry.ts";
import { MemberNames } from "./member-names.ts";

/** The interval at which the directory of a running member is polled. */
const POLL_INTERVAL_MS = 50;

/**
 * How long a record may stand still before it counts as ended. A follower has more time, so that it
 * also gets the outcome of an entry that takes long to apply.
 */
const RECORD_TIMEOUT_MS = 1_000;
const FOLLOWED_RECORD_TIMEOUT_MS = 10_000;

/** The memory for entries that wait for the record, and what an entry takes besides its data. */
const WAITING_BYTES_MAX = mebibytes(32);
const ENTRY_BYTES = 400;

const UNKNOWN_TIME: TimeBounds = { after: 0, before: Infinity };
const RECORD_END: Recorded = { kind: "end" };

export interface FinalDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
}

export interface FinalOptions extends EntryRange {
  /** Dates the entries. Without it, their times are unknown. */
  readonly times?: EntryTimes;
  /** The names to start from. The reading keeps them up to date. By default, it reads its own. */
  readonly names?: MemberNames;
}

/** @throws WalError `WAL_NOT_FOUND` */
export async function readFinalEntries(
  dependencies: FinalDependencies,
  source: LogSource,
  options: FinalOptions,
  receiver: EntryReceiver,
): Promise<LogExtent> {
  const { disk, clock } = dependencies;
  const names = options.names ?? (await MemberNames.read({ disk, clock, log: silentLog }, source));
  const { outcomesDir } = source;
  const record =
    outcomesDir === undefined ? undefined : await OutcomeReader.open(disk, outcomesDir);

  const reading = new FinalReading({ disk, clock, source, names, record, receiver }, options);
  // The reader always follows, since the end of the log may have to wait for the record.
  const logReader = new LogReader(dependencies, source.walDir, reading);
  await logReader.read({ fromIndex: options.fromIndex ?? 0, follow: true });
  return reading.finish();
}

interface ReadingDependencies extends FinalDependencies {
  readonly source: LogSource;
  readonly names: MemberNames;
  readonly record: OutcomeReader | undefined;
  readonly receiver: EntryReceiver;
}

/** Which entries may leave the queue although the record lacks them. */
interface Release {
  readonly lastIndex: number;
  /** Those up to this index are committed. */
  readonly commitIndex: number;
  /** Whether they leave even if the record may still get them. */
  readonly isLastChance: boolean;
}

/** Receives the records of the log, and hands its final entries to the caller. */
class FinalReading extends IgnoringReceiver {
  readonly #dependencies: ReadingDependencies;
  readonly #times: EntryTimes | undefined;
  readonly #isFollowing: boolean;
  readonly #knownAppliedIndex: number;
  readonly #fromIndex: number;
  /** The last wanted entry. Unless the log is followed, its first end lowers this. */
  #toIndex: number;

  readonly #queue = new EntryQueue((range) => this.#onWithdrawn(range));
  readonly #chunks = new ChunkedBytes();
  /** The last entry that has left the queue, and was not dropped as replaced. */
  #releasedIndex = 0;
  #isDamaged = false;
  #position: ReadPosition = { bytesRead: 0, bytesTotal: 0 };

  /** The last entry that the record's reader was shown. */
  #addedIndex = 0;
  /** Whether the record had the last entry that has left the queue. */
  #isRecording = false;
  /** The last sign that the member is recording, by the monotonic clock. */
  #recordSeenAtMs = -Infinity;

  /** The last user, because most entries have the same user as the entry before. */
  #userBytes: Uint8Array = EMPTY_BYTES;
  #user = "";

  constructor(dependencies: ReadingDependencies, options: FinalOptions) {
    super();
    this.#dependencies = dependencies;
    this.#times = options.times;
    this.#isFollowing = options.follow ?? false;
    this.#knownAppliedIndex = options.appliedIndex ?? 0;
    this.#fromIndex = options.fromIndex ?? 0;
    // A member that serves its log also has a few newer entries, whose outcomes are still to come.
    const servedIndex = this.#isFollowing ? undefined : dependencies.source.committedTo?.();
    this.#toIndex = Math.min(options.toIndex ?? Infinity, servedIndex ?? Infinity);
  }

  /** Call it when the reading has ended. The wanted range may end within a gap. */
  finish(): LogExtent {
    const { firstIndex, lastIndex } = this.#queue;
    if (this.#isComplete && firstIndex > 0) this.#reportGapBefore(this.#nextIndex);
    return { firstIndex, lastIndex, isDamaged: this.#isDamaged };
  }

  async beforeSegment(segment: SegmentName): Promise<void> {
    await this.#times?.beforeSegment(segment);
  }

  override onSegment({ sequence }: SegmentName): void {
    this.#times?.onSegment(sequence);
  }

  override onSnapshot(index: number, term: number): void {
    this.#queue.onSnapshot(index, term);
    this.#times?.onSnapshot(index);
  }

  override onCommit(index: number): void {
    this.#queue.onCommit(index);
  }

  override onDamage(damage: ScannedDamage): void {
    this.#isDamaged = true;
    this.#queue.onInterruption("damage");
    this.#dependencies.receiver.onDamage?.(damage);
  }

  override onPurged(): void {
    this.#queue.onInterruption("purge");
  }

  override onEntry(
    { type, term, index, dataStart, dataEnd }: EntryFields,
    bytes: Uint8Array,
  ): void {
    if (!this.#queue.prepare(index, term)) return;
    if (index <= this.#addedIndex) this.#addedIndex = index - 1;

    // A configuration change is no request, but it has its ID in the same field.
    const data = this.#chunks.copy(bytes.subarray(dataStart, dataEnd));
    const parts = new EntryParts();
    const isRequest = parts.read(data) && type === EntryType.normal && data.length > 0;
    if (!isRequest) parts.kind = RequestField.none;
    this.#times?.onEntry(parts, data, index);

    const isExpiry = parts.kind === RequestField.leaseRevoke && parts.hasSecondId;
    const hasId = parts.idHigh !== 0 || parts.idLow !== 0;
    this.#queue.push({
      type,
      term,
      index,
      data,
      parts: isRequest ? parts : undefined,
      time: this.#times?.bounds() ?? UNKNOWN_TIME,
      member: hasId ? this.#dependencies.names.memberOf(parts.idHigh >>> 16) : undefined,
      user: isRequest && !isExpiry ? this.#userOf(parts, data) : "",
      isExpiry,
      isCommitted: false,
      isRecorded: false,
      outcome: OPEN_OUTCOME,
    });
  }

  override async onPause(position: ReadPosition): Promise<boolean> {
    this.#position = position;
    await this.#releaseUpTo(this.#queue.settledIndex);
    return this.#mayContinue();
  }

  /** Called at the end of the log. Returns whether to look for more. */
  override async onWait(): Promise<boolean> {
    const { source } = this.#dependencies;
    const queue = this.#queue;
    if (!this.#isFollowing) this.#toIndex = Math.min(this.#toIndex, queue.lastIndex);

    // 1. Release what the log shows to be committed. That updates the members, which step 2 needs.
    queue.onEnd();
    await this.#releaseUpTo(queue.commitIndex);

    // 2. Release the rest, as far as there is no reason to wait for it.
    if (this.#isFollowing) {
      await this.#releaseFollowedEnd();
      await this.#dependencies.receiver.onCaughtUp?.();
    } else {
      await this.#releaseEnd();
    }
    if (!(await this.#mayContinue())) return false;

    // 3. Wait. The record is read before the log, so that the log has all entries of each block.
    this.#times?.onWait();
    await (source.waitForMore?.() ?? this.#sleep());
    await this.#refreshRecord();
    return true;
  }

  /** The entry that leaves the queue next. */
  get #nextIndex(): number {
    return this.#queue.entries[0]?.index ?? this.#queue.lastIndex + 1;
  }

  get #isComplete(): boolean {
    return this.#nextIndex > this.#toIndex;
  }

  async #mayContinue(): Promise<boolean> {
    const isWanted = (await this.#dependencies.receiver.onPause?.(this.#position)) ?? true;
    return isWanted && !this.#isComplete;
  }

  /** Releases the last entries of a log that is not followed, unless their record is on its way. */
  async #releaseEnd(): Promise<void> {
    if (this.#isComplete) return;
    const { appliedIndex, isRunning } = await readProgress(this.#dependencies);
    if (isRunning && this.#isRecordAlive) return;
    const commitIndex = this.#commitIndexAtEnd(Math.max(appliedIndex, this.#knownAppliedIndex));
    await this.#release({ lastIndex: Infinity, commitIndex, isLastChance: true });
  }

  /**
   * Releases the newest entries of a followed log. A log shows the commit of an entry only with the
   * next write. So if nothing else tells of the commit, entries are released without it.
   */
  async #releaseFollowedEnd(): Promise<void> {
    const appliedIndex = this.#dependencies.source.committedTo?.();
    const commitIndex = this.#commitIndexAtEnd(appliedIndex ?? 0);
    const learnsOfCommits = this.#isRecording || appliedIndex !== undefined;
    const lastIndex = learnsOfCommits ? commitIndex : Infinity;
    await this.#release({ lastIndex, commitIndex, isLastChance: !this.#isRecordAlive });

    // A member with nothing to apply has not stopped recording.
    const isIdle = (this.#queue.entries[0]?.index ?? Infinity) > commitIndex;
    if (isIdle && this.#isRecording) this.#recordSeenAtMs = this.#dependencies.clock.now();
  }

  #commitIndexAtEnd(appliedIndex: number): number {
    const { entries, commitIndex, lastIndex, isEndInDoubt } = this.#queue;
    if (isEndInDoubt) return commitIndex;
    if (!this.#dependencies.names.isSingle) return Math.max(commitIndex, appliedIndex);

    // The only member commits each entry that it has logged, until it adds another member.
    const change = entries.find(({ type }) => type !== EntryType.normal);
    return Math.max(commitIndex, appliedIndex, change?.index ?? lastIndex);
  }

  #releaseUpTo(commitIndex: number): Promise<void> {
    return this.#release({ lastIndex: commitIndex, commitIndex, isLastChance: false });
  }

  /** Hands over the recorded entries at the head of the queue, and the others that may leave. */
  async #release({ lastIndex, commitIndex, isLastChance }: Release): Promise<void> {
    const queue = this.#queue;
    while (queue.entries.length > 0 && !this.#isComplete) {
      const recorded = await this.#readRecord();
      if (recorded.kind === "outcomes") {
        await this.#handOver(this.#takeRecorded(recorded.outcomes));
        this.#isRecording = true;
        this.#recordSeenAtMs = this.#dependencies.clock.now();
        continue;
      }

      const unrecordedTo = this.#lastUnrecordedIndex(recorded, isLastChance);
      const count = queue.countUpTo(Math.min(lastIndex, unrecordedTo));
      if (count === 0) return;
      this.#isRecording = false;
      await this.#handOver(queue.takeLogged(count, commitIndex));
    }
  }

  /** Returns what the record says about the head of the queue. */
  async #readRecord(): Promise<Recorded> {
    const { record } = this.#dependencies;
    if (record === undefined) return RECORD_END;

    // The record's reader forgets its entries at a gap, so it gets none from beyond the next gap.
    const { entries } = this.#queue;
    const headIndex = entries[0]!.index;
    const count = this.#queue.countUpTo(Infinity);
    for (let i = Math.max(0, this.#addedIndex + 1 - headIndex); i < count; i++) {
      record.add(entries[i]!);
    }
    this.#addedIndex = headIndex + count - 1;

    const recorded = await record.read(headIndex);
    if (recorded.kind !== "end") return recorded;

    await this.#refreshRecord();
    return record.read(headIndex);
  }

  async #refreshRecord(): Promise<void> {
    const { record, clock } = this.#dependencies;
    const knownIndex = record?.lastIndex;
    await record?.refresh();
    if (record?.lastIndex !== knownIndex) this.#recordSeenAtMs = clock.now();
  }

  /** Returns the index up to which the record will not get the entries at the head, or 0. */
  #lastUnrecordedIndex(recorded: Recorded, isLastChance: boolean): number {
    if (recorded.kind === "unrecorded") return recorded.nextIndex - 1;
    if (recorded.kind === "needs-entries") {
      const isBlockBroken = this.#queue.lastIndex >= recorded.lastIndex;
      return isBlockBroken || isLastChance ? recorded.nextIndex - 1 : 0;
    }

    // If etcd has continued the log, the record ends long before it, and must not fill the queue.
    const isFarBehind = this.#waitingBytes() > WAITING_BYTES_MAX;
    return isLastChance || isFarBehind || !this.#isRecordAlive ? Infinity : 0;
  }

  #waitingBytes(): number {
    return this.#queue.entries.reduce((sum, { data }) => sum + data.length + ENTRY_BYTES, 0);
  }

  get #isRecordAlive(): boolean {
    const timeoutMs = this.#isFollowing ? FOLLOWED_RECORD_TIMEOUT_MS : RECORD_TIMEOUT_MS;
    return this.#dependencies.clock.now() - this.#recordSeenAtMs < timeoutMs;
  }

  #takeRecorded(outcomes: readonly Outcome[]): QueuedEntry[] {
    const queue = this.#queue;
    const entries = queue.takeApplied(Math.min(outcomes.length, queue.countUpTo(Infinity)));
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i]!;
      entry.isRecorded = true;
      entry.outcome = knownOutcomeOf(outcomes[i]!);
    }
    return entries;
  }

  /** Passes the wanted entries on, in runs that end at each gap and at a restore. */
  async #handOver(entries: readonly QueuedEntry[]): Promise<void> {
    let run: QueuedEntry[] = [];
    for (const entry of entries) {
      const { index } = entry;
      const followsRestore = this.#releasedIndex === this.#queue.restoredIndex;
      if (index !== this.#releasedIndex + 1 || followsRestore) {
        await this.#passOn(run);
        run = [];
        if (followsRestore) this.#dependencies.receiver.onRestore?.();
        this.#reportGapBefore(index);
      }
      this.#releasedIndex = index;
      this.#followNames(entry);
      if (mayBeUnmarkedExpiry(entry)) entry.user = "";
      if (index >= this.#fromIndex && index <= this.#toIndex) run.push(entry);
    }
    await this.#passOn(run);
  }

  async #passOn(run: readonly QueuedEntry[]): Promise<void> {
    if (run.length > 0) await this.#dependencies.receiver.onEntries(run);
  }

  #reportGapBefore(nextIndex: number): void {
    const { receiver } = this.#dependencies;
    const low = Math.max(this.#releasedIndex + 1, this.#queue.firstIndex);
    const high = nextIndex - 1;
    const isWanted = high >= this.#fromIndex && low <= this.#toIndex;
    if (low > high || !isWanted) return;
    receiver.onGap?.({ low, high, cause: this.#queue.causeOfGapBefore(nextIndex) });
  }

  /** Lets the names follow an entry, and gives it its member as the entries so far have named it. */
  #followNames(entry: QueuedEntry): void {
    const { names } = this.#dependencies;
    const { parts, data, member } = entry;
    if (parts !== undefined) {
      names.onRequest(parts, data, 0, data.length);
    } else if (entry.type !== EntryType.normal) {
      names.onConfChange(data);
    }
    if (member !== undefined) entry.member = names.memberOf(member.shortId);
  }

  #onWithdrawn({ low, high }: IndexRange): void {
    this.#releasedIndex = Math.min(this.#releasedIndex, low - 1);
    if (high < this.#fromIndex) return;
    this.#dependencies.receiver.onReplaced?.({ low: Math.max(low, this.#fromIndex), high });
  }

  #userOf(parts: EntryParts, data: Uint8Array): string {
    const isAuthenticated = parts.userStart !== parts.userEnd;
    const start = isAuthenticated ? parts.userStart : parts.certificateStart;
    const end = isAuthenticated ? parts.userEnd : parts.certificateEnd;
    if (start === end) return "";

    const bytes = data.subarray(start, end);
    if (!equalBytes(bytes, this.#userBytes)) {
      this.#userBytes = bytes;
      this.#user = textFromUtf8(bytes);
    }
    return this.#user;
  }

  #sleep(): Promise<void> {
    // With "process", the timer keeps the process alive during the pause.
    const { clock } = this.#dependencies;
    return new Promise((resolve) => void clock.after(POLL_INTERVAL_MS, resolve, "process"));
  }
}

/** etcd and Walnut 0.9 log an expiry exactly like a revocation by root, and they record nothing. */
function mayBeUnmarkedExpiry({ isRecorded, parts, user }: QueuedEntry): boolean {
  return !isRecorded && parts?.kind === RequestField.leaseRevoke && user === ROOT;
}

/** Returns the last entry that the member is known to have applied, and whether that can grow. */
async function readProgress(
  dependencies: ReadingDependencies,
): Promise<{ readonly appliedIndex: number; readonly isRunning: boolean }> {
  const { committedTo, db } = dependencies.source;
  if (committedTo !== undefined) return { appliedIndex: committedTo(), isRunning: false };
  try {
    const { consistentIndex } = await readDatabaseFacts(dependencies, db);
    return { appliedIndex: consistentIndex, isRunning: false };
  } catch (error) {
    // Without `db`, only the log says what is committed.
    if (!(error instanceof CodedError)) throw error;
    return { appliedIndex: 0, isRunning: error.code === "BOLT_LOCKED" };
  }
}
