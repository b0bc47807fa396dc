/**
 * Describes the request in a log entry as one line of text, such as `put "/a" "1" prev-kv`. All
 * commands that show entries, such as `walnut log` and `walnut wal dump`, use it, so a request
 * looks the same everywhere.
 *
 * A log may contain any bytes, and its text goes to a terminal. So no entry makes a description
 * fail, and no description contains a control character.
 */
import { isOpenEnd } from "../../base/key-ranges.ts";
import { unicodeEscape } from "../../base/display/control-characters.ts";
import { leaseText } from "../../base/display/lease-text.ts";
import { hexOfBytes, latin1FromBytes, textFromUtf8 } from "../../base/binary/text.ts";
import { describeError } from "../../base/errors.ts";
import { EMPTY_BYTES } from "../../base/binary/bytes.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import type {
  Compare,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import {
  ConfChangeType,
  decodeConfChange,
  decodeConfChangeV2,
  EntryType,
  type Entry,
} from "../../base/proto/raft.ts";
import { decodeRaftRequest } from "../../base/proto/raft-request.ts";
import type { V2Request } from "../../base/proto/v2-request.ts";

/** A longer value is cut off after this many bytes, and followed by its length. */
export const TEXT_BYTES_MAX = 64;

/** Marks a text as binary: malformed UTF-8, or a control character other than tab and line end. */
const BINARY_CHARACTER = /\ufffd|[^\P{Cc}\t\n\r]/u;
const INVISIBLE_CHARACTERS = /[\p{C}\p{Zl}\p{Zp}]/gu;

/** A longer list of conditions or operations shows only the items that `isWanted` accepts. */
const LISTED_ITEMS_MAX = 3;

/** The operators of a condition, indexed by `Compare.result`. */
const COMPARE_OPERATORS = ["=", ">", "<", "!="];

type Operand = NonNullable<Compare["targetUnion"]>;

/**
 * The values with which the store compares if a condition has no operand for its target, indexed by
 * `Compare.target`.
 */
const DEFAULT_OPERANDS: readonly Operand[] = [
  { $case: "version", value: 0 },
  { $case: "createRevision", value: 0 },
  { $case: "modRevision", value: 0 },
  { $case: "value", value: EMPTY_BYTES },
  { $case: "lease", value: 0n },
];

/** The words for each type of membership change, in text and in JSON. */
export const CONF_CHANGE_NAMES: Readonly<Record<ConfChangeType, string>> = {
  [ConfChangeType.addNode]: "add member",
  [ConfChangeType.removeNode]: "remove member",
  [ConfChangeType.updateNode]: "update member",
  [ConfChangeType.addLearnerNode]: "add learner",
};

/**
 * Describes a value whose format the caller knows, such as a Kubernetes object. If it returns
 * undefined, the value is shown as text or in hexadecimal.
 */
export type ValueText = (key: Uint8Array, value: Uint8Array) => string | undefined;

/** Options for describing a put or a transaction. */
export interface RequestStyle {
  readonly valueText?: ValueText;
  /** Whether a condition or an operation concerns the key that the reader has asked for. */
  readonly isWanted?:
    | ((range: { readonly key: Uint8Array; readonly rangeEnd: Uint8Array }) => boolean)
    | undefined;
  /** Shows only the number of a long list of conditions, which would hide the writes after it. */
  readonly countsConditions?: boolean;
}

/** Describes an entry of any type, with the user who sent the request. It never throws. */
export function describeEntryRequest(entry: Entry): string {
  try {
    return escapeControlCharacters(describeEntry(entry));
  } catch (error) {
    if (entry.type === EntryType.normal) return describeData(entry.data);
    return escapeControlCharacters(
      `${entry.data.length} bytes that cannot be decoded (${describeError(error)})`,
    );
  }
}

/** Describes a request that is already decoded. It leaves out the user. */
export function describeRequest(request: InternalRaftRequest, style: RequestStyle = {}): string {
  return escapeControlCharacters(describeV3(request, style));
}

/**
 * Describes bytes that are not a message of etcd. Their record had the right checksum, so they are
 * not damaged: another program has written them in the same log format.
 */
export function describeData(data: Uint8Array): string {
  return `data ${quote(data)}`;
}

/** Makes a text safe for a terminal, and for programs that read the output line by line. */
function escapeControlCharacters(text: string): string {
  return text.replaceAll(/[\p{Cc}\u2028\u2029]/gu, unicodeEscape);
}

