/**
 * Implements `walnut log`, which prints a line for each request that changed something or tried to:
 * when it was made, by whom, what it asked for, and what came of it.
 *
 * `readers/log/entries/` supplies the entries. This file selects them, and tells the user what is
 * missing or not known. `request-lines.ts` formats them.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { utf8FromText } from "../../base/binary/text.ts";
import { RequestField } from "../../base/proto/entry-parts.ts";
import { EntryType } from "../../base/proto/raft.ts";
import type { Gap, LogEntry } from "../../readers/log/entries/log-entry.ts";
import { isMember } from "../../readers/log/entries/member-names.ts";
import {
  type EntryDependencies,
  type ReadEntries,
  readEntries,
  type ReadingStart,
} from "../../readers/log/entries/read-entries.ts";
import type { LogSource } from "../../readers/log/log-source.ts";
import type { TimeText } from "../../readers/log/time-text.ts";
import { CLOCK_DIFFERENCE_MS } from "../../readers/log/times/entry-times.ts";
import { maybeRequestIn } from "../../recovery/inference/entry-request.ts";
import type { ScannedDamage } from "../../storage/wal/follow/log-reader.ts";
import type { IndexRange } from "../../storage/wal/index-ranges.ts";
import { EntryFilter } from "./entry-filter.ts";
import { HistoryError } from "./errors.ts";
import { mayChangeKeys, maybeOpenSign, OPEN_REVISION, OPEN_VERDICT } from "./outcome-text.ts";
import { RequestLines, type RequestLineOptions } from "./request-lines.ts";
import { describeOverwrites, type ReadValue, ValueTracker } from "./value-tracker.ts";

/** The fields of `InternalRaftRequest` for the requests that get no line, since they change nothing. */
const HIDDEN_KINDS: ReadonlySet<number> = new Set([
  RequestField.range,
  RequestField.leaseCheckpoint,
  1013, // authStatus
  1102, // authUserGet
  1106, // authUserList
  1107, // authRoleList
  1202, // authRoleGet
]);

/** These notes apply to many lines, and are written only once. */
const OPEN_NOTE =
  `the source does not show what each request did: ${OPEN_REVISION} marks an unknown revision, and ${OPEN_VERDICT} a request ` +
  "that may have failed. --all-outcomes, an older snapshot in --base, or a backup can tell more";
const OPEN_JSON_NOTE = "the source does not show the outcome or the revision of each request";
const OLD_VALUE_NOTE = "changes are missing where the previous value of a key is not known";

export interface LogOptions extends RequestLineOptions {
  /** The first and the last entry to show. */
  readonly fromIndex?: number | undefined;
  readonly toIndex?: number | undefined;
  /** Selects the entries that were or may have been made in this period, in ms since 1970. */
  readonly fromMs?: number | undefined;
  readonly toMs?: number | undefined;
  /** Whether to continue with the entries that a running member applies. */
  readonly follow?: boolean;
  /** Whether to show what each put has changed in its value. */
  readonly showsChanges?: boolean;
  /** Whether the text format begins with the names of the columns. */
  readonly heading?: boolean;
  /** Whether the files are only the wanted part of a backup, whose log may begin earlier. */
  readonly isExcerpt?: boolean;
  /** These mean the same as for `readEntries`. */
  readonly scratch?: string;
  readonly isThorough?: boolean;
}

export interface LogOutput {
  readonly timeText: TimeText;
  /** Prints whole lines. Returns false if nobody reads the output any more. */
  write(lines: Uint8Array): Promise<boolean>;
  /** Tells the user something that is not a request, for example that entries are missing. */
  note(text: string): void;
  /** Reports the progress of the reading, or that of working out the outcomes. */
  progress(phase: "reading" | "outcomes", done: number, total: number): void;
}

/** A log, with what it takes to read it. */
export interface OpenedLog {
  readonly dependencies: EntryDependencies;
  readonly source: LogSource;
  /** Supplies the old values that the log lacks. */
  readonly readValue?: ReadValue;
  /** Opens the logs of the other members in turn, for entries that this log lacks. */
  readonly otherLogs?: (read: (log: OpenedLog) => Promise<void>) => Promise<void>;
}

/** The problems that the reading has met. A note has already reported each of them. */
export interface LogSummary {
  readonly isDamaged: boolean;
  /** Whether the option `member` names no known member. */
  readonly isMemberUnknown: boolean;
}

