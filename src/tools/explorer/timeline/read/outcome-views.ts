/**
 * Describes the outcome of a request for the Timeline of `walnut open`. Equal outcomes share one
 * object, so that the table of changes can store them by number.
 */
import { rejectionText, type Statements } from "../../../../readers/log/entries/known-outcome.ts";
import type { OutcomeView } from "../../views.ts";

export const APPLIED: OutcomeView = { outcome: "applied", outcomeText: "" };
const UNKNOWN: OutcomeView = { outcome: "unknown", outcomeText: "outcome unknown" };
const MET: OutcomeView = { ...APPLIED, succeeded: true };
const NOT_MET: OutcomeView = { ...APPLIED, succeeded: false, outcomeText: "conditions not met" };
const OPEN_BRANCH: OutcomeView = {
  ...APPLIED,
  outcomeText: "unknown whether the conditions were met",
};

/** The rejections so far, by the codes of their errors. */
const rejections = new Map<string | undefined, OutcomeView>();

export function outcomeView(statements: Statements, isTransaction: boolean): OutcomeView {
  const { verdict, rejection, branches } = statements;
  if (verdict === "unknown") return UNKNOWN;
  if (verdict === "rejected") {
    return rejections.getOrInsertComputed(rejection, () => ({
      outcome: "rejected",
      ...(rejection === undefined ? {} : { error: rejection }),
      outcomeText: rejectionText(statements),
    }));
  }

  if (!isTransaction) return APPLIED;
  if (branches[0] === undefined) return OPEN_BRANCH;
  return branches[0] ? MET : NOT_MET;
}
