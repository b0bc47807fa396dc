/**
 * The input and the output of `decideReturn`. With autopilot, a member that starts with data first
 * asks the other members and the backup whether that data is outdated. Only then does it start
 * raft.
 */
import { type BackupFacts } from "../history/backup-check.ts";
import { type Wait } from "../journal.ts";
import type { Orders } from "../orders/orders.ts";
import type { Timing } from "../settings.ts";
import { type SurveyResponse } from "../survey.ts";
import { type QuorumFacts } from "./decide-quorum.ts";

/** What a member with data knows in one round before its start. */
export interface ReturnFacts extends QuorumFacts {
  /** Whether this member is the only voter according to its own data. */
  readonly isOnlyVoter: boolean;
  /** Whether its cluster has ever removed a member, as `--force-new-cluster` does. */
  readonly hasRemovedAny: boolean;
  /** Whether a person has told the only voter not to wait for the listed members. */
  readonly mayServeAlone?: boolean;
  /**
   * One response for each address of the list, including this member's own, and one for each member
   * of the cluster whose URLs are not on the list.
   */
  readonly responses: readonly SurveyResponse[];
  /**
   * The name under which the directory was last used; undefined if the directory does not record
   * it.
   */
  readonly formerName: string | undefined;
  /** Who has asked for a forced start; undefined if nobody has. */
  readonly force: Orders["force"];
  /**
   * How the backup compares with this member's log; undefined until it was checked. It is `none`
   * without a backup, or if the backup is to be ignored.
   */
  readonly backup: BackupFacts | "none" | undefined;
  /**
   * Set if an earlier check has found entries in the backup that this member lacks. It is the index
   * that the log must reach. The member keeps waiting even if the backup storage fails later.
   */
  readonly awaitedIndex?: number | undefined;
  /** Where the backup ended when the last start took entries from it; undefined if it took none. */
  readonly caughtUpTo: number | undefined;
  /** The client writes in the log that `own.revision` does not include yet, as after a crash. */
  readonly unappliedWrites?: number | undefined;
  /** How long this start has been asking. */
  readonly waitedMs: number;
  readonly timing: Timing;
}

/** What a member with data does next. */
export type ReturnDecision =
  /** The member starts raft. */
  | { readonly kind: "start" }
  /** The member compares its log with the backup, and decides again. */
  | { readonly kind: "check-backup" }
  /** The member takes the entries that it lacks from the backup, as a person has ordered. */
  | { readonly kind: "catch-up" }
  /** The member starts again as the only voter. */
  | { readonly kind: "force" }
  /** The member cannot go on under its ID, because it was removed, or its files are an old copy. */
  | { readonly kind: "removed" | "outdated"; readonly reason: string }
  /** The member goes on as if nobody had asked for a forced start. */
  | { readonly kind: "skip-force"; readonly reason: string }
  | Wait;

/**
 * Whether this member has waited so briefly that the members which do not respond may simply still
 * be booting.
 */
export const isEarly = ({ waitedMs, timing }: ReturnFacts): boolean =>
  waitedMs < timing.givenUpMs / 2;
