/**
 * Writes a line for each request in a log that changed something or tried to: when, who, what.
 * Lines are written when their entries are committed, since a new leader may replace an entry until
 * then.
 */
import { escapeLine } from "../../base/display/control-characters.ts";
import { describeError } from "../../base/errors.ts";
import { textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import {
  describeData,
  describeEntryRequest,
  entryRequestJson,
} from "../inspect/describe-request.ts";
import { withoutSecrets } from "../inspect/secrets.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import { varintAt, varintEnd } from "../../base/proto/fast/varint.ts";
import { EntryParts, RequestField } from "../../base/proto/entry-parts.ts";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { EntryType } from "../../base/proto/raft.ts";
import { decodeRaftRequest } from "../../base/proto/raft-request.ts";
import {
  IgnoringReceiver,
  LogReader,
  type ScannedDamage,
  type ReadPosition,
} from "../../storage/wal/follow/log-reader.ts";
import type { SegmentName } from "../../storage/wal/segment-names.ts";
import type { EntryFields } from "../../storage/wal/format/entry-fields.ts";
import { ReplacedEntries } from "../../storage/wal/history/replaced-entries.ts";
import { EntryFilter, type FilterOptions } from "./entry-filter.ts";
import { EntryTimes } from "./entry-times.ts";
import { FileDates, type ReadFileTimes } from "./file-dates.ts";
import { withoutKubernetesSecrets } from "../inspect/kubernetes-secrets.ts";
import { mayHaveCredentials } from "../kubernetes/shown-value.ts";
import { RequestSummaries } from "./kubernetes/request-summaries.ts";
import { LineBuffer } from "./line-buffer.ts";
import { sourceOf, type LogSource } from "./log-source.ts";
import { MemberNames } from "./member-names.ts";
import { MemberSearch } from "./member-search.ts";
import type { Admission } from "./outcomes/admission.ts";
import { markText, outcomeOf } from "./outcomes/marks.ts";
import { confChangeText, plainV2Request, requestText } from "./plain-request.ts";
import { describeTime, timeJson, type TimeText } from "./time-text.ts";

export interface LogDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
  readonly timesOf: ReadFileTimes;
  readonly timeText: TimeText;
}

export interface LogOptions extends FilterOptions {
  /** A member's name or hexadecimal ID. */
  readonly member?: string;
  /** Entries from this index to that one. */
  readonly fromIndex?: number;
  readonly toIndex?: number;
  /** Entries that were made in this time, or may have been. Milliseconds since 1970. */
  readonly fromMs?: number;
  readonly toMs?: number;
  /** Continues with what a running member appends. */
  readonly follow?: boolean;
  readonly json?: boolean;
  /** Begins the text format with the names of the columns. */
  readonly heading?: boolean;
  /** Shows passwords, their hashes, session tokens and values with credentials of Kubernetes. */
  readonly showSecrets?: boolean;
  /** An index up to which entries are known to be committed, because `db` has their effects. */
  readonly committedTo?: number;
  /** The revision after an entry; undefined if it is not known, or the entry did not change keys. */
  readonly revisionOf?: (index: number) => number | undefined;
  /** From `readOutcomes`. Without it, the lines say nothing about outcomes. */
  readonly admission?: Admission;
  /** The files are only the wanted part of a backup, whose log may begin earlier. */
  readonly isExcerpt?: boolean;
}

export interface LogOutput {
  /** Returns false if nobody reads the output any more. */
  write(lines: Uint8Array): Promise<boolean>;
  /** Something that the reader must know, but that is no request. */
  note(text: string): void;
  progress(bytesRead: number, bytesTotal: number): void;
}

/** What was found. */
export interface LogSummary {
  readonly damaged: boolean;
  /** `member` names no member. A note has said so. */
  readonly isMemberUnknown: boolean;
}

/**
 * Requests that change nothing, but are in the log: reads of users and roles, and the remaining
 * times of leases.
 */
const READS: ReadonlySet<number> = new Set([
  RequestField.range,
  RequestField.leaseCheckpoint,
  1013,
  1102,
  1106,
  1107,
  1202,
]);
const LIST_ALARMS = 0;
/**
 * Between the clocks of members: reading ends only when entries are later than the last wanted time
 * by more than this.
 */
