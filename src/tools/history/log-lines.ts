/**
 * Implements `walnut log`, which prints a line for each request that changed something or tried to:
 * when it was made, by whom, and what it asked for.
 *
 * A log entry is only a request. It has no timestamp, no member's name and no result. The other
 * files of this module work those out, also for `walnut history` (`key-history.ts`):
 *
 * - The time comes from the request ID if Walnut made it. For etcd's entries there are only bounds,
 *   and bounds are never shown as an exact time (`entry-times.ts`).
 * - The member comes from 16 bits of the request ID (`member-names.ts`).
 * - The outcome comes from repeating the server's checks (`outcomes/read-outcomes.ts`).
 * - The revision comes from a replay (`revisions.ts`).
 *
 * This file selects the entries, and tells the user where entries are missing. `request-lines.ts`
 * formats them. A new leader may replace an entry until it is committed, so a line waits in a
 * buffer until then. Lines that still wait at the end of the log are marked as not committed.
 */
import { textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import { escapeLine } from "../../base/display/control-characters.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import { EntryParts, RequestField } from "../../base/proto/entry-parts.ts";
import { EntryType } from "../../base/proto/raft.ts";
import {
  IgnoringReceiver,
  LogReader,
  type ReadPosition,
  type ScannedDamage,
} from "../../storage/wal/follow/log-reader.ts";
import type { EntryFields } from "../../storage/wal/format/entry-fields.ts";
import { ReplacedEntries } from "../../storage/wal/history/replaced-entries.ts";
import type { SegmentName } from "../../storage/wal/segment-names.ts";
import { CLOCK_DIFFERENCE_MS, EntryTimes } from "../../readers/log/times/entry-times.ts";
import { FileDates, type ReadFileTimes } from "../../readers/log/times/file-dates.ts";
import { LineBuffer } from "./line-buffer.ts";
import { sourceOf, type LogSource } from "../../readers/log/log-source.ts";
import { MemberNames } from "../../readers/log/entries/member-names.ts";
import { MemberSearch } from "./member-search.ts";
import { RequestLines, type RequestLineOptions } from "./request-lines.ts";
import type { TimeText } from "../../readers/log/time-text.ts";

/** The mark of an uncommitted entry. `walnut wal dump` uses the same words. */
const UNCOMMITTED = "[not committed in this log]";

export interface LogDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
  readonly timesOf: ReadFileTimes;
  readonly timeText: TimeText;
}

export interface LogOptions extends RequestLineOptions {
  /** The first and the last entry to show. */
  readonly fromIndex?: number;
  readonly toIndex?: number;
  /** Selects the entries that were or may have been made in this period, in ms since 1970. */
  readonly fromMs?: number;
  readonly toMs?: number;
  /** Whether to continue with the entries that a running member appends. */
  readonly follow?: boolean;
  /** Whether the text format begins with the names of the columns. */
  readonly heading?: boolean;
  /** An index up to which entries are known to be committed, because `db` has applied them. */
  readonly committedTo?: number;
  /** Whether the files are only the wanted part of a backup, whose log may begin earlier. */
  readonly isExcerpt?: boolean;
}

export interface LogOutput {
  /** Prints whole lines. Returns false if nobody reads the output any more. */
  write(lines: Uint8Array): Promise<boolean>;
  /** Tells the user something that is not a request, for example that entries are missing. */
  note(text: string): void;
  progress(bytesRead: number, bytesTotal: number): void;
}

/** The problems that the reading has met. A note has already reported each of them. */
export interface LogSummary {
  /** Whether a part of the log is damaged. */
  readonly damaged: boolean;
  /** Whether the option `member` names no known member. */
  readonly isMemberUnknown: boolean;
}

/**
 * Reads a log, and writes the lines of the selected requests to `output`.
 *
 * @param log the source, or only the path of the log's directory
 * @throws WalError `WAL_NOT_FOUND`
 */
export async function writeLog(
  dependencies: LogDependencies,
  log: string | LogSource,
  options: LogOptions,
  output: LogOutput,
): Promise<LogSummary> {
  const source = sourceOf(log);
  const files = await FileDates.read(dependencies.disk, source, dependencies.timesOf);
  const fromIndex = Math.max(options.fromIndex ?? 0, files.firstIndexSince(options.fromMs ?? 0));
  const times = await EntryTimes.read(dependencies, source, files, fromIndex);
  const names = await MemberNames.read(dependencies, source);

  const printer = new LogPrinter(dependencies, options, output, times, names, files.firstIndex);
  await printer.writeHeading();
  const reader = new LogReader(dependencies, source.walDir, printer);
  await reader.read({ fromIndex, follow: options.follow ?? false });
  return printer.finish();
}

