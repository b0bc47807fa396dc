/**
 * The Timeline of `walnut open` shows what changed when (`../timeline.ts`). A change is one of its
 * rows: a request in the log, and what it did to the keys. If the Timeline is read from a database
 * alone, each revision is a change.
 *
 * A change is the sum of its parts. A part is what the request did to one key, or to a range whose
 * keys are not known one by one. It has the same type as a change, but only its counts and its key
 * are set.
 */
import { EMPTY_BYTES } from "../../../../base/binary/bytes.ts";
import { SLASH } from "../../name.ts";
import type { OutcomeView } from "../../views.ts";
import { APPLIED } from "./outcome-views.ts";

/** `ChangeTable` truncates longer keys, so that a change has a bounded size. */
export const KEY_BYTES_MAX = 512;

/** What is certain about some requests. No count includes a guess. */
export interface Counts {
  creates: number;
  updates: number;
  /** The keys that were put, if it is not known whether they were created or updated. */
  puts: number;
  deletes: number;
  /** The number of requests that may have changed more keys than are counted. */
  openRequests: number;
}

/**
 * What a request has written. A transaction with a single write has the kind of that write.
 *
 * - `put` and `delete` name one key.
 * - `range` deletes a range of keys.
 * - `revoke` ends a lease, and so deletes its keys.
 * - `mixed` is a transaction with several writes, or a revision whose request is not known.
 */
export const CHANGE_KINDS = ["put", "delete", "range", "revoke", "mixed"] as const;
export type ChangeKind = (typeof CHANGE_KINDS)[number];

/**
 * A new change has counts of 0, and no key, time or sender.
 *
 * This is a class because V8 creates millions of instances twice as fast as equal object literals.
 */
export class Change implements Counts {
  creates = 0;
  updates = 0;
  puts = 0;
  deletes = 0;
  openRequests = 0;
  /** Whether it may have deleted more keys than are counted. */
  mayDeleteMore = false;
  /** Whether those further keys are in a range, so that there may be any number of them. */
  isUnbounded = false;
  /**
   * The keys that it has only presumably created and deleted. They serve to find mass deletions,
   * whose sizes are then marked as uncertain.
   */
  presumedCreates = 0;
  presumedDeletes = 0;

  /** The index of the log entry. Without a log, it is the revision. */
  index: number;
  /** The revision of the database after the request, or 0 if that is not known. */
  revision = 0;
  /** Whether the request is known to have changed keys, and so to have made that revision. */
  hasChanges = false;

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
  /** The key that was changed, or a prefix of all keys that were. */
  key = EMPTY_BYTES;
  isPrefix = false;

  outcome: OutcomeView = APPLIED;
  /** The names of the member that received the request, and of its user; empty if not known. */
  member = "";
  user = "";

  constructor(index: number) {
    this.index = index;
  }
}

export function noCounts(): Counts {
  return { creates: 0, updates: 0, puts: 0, deletes: 0, openRequests: 0 };
}

export function addCounts(total: Counts, counts: Counts): void {
  total.creates += counts.creates;
  total.updates += counts.updates;
  total.puts += counts.puts;
  total.deletes += counts.deletes;
  total.openRequests += counts.openRequests;
}

/** Returns the number of keys that are known to have been changed in any way. */
export function totalOf({ creates, updates, puts, deletes }: Counts): number {
  return creates + updates + puts + deletes;
}

export function mayHaveChangedKeys(counts: Counts): boolean {
  return totalOf(counts) > 0 || counts.openRequests > 0;
}

/** Returns the revision of the database before a request, or 0 if that is not known. */
export function revisionBefore(change: Change): number {
  if (change.hasChanges) return Math.max(0, change.revision - 1);
  return mayHaveChangedKeys(change) ? 0 : change.revision;
}

/** Adds a part to a change. The first part gives the change its key, and later ones shorten it. */
export function addPart(change: Change, part: Change): void {
  const isFirst = !mayHaveChangedKeys(change);
  change.key = isFirst ? part.key : trimToLastSlash(commonPrefix(change.key, part.key));
  change.isPrefix = part.isPrefix || !isFirst;

  addCounts(change, part);
  change.openRequests = Math.min(1, change.openRequests);
  change.mayDeleteMore ||= part.mayDeleteMore;
  change.isUnbounded ||= part.isUnbounded;
  change.presumedCreates += part.presumedCreates;
  change.presumedDeletes += part.presumedDeletes;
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
  return slash <= 0 || slash === prefix.length - 1 ? prefix : prefix.subarray(0, slash + 1);
}
