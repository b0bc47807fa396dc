/** What the Timeline knows of one request, or of one revision where there is no log. */
import { EMPTY_BYTES, equalBytes } from "../../../../base/binary/bytes.ts";
import { intervalOfPrefix } from "../../../history/key-interval.ts";

/** Longer keys and names are cut, so that a change has a bounded size. */
export const TEXT_BYTES_MAX = 512;
const SLASH = 0x2f;

/** Numbers of keys. */
export interface Counts {
  creates: number;
  updates: number;
  deletes: number;
}

/**
 * `delete` names one key, `range` several. `mixed` is a transaction with several writes, or a
 * revision whose request is not known.
 */
export const KINDS = ["put", "delete", "range", "revoke", "mixed"] as const;

/**
 * Whether a request changed keys, as far as the log proves it. `if found` is an applied deletion of
 * keys that may not exist.
 */
export const EFFECTS = ["unknown", "none", "some", "if found"] as const;
/** No value has this hash. */
export const ANY_VALUE = 0;

/**
 * A new one has changed nothing. It is a class because V8 makes millions of these twice as fast as
 * the same literal.
 */
export class Change implements Counts {
  creates = 0;
  updates = 0;
  deletes = 0;
  /** Of the entry; the revision where there is no log. */
  index: number;
  /**
   * The revision after it. 0 if `db` does not show that: the counts are then estimated from the
   * request.
   */
  revision = 0;
  /** Bounds of its time, as in `TimeBounds`; NaN without a log. */
  after = NaN;
  before = NaN;
  /** Its place on an axis of time. It never decreases from one change to the next. */
  at = NaN;
  kind: (typeof KINDS)[number] = "mixed";
  effect: (typeof EFFECTS)[number] = "unknown";
  /**
   * Of the value of a `put` whose effect is unknown: it tells apart the attempts of several clients
   * on one key.
   */
  valueHash = ANY_VALUE;
  /**
   * The request writes only keys in `[low, high)`. `high` is empty for one key, and for a range
   * without an end.
   */
  low = EMPTY_BYTES;
  high = EMPTY_BYTES;
  /** The key that it changed, or the prefix of several. */
  key = EMPTY_BYTES;
  /** It deletes, but no earlier request in the log has written a key that it could delete. */
  isBlind = false;
  /** It may have deleted more keys than the estimate says. */
  isLowerBound = false;
  /** 16 bits of the member that received the request; -1 if that is not known. */
  member = -1;
  user = EMPTY_BYTES;

  constructor(index: number) {
    this.index = index;
  }
}

/** The number of keys that were changed in any way. */
export function totalOf({ creates, updates, deletes }: Counts): number {
  return creates + updates + deletes;
}

/** The bytes with which both begin, as a view of the first. */
export function commonPrefix(a: Uint8Array, b: Uint8Array): Uint8Array {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length === a.length ? a : a.subarray(0, length);
}

/**
 * `app/` for `app/key-1`: that several keys agree after their last slash is chance. Unchanged
 * without a slash.
 */
export function wholeParts(prefix: Uint8Array): Uint8Array {
  const slash = prefix.lastIndexOf(SLASH);
  return slash <= 0 ? prefix : prefix.subarray(0, slash + 1);
}

/** The prefix that a request deletes; undefined for any other request. */
function deletedPrefix({ kind, low, high }: Change): Uint8Array | undefined {
  return kind === "range" && equalBytes(intervalOfPrefix(low).high ?? EMPTY_BYTES, high)
    ? low
    : undefined;
}

/** Whether the `key` of a change is a prefix. */
export function isOfSeveral(change: Change): boolean {
  return (
    totalOf(change) > 1 ||
    deletedPrefix(change) !== undefined ||
    (totalOf(change) === 0 && change.kind !== "put" && change.kind !== "delete")
  );
}

/** The `key` of a change whose counts are set. @param common what the changed keys begin with */
export function keyOf(change: Change, common: Uint8Array): Uint8Array {
  return deletedPrefix(change) ?? (totalOf(change) > 1 ? wholeParts(common) : common);
}
