/** Says what a request did, for the lines of `walnut log`. */
import { counted } from "../../base/display/counted.ts";
import { RequestField } from "../../base/proto/entry-parts.ts";
import { isPut, type KeyRequest, pathOf, type Write } from "../../base/proto/txn-walk.ts";
import { rejectionText, type Statements } from "../../readers/log/entries/known-outcome.ts";
import type { LogEntry } from "../../readers/log/entries/log-entry.ts";

/** The mark of an uncommitted entry. `walnut wal dump` uses the same words. */
export const UNCOMMITTED = "not committed in this log";

/** What the column of revisions shows for an open outcome. One note explains both signs. */
export const OPEN_REVISION = "?";
export const OPEN_VERDICT = "??";

/** Whether an entry is a put, a deletion, a transaction or the revocation of a lease. */
export function mayChangeKeys({ parts }: LogEntry): boolean {
  const kind = parts?.kind ?? RequestField.none;
  return (
    (kind >= RequestField.put && kind <= RequestField.txn) || kind === RequestField.leaseRevoke
  );
}

/** Returns the sign for what is open about an entry, or undefined if its line needs none. */
export function maybeOpenSign(entry: LogEntry): string | undefined {
  const { verdict, branches, hasChanges, revision } = entry.outcome;
  if (verdict === "rejected") return undefined;
  const isBranchOpen = entry.parts?.kind === RequestField.txn && branches[0] === undefined;
  if (verdict === "unknown" || isBranchOpen) return OPEN_VERDICT;

  const isRevisionKnown = hasChanges === false || (hasChanges === true && revision !== undefined);
  return isRevisionKnown || !mayChangeKeys(entry) ? undefined : OPEN_REVISION;
}

/** Returns the writes that a request has made, in order, or undefined if they are not known. */
export function maybeWritesOf(
  request: KeyRequest,
  { verdict, branches }: Statements,
): readonly Write[] | undefined {
  if (verdict !== "applied") return verdict === "rejected" ? [] : undefined;
  let txnCount = 0;
  let isKnown = true;
  const { writes } = pathOf(request, () => {
    const branch = branches[txnCount++];
    if (branch === undefined) isKnown = false;
    return branch;
  });
  return isKnown ? writes : undefined;
}

/** Returns how many keys a request has deleted, or undefined if no deletion ran or that is open. */
export function deletedCountOf(request: KeyRequest, outcome: Statements): number | undefined {
  const { verdict, foundCounts, hasChanges } = outcome;
  if (verdict !== "applied") return undefined;
  if (request.leaseRevoke !== undefined) return hasChanges === false ? 0 : foundCounts[0];

  let deletedCount: number | undefined;
  for (const [position, write] of (maybeWritesOf(request, outcome) ?? []).entries()) {
    if (isPut(write)) continue;
    const foundCount = hasChanges === false ? 0 : foundCounts[position];
    if (foundCount === undefined) return undefined;
    deletedCount = (deletedCount ?? 0) + foundCount;
  }
  return deletedCount;
}

/**
 * Returns the known outcome in words, such as `conditions not met, 2 keys deleted`. The text is
 * empty if it would add nothing to the request.
 *
 * @param showsBranches whether the line shows the conditions and both branches of a transaction
 */
export function outcomeText(
  outcome: Statements,
  deletedCount?: number,
  showsBranches = false,
): string {
  if (outcome.verdict === "rejected") return rejectionText(outcome);
  const branch = outcome.verdict === "applied" ? outcome.branches[0] : undefined;

  const phrases: string[] = [];
  if (branch === false) phrases.push("conditions not met");
  if (branch === true && showsBranches) phrases.push("conditions met");
  if (deletedCount !== undefined) phrases.push(`${counted(deletedCount, "key")} deleted`);
  return phrases.join(", ");
}