export class LogPrinter {
  readonly #options: LogOptions;
  readonly #output: LogOutput;
  readonly #filter: EntryFilter;
  readonly #lines: RequestLines;
  readonly #values: ValueTracker | undefined;

  /** How the reading of the current log has begun. */
  #start: ReadingStart | undefined;
  /** The gap before the next batch. Its note waits, because another log may have those entries. */
  #gap: Gap | undefined;

  /** The last entry that was handled, or 0. */
  #lastIndex = 0;
  /** That entry itself, by which another log shows that it has the same history. */
  #lastEntry: LogEntry | undefined;
  #lineCount = 0;
  #uncommittedCount = 0;
  /** The members that have received requests, until the option `member` has matched one. */
  readonly #seenMembers = new Set<string>();
  #isMemberFound: boolean;
  #isHeadingDue: boolean;
  #hasCaughtUp = false;
  #isFinished = false;
  /** The notes that follow the lines of the current batch, and all such notes so far. */
  readonly #dueNotes: string[] = [];
  readonly #uniqueNotes = new Set<string>();

  constructor(options: LogOptions, output: LogOutput) {
    this.#options = options;
    this.#output = output;
    const filter = new EntryFilter(options);
    this.#filter = filter;
    this.#lines = new RequestLines(options, filter, output.timeText);
    this.#values =
      options.showsChanges === true
        ? new ValueTracker((write) => filter.selectsWrite(write))
        : undefined;
    this.#isMemberFound = options.member === undefined;
    this.#isHeadingDue = options.heading === true && options.json !== true;
  }

