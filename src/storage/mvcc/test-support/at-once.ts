/** Applies requests without pauses. */
import { runToCompletion, type CooperativeTask } from "../../../base/cooperative-task.ts";
import { evaluateCompareInSteps } from "../requests/compares.ts";
import { applyDeleteRangeInSteps } from "../requests/requests.ts";
import { applyTxnInSteps } from "../requests/txn.ts";

function atOnce<Args extends unknown[], Result>(
  work: (...args: Args) => CooperativeTask<Result>,
): (...args: Args) => Result {
  return (...args) => runToCompletion(work(...args));
}

export const applyTxn = atOnce(applyTxnInSteps);
export const applyDeleteRange = atOnce(applyDeleteRangeInSteps);
export const evaluateCompare = atOnce(evaluateCompareInSteps);