const CLOCK_DIFFERENCE_MS = 60_000;
const INDEX_WIDTH = 9;
const REVISION_WIDTH = 9;
/**
 * `before 2026-12-21 14:02`, and where most entries have bounds, `between 2026-12-20 14:02 and
 * 2026-12-21 14:07`.
 */
const TIME_WIDTH = 23;
const BOUNDS_WIDTH = 45;
const NAME_WIDTH = 10;
/** As in `wal dump`. */
const UNCOMMITTED = "[not committed in this log]";

/** @throws WalError `WAL_NOT_FOUND` */
export async function writeLog(
  d: LogDependencies,
  log: string | LogSource,
  options: LogOptions,
  output: LogOutput,
): Promise<LogSummary> {
  const source = sourceOf(log);
  const files = await FileDates.read(d.disk, source, d.timesOf);
  const fromIndex = Math.max(options.fromIndex ?? 0, files.firstIndexSince(options.fromMs ?? 0));
  const times = await EntryTimes.read(d, source, files, fromIndex);
  const lines = new LogLines(
    d,
    options,
    output,
    times,
    await MemberNames.read(d, source),
    files.firstIndex,
  );
  await lines.writeHeading();
  await new LogReader(d, source.walDir, lines).read({
    fromIndex,
    follow: options.follow ?? false,
  });
  await lines.finish();
  return { damaged: lines.isDamaged, isMemberUnknown: lines.isMemberUnknown };
}

class LogLines extends IgnoringReceiver {
  isDamaged = false;
  isMemberUnknown = false;
  readonly #d: LogDependencies;
  readonly #options: LogOptions;
  readonly #output: LogOutput;
  readonly #times: EntryTimes;
  readonly #names: MemberNames;
  readonly #filter: EntryFilter;
  readonly #summaries: RequestSummaries;
  readonly #lines = new LineBuffer();
  readonly #parts = new EntryParts();
  readonly #fromIndex: number;
  readonly #toIndex: number;
  readonly #timeWidth: number;
  #last = 0;
  /**
   * As far as the log has shown it: an entry that `db` has applied may still be replaced by a later
   * record.
   */
  #commit = 0;
  /** The lines up to this index were written before their entries were known to be committed. */
  #shownTo = 0;
  readonly #replaced = new ReplacedEntries(({ low, high }) => this.#noteReplaced(low, high));
  #isReaderGone = false;
  #isHeadingDue: boolean;
  /** Undefined without `member`, and after the note that it is unknown. */
  #search: MemberSearch | undefined;
  /** The index of the newest snapshot whose record was read. */
  #snapshot = 0;
  /** Why entries are missing before the next one, if that is known. */
  #gap: "damage" | "purge" | undefined;
  /** The indexes in the names of the oldest segment, and of the first one that was read. */
  readonly #oldestSegment: number;
  #firstSegment: number | undefined;

  constructor(
    d: LogDependencies,
    options: LogOptions,
    output: LogOutput,
    times: EntryTimes,
    names: MemberNames,
    oldestSegment: number,
  ) {
    super();
    this.#oldestSegment = oldestSegment;
    this.#d = d;
    this.#options = options;
    this.#output = output;
    this.#times = times;
    this.#names = names;
    this.#filter = new EntryFilter(options);
    const seesEachWrite = (options.user ?? options.member ?? options.lease) === undefined;
    this.#summaries = new RequestSummaries({ seesEachWrite });
    this.#fromIndex = options.fromIndex ?? 0;
    this.#toIndex = options.toIndex ?? Infinity;
    this.#timeWidth = times.areExact ? TIME_WIDTH : BOUNDS_WIDTH;
    this.#isHeadingDue = options.heading === true && options.json !== true;
    this.#search =
      options.member === undefined ? undefined : new MemberSearch(names, options.member);
  }