  /**
   * Prints the selected requests of a log. If that fails, another call can go on with the log of
   * another member.
   *
   * @throws WalError `WAL_NOT_FOUND`; HistoryError `LOG_OTHER_HISTORY`
   */
  async print(log: OpenedLog): Promise<LogSummary> {
    const { fromIndex, fromMs, toIndex, follow, scratch, isThorough } = this.#options;
    // The old values are in earlier entries.
    const wantedStart = this.#values === undefined ? { fromIndex, fromMs } : {};
    const start = this.#lastIndex === 0 ? wantedStart : { fromIndex: this.#lastIndex };

    const extent = await readEntries(
      log.dependencies,
      log.source,
      {
        ...start,
        toIndex,
        follow,
        scratch,
        isThorough,
        isQuick: isThorough !== true,
        needsOutcome: (entry) => this.#mayNeedOutcome(entry),
        onProgress: (done, total) => this.#output.progress("outcomes", done, total),
      },
      {
        onStart: (readingStart) => this.#onStart(readingStart),
        onEntries: (entries) => this.#onEntries(log, this.#withoutLastEntry(entries)),
        onGap: (gap) => {
          this.#gap = gap;
        },
        onDamage: (damage) => this.#onDamage(damage),
        onReplaced: (range) => this.#onReplaced(range),
        onCaughtUp: () => this.#onCaughtUp(),
        onPause: ({ bytesRead, bytesTotal }) => {
          if (!this.#hasCaughtUp) this.#output.progress("reading", bytesRead, bytesTotal);
          return !this.#isFinished;
        },
      },
    );
    return this.#finish(extent);
  }

  #onStart(start: ReadingStart): void {
    if (this.#start === undefined) this.#lines.setTimeWidth(start.hasExactTimes);
    this.#start = start;
  }

  /**
   * Checks and drops the last handled entry, with which the reading of another log begins. A
   * restore or a forced restart can keep the cluster ID, and puts other entries at the same
   * indexes.
   */
  #withoutLastEntry(entries: readonly LogEntry[]): readonly LogEntry[] {
    const { index, term, data } = entries[0]!;
    if (index !== this.#lastIndex) return entries;
    const last = this.#lastEntry;
    if (term === last?.term && equalBytes(data, last.data)) return entries.slice(1);
    const detail = `the cluster now has another entry ${index}, as after a restore or a forced restart: run the command again`;
    throw new HistoryError("LOG_OTHER_HISTORY", detail);
  }

  async #onEntries(log: OpenedLog, entries: readonly LogEntry[]): Promise<void> {
    if (this.#isFinished || entries.length === 0) return;
    const first = entries[0]!;
    const high = first.index - 1;
    if (this.#lastIndex === 0 && this.#gap === undefined) this.#noteBeginning(first);
    if (this.#lastIndex > 0 && this.#lastIndex < high) {
      // The log of another member can also begin after the last entry of the lost member.
      this.#gap ??= { low: this.#lastIndex + 1, high, cause: "unknown" };
      await log.otherLogs?.((other) => this.#printMissing(other, high));
    }
    this.#noteGap();
    await this.#printEntries(log, entries);
  }

  /** Prints the next entries up to `toIndex` from another log, as far as it has them without a gap. */
  async #printMissing(log: OpenedLog, toIndex: number): Promise<void> {
    if (this.#lastIndex >= toIndex) return;
    let hasGap = false;
    const options = { fromIndex: this.#lastIndex + 1, toIndex, scratch: undefined };
    await readEntries(log.dependencies, log.source, options, {
      onEntries: async (entries) => {
        hasGap ||= entries[0]!.index !== this.#lastIndex + 1;
        if (!hasGap) await this.#printEntries(log, entries);
      },
      onPause: () => !hasGap && !this.#isFinished,
    });
  }

  async #printEntries({ readValue }: OpenedLog, entries: readonly LogEntry[]): Promise<void> {
    const values = this.#values;
    for (const entry of entries) {
      if (!this.#isMemberFound) this.#searchMember(entry);
      const isSelected = this.#isSelected(entry);
      const request = values !== undefined && mayChangeKeys(entry) && maybeRequestIn(entry.data);
      const overwrites = request ? values.follow(request, entry.outcome) : [];

      if (isSelected && overwrites.length > 0) {
        const { showSecrets = false } = this.#options;
        const { outcome } = entry;
        const changes = await describeOverwrites(overwrites, outcome, showSecrets, readValue);
        if (changes.some(({ texts }) => texts === undefined)) this.#noteOnce(OLD_VALUE_NOTE);
        if (this.#lines.add(entry, changes)) this.#onLine(entry);
      } else if (isSelected && this.#lines.add(entry)) {
        this.#onLine(entry);
      }
      this.#lastIndex = entry.index;
      this.#lastEntry = entry;
    }

    // The clocks of members differ, so a wanted entry may follow an entry that seems too late.
    const endMs = (this.#options.toMs ?? Infinity) + CLOCK_DIFFERENCE_MS;
    if (entries.at(-1)!.time.after > endMs) this.#isFinished = true;
    await this.#flush();
  }

  /** Whether an entry may get a line. `RequestLines` decides by the decoded request. */
  #isSelected(entry: LogEntry): boolean {
    const { fromIndex = 0, fromMs, toMs = Infinity, member } = this.#options;
    const { index, type, data, parts, time } = entry;
    // A new leader's empty entry has no line.
    if (index < fromIndex || (type === EntryType.normal && data.length === 0)) return false;
    if (time.before < (fromMs ?? 0) || time.after > toMs) return false;
    // The first entries of a cluster, which add its members, have no time. `fromMs` excludes them.
    if (fromMs !== undefined && time.after === 0 && entry.member === undefined) return false;

    if (member !== undefined && !isMember(entry.member, member)) return false;
    if (parts !== undefined && HIDDEN_KINDS.has(parts.kind)) return false;
    return this.#filter.mayMatch(entry);
  }

  #mayNeedOutcome(entry: LogEntry): boolean {
    return this.#isSelected(entry) || (this.#values !== undefined && mayChangeKeys(entry));
  }

  #onLine(entry: LogEntry): void {
    const { json, follow, scratch } = this.#options;
    this.#lineCount++;
    if (!entry.isCommitted && follow !== true) {
      this.#uncommittedCount++;
    } else if (!entry.isRecorded && scratch !== undefined && maybeOpenSign(entry) !== undefined) {
      this.#noteOnce(json === true ? OPEN_JSON_NOTE : OPEN_NOTE);
    }
  }

  /** Notes if the log begins later than the wanted range. */
  #noteBeginning({ index, time }: LogEntry): void {
    const { fromIndex = Infinity, fromMs = Infinity, isExcerpt } = this.#options;
    const wantsOlderEntries = fromIndex < index || fromMs < time.before;
    if (index > 1 && wantsOlderEntries && !this.#start!.skipsSegments && isExcerpt !== true) {
      this.#output.note(`the log begins at entry ${index}: older requests are not known`);
    }
  }

  /** Notes what is still missing of the last gap. */
  #noteGap(): void {
    if (this.#gap === undefined) return;
    const { high, cause } = this.#gap;
    const low = Math.max(this.#gap.low, this.#lastIndex + 1);
    this.#gap = undefined;
    if (low > high) return;
    this.#values?.clear();
    if (high < (this.#options.fromIndex ?? 0)) return;

    const entries = `entries ${low} to ${high}`;
    if (cause === "purge") {
      this.#output.note(`${entries} are missing: the server purged them while the log was read`);
    } else if (cause === "snapshot") {
      this.#output.note(
        `${entries} are not in this log: the member got their effects as a snapshot`,
      );
    } else {
      this.#output.note(`${entries} are missing`);
    }
  }

  #onDamage({ segment, offset, size, why }: ScannedDamage): void {
    this.#output.note(
      `${segment}, byte ${offset}: ${size} bytes are damaged, entries are missing here (${why})`,
    );
  }

  #onReplaced({ low, high }: IndexRange): void {
    this.#values?.clear();
    this.#lastIndex = low - 1;
    this.#output.note(
      `entries ${low} to ${high} were not committed and had no effect: a new leader replaced them`,
    );
  }