/** Describes an entry by its type. Throws if the entry cannot be decoded. */
function describeEntry({ type, data }: Entry): string {
  if (type === EntryType.confChange) return describeConfChange(data);
  if (type === EntryType.confChangeV2) return describeConfChangeV2(data);
  return describeNormalEntry(data);
}

function describeConfChange(data: Uint8Array): string {
  const { type, nodeId, context } = decodeConfChange(data);
  return `${CONF_CHANGE_NAMES[type]} ${memberIdText(nodeId)} ${textFromUtf8(context)}`.trimEnd();
}

function describeConfChangeV2(data: Uint8Array): string {
  const { changes } = decodeConfChangeV2(data);
  if (changes.length === 0) return "leave joint configuration";
  return changes
    .map(({ type, nodeId }) => `${CONF_CHANGE_NAMES[type]} ${memberIdText(nodeId)}`)
    .join(", ");
}

function describeNormalEntry(data: Uint8Array): string {
  if (data.length === 0) return "empty: a leader's term begins";

  // Another program's bytes can happen to be valid protobuf, but then lack the fields of a request.
  const decoded = decodeRaftRequest(data);
  if (decoded.kind === "v2") {
    return decoded.request.method === "" ? describeData(data) : describeV2(decoded.request);
  }
  const { request } = decoded;
  const [, message] = payloadOf(request);
  if (message === undefined && request.header === undefined) return describeData(data);

  const username = request.header?.username ?? "";
  const userText = username === "" ? "" : ` user=${JSON.stringify(username)}`;
  return `${describeV3(request)}${userText}`;
}

/** Requests on keys have a short form of their own. Any other request is its name and its JSON. */
function describeV3(request: InternalRaftRequest, style: RequestStyle = {}): string {
  if (request.put !== undefined) return describePut(request.put, style.valueText);
  if (request.range !== undefined) return describeRange(request.range);
  if (request.deleteRange !== undefined) return describeDelete(request.deleteRange);
  if (request.txn !== undefined) return describeTxn(request.txn, style);

  const [kind, message] = payloadOf(request);
  return message === undefined ? kind : `${kind} ${readableJson(kind, message)}`;
}

function describeV2({ method, path, val }: V2Request): string {
  return ["v2", method, path, val].filter((part) => part !== "").join(" ");
}

function describePut(put: PutRequest, valueText?: ValueText): string {
  const value = valueText?.(put.key, put.value) ?? quote(put.value);
  let text = `put ${quoteKey(put.key)} ${value}`;
  if (put.lease !== 0n) text += ` lease=${leaseText(put.lease)}`;
  if (put.ignoreValue) text += " ignore-value";
  if (put.ignoreLease) text += " ignore-lease";
  if (put.prevKv) text += " prev-kv";
  return text;
}

function describeRange(range: RangeRequest): string {
  const revisionText = range.revision === 0 ? "" : ` rev=${range.revision}`;
  return `range ${describeKeyRange(range.key, range.rangeEnd)}${revisionText}`;
}

function describeDelete(request: DeleteRangeRequest): string {
  return `delete ${describeKeyRange(request.key, request.rangeEnd)}`;
}

function describeTxn(txn: TxnRequest, style: RequestStyle): string {
  const conditions = describeConditions(txn.compare, style);
  const success = describeBranch(txn.success, style);
  const failure = describeBranch(txn.failure, style);
  return `txn if ${conditions} then ${success} else ${failure}`;
}

function describeConditions(conditions: readonly Compare[], style: RequestStyle): string {
  const { isWanted = () => true, countsConditions = false } = style;
  if (conditions.length === 0) return "true";

  const areTooMany = countsConditions && conditions.filter(isWanted).length > LISTED_ITEMS_MAX;
  if (areTooMany) return `${conditions.length} conditions`;
  return describeItems(conditions, isWanted, describeCompare).join(" and ");
}

function describeBranch(operations: readonly RequestOp[], style: RequestStyle): string {
  const { isWanted = () => true } = style;
  const texts = describeItems(
    operations,
    (operation) => isOperationWanted(operation, isWanted),
    (operation) => describeOperation(operation, style),
  );
  return `[${texts.join("; ")}]`;
}

/**
 * Describes each item of a short list. Of a long list it describes only the wanted items, and ends
 * with the number of items that it has left out.
 */
function describeItems<Item>(
  items: readonly Item[],
  isWanted: (item: Item) => boolean,
  describeItem: (item: Item) => string,
): string[] {
  const shownItems = items.length <= LISTED_ITEMS_MAX ? items : items.filter(isWanted);
  const texts = shownItems.map(describeItem);
  const hiddenCount = items.length - shownItems.length;
  if (hiddenCount > 0) texts.push(`${hiddenCount} on other keys`);
  return texts;
}