  /** Writes the heading once, when it is certain that there is no error in its place. */
  async writeHeading(): Promise<void> {
    if (!this.#isHeadingDue || this.#search?.isFound === false) return;
    this.#isHeadingDue = false;
    await this.#output.write(utf8FromText(`${this.heading}\n`));
  }

  /** The names of the columns. */
  get heading(): string {
    const revision =
      this.#options.revisionOf === undefined ? "" : ` ${"revision".padStart(REVISION_WIDTH)}`;
    const names = ["member", "user"].map((name) => name.padEnd(NAME_WIDTH));
    return `${"index".padStart(INDEX_WIDTH)}${revision}  ${["time".padEnd(this.#timeWidth), ...names].join("  ")}  request`;
  }

  // ---- the records of the log --------------------------------------------------------------------------------------

  beforeSegment(segment: SegmentName): Promise<void> {
    return this.#times.beforeSegment(segment);
  }

  override onSegment(segment: SegmentName): void {
    this.#firstSegment ??= segment.index;
    this.#times.onSegment(segment.sequence);
  }

  override onSnapshot(index: number, term: number): void {
    this.#replaced.onSnapshot(index, term);
    this.#times.onSnapshot(index);
    this.#snapshot = Math.max(this.#snapshot, index);
  }

  override onCommit(index: number): void {
    this.#replaced.onCommit(index);
    if (index > this.#commit) this.#commit = index;
    this.#options.admission?.onCommit(Math.min(index, this.#last));
  }

  override onDamage({ segment, offset, size, why }: ScannedDamage): void {
    this.isDamaged = true;
    this.#gap = "damage";
    this.#output.note(
      `${segment}, byte ${offset}: ${size} bytes are damaged, entries are missing here (${why})`,
    );
  }

  override onPurged(): void {
    this.#gap = "purge";
  }

  override onEntry(entry: EntryFields, bytes: Uint8Array): void {
    const { index, dataStart, dataEnd } = entry;
    this.#replaced.onEntry(index, entry.term);
    if (index <= this.#last) {
      // etcd writes some entries again; committed ones never change.
      if (index <= this.#commit) return;
      this.#replaceFrom(index);
    } else if (
      index > this.#last + 1 &&
      this.#last >= this.#fromIndex &&
      this.#last > 0 &&
      this.#last < this.#toIndex
    ) {
      this.#noteGap(this.#last + 1, index - 1);
    }
    const isOldest =
      this.#last === 0 && this.#gap === undefined && this.#firstSegment === this.#oldestSegment;
    this.#gap = undefined;
    this.#last = index;
    // It ignores those that it has seen.
    if (index <= this.#toIndex) this.#options.admission?.onEntry(entry, bytes);
    const isNormal = entry.type === EntryType.normal;
    const isRequest = this.#parts.read(bytes, dataStart, dataEnd);
    if (!isNormal) this.#parts.kind = RequestField.none;
    this.#times.onEntry(this.#parts, bytes, index);
    if (isOldest) this.#noteBeginning(index);
    if (isNormal) this.#names.onRequest(this.#parts, bytes, dataStart, dataEnd);
    else this.#names.onConfChange(bytes.subarray(dataStart, dataEnd));
    this.#search?.onEntry(this.#times.member);
    if (index < this.#fromIndex || index > this.#toIndex || (isNormal && dataStart === dataEnd)) {
      return;
    }
    const { member, fromMs, toMs, user, keys, lease } = this.#options;
    if (member !== undefined && !this.#names.isMember(this.#times.member, member)) return;
    if (fromMs !== undefined || toMs !== undefined) {
      const { after, before } = this.#times.bounds();
      if (before < (fromMs ?? 0) || after > (toMs ?? Infinity)) return;
      // The first entries of a cluster, which add its members, have no time.
      if (after === 0 && fromMs !== undefined) return;
    }
    if (!this.#summaries.hasBegun) this.#summaries.beginAt(this.#times.bounds());
    if (isNormal && isRequest) this.#addRequest(index, bytes, dataStart, dataEnd);
    else if (user === undefined && keys === undefined && lease === undefined) {
      const data = bytes.subarray(dataStart, dataEnd);
      const plain = { type: entry.type, term: entry.term, index, data };
      this.#addLine(index, "", confChangeText(plain), () => entryRequestJson(plain));
    }
  }

  /** Call it with the oldest entry, once its time is known. */
  #noteBeginning(index: number): void {
    const { fromIndex = Infinity, fromMs = Infinity, isExcerpt } = this.#options;
    const isEarlier = fromIndex < index || fromMs < this.#times.bounds().before;
    if (index > 1 && isEarlier && isExcerpt !== true) {
      this.#output.note(`the log begins at entry ${index}: older requests are not known`);
    }
  }

  /** A number that was meant as a time is an index far beyond the end. */
  #noteEnd(): void {
    const isReadToEnd = this.#options.toMs === undefined && this.#toIndex >= this.#fromIndex;
    if (isReadToEnd && this.#last > 0 && this.#last < this.#fromIndex) {
      this.#output.note(`the log ends at entry ${this.#last}, before entry ${this.#fromIndex}`);
    }
  }

  /**
   * Entries are also missing after damage, and in an archive whose archiver was stopped for too
   * long.
   */
  #noteGap(first: number, last: number): void {
    if (this.#gap === "purge") {
      this.#output.note(
        `entries ${first} to ${last} are missing: the server purged them while the log was read`,
      );
      return;
    }
    const isSnapshot = this.#gap === undefined && this.#snapshot >= last;
    const what = isSnapshot
      ? "are not in this log: the member got their effects as a snapshot"
      : "are missing";
    this.#output.note(`entries ${first} to ${last} ${what}`);
  }

  #noteReplaced(low: number, high: number): void {
    const [first, last] = [
      Math.max(low, this.#fromIndex),
      Math.min(high, this.#last, this.#toIndex),
    ];
    if (first <= last && this.#gap === undefined) {
      this.#output.note(
        `entries ${first} to ${last} may have had no effect: a new leader's snapshot replaced them`,
      );
    }
  }

  /** A new leader has replaced the entries from `index` on, which were never committed. */
  #replaceFrom(index: number): void {
    this.#lines.withdraw(index);
    if (index <= this.#shownTo) {
      this.#output.note(
        `entries ${index} to ${this.#shownTo} were not committed and had no effect: a new leader replaced them`,
      );
      this.#shownTo = index - 1;
    }
  }

  // ---- requests ----------------------------------------------------------------------------------------------------

  #addRequest(index: number, bytes: Uint8Array, from: number, to: number): void {
    const parts = this.#parts;
    const { kind } = parts;
    if (READS.has(kind)) return;
    if (!this.#filter.mayMatch(parts, bytes)) return;
    const isPlain = !this.#filter.needsRequest && this.#options.json !== true;
    if (isPlain && kind === RequestField.put && this.#addPlainPut(index, bytes)) return;
    const showSecrets = this.#options.showSecrets === true;
    // Decoded requests have views of the data.
    const data = bytes.subarray(from, to);
    const user = textFromUtf8(bytes.subarray(parts.userStart, parts.userEnd));
    let decoded: ReturnType<typeof decodeRaftRequest>;
    try {
      decoded = decodeRaftRequest(data);
    } catch (error) {
      if (this.#filter.needsRequest) return;
      const why = describeError(error);
      this.#addLine(index, user, describeData(data), () => ({ undecodable: why }));
      return;
    }
    if (decoded.kind === "v2") {
      if (this.#filter.needsRequest) return;
      const stored = { type: EntryType.normal, term: 0, index, data };
      const entry = showSecrets ? stored : withoutSecrets(stored);
      const text = plainV2Request(decoded.request) ?? describeEntryRequest(entry);
      this.#addLine(index, user, text, () => entryRequestJson(entry));
      return;
    }
    if (decoded.request.alarm?.action === LIST_ALARMS) return; // a health check; it changes nothing
    if (this.#filter.needsRequest && !this.#filter.matches(decoded.request)) return;
    const { request } = decoded;
    const summary = this.#summaries.describe(request, this.#times.bounds());
    // Finding credentials takes long, and a summary has none.
    const shown = (): InternalRaftRequest => (showSecrets ? request : masked(request, data));
    const text = summary ?? (() => requestText(shown(), showSecrets, this.#options.keys));
    const isBranchShown = summary === undefined && (request.txn?.compare.length ?? 0) > 0;
    this.#addLine(index, user, text, () => jsonOf(shown()), summary, isBranchShown);
  }

  /** Writes a put that has only a key and a value, without decoding it. Returns false for any other. */
  #addPlainPut(index: number, bytes: Uint8Array): boolean {
    const { start, end, userStart, userEnd } = this.#parts;
    if (bytes[start] !== 0x0a) return false;
    const keyStart = varintEnd(bytes, start + 1, end);
    const keyEnd = keyStart + varintAt(bytes, start + 1);
    if (keyEnd >= end || bytes[keyEnd] !== 0x12) return false;
    const valueStart = varintEnd(bytes, keyEnd + 1, end);
    if (valueStart + varintAt(bytes, keyEnd + 1) !== end) return false;
    // As does every object.
    if (mayHaveCredentials(bytes, keyStart, keyEnd, bytes, valueStart, end)) return false;
    this.#beginLine(
      index,
      userStart === userEnd ? "" : textFromUtf8(bytes.subarray(userStart, userEnd)),
    );
    const lines = this.#lines;
    lines.text("put ");
    lines.quoted(bytes, keyStart, keyEnd, Infinity);
    lines.text(" ");
    lines.quoted(bytes, valueStart, end);
    lines.text(this.#endOfLine(index, false));
    return true;
  }

  // ---- lines -------------------------------------------------------------------------------------------------------

  #addLine(
    index: number,
    user: string,
    text: string | (() => string),
    json: () => unknown,
    summary?: string,
    isBranchShown = false,
  ): void {
    if (this.#options.json !== true) {
      this.#beginLine(index, user);
      this.#lines.text(
        `${escapeLine(typeof text === "string" ? text : text())}${this.#endOfLine(index, isBranchShown)}`,
      );
      return;
    }
    const { member } = this.#times;
    const mark = this.#options.admission?.marks.of(index);
    const line = {
      index,
      revision: this.#options.revisionOf?.(index),
      ...timeJson(this.#times.bounds(), this.#d.timeText),
      member: this.#names.idOf(member),
      memberName: member < 0 ? undefined : this.#names.textOf(member),
      user: user === "" ? undefined : user,
      summary,
      request: json(),
      ...(mark === undefined ? {} : outcomeOf(mark)),
    };
    this.#lines.begin(index);
    this.#lines.text(`${escapeLine(JSON.stringify(line))}\n`);
  }

  #endOfLine(index: number, isBranchShown: boolean): string {
    const text = markText(this.#options.admission?.marks.of(index) ?? "applied", isBranchShown);
    return text === "" ? "\n" : `  [${text}]\n`;
  }

  #beginLine(index: number, user: string): void {
    const lines = this.#lines;
    lines.begin(index);
    lines.number(index, INDEX_WIDTH);
    const { revisionOf } = this.#options;
    if (revisionOf !== undefined) {
      const revision = revisionOf(index);
      if (revision === undefined) lines.text(" ".repeat(REVISION_WIDTH + 1));
      else lines.number(revision, REVISION_WIDTH + 1);
    }
    lines.bytes(this.#columnsOf(user));
  }

  #columns: Uint8Array = new Uint8Array(0);
  #columnsFor = { after: -1, before: -1, member: -2, user: "", version: -1 };

  /**
   * Time, member and user. Neighbouring entries often have the same: times are shown in seconds,
   * and bounds change with the file.
   */
  #columnsOf(user: string): Uint8Array {
    const bounds = this.#times.bounds();
    const { member } = this.#times;
    const { version } = this.#names;
    const after = Math.floor(bounds.after / 1000);
    const before = bounds.after === bounds.before ? after : bounds.before;
    const last = this.#columnsFor;
    const isSame = last.after === after && last.before === before && last.member === member;
    if (isSame && last.user === user && last.version === version) return this.#columns;
    this.#columnsFor = { after, before, member, user, version };
    const time = describeTime(bounds, this.#d.timeText).padEnd(this.#timeWidth);
    const names = [this.#names.textOf(member), user === "" ? "-" : user];
    const columns = names.map((name) =>
      escapeLine(JSON.stringify(name).slice(1, -1)).padEnd(NAME_WIDTH),
    );
    this.#columns = utf8FromText(`  ${[time, ...columns].join("  ")}  `);
    return this.#columns;
  }

  // ---- output ------------------------------------------------------------------------------------------------------

  override async onPause({ bytesRead, bytesTotal }: ReadPosition): Promise<boolean> {
    this.#output.progress(bytesRead, bytesTotal);
    await this.#write(this.#commit);
    if (
      this.#isReaderGone ||
      this.#times.since > (this.#options.toMs ?? Infinity) + CLOCK_DIFFERENCE_MS
    ) {
      return false;
    }
    return this.#last <= this.#toIndex || this.#commit < this.#toIndex;
  }

  /**
   * The log of a running member has been read to its end. Its newest entries are shown although
   * they may not be committed yet.
   */
  override async onWait(): Promise<void> {
    this.#times.onWait();
    this.#endSearch(); // no error: the member can still join
    this.#shownTo = Math.max(this.#shownTo, this.#last);
    // Without a mark, which nearly each line of a quiet cluster would have. A note follows if one
    // is replaced.
    await this.#write(Infinity);
  }

  /** Returns false, after a note, if `member` is unknown. */
  #endSearch(): boolean {
    const search = this.#search;
    this.#search = undefined;
    if (search === undefined || search.isFound) return true;
    this.#output.note(search.describeFailure());
    return false;
  }

  async #write(toIndex: number): Promise<void> {
    await this.writeHeading();
    if (this.#lines.lineCount === 0) return;
    const lines = this.#lines.take(toIndex);
    if (lines.length > 0 && !(await this.#output.write(lines))) this.#isReaderGone = true;
  }

  /** Writes all lines that wait, and returns how many of them were marked as not committed. */
  async #writeRest(): Promise<number> {
    await this.#write(
      this.#names.isSingle ? Infinity : Math.max(this.#commit, this.#options.committedTo ?? 0),
    );
    if (this.#lines.lineCount === 0 || this.#isReaderGone) return 0;
    const lines = textFromUtf8(this.#lines.take(Infinity)).split("\n").slice(0, -1);
    const marked = lines.map((line) =>
      this.#options.json === true ? uncommittedJson(line) : `${line}  ${UNCOMMITTED}`,
    );
    if (!(await this.#output.write(utf8FromText(`${marked.join("\n")}\n`)))) {
      this.#isReaderGone = true;
    }
    return lines.length;
  }

  /** Writes the lines of the entries that the log does not show to be committed. */
  async finish(): Promise<void> {
    this.isMemberUnknown = !this.#endSearch();
    if (this.isMemberUnknown) return;
    this.#noteEnd();
    const count = await this.#writeRest();
    if (count === 0) return;
    this.#output.note(
      count === 1
        ? "the last of these entries may not be committed: another leader can replace it"
        : `the last ${count} of these entries may not be committed: another leader can replace them`,
    );
  }
}

/** An entry that another leader can replace has no outcome yet. */
function uncommittedJson(line: string): string {
  const unknown = { outcome: "unknown", error: undefined, succeeded: undefined, uncommitted: true };
  return escapeLine(JSON.stringify({ ...(JSON.parse(line) as object), ...unknown }));
}

/** Without passwords, tokens and values with credentials. */
function masked(request: InternalRaftRequest, data: Uint8Array): InternalRaftRequest {
  if (
    request.authenticate === undefined &&
    request.authUserAdd === undefined &&
    request.authUserChangePassword === undefined
  ) {
    return withoutKubernetesSecrets(request);
  }
  return InternalRaftRequest.decode(
    withoutSecrets({ type: EntryType.normal, term: 0, index: 0, data }).data,
  );
}

/** The request without its header, which the line has already. */
function jsonOf(request: InternalRaftRequest): unknown {
  const json = InternalRaftRequest.toJSON(request) as Record<string, unknown>;
  delete json["header"];
  delete json["v2"];
  return json;
}