/** Receives the records of a log, and prints the lines of the selected entries. */
class LogPrinter extends IgnoringReceiver {
  readonly #options: LogOptions;
  readonly #output: LogOutput;
  readonly #times: EntryTimes;
  readonly #names: MemberNames;
  readonly #fromIndex: number;
  readonly #toIndex: number;

  /** The lines that have not been written yet. */
  readonly #buffer = new LineBuffer();
  readonly #requestLines: RequestLines;
  /** The fields of the current entry. The object is reused for every entry. */
  readonly #parts = new EntryParts();
  readonly #replacedEntries = new ReplacedEntries(({ low, high }) => this.#noteReplaced(low, high));

  /** The index of the last entry that was read. */
  #lastIndex = 0;
  /**
   * The commit index that the log has shown so far. `committedTo` does not count before the end,
   * because a later record may still replace an entry at an index that `db` has applied.
   */
  #commitIndex = 0;
  /** `follow` has written the lines up to this index, whether or not they were committed. */
  #shownIndex = 0;
  /** The index of the newest snapshot whose record was read. */
  #snapshotIndex = 0;
  /** The damage or the purge that the reader has reported since the last entry, if any. */
  #gapCause: "damage" | "purge" | undefined;
  /** The indexes in the names of the oldest segment, and of the first segment that was read. */
  readonly #oldestSegmentIndex: number;
  #firstSegmentIndex: number | undefined;

  /** The search for the option `member`. It is undefined without the option, and once it has ended. */
  #memberSearch: MemberSearch | undefined;
  #isHeadingDue: boolean;
  #isOutputClosed = false;
  #isDamaged = false;

