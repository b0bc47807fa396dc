/**
 * Formats entries as the lines of `walnut log`, in columns or as JSON. It also applies the filters
 * that depend on the request itself, since this file decodes the requests.
 *
 * A log has millions of entries, and most of them are plain puts. So such a put is copied from the
 * log's bytes to the line without being decoded, and columns that repeat are cached.
 */
import { utf8FromText } from "../../base/binary/text.ts";
import { escapeLine } from "../../base/display/control-characters.ts";
import { describeError } from "../../base/errors.ts";
import { base64FromBytes } from "../../base/proto/base64.ts";
import { type EntryParts, RequestField } from "../../base/proto/entry-parts.ts";
import { varintAt, varintEnd } from "../../base/proto/fast/varint.ts";
import { AlarmRequest_AlarmAction as AlarmAction } from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { decodeRaftRequest } from "../../base/proto/raft-request.ts";
import { EntryType } from "../../base/proto/raft.ts";
import type { V2Request } from "../../base/proto/v2-request.ts";
import { mayHaveCredentials } from "../../readers/kubernetes/shown-value.ts";
import { describeData, describeEntryRequest, quote } from "../../readers/log/describe-request.ts";
import { madeRevision, outcomeJson } from "../../readers/log/entries/known-outcome.ts";
import type { EntryMember, LogEntry } from "../../readers/log/entries/log-entry.ts";
import { withoutKubernetesSecrets } from "../../readers/log/kubernetes-secrets.ts";
import { entryRequestJson } from "../../readers/log/request-json.ts";
import { withoutSecrets } from "../../readers/log/secrets.ts";
import { describeTime, timeJson, type TimeText } from "../../readers/log/time-text.ts";
import type { EntryFilter, FilterOptions } from "./entry-filter.ts";
import { RequestSummaries } from "./kubernetes/request-summaries.ts";
import { LineBuffer } from "./line-buffer.ts";
import { deletedCountOf, maybeOpenSign, outcomeText, UNCOMMITTED } from "./outcome-text.ts";
import {
  confChangeText,
  expiryText,
  hasPassword,
  plainV2Request,
  requestJson,
  requestText,
} from "./plain-request.ts";
import type { ValueChange } from "./value-tracker.ts";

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
/** The changes of a value begin below the time. */
const CHANGE_MARGIN = " ".repeat(INDEX_WIDTH + REVISION_WIDTH + 3);

const NO_CHANGES: readonly ValueChange[] = [];

export interface RequestLineOptions extends FilterOptions {
  /** Selects the requests that one member has received, by its name or hexadecimal ID. */
  readonly member?: string | undefined;
  readonly json?: boolean;
  /** Whether to show passwords, their hashes, tokens, and Kubernetes values with credentials. */
  readonly showSecrets?: boolean;
  /** A followed log has no mark for an uncommitted entry, since most of its lines would have it. */
  readonly follow?: boolean;
}

/** What a line shows of a decoded request, besides the request itself. */
interface Details {
  /** The request in Kubernetes' words, such as `delete Pod shop/web-1`. */
  readonly summary?: string | undefined;
  readonly deletedCount?: number | undefined;
  readonly changes?: readonly ValueChange[];
  /** Whether the text shows a transaction with its conditions. */
  readonly showsBranches?: boolean;
}

export class RequestLines {
  readonly #options: RequestLineOptions;
  readonly #filter: EntryFilter;
  readonly #timeText: TimeText;
  readonly #buffer = new LineBuffer();
  readonly #summaries: RequestSummaries;
  #timeWidth = TIME_WIDTH;

  /** The columns time, member and user of the previous line, and the values that they show. */
  #cached:
    | {
        readonly columns: Uint8Array;
        readonly after: number;
        readonly before: number;
        readonly member: EntryMember | undefined;
        readonly user: string;
      }
    | undefined;

  constructor(options: RequestLineOptions, filter: EntryFilter, timeText: TimeText) {
    this.#options = options;
    this.#filter = filter;
    this.#timeText = timeText;

    // Unlike a filter by key, these filters can hide some writes of a key and show others.
    const { user, member, lease } = options;
    const seesEachWrite = user === undefined && member === undefined && lease === undefined;
    this.#summaries = new RequestSummaries({ seesEachWrite });
  }