  /** Says once what a followed log has not had so far. A member or a request may still come. */
  async #onCaughtUp(): Promise<void> {
    if (this.#hasCaughtUp) return;
    this.#hasCaughtUp = true;
    if (this.#checkMember() && this.#lineCount === 0) {
      this.#output.note("no request matches so far: waiting for new ones");
    }
    await this.#writeHeading();
  }

  async #finish(extent: ReadEntries): Promise<LogSummary> {
    const { isDamaged, problems, isCutShort } = extent;
    const isMemberUnknown = !this.#hasCaughtUp && !this.#checkMember();
    if (isMemberUnknown) return { isDamaged, isMemberUnknown };

    await this.#writeHeading();
    this.#noteGap();
    const notes = [...problems];
    if (isCutShort && this.#uniqueNotes.size > 0) {
      notes.push(
        "this log is long, so outcomes that depend on keys were not worked out: add --all-outcomes",
      );
    }
    if (this.#uncommittedCount === 1) {
      notes.push("one of these entries may not be committed: another leader can replace it");
    } else if (this.#uncommittedCount > 1) {
      notes.push(
        `${this.#uncommittedCount} of these entries may not be committed: another leader can replace them`,
      );
    }
    if (this.#lineCount === 0 && !this.#hasCaughtUp) notes.push(this.#describeNoMatch(extent));

    for (const text of notes) this.#output.note(text);
    return { isDamaged, isMemberUnknown };
  }

  #describeNoMatch({ lastIndex }: ReadEntries): string {
    // This happens if the number was meant as a time.
    const { fromIndex = 0 } = this.#options;
    if (!this.#isFinished && lastIndex < fromIndex) {
      return `the log ends at entry ${lastIndex}, before entry ${fromIndex}`;
    }
    return "no request in the log matches";
  }

  #searchMember({ member }: LogEntry): void {
    if (member === undefined) return;
    this.#seenMembers.add(member.name);
    this.#isMemberFound = isMember(member, this.#options.member!);
  }

  /**
   * Returns whether the option `member` names a known member, and writes a note if not. Otherwise a
   * mistyped name would look like a member without requests.
   */
  #checkMember(): boolean {
    const wanted = this.#options.member;
    const members = this.#start!.names.members;
    if (this.#isMemberFound || members.some((member) => isMember(member, wanted!))) return true;

    // The name of an unknown member begins with an ellipsis, which `--member` would not accept.
    const names = new Set([...members.map(({ name }) => name), ...this.#seenMembers]);
    const list = [...names].join(", ").replaceAll("…", "");
    const advice = list === "" ? "leave out --member" : `give one of these to --member: ${list}`;
    this.#output.note(
      `no member ${JSON.stringify(wanted)} is known in the part of the log that was read; ${advice}`,
    );
    return false;
  }

  #noteOnce(text: string): void {
    if (this.#uniqueNotes.has(text)) return;
    this.#uniqueNotes.add(text);
    this.#dueNotes.push(text);
  }

  async #flush(): Promise<void> {
    const lines = this.#lines.take();
    if (lines.length === 0) return;
    await this.#writeHeading();
    const isOutputOpen = await this.#output.write(lines);
    if (!isOutputOpen) this.#isFinished = true;
    for (const text of this.#dueNotes.splice(0)) this.#output.note(text);
  }

  async #writeHeading(): Promise<void> {
    if (!this.#isHeadingDue) return;
    this.#isHeadingDue = false;
    await this.#output.write(utf8FromText(`${this.#lines.heading}\n`));
  }
}