  constructor(
    { timeText }: LogDependencies,
    options: LogOptions,
    output: LogOutput,
    times: EntryTimes,
    names: MemberNames,
    oldestSegmentIndex: number,
  ) {
    super();
    this.#options = options;
    this.#output = output;
    this.#times = times;
    this.#names = names;
    this.#fromIndex = options.fromIndex ?? 0;
    this.#toIndex = options.toIndex ?? Infinity;
    this.#requestLines = new RequestLines(options, {
      buffer: this.#buffer,
      times,
      names,
      timeText,
    });
    this.#oldestSegmentIndex = oldestSegmentIndex;
    this.#memberSearch =
      options.member === undefined ? undefined : new MemberSearch(names, options.member);
    this.#isHeadingDue = options.heading === true && options.json !== true;
  }

  /**
   * Writes the heading once. With `--member`, the heading is held back until that member is found,
   * since the search may end with an error.
   */
  async writeHeading(): Promise<void> {
    if (!this.#isHeadingDue || this.#memberSearch?.isFound === false) return;
    this.#isHeadingDue = false;
    await this.#output.write(utf8FromText(`${this.#requestLines.heading}\n`));
  }

  /** Writes the lines that still wait, and the closing notes. Call it at the end of the log. */
  async finish(): Promise<LogSummary> {
    const isMemberKnown = this.#endMemberSearch();
    if (isMemberKnown) {
      this.#noteEnd();
      await this.#writeRemainingLines();
    }
    return { damaged: this.#isDamaged, isMemberUnknown: !isMemberKnown };
  }

  beforeSegment(segment: SegmentName): Promise<void> {
    return this.#times.beforeSegment(segment);
  }

  override onSegment(segment: SegmentName): void {
    this.#firstSegmentIndex ??= segment.index;
    this.#times.onSegment(segment.sequence);
  }

  override onSnapshot(index: number, term: number): void {
    this.#replacedEntries.onSnapshot(index, term);
    this.#times.onSnapshot(index);
    this.#snapshotIndex = Math.max(this.#snapshotIndex, index);
  }

  override onCommit(index: number): void {
    this.#replacedEntries.onCommit(index);
    if (index > this.#commitIndex) this.#commitIndex = index;
    this.#options.admission?.onCommit(Math.min(index, this.#lastIndex));
  }

  override onDamage({ segment, offset, size, why }: ScannedDamage): void {
    this.#isDamaged = true;
    this.#gapCause = "damage";
    this.#output.note(
      `${segment}, byte ${offset}: ${size} bytes are damaged, entries are missing here (${why})`,
    );
  }

  override onPurged(): void {
    this.#gapCause = "purge";
  }

  override onEntry(entry: EntryFields, bytes: Uint8Array): void {
    const { index, dataStart, dataEnd } = entry;

    // 1. Check how the entry continues the log.
    this.#replacedEntries.onEntry(index, entry.term);
    if (index <= this.#lastIndex) {
      // etcd writes some entries a second time. A committed entry never changes.
      if (index <= this.#commitIndex) return;
      this.#withdrawLinesFrom(index);
    } else if (index > this.#lastIndex + 1) {
      this.#noteGap(index);
    }
    // This is the oldest entry that the log has if it is the first to be read, and nothing was
    // skipped or lost before it.
    const isOldestEntry =
      this.#lastIndex === 0 &&
      this.#gapCause === undefined &&
      this.#firstSegmentIndex === this.#oldestSegmentIndex;
    this.#gapCause = undefined;
    this.#lastIndex = index;

    // 2. Follow outcomes, times and members. They need every entry, even if it is not shown. The
    //    admission, which works out the outcomes, ignores the entries that it has already seen.
    if (index <= this.#toIndex) this.#options.admission?.onEntry(entry, bytes);
    const isNormal = entry.type === EntryType.normal;
    const isRequest = this.#parts.read(bytes, dataStart, dataEnd);
    if (!isNormal) this.#parts.kind = RequestField.none;
    this.#times.onEntry(this.#parts, bytes, index);
    if (isOldestEntry) this.#noteBeginning(index);
    if (isNormal) {
      this.#names.onRequest(this.#parts, bytes, dataStart, dataEnd);
    } else {
      this.#names.onConfChange(bytes.subarray(dataStart, dataEnd));
    }
    this.#memberSearch?.onEntry(this.#times.member);

    // 3. Add the line. A new leader's empty entry has none.
    const isEmpty = isNormal && dataStart === dataEnd;
    if (isEmpty || !this.#isSelected(index)) return;
    this.#requestLines.add(entry, bytes, isNormal && isRequest ? this.#parts : undefined);
  }

  /** Writes the committed lines after each chunk of the log. Returns whether to read on. */
  override async onPause({ bytesRead, bytesTotal }: ReadPosition): Promise<boolean> {
    this.#output.progress(bytesRead, bytesTotal);
    await this.#writeLinesUpTo(this.#commitIndex);
    if (this.#isOutputClosed) return false;

    // The clocks of members differ, so a wanted entry may follow an entry that seems too late.
    const endMs = (this.#options.toMs ?? Infinity) + CLOCK_DIFFERENCE_MS;
    if (this.#times.since > endMs) return false;
    return this.#lastIndex <= this.#toIndex || this.#commitIndex < this.#toIndex;
  }

  /**
   * Called when `follow` has reached the end of the log. The newest entries are shown although they
   * may not be committed yet. They get no mark, since nearly every line of a quiet cluster would
   * have it. If such an entry is replaced, a note follows.
   */
  override async onWait(): Promise<boolean> {
    this.#times.onWait();
    // An unknown member is no error here, because the member can still join.
    this.#endMemberSearch();
    this.#shownIndex = Math.max(this.#shownIndex, this.#lastIndex);
    await this.#writeLinesUpTo(Infinity);
    await new Promise((resolve) => setTimeout(resolve, 200));
    return true;
  }

  /** Whether the current entry has a wanted index, member and time. */
  #isSelected(index: number): boolean {
    if (index < this.#fromIndex || index > this.#toIndex) return false;

    const { member, fromMs, toMs } = this.#options;
    if (member !== undefined && !this.#names.isMember(this.#times.member, member)) return false;
    if (fromMs === undefined && toMs === undefined) return true;

    const { after, before } = this.#times.bounds();
    if (before < (fromMs ?? 0) || after > (toMs ?? Infinity)) return false;

    // The first entries of a cluster, which add its members, have no time. `fromMs` excludes them.
    return after !== 0 || fromMs === undefined;
  }

  /** Drops the lines from `index` on, because a new leader has replaced these uncommitted entries. */
  #withdrawLinesFrom(index: number): void {
    this.#buffer.withdraw(index);
    if (index > this.#shownIndex) return;
    this.#output.note(
      `entries ${index} to ${this.#shownIndex} were not committed and had no effect: a new leader replaced them`,
    );
    this.#shownIndex = index - 1;
  }

  /**
   * Writes a note if the user has asked for entries before the oldest entry. `#times` must already
   * have seen that entry.
   */
  #noteBeginning(oldestIndex: number): void {
    const { fromIndex = Infinity, fromMs = Infinity, isExcerpt } = this.#options;
    const wantsOlderEntries = fromIndex < oldestIndex || fromMs < this.#times.bounds().before;
    if (oldestIndex > 1 && wantsOlderEntries && isExcerpt !== true) {
      this.#output.note(`the log begins at entry ${oldestIndex}: older requests are not known`);
    }
  }

  /** Notes if `fromIndex` is beyond the log. That happens if the number was meant as a time. */
  #noteEnd(): void {
    const isReadToEnd = this.#options.toMs === undefined && this.#toIndex >= this.#fromIndex;
    if (isReadToEnd && this.#lastIndex > 0 && this.#lastIndex < this.#fromIndex) {
      this.#output.note(
        `the log ends at entry ${this.#lastIndex}, before entry ${this.#fromIndex}`,
      );
    }
  }

  /**
   * Notes that the entries before `nextIndex` are missing, if the gap begins in the wanted range. A
   * gap comes from a purge, from a snapshot, from damage, or from an archiver that has not copied
   * the log for too long. An archiver is the process that keeps a copy of a member's log.
   */
  #noteGap(nextIndex: number): void {
    const lastRead = this.#lastIndex;
    const isWanted = lastRead > 0 && lastRead >= this.#fromIndex && lastRead < this.#toIndex;
    if (!isWanted) return;

    const entries = `entries ${lastRead + 1} to ${nextIndex - 1}`;
    if (this.#gapCause === "purge") {
      this.#output.note(`${entries} are missing: the server purged them while the log was read`);
    } else if (this.#gapCause === undefined && this.#snapshotIndex >= nextIndex - 1) {
      this.#output.note(
        `${entries} are not in this log: the member got their effects as a snapshot`,
      );
    } else {
      this.#output.note(`${entries} are missing`);
    }
  }

  /** Notes that a leader's snapshot has replaced the entries from `low` to `high`. */
  #noteReplaced(low: number, high: number): void {
    const first = Math.max(low, this.#fromIndex);
    const last = Math.min(high, this.#lastIndex, this.#toIndex);
    // `ReplacedEntries` takes any gap in the indexes for a snapshot. After damage or a purge, the
    // gap has that cause instead.
    if (first > last || this.#gapCause !== undefined) return;
    this.#output.note(
      `entries ${first} to ${last} may have had no effect: a new leader's snapshot replaced them`,
    );
  }

  /** Ends the search for `member`. If the member is unknown, it writes a note and returns false. */
  #endMemberSearch(): boolean {
    const search = this.#memberSearch;
    this.#memberSearch = undefined;
    if (search === undefined || search.isFound) return true;
    this.#output.note(search.describeFailure());
    return false;
  }

  async #writeLinesUpTo(index: number): Promise<void> {
    await this.writeHeading();
    if (this.#buffer.lineCount === 0) return;
    const lines = this.#buffer.take(index);
    if (lines.length === 0) return;
    const isOutputOpen = await this.#output.write(lines);
    if (!isOutputOpen) this.#isOutputClosed = true;
  }

  /** Writes all waiting lines, and marks the lines whose entries are not known to be committed. */
  async #writeRemainingLines(): Promise<void> {
    const committedTo = Math.max(this.#commitIndex, this.#options.committedTo ?? 0);
    // In a cluster with a single member, every entry in the log counts as committed.
    await this.#writeLinesUpTo(this.#names.isSingle ? Infinity : committedTo);
    if (this.#buffer.lineCount === 0 || this.#isOutputClosed) return;

    const lines = textFromUtf8(this.#buffer.take(Infinity)).split("\n").slice(0, -1);
    const markedLines = lines.map((line) =>
      this.#options.json === true ? markJsonAsUncommitted(line) : `${line}  ${UNCOMMITTED}`,
    );
    await this.#output.write(utf8FromText(`${markedLines.join("\n")}\n`));
    this.#output.note(
      lines.length === 1
        ? "the last of these entries may not be committed: another leader can replace it"
        : `the last ${lines.length} of these entries may not be committed: another leader can replace them`,
    );
  }
}

/**
 * Marks a JSON line as uncommitted. It also removes the outcome, since an entry that another leader
 * can replace has none yet.
 */
function markJsonAsUncommitted(line: string): string {
  const fields = { outcome: "unknown", error: undefined, succeeded: undefined, uncommitted: true };
  return escapeLine(JSON.stringify({ ...(JSON.parse(line) as object), ...fields }));
}