  setTimeWidth(hasExactTimes: boolean): void {
    this.#timeWidth = hasExactTimes ? TIME_WIDTH : BOUNDS_WIDTH;
  }

  /** The line with the names of the columns. */
  get heading(): string {
    const numbers = `${"index".padStart(INDEX_WIDTH)} ${"revision".padStart(REVISION_WIDTH)}`;
    const time = "time".padEnd(this.#timeWidth);
    const names = ["member", "user"].map((name) => name.padEnd(NAME_WIDTH));
    return [numbers, time, ...names, "request"].join("  ");
  }

  /** Removes and returns the lines that were added. */
  take(): Uint8Array {
    return this.#buffer.take();
  }

  /**
   * Adds the line of an entry that has passed `EntryFilter.mayMatch`. Returns false, and adds
   * nothing, if its request is filtered out or changes nothing.
   */
  add(entry: LogEntry, changes = NO_CHANGES): boolean {
    const { parts } = entry;
    const { json = false } = this.#options;
    if (!this.#summaries.hasBegun) this.#summaries.beginAt(entry.time);
    if (parts === undefined) {
      if (json) this.#addJsonLine(entry, entryRequestJson(entry));
      else this.#addTextLine(entry, confChangeText(entry));
      return true;
    }

    const { needsRequest } = this.#filter;
    const mayBePlain = parts.kind === RequestField.put && !needsRequest && !json;
    if (mayBePlain && changes.length === 0 && this.#tryAddPlainPut(entry, parts)) return true;

    let decoded: ReturnType<typeof decodeRaftRequest>;
    try {
      decoded = decodeRaftRequest(entry.data);
    } catch (error) {
      // A filter by key or by lease can select only a decoded v3 request.
      if (needsRequest) return false;
      if (json) this.#addJsonLine(entry, { undecodable: describeError(error) });
      else this.#addTextLine(entry, describeData(entry.data));
      return true;
    }

    if (decoded.kind === "v3") return this.#addV3Request(entry, decoded.request, changes);
    if (needsRequest) return false;
    this.#addV2Request(entry, decoded.request);
    return true;
  }

  /**
   * Adds a put that has only a key and a value, without decoding it. Returns false, and adds
   * nothing, if the put has other fields or may contain credentials.
   */
  #tryAddPlainPut(entry: LogEntry, { start, end }: EntryParts): boolean {
    const bytes = entry.data;
    if (bytes[start] !== PUT_KEY_TAG) return false;
    const keyStart = varintEnd(bytes, start + 1, end);
    const keyEnd = keyStart + varintAt(bytes, start + 1);
    if (keyEnd >= end || bytes[keyEnd] !== PUT_VALUE_TAG) return false;
    const valueStart = varintEnd(bytes, keyEnd + 1, end);
    if (valueStart + varintAt(bytes, keyEnd + 1) !== end) return false;

    // This also holds for every Kubernetes object, which must be decoded to be described.
    if (mayHaveCredentials(bytes, keyStart, keyEnd, bytes, valueStart, end)) return false;

    const buffer = this.#buffer;
    this.#beginTextLine(entry);
    buffer.text("put ");
    buffer.quoted(bytes, keyStart, keyEnd, Infinity);
    buffer.text(" ");
    buffer.quoted(bytes, valueStart, end);
    buffer.text(this.#endOfTextLine(entry));
    return true;
  }

  #addV2Request(entry: LogEntry, request: V2Request): void {
    const shown = this.#options.showSecrets === true ? entry : withoutSecrets(entry);
    if (this.#options.json === true) {
      this.#addJsonLine(entry, entryRequestJson(shown));
    } else {
      this.#addTextLine(entry, plainV2Request(request) ?? describeEntryRequest(shown));
    }
  }

  #addV3Request(
    entry: LogEntry,
    request: InternalRaftRequest,
    changes: readonly ValueChange[],
  ): boolean {
    // Health checks list the alarms, which changes nothing.
    if (request.alarm?.action === AlarmAction.GET) return false;
    if (this.#filter.needsRequest && !this.#filter.matches(request, entry.outcome)) return false;

    const { json, keys, showSecrets = false } = this.#options;
    const summary = this.#summaries.describe(request, entry.time);
    const deletedCount = deletedCountOf(request, entry.outcome);
    const shownRequest = (): InternalRaftRequest =>
      showSecrets ? request : maskSecrets(request, entry.data);

    if (json === true) {
      this.#addJsonLine(entry, requestJson(shownRequest()), { summary, deletedCount, changes });
    } else if (summary !== undefined) {
      // Finding credentials is slow, and a summary shows none.
      this.#addTextLine(entry, summary, { deletedCount, changes });
    } else {
      const text = entry.isExpiry
        ? expiryText(request)
        : requestText(shownRequest(), showSecrets, keys);
      const showsBranches = (request.txn?.compare.length ?? 0) > 0;
      this.#addTextLine(entry, text, { deletedCount, changes, showsBranches });
    }
    return true;
  }

  #addJsonLine(entry: LogEntry, request: unknown, details: Details = {}): void {
    const { index, time, member, user, outcome, isExpiry } = entry;
    const { summary, deletedCount, changes = NO_CHANGES } = details;
    const knownChanges = changes
      .filter(({ texts }) => texts !== undefined)
      .map(({ key, texts }) => ({ key: base64FromBytes(key), changes: texts }));
    const line = {
      index,
      revision: madeRevision(outcome),
      ...timeJson(time, this.#timeText),
      member: member?.id,
      memberName: member?.name,
      user: user === "" ? undefined : user,
      expired: isExpiry ? true : undefined,
      summary,
      request,
      ...outcomeJson(outcome),
      deletedCount,
      values: knownChanges.length === 0 ? undefined : knownChanges,
      uncommitted: this.#isMarkedUncommitted(entry) ? true : undefined,
    };
    this.#buffer.text(`${escapeLine(JSON.stringify(line))}\n`);
  }

  #addTextLine(entry: LogEntry, text: string, details: Details = {}): void {
    const { changes = NO_CHANGES } = details;
    this.#beginTextLine(entry);
    this.#buffer.text(`${escapeLine(text)}${this.#endOfTextLine(entry, details)}`);

    // A line that may show several puts does not say which key a change belongs to.
    const namesKeys = details.showsBranches !== undefined && entry.parts!.kind === RequestField.txn;
    for (const { key, texts = [] } of changes) {
      const label = namesKeys ? `${quote(key, Infinity)}  ` : "";
      for (const change of texts) {
        this.#buffer.text(`${CHANGE_MARGIN}${escapeLine(`${label}${change}`)}\n`);
      }
    }
  }

  /** Adds all columns before the request. */
  #beginTextLine(entry: LogEntry): void {
    const buffer = this.#buffer;
    buffer.number(entry.index, INDEX_WIDTH);

    const revision = madeRevision(entry.outcome);
    if (revision !== undefined) {
      buffer.number(revision, REVISION_WIDTH + 1);
    } else {
      const sign = this.#isMarkedUncommitted(entry) ? undefined : maybeOpenSign(entry);
      buffer.text((sign ?? "").padStart(REVISION_WIDTH + 1));
    }
    buffer.bytes(this.#columnsOf(entry));
  }

  /** Returns the outcome in brackets, if the line needs to show it, and the line feed. */
  #endOfTextLine(entry: LogEntry, details?: Details): string {
    const text = this.#isMarkedUncommitted(entry)
      ? UNCOMMITTED
      : outcomeText(entry.outcome, details?.deletedCount, details?.showsBranches);
    return text === "" ? "\n" : `  [${text}]\n`;
  }

  #isMarkedUncommitted({ isCommitted }: LogEntry): boolean {
    return !isCommitted && this.#options.follow !== true;
  }

  /**
   * Returns the columns time, member and user of an entry. Neighbouring entries often have the same
   * columns, because times are shown in seconds, and the bounds of etcd's entries change rarely.
   */
  #columnsOf({ time, member, user }: LogEntry): Uint8Array {
    const after = Math.floor(time.after / 1000);
    const before = time.after === time.before ? after : time.before;
    const cached = this.#cached;
    const isSameTime = cached?.after === after && cached.before === before;
    if (isSameTime && cached.member === member && cached.user === user) return cached.columns;

    const timeColumn = describeTime(time, this.#timeText).padEnd(this.#timeWidth);
    const memberColumn = nameColumn(member?.name ?? "-");
    const userColumn = nameColumn(user === "" ? "-" : user);
    const columns = utf8FromText(`  ${timeColumn}  ${memberColumn}  ${userColumn}  `);
    this.#cached = { columns, after, before, member, user };
    return columns;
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
