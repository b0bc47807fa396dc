/** Applies requests without pauses. */
import { runToCompletion, type Steps } from "../../../base/steps.js";
import { evaluateCompareInSteps } from "../compares.js";
import { applyDeleteRangeInSteps } from "../requests.js";
import { applyTxnInSteps } from "../txn.js";

function atOnce<Args extends unknown[], Result>(work: (...args: Args) => Steps<Result>): (...args: Args) => Result {
  return (...args) => runToCompletion(work(...args));
}

export const applyTxn = atOnce(applyTxnInSteps);
export const applyDeleteRange = atOnce(applyDeleteRangeInSteps);
export const evaluateCompare = atOnce(evaluateCompareInSteps);
