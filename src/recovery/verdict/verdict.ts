/**
 * The verdict on one data directory: whether its member starts, what is lost, and how to repair it.
 * `judge.ts` reaches the verdict, `walnut doctor` prints it, and autopilot acts on it.
 */
import type { StartPlan } from "../../server/member/start/plan/start-plan.ts";
import type { IndexRange } from "../../storage/wal/index-ranges.ts";
import type { Condition } from "./conditions.ts";
import type { DatabaseContent } from "./read/read-database.ts";
import type { Refusal } from "./refusal.ts";

/**
 * The conclusion in one word. Where a kind says that nothing is lost, it means that no loss can be
 * seen. `unchecked.ts` lists what the files cannot show.
 */
export type VerdictKind =
  /** A start finds nothing to repair, or a server is running. */
  | "healthy"
  /** A start succeeds, and repairs the directory without a visible loss. */
  | "repairable"
  /** A start succeeds, but corruption of `db` is suspected. Worse kinds may have `signs`, too. */
  | "doubtful"
  /** The files are intact, but one of the `conditions` keeps the member from serving. */
  | "blocked"
  /** The member's content differs from that of other members. */
  | "diverged"
  /** A start fails, but nothing is lost. */
  | "rebuildable"
  /** Entries are lost, or may be lost. */
  | "lossy";

/** What is lost, or may be lost. */
export interface Loss {
  /** The lost entries, or null if their indexes are not known. */
  readonly entries: IndexRange | null;
  /** The explanation for the operator. */
  readonly reason: string;
}

/** The state with which a repair begins. */
export type RecoveryBase =
  /** `db` as it is. */
  | "db"
  /** The transaction of `db` before its damaged newest transaction. */
  | "previous"
  /** A database that a leader has sent, and that is not installed yet. */
  | "received"
  /** The `db` of another member. */
  | "member"
  /** The empty state before entry 1. */
  | "log"
  /** Also the empty state, but the repair only moves `db` aside. The next start rebuilds it. */
  | "without-db"
  /** What can be salvaged from a damaged `db`. */
  | "salvage";

/** The `db` of another member, which a repair copies. */
export interface RecoverySource {
  readonly path: string;
  readonly content: DatabaseContent;
  /** The data directories that were compared to choose this `db`. */
  readonly compared: readonly string[];
}

/** The plan with which `doctor --fix` or autopilot repairs a directory. */
export interface Recovery {
  readonly from: RecoveryBase;
  /** Whether the log stays, except for a torn end. Otherwise a new log begins at `index`. */
  readonly keepsLog: boolean;
  /** Set if `from` is `member`. */
  readonly source?: RecoverySource;
  /** The last entry that the state in `from` has applied. */
  readonly index: number;
  /** The last entry that the repair keeps. `index <= reach`. */
  readonly reach: number;
  /**
   * Set if the member may have lost entries or a vote. It must then not vote until its log has
   * reached this index.
   */
  readonly healedAt: number | undefined;
}

/** The verdict on one data directory. */
export interface Verdict {
  /** Whether a start of Walnut succeeds. */
  readonly starts: boolean;
  /** The error with which a start fails, if it does. */
  readonly refusal: Refusal | undefined;
  /** What a start does. It is undefined if the start fails, or would create a new member. */
  readonly plan: StartPlan | undefined;
  /** Whether the start goes back to the previous transaction of `db`. */
  readonly fallsBack: boolean;
  readonly kind: VerdictKind;
  /** What is wrong apart from damage to the files. */
  readonly conditions: readonly Condition[];
  /** What is lost even after the best repair, or null if no loss can be seen. */
  readonly lost: Loss | null;
  /** The number of members in the cluster, or 0 if that is unknown. */
  readonly memberCount: number;
  /** The repair. It is undefined if both Walnut and etcd start without one, or if there is none. */
  readonly recovery: Recovery | undefined;
}
