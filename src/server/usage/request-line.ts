/**
 * Formats a line of the request log, which is one JSON object
 * (docs/reference/diagnosis.md#the-request-log).
 *
 * Values and passwords must never reach the log. So of a request's content, a line shows only the
 * keys, and the name of a user who has logged in successfully.
 */
import { escapeLine } from "../../base/display/control-characters.ts";
import { keyText } from "./key-prefix.ts";
import { methodOf } from "./recent-usage.ts";
import {
  FieldCursor,
  findFirstKey,
  keyLocationOf,
  operationsIn,
  rangeEndIn,
} from "./request-keys.ts";

/** A longer key is cut. */
const KEY_BYTES_MAX = 1_024;
/** The number of operations that a line lists. It is etcd's default limit for one branch. */
const OPERATIONS_MAX = 128;

/** The methods whose field 2 is a range end. In a put, that field is the value. */
const METHODS_WITH_RANGE_END = /^\/etcdserverpb\.KV\/(?:Range|RangeStream|DeleteRange)$/;

/** The duration and the sizes of a call. The line for a requested watcher has none of them. */
export interface CallMeasurements {
  readonly tookMs?: number;
  readonly receivedBytes?: number;
  readonly sentBytes?: number;
}

/** The subject of a line: a call that has ended, or a watcher that was requested. */
export interface LoggedCall extends CallMeasurements {
  /** In ISO 8601. */
  readonly time: string;
  readonly user: string;
  /** The client's host and port. */
  readonly address: string;
  /** The gRPC path of the method. */
  readonly path: string;
  /** The name of a gRPC status. */
  readonly outcome: string;
}

/** The fields of a line that show keys. */
export interface LoggedKeys {
  /** The first key of the request. */
  readonly key?: string;
  readonly rangeEnd?: string;
  /** The operations of a transaction, each with its branch, its kind and its keys. */
  readonly operations?: readonly object[];
  /** Set if a transaction has more operations than are listed. */
  readonly isCut?: true;
}

/** Returns the text of a line, including its line feed. */
export function requestLine(call: LoggedCall, keys: LoggedKeys): string {
  const { time, user, address, path, outcome, tookMs, receivedBytes, sentBytes } = call;
  const line = {
    time,
    user,
    address,
    method: methodOf(path),
    ...keys,
    outcome,
    tookMs: tookMs === undefined ? undefined : Math.round(tookMs * 1000) / 1000,
    receivedBytes,
    sentBytes,
  };
  return `${escapeLine(JSON.stringify(line))}\n`;
}

/**
 * Extracts the keys to log from an encoded request.
 *
 * @param request undefined if no request was received, and for a stream of requests
 */
export function keysOfRequest(path: string, request: Uint8Array | undefined): LoggedKeys {
  const location = keyLocationOf(path);
  const cursor = new FieldCursor();
  if (request === undefined || !findFirstKey(cursor, location, request)) return {};

  const firstKey = request.subarray(cursor.start, cursor.end);
  const firstRangeEnd = METHODS_WITH_RANGE_END.test(path) ? rangeEndIn(request) : undefined;
  const firstRange = keysOfRange(firstKey, firstRangeEnd);
  if (location !== "txn") return firstRange;

  const operations: object[] = [];
  for (const { branch, kind, key, rangeEnd } of operationsIn(request)) {
    if (operations.length === OPERATIONS_MAX) return { ...firstRange, operations, isCut: true };
    operations.push({ branch, kind, ...keysOfRange(key, rangeEnd) });
  }
  return { ...firstRange, operations };
}

/**
 * Converts a key range to the fields of a line.
 *
 * @param rangeEnd undefined or empty for a single key
 */
export function keysOfRange(key: Uint8Array, rangeEnd: Uint8Array | undefined): LoggedKeys {
  if (rangeEnd === undefined || rangeEnd.length === 0) return { key: keyText(key, KEY_BYTES_MAX) };
  return { key: keyText(key, KEY_BYTES_MAX), rangeEnd: keyText(rangeEnd, KEY_BYTES_MAX) };
}
