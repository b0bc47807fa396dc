/**
 * How the next start of a member treats the end of its log, given the `db` beside the log. `db` is
 * the bolt database to which the member applies the entries.
 *
 * The log alone cannot always show that it has lost acknowledged entries. But a member applies only
 * entries that its log has synced, so a `db` that is ahead of the log proves such a loss. `walnut
 * wal verify` and the start itself call the same function, so that their results always agree.
 */

/** Facts about the end of a log, and about the `db` beside it. */
export interface LogEndFacts {
  /** The index of the last entry of the log, or of the snapshot at which the log begins. */
  readonly lastIndex: number;
  /** Whether the end is torn, so that the next start removes the bytes after the last record. */
  readonly torn: boolean;
  /** The index of the last entry whose effects are in `db`; 0 for an empty `db`. */
  readonly consistentIndex: number;
  /** The number of members in `db`, including this member. Pass 1 if it is the only voter. */
  readonly memberCount: number;
}

/** What the next start does about the end of a log. */
export type EndVerdict =
  /** The log is complete. */
  | "whole"
  /** The start truncates the end. Nothing suggests that an acknowledged entry is missing. */
  | "torn"
  /** The log lacks entries that `db` has applied. The member starts, and the leader resends them. */
  | "fetch"
  /** The log lacks such entries, and no peer can send them. The start fails with `LOG_BEHIND_DB`. */
  | "lost";

/** Returns how the next start will treat the end of a log. */
export function judgeLogEnd({
  lastIndex,
  torn,
  consistentIndex,
  memberCount,
}: LogEndFacts): EndVerdict {
  if (consistentIndex > lastIndex) return memberCount < 2 ? "lost" : "fetch";
  return torn ? "torn" : "whole";
}
