/** What a reading of a log hands to its caller (`read-entries.ts`). */
import type { EntryParts } from "../../../base/proto/entry-parts.ts";
import type { Entry } from "../../../base/proto/raft.ts";
import type { ReadPosition, ScannedDamage } from "../../../storage/wal/follow/log-reader.ts";
import type { IndexRange } from "../../../storage/wal/index-ranges.ts";
import type { TimeBounds } from "../time-text.ts";
import type { KnownOutcome } from "./known-outcome.ts";

/** The member that has received a request. */
export interface EntryMember {
  /** The lowest 16 bits of its ID, which is all that a request has. */
  readonly shortId: number;
  /** Its ID in hexadecimal, if it is known. */
  readonly id: string | undefined;
  /** Its name, or else as much of its ID as is known. */
  readonly name: string;
}

/**
 * An entry, with all that is known about it. It stays valid after it was handed over. But `data` is
 * a view of a larger buffer, so a caller that keeps a few of many entries should copy it.
 */
export interface LogEntry extends Entry {
  /** Where the request lies in `data`. It is undefined if the entry has no request. */
  readonly parts: EntryParts | undefined;
  readonly time: TimeBounds;
  /** It is undefined if the entry has no request ID. */
  readonly member: EntryMember | undefined;
  /**
   * The authenticated user, or else the name in the client's certificate. It is empty if there is
   * neither, and for what is or may be the expiry of a lease.
   */
  readonly user: string;
  /** Whether the leader has revoked a lease because it had expired. etcd's entries do not show it. */
  readonly isExpiry: boolean;
  /**
   * It is false if the log does not show that the entry was committed: for its last entries, and
   * for the last entries before damage. Their outcomes are open. In a followed log without a
   * record, such an entry has the outcome that it gets unless `onReplaced` withdraws it.
   */
  readonly isCommitted: boolean;
  /** Whether the outcome is from the member's record, and so has no open statement. */
  readonly isRecorded: boolean;
  readonly outcome: KnownOutcome;
}

/** Entries that are missing between two others, both ends included. */
export interface Gap extends IndexRange {
  /**
   * - `snapshot`: the member got their effects as a snapshot from the leader.
   * - `purge`: the member purged them while the log was read.
   * - `unknown`: for example, an archiver has not copied the log for too long.
   */
  readonly cause: "snapshot" | "purge" | "damage" | "unknown";
}

/** Receives the entries of a log and the events between them, in order. */
export interface EntryReceiver {
  /** Receives one or more consecutive entries. The reading waits for a returned promise. */
  onEntries(entries: readonly LogEntry[]): void | Promise<void>;
  onGap?(gap: Gap): void;
  /** Called as soon as the damage is found, which can be before the last entries ahead of it. */
  onDamage?(damage: ScannedDamage): void;
  /**
   * Called if a restore has made the log. The entries so far have only added the members, and the
   * next entries continue the restored snapshot.
   */
  onRestore?(): void;
  /**
   * Called if a new leader has replaced entries that were handed over as not committed. That
   * happens only in a followed log without a record. The new entries follow.
   */
  onReplaced?(range: IndexRange): void;
  /** Called whenever a followed log has been read to its end. */
  onCaughtUp?(): void | Promise<void>;
  /** Called between the chunks of the log, and at each poll. Returns false to end the reading. */
  onPause?(position: ReadPosition): boolean | Promise<boolean>;
}

/** The entries to read. */
export interface EntryRange {
  /** The first and the last entry. */
  readonly fromIndex?: number | undefined;
  readonly toIndex?: number | undefined;
  /** Whether to go on with what a running member applies, until `toIndex` or `onPause` ends that. */
  readonly follow?: boolean | undefined;
  /**
   * The caller may know that the member has applied the entries up to this one. The reading itself
   * cannot learn that from a `db` that a running member has locked.
   */
  readonly appliedIndex?: number | undefined;
}

/** What a reading has seen of the log. */
export interface LogExtent {
  /** The first and the last entry that were read, even outside the range. Both are 0 without any. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly isDamaged: boolean;
}
