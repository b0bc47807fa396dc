/** Follows the branches of an outcome through its request, to find the writes that ran. */
import type { Compare } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { type KeyRequest, pathOf } from "../../../base/proto/txn-walk.ts";
import type { Statements } from "../../../readers/log/entries/known-outcome.ts";
import type { KeyAction } from "../../../readers/log/inference/request-paths.ts";

export interface TakenPath {
  /** Where a branch is open, these are the writes of both branches. */
  readonly writes: readonly KeyAction[];
  readonly metCompares: readonly Compare[];
  /** Whether the request was certainly applied, and no branch is open. */
  readonly isCertain: boolean;
}

export function pathTaken(request: KeyRequest, { verdict, branches }: Statements): TakenPath {
  const metCompares: Compare[] = [];
  let isCertain = verdict === "applied";
  let branchCount = 0;
  const { writes } = pathOf(request, ({ compare }) => {
    const holds = branches[branchCount];
    branchCount++;
    if (holds === undefined) isCertain = false;
    if (holds === true) metCompares.push(...compare);
    return holds;
  });
  const { leaseRevoke } = request;
  return { writes: leaseRevoke === undefined ? writes : [leaseRevoke], metCompares, isCertain };
}
