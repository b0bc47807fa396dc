/**
 * Reports what a recovery of an earlier state has done with the users and roles.
 *
 * An earlier state would give back access that was withdrawn since. So the recovery repeats those
 * withdrawals. It does not repeat any other later change, and the report lists the commands that
 * would.
 */
import type { LaterAccess } from "../../recovery/replay/withdraw-access.ts";
import { accessCommands } from "../../recovery/restore/access-changes.ts";

/** What a restore or a recovery prints at its end. */
export interface RestoreReport {
  /** Sentences for the user. If there are commands, the last sentence introduces them. */
  readonly lines: string[];
  /** Commands for a shell, which are printed after the sentences. */
  readonly commands: string[];
}

/** The report names at most this many withdrawals, and only counts the rest. */
const SHOWN_WITHDRAWALS_MAX = 10;

/**
 * Describes the withdrawals that were repeated, and the other changes that were not.
 *
 * @param connectionFlags the flags with which the commands reach the cluster, quoted for a shell
 */
export function describeLaterAccess(
  { withdrawals, restored, newest }: LaterAccess,
  connectionFlags: string,
): RestoreReport {
  const lines: string[] = [];
  if (withdrawals.length > 0) {
    const clauses = withdrawals.slice(0, SHOWN_WITHDRAWALS_MAX);
    const hiddenCount = withdrawals.length - clauses.length;
    if (hiddenCount > 0) clauses.push(`and ${hiddenCount} more`);
    lines.push(
      `access that was withdrawn after that state stays withdrawn (--restore-access gives it back): ${clauses.join("; ")}`,
    );
  }

  const commands = accessCommands(restored, newest, connectionFlags);
  if (commands.length > 0) {
    lines.push(
      "these later changes of users and roles were not repeated. When the cluster runs, run those that were intended, as root; " +
        "the commands ask for new passwords:",
    );
  }
  return { lines, commands };
}
