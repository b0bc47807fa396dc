/**
 * The Timeline of `walnut open` shows what changed when (`../timeline.ts`). A change is one of its
 * rows: a request in the log, and what it did to the keys. If the Timeline is read from a database
 * alone, each revision is a change.
 */
import { EMPTY_BYTES, equalBytes } from "../../../../base/binary/bytes.ts";
import { intervalOfPrefix } from "../../../../base/key-ranges.ts";
import { SLASH } from "../../name.ts";

/** `ChangeTable` truncates longer keys and user names, so that a change has a bounded size. */
export const TEXT_BYTES_MAX = 512;

/** The numbers of keys that were created, updated and deleted. */
export interface Counts {
  creates: number;
  updates: number;
  deletes: number;
}

/**
 * What a request can write. A transaction with a single write has the kind of that write.
 *
 * - `put` and `delete` name one key.
 * - `range` deletes a range of keys.
 * - `revoke` ends a lease, and so deletes its keys.
 * - `mixed` is a transaction with several writes, or a revision whose request is not known.
 */
export const CHANGE_KINDS = ["put", "delete", "range", "revoke", "mixed"] as const;
type ChangeKind = (typeof CHANGE_KINDS)[number];

/**
 * Whether a request changed keys, as far as the log alone proves it:
 *
 * - `unknown`: it may or may not have changed keys.
 * - `none`: it changed nothing.
 * - `some`: it changed at least one key, and so made a revision.
 * - `if found`: it is a deletion that was applied, but it is not known whether its keys existed.
 */
export const EFFECTS = ["unknown", "none", "some", "if found"] as const;
export type Effect = (typeof EFFECTS)[number];

/** The `valueHash` of a change that may match any value. `hashOf` never returns it. */
export const ANY_VALUE = 0;

/**
 * A new change has counts of 0, and no key, time or sender.
 *
 * This is a class because V8 creates millions of instances twice as fast as equal object literals.
 */
export class Change implements Counts {
  /** The counts are exact if `revision` is known. Otherwise they are estimated from the log. */
  creates = 0;
  updates = 0;
  deletes = 0;

  /** The index of the log entry. Without a log, it is the revision. */
  index: number;
  /**
   * The revision of the database after the request, or 0 if that is not known. A request that
   * changed nothing has the revision of the last request before it that did.
   */
  revision = 0;

  /**
   * The request was made between these times, in milliseconds since 1970. They are equal for an
   * exact time. An unknown bound is 0 or Infinity, and without a log both are NaN.
   */
  after = NaN;
  before = NaN;
  /**
   * The time at which the chart shows the change, or NaN without a log. Unlike the bounds, it never
   * decreases from one change to the next.
   */
  axisTime = NaN;

  kind: ChangeKind = "mixed";
  effect: Effect = "unknown";
  /**
   * The hash of the value, for a `put` whose effect is unknown. If several clients tried to update
   * one key, it shows whose value is in the database.
   */
  valueHash = ANY_VALUE;

  /**
   * The request can write only keys in `[low, high)`. For a `put` or a `delete`, `low` is the key
   * and `high` is empty. For the other kinds, an empty `high` means that the range has no end.
   */
  low = EMPTY_BYTES;
  high = EMPTY_BYTES;
  /** The key that was changed, or the common prefix of several keys (see `isKeyPrefix`). */
  key = EMPTY_BYTES;

  /**
   * Whether the request deletes, but found none of the keys that the log has written. It may still
   * have deleted keys that are older than the log.
   */
  foundNoKey = false;
  /** Whether the request may have deleted more keys than the estimate says. */
  isLowerBound = false;

  /** 16 bits of the ID of the member that received the request, or -1 if that is not known. */
  member = -1;
  /** The name of the user in the log entry, in UTF-8. */
  user = EMPTY_BYTES;

  constructor(index: number) {
    this.index = index;
  }
}

/** Returns the number of keys that were changed in any way. */
export function totalOf({ creates, updates, deletes }: Counts): number {
  return creates + updates + deletes;
}

/** Returns the bytes with which both keys begin, as a view of `a`. */
export function commonPrefix(a: Uint8Array, b: Uint8Array): Uint8Array {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length === a.length ? a : a.subarray(0, length);
}

/**
 * Shortens the common prefix of several keys to its last slash: `app/key-1` becomes `app/`. It is
 * only by chance that the keys agree beyond that slash. A prefix that has no slash after its first
 * byte stays as it is.
 */
export function trimToLastSlash(prefix: Uint8Array): Uint8Array {
  const slash = prefix.lastIndexOf(SLASH);
  return slash <= 0 ? prefix : prefix.subarray(0, slash + 1);
}

/** Returns whether the `key` of a change is a prefix, and not a single key. */
export function isKeyPrefix(change: Change): boolean {
  const changedKeys = totalOf(change);
  if (changedKeys > 1 || deletesPrefix(change)) return true;

  const namesOneKey = change.kind === "put" || change.kind === "delete";
  return changedKeys === 0 && !namesOneKey;
}

/**
 * Returns the value for the `key` of a change. The change's counts must be set already.
 *
 * @param changedPrefix the common prefix of all keys that it changed
 */
export function shownKeyOf(change: Change, changedPrefix: Uint8Array): Uint8Array {
  if (deletesPrefix(change)) return change.low;
  return totalOf(change) > 1 ? trimToLastSlash(changedPrefix) : changedPrefix;
}

/** Returns whether the request deletes exactly the keys that begin with `low`. */
function deletesPrefix({ kind, low, high }: Change): boolean {
  return kind === "range" && equalBytes(intervalOfPrefix(low).high ?? EMPTY_BYTES, high);
}