/** A nested transaction is wanted if one of its operations is wanted, or if it has no operations. */
function isOperationWanted(
  { request }: RequestOp,
  isWanted: NonNullable<RequestStyle["isWanted"]>,
): boolean {
  if (request === undefined) return isWanted({ key: EMPTY_BYTES, rangeEnd: EMPTY_BYTES });
  // A put has no `rangeEnd` of its own.
  if (request.$case !== "requestTxn") return isWanted({ rangeEnd: EMPTY_BYTES, ...request.value });

  const operations = [...request.value.success, ...request.value.failure];
  if (operations.length === 0) return true;
  return operations.some((operation) => isOperationWanted(operation, isWanted));
}

function describeOperation({ request }: RequestOp, style: RequestStyle): string {
  switch (request?.$case) {
    case "requestPut":
      return describePut(request.value, style.valueText);
    case "requestRange":
      return describeRange(request.value);
    case "requestDeleteRange":
      return describeDelete(request.value);
    case "requestTxn":
      return describeTxn(request.value, style);
    case undefined:
      return "nothing";
  }
}

function describeCompare(compare: Compare): string {
  const keys = describeKeyRange(compare.key, compare.rangeEnd);
  const defaultOperand = DEFAULT_OPERANDS[compare.target];
  if (defaultOperand === undefined) return `?${String(compare.target)}?(${keys})`;

  const { targetUnion } = compare;
  const operand = targetUnion?.$case === defaultOperand.$case ? targetUnion : defaultOperand;
  const operator = COMPARE_OPERATORS[compare.result] ?? `?${String(compare.result)}?`;
  return `${operand.$case}(${keys}) ${operator} ${describeOperand(operand)}`;
}

/** Describes the value with which a condition compares. */
function describeOperand(operand: Operand): string {
  if (operand.$case === "value") return quote(operand.value);
  if (operand.$case === "lease") return leaseText(operand.value);
  return String(operand.value);
}

/** Returns `"a"` for a single key, and `["a", "b")` or `["a", end)` for a range. */
function describeKeyRange(key: Uint8Array, rangeEnd: Uint8Array): string {
  if (rangeEnd.length === 0) return quoteKey(key);
  if (isOpenEnd(rangeEnd)) return `[${quoteKey(key)}, end)`;
  return `[${quoteKey(key)}, ${quoteKey(rangeEnd)})`;
}

/** Quotes a key. A key is never shortened, because people search the output for it. */
function quoteKey(key: Uint8Array): string {
  return quote(key, Infinity);
}

/** Shows UTF-8 as a quoted text with JSON's escapes, and binary data in hexadecimal. */
export function quote(bytes: Uint8Array, shownBytesMax: number = TEXT_BYTES_MAX): string {
  const shownBytes = bytes.subarray(0, shownBytesMax);
  const isCut = bytes.length > shownBytes.length;

  // The cut may split a character, which must not make the whole value count as binary.
  const decoded = textFromUtf8(shownBytes);
  const text = isCut ? decoded.replace(/\ufffd$/, "") : decoded;

  const quoted = BINARY_CHARACTER.test(text)
    ? `0x${hexOfBytes(shownBytes)}`
    : JSON.stringify(text).replace(INVISIBLE_CHARACTERS, unicodeEscape);
  return isCut ? `${quoted}… (${bytes.length} bytes)` : quoted;
}

/**
 * Returns the name and the content of the field that says what a request does. If no such field is
 * set, it returns a text that says so, and no message.
 */
function payloadOf(request: InternalRaftRequest): [kind: string, message: unknown] {
  for (const [name, message] of Object.entries(request)) {
    const isPayloadField = name !== "header" && name !== "ID" && name !== "v2";
    if (isPayloadField && message !== undefined) return [name, message];
  }
  return ["a request with nothing in it", undefined];
}

/**
 * Formats a message as JSON for people. Bytes become text, and IDs look as `etcdctl` prints them:
 * 16 hexadecimal digits for a lease, and hexadecimal without leading zeros for a member.
 */
function readableJson(kind: string, message: unknown): string {
  return JSON.stringify(message, (name, field: unknown) => {
    if (field instanceof Uint8Array) return latin1FromBytes(field);
    if (typeof field !== "bigint") return field;

    if (/^member_?ID$/.test(name)) return memberIdText(field);
    if (name === "ID" && kind.startsWith("lease")) return leaseText(field);
    return String(field);
  });
}
