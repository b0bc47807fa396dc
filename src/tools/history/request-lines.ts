/**
 * Formats entries as the lines of `walnut log`, in columns or as JSON. It also applies the filters
 * that depend on the request itself, since only this file decodes requests.
 *
 * A log has millions of entries, and most of them are plain puts. So such a put is copied from the
 * log's bytes to the line without being decoded, and columns that repeat are cached.
 */
import { textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import { escapeLine } from "../../base/display/control-characters.ts";
import { describeError } from "../../base/errors.ts";
import { type EntryParts, RequestField } from "../../base/proto/entry-parts.ts";
import { varintAt, varintEnd } from "../../base/proto/fast/varint.ts";
import { AlarmRequest_AlarmAction as AlarmAction } from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { decodeRaftRequest } from "../../base/proto/raft-request.ts";
import { EntryType } from "../../base/proto/raft.ts";
import type { V2Request } from "../../base/proto/v2-request.ts";
import type { EntryFields } from "../../storage/wal/format/entry-fields.ts";
import { describeData, describeEntryRequest } from "../../readers/log/describe-request.ts";
import { entryRequestJson } from "../../readers/log/request-json.ts";
import { withoutKubernetesSecrets } from "../../readers/log/kubernetes-secrets.ts";
import { withoutSecrets } from "../../readers/log/secrets.ts";
import { mayHaveCredentials } from "../../readers/kubernetes/shown-value.ts";
import { EntryFilter, type FilterOptions } from "./entry-filter.ts";
import type { EntryTimes } from "../../readers/log/times/entry-times.ts";
import { RequestSummaries } from "./kubernetes/request-summaries.ts";
import type { LineBuffer } from "./line-buffer.ts";
import type { MemberNames } from "../../readers/log/entries/member-names.ts";
import type { Admission } from "../../readers/log/inference/admission.ts";
import { markText, outcomeOf } from "../../readers/log/inference/marks.ts";
import {
  confChangeText,
  hasPassword,
  plainV2Request,
  requestJson,
  requestText,
} from "./plain-request.ts";
import { describeTime, timeJson, type TimeText } from "../../readers/log/time-text.ts";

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

/** The protobuf tags of `PutRequest.key` and `PutRequest.value`. */
const PUT_KEY_TAG = 0x0a;
const PUT_VALUE_TAG = 0x12;

const INDEX_WIDTH = 9;
const REVISION_WIDTH = 9;
const NAME_WIDTH = 10;
/** The time column of a log with exact times also fits `before 2026-12-21 14:02`. */
const TIME_WIDTH = 23;
/** The time column of other logs fits `between 2026-12-20 14:02 and 2026-12-21 14:07`. */
const BOUNDS_WIDTH = 45;

export interface RequestLineOptions extends FilterOptions {
  /** Selects the requests that one member has received, by its name or hexadecimal ID. */
  readonly member?: string;
  readonly json?: boolean;
  /** Whether to show passwords, their hashes, tokens, and Kubernetes values with credentials. */
  readonly showSecrets?: boolean;
  /**
   * Adds the column of revisions. It returns the revision that an entry has made, or undefined if
   * the entry has changed no key or the revision is not known.
   */
  readonly revisionOf?: (index: number) => number | undefined;
  /**
   * The outcomes of the requests, as `readOutcomes` has found them. Without them, the lines say
   * nothing about outcomes.
   */
  readonly admission?: Admission;
}

/** The caller passes each entry to `times` and `names` before it asks for the entry's line. */
interface RequestLineDependencies {
  readonly buffer: LineBuffer;
  readonly times: EntryTimes;
  readonly names: MemberNames;
  readonly timeText: TimeText;
}

export class RequestLines {
  readonly #options: RequestLineOptions;
  readonly #buffer: LineBuffer;
  readonly #times: EntryTimes;
  readonly #names: MemberNames;
  readonly #timeText: TimeText;
  readonly #filter: EntryFilter;
  /** Describes the writes of a Kubernetes API server, such as `delete Pod shop/web-1`. */
  readonly #summaries: RequestSummaries;
  readonly #timeWidth: number;

  /**
   * The columns time, member and user of the previous line, and the values that they show. The
   * initial values match no entry.
   */
  #cachedColumns: Uint8Array = new Uint8Array(0);
  #cachedValues = { after: -1, before: -1, member: -2, user: "", namesVersion: -1 };

  constructor(options: RequestLineOptions, dependencies: RequestLineDependencies) {
    this.#options = options;
    this.#buffer = dependencies.buffer;
    this.#times = dependencies.times;
    this.#names = dependencies.names;
    this.#timeText = dependencies.timeText;
    this.#filter = new EntryFilter(options);
    this.#timeWidth = dependencies.times.areExact ? TIME_WIDTH : BOUNDS_WIDTH;

    // Unlike a filter by key, these filters can hide some writes of a key and show others.
    const { user, member, lease } = options;
    const seesEachWrite = user === undefined && member === undefined && lease === undefined;
    this.#summaries = new RequestSummaries({ seesEachWrite });
  }

  /** The line with the names of the columns. */
  get heading(): string {
    let numbers = "index".padStart(INDEX_WIDTH);
    if (this.#options.revisionOf !== undefined) {
      numbers += ` ${"revision".padStart(REVISION_WIDTH)}`;
    }
    const time = "time".padEnd(this.#timeWidth);
    const names = ["member", "user"].map((name) => name.padEnd(NAME_WIDTH));
    return [numbers, time, ...names, "request"].join("  ");
  }

  /**
   * Adds the line of an entry to the buffer, unless the entry is filtered out or changes nothing.
   *
   * @param parts undefined for a configuration change, and for data that is no request
   */
  add(entry: EntryFields, bytes: Uint8Array, parts: EntryParts | undefined): void {
    if (!this.#summaries.hasBegun) this.#summaries.beginAt(this.#times.bounds());
    if (parts === undefined) {
      this.#addOtherEntry(entry, bytes);
    } else {
      this.#addRequest(entry, bytes, parts);
    }
  }

  /** Adds an entry without a request. It has no user, key or lease, so those filters exclude it. */
  #addOtherEntry({ type, term, index, dataStart, dataEnd }: EntryFields, bytes: Uint8Array): void {
    const { user, keys, lease } = this.#options;
    if (user !== undefined || keys !== undefined || lease !== undefined) return;
    const entry = { type, term, index, data: bytes.subarray(dataStart, dataEnd) };
    if (this.#options.json === true) {
      this.#addJsonLine(index, "", entryRequestJson(entry));
    } else {
      this.#addTextLine(index, "", confChangeText(entry));
    }
  }

  #addRequest(entry: EntryFields, bytes: Uint8Array, parts: EntryParts): void {
    const { index } = entry;
    if (HIDDEN_KINDS.has(parts.kind) || !this.#filter.mayMatch(parts, bytes)) return;

    const mustDecode = this.#filter.needsRequest || this.#options.json === true;
    if (!mustDecode && parts.kind === RequestField.put) {
      const isAdded = this.#tryAddPlainPut(index, bytes, parts);
      if (isAdded) return;
    }

    // The decoded request has views of these bytes, which are valid only during this call.
    const data = bytes.subarray(entry.dataStart, entry.dataEnd);
    const user = textFromUtf8(bytes.subarray(parts.userStart, parts.userEnd));
    let decoded: ReturnType<typeof decodeRaftRequest>;
    try {
      decoded = decodeRaftRequest(data);
    } catch (error) {
      // A filter by key or by lease can select only a decoded v3 request.
      if (!this.#filter.needsRequest) this.#addUndecodable(index, user, data, error);
      return;
    }

    if (decoded.kind === "v3") {
      this.#addV3Request(index, user, data, decoded.request);
    } else if (!this.#filter.needsRequest) {
      this.#addV2Request(index, user, data, decoded.request);
    }
  }

  /**
   * Adds a put that has only a key and a value, without decoding it. Returns false, and adds
   * nothing, if the put has other fields or may contain credentials.
   */
  #tryAddPlainPut(index: number, bytes: Uint8Array, parts: EntryParts): boolean {
    const { start, end, userStart, userEnd } = parts;
    if (bytes[start] !== PUT_KEY_TAG) return false;
    const keyStart = varintEnd(bytes, start + 1, end);
    const keyEnd = keyStart + varintAt(bytes, start + 1);
    if (keyEnd >= end || bytes[keyEnd] !== PUT_VALUE_TAG) return false;
    const valueStart = varintEnd(bytes, keyEnd + 1, end);
    if (valueStart + varintAt(bytes, keyEnd + 1) !== end) return false;

    // This also holds for every Kubernetes object, which must be decoded to be described.
    if (mayHaveCredentials(bytes, keyStart, keyEnd, bytes, valueStart, end)) return false;

    const user = userStart === userEnd ? "" : textFromUtf8(bytes.subarray(userStart, userEnd));
    const buffer = this.#buffer;
    this.#beginTextLine(index, user);
    buffer.text("put ");
    buffer.quoted(bytes, keyStart, keyEnd, Infinity);
    buffer.text(" ");
    buffer.quoted(bytes, valueStart, end);
    buffer.text(this.#endOfTextLine(index, false));
    return true;
  }

  #addUndecodable(index: number, user: string, data: Uint8Array, error: unknown): void {
    if (this.#options.json === true) {
      this.#addJsonLine(index, user, { undecodable: describeError(error) });
    } else {
      this.#addTextLine(index, user, describeData(data));
    }
  }

  #addV2Request(index: number, user: string, data: Uint8Array, request: V2Request): void {
    const stored = { type: EntryType.normal, term: 0, index, data };
    const entry = this.#options.showSecrets === true ? stored : withoutSecrets(stored);
    if (this.#options.json === true) {
      this.#addJsonLine(index, user, entryRequestJson(entry));
    } else {
      this.#addTextLine(index, user, plainV2Request(request) ?? describeEntryRequest(entry));
    }
  }

  #addV3Request(index: number, user: string, data: Uint8Array, request: InternalRaftRequest): void {
    // Health checks list the alarms, which changes nothing.
    if (request.alarm?.action === AlarmAction.GET) return;
    if (this.#filter.needsRequest && !this.#filter.matches(request)) return;

    // Finding credentials is slow. The summary of a Kubernetes request shows no credentials, so its
    // line of text needs no such search.
    const { json, keys, showSecrets = false } = this.#options;
    const summary = this.#summaries.describe(request, this.#times.bounds());
    if (json !== true && summary !== undefined) {
      this.#addTextLine(index, user, summary);
      return;
    }

    const shownRequest = showSecrets ? request : maskSecrets(request, data);
    if (json === true) {
      this.#addJsonLine(index, user, requestJson(shownRequest), summary);
    } else {
      const showsBranches = (request.txn?.compare.length ?? 0) > 0;
      this.#addTextLine(index, user, requestText(shownRequest, showSecrets, keys), showsBranches);
    }
  }

  #addJsonLine(index: number, user: string, request: unknown, summary?: string): void {
    // This is the lowest 16 bits of the member's ID, or -1 if the entry has no request ID.
    const { member } = this.#times;
    // A mark says what is known about the outcome of a request (`outcomes/marks.ts`).
    const mark = this.#options.admission?.marks.of(index);
    const line = {
      index,
      revision: this.#options.revisionOf?.(index),
      ...timeJson(this.#times.bounds(), this.#timeText),
      member: this.#names.idOf(member),
      memberName: member < 0 ? undefined : this.#names.textOf(member),
      user: user === "" ? undefined : user,
      summary,
      request,
      ...(mark === undefined ? {} : outcomeOf(mark)),
    };
    this.#buffer.begin(index);
    this.#buffer.text(`${escapeLine(JSON.stringify(line))}\n`);
  }

  /** @param showsBranches whether the text shows a transaction with its conditions */
  #addTextLine(index: number, user: string, text: string, showsBranches = false): void {
    this.#beginTextLine(index, user);
    this.#buffer.text(`${escapeLine(text)}${this.#endOfTextLine(index, showsBranches)}`);
  }

  /** Adds all columns before the request. */
  #beginTextLine(index: number, user: string): void {
    const buffer = this.#buffer;
    buffer.begin(index);
    buffer.number(index, INDEX_WIDTH);

    const { revisionOf } = this.#options;
    if (revisionOf !== undefined) {
      const revision = revisionOf(index);
      if (revision === undefined) {
        buffer.text(" ".repeat(REVISION_WIDTH + 1));
      } else {
        buffer.number(revision, REVISION_WIDTH + 1);
      }
    }
    buffer.bytes(this.#columnsOf(user));
  }

  /** Returns the outcome in brackets, if the line needs to show it, and the line feed. */
  #endOfTextLine(index: number, showsBranches: boolean): string {
    // Without outcomes, the mark `applied` stands in, because its text is empty.
    const text = markText(this.#options.admission?.marks.of(index) ?? "applied", showsBranches);
    return text === "" ? "\n" : `  [${text}]\n`;
  }

  /**
   * Returns the columns time, member and user of the current entry. Neighbouring entries often have
   * the same columns, because times are shown in seconds, and the bounds of etcd's entries change
   * rarely.
   */
  #columnsOf(user: string): Uint8Array {
    const bounds = this.#times.bounds();
    const { member } = this.#times;
    const namesVersion = this.#names.version;
    const after = Math.floor(bounds.after / 1000);
    const before = bounds.after === bounds.before ? after : bounds.before;

    const cached = this.#cachedValues;
    const isSameTime = cached.after === after && cached.before === before;
    const isSameMember = cached.member === member && cached.namesVersion === namesVersion;
    if (isSameTime && isSameMember && cached.user === user) return this.#cachedColumns;

    const time = describeTime(bounds, this.#timeText).padEnd(this.#timeWidth);
    const memberColumn = nameColumn(this.#names.textOf(member));
    const userColumn = nameColumn(user === "" ? "-" : user);
    this.#cachedValues = { after, before, member, user, namesVersion };
    this.#cachedColumns = utf8FromText(`  ${time}  ${memberColumn}  ${userColumn}  `);
    return this.#cachedColumns;
  }
}

/** Pads a name for its column. A name can contain anything, so it is escaped as in JSON. */
function nameColumn(name: string): string {
  return escapeLine(JSON.stringify(name).slice(1, -1)).padEnd(NAME_WIDTH);
}

/**
 * Returns the request without passwords, tokens and Kubernetes credentials.
 *
 * @param data the encoded request
 */
function maskSecrets(request: InternalRaftRequest, data: Uint8Array): InternalRaftRequest {
  if (!hasPassword(request)) return withoutKubernetesSecrets(request);
  const maskedEntry = withoutSecrets({ type: EntryType.normal, term: 0, index: 0, data });
  return InternalRaftRequest.decode(maskedEntry.data);
}
