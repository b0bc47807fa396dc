/**
 * If a member has no usable state of its own, `walnut doctor --fix` can give it a copy of another
 * member's `db`. This file plans that repair. The result is the same as if the leader had sent that
 * database as a snapshot.
 */
import { reachFrom } from "../../../storage/wal/index-ranges.ts";
import type { DirectoryFacts } from "../read-directory.ts";
import { lastKnownIndex } from "../rules/loss.ts";
import { identityOf } from "../rules/membership.ts";
import { historyOf } from "../rules/own-files.ts";
import { maybePlan } from "../rules/predict-start.ts";
import type { Recovery, RecoverySource } from "../verdict.ts";

/**
 * Returns the repair that installs `source` in a directory that still has its own log. Returns
 * undefined if `source` does not list the member, for example because it has been removed since.
 */
export function copyRecovery(source: RecoverySource, facts: DirectoryFacts): Recovery | undefined {
  const sourceFacts = source.content.facts;
  if (!sourceFacts.members.includes(identityOf(facts).member!)) return undefined;

  // The member keeps its entries after the source's index. But if its log has another term at that
  // index, these entries were never committed.
  const log = historyOf(facts)!;
  const { consistentIndex: index, term } = sourceFacts;
  const loggedTerm = log.termAt(index);
  const hasConflict = term !== 0 && loggedTerm !== undefined && loggedTerm !== term;
  const reach = hasConflict ? index : reachFrom(log.ranges, index);

  // The log stays if a start can use it with the new `db`, and has nothing to repair.
  const isLogWhole = hasWholeLog(facts);
  const mayKeepLog = isLogWhole && !hasConflict;
  const plan = mayKeepLog ? maybePlan({ ...facts.start!, db: sourceFacts }) : undefined;
  const keepsLog = plan?.end === "whole" && plan.database === "keep" && !plan.rebuilds;

  const lastIndex = lastKnownIndex(facts);
  const keepsAllEntries = isLogWhole && reach >= lastIndex;
  const healedAt = keepsAllEntries ? undefined : lastIndex + 1;
  return { from: "member", keepsLog, index, reach, healedAt, source };
}

/**
 * Whether the log is this member's own, is readable to its end, and has the last entry that any
 * file shows.
 */
export function hasWholeLog(facts: DirectoryFacts): boolean {
  const log = historyOf(facts);
  if (facts.log.state !== "ok" || log === undefined) return false;
  return log.damagedTail === undefined && lastKnownIndex(facts) <= log.lastIndex;
}
