/** Keeps `walnut undo` from writing the old values of one cluster into another cluster. */
import { memberIdText } from "../../../storage/membership/member.ts";
import type { UndoPlan } from "../plan.ts";
import type { PutBackServer } from "../put-back.ts";
import { compareHistories, type HistoryVerdict } from "../same-history.ts";
import { CommandFailure, ExitCode } from "../../../cli/io/failure.ts";
import { shownKey } from "../../../cli/print/print.ts";

/** One side of the comparison of cluster IDs. */
interface ClusterOrigin {
  /** How the error names it: an endpoint, or `the log`. */
  readonly name: string;
  readonly clusterId: bigint | undefined;
}

/**
 * Checks that the server to write to has the cluster ID of the source of the old values.
 *
 * @throws CommandFailure if both IDs are known, and differ
 */
export function checkClusterId(server: ClusterOrigin, source: ClusterOrigin): void {
  if (server.clusterId === undefined || source.clusterId === undefined) return;
  if (BigInt.asUintN(64, server.clusterId) === BigInt.asUintN(64, source.clusterId)) return;
  throw new CommandFailure(
    ExitCode.error,
    `${server.name} is a member of cluster ${memberIdText(server.clusterId)}, but ${source.name} is from cluster ${memberIdText(source.clusterId)}: nothing was written`,
  );
}

/**
 * Compares some keys of the server with the source from which the old values were read, because two
 * clusters can have the same ID.
 *
 * @throws CommandFailure unless the cluster has the same history as that source
 */
export async function checkHistory(server: PutBackServer, plan: UndoPlan): Promise<void> {
  const verdict = await compareHistories(server, plan);
  if (verdict.kind === "same") return;
  throw new CommandFailure(
    ExitCode.error,
    `the source may be from another cluster with the same ID, because ${evidenceOf(verdict)}: nothing was written`,
    {
      advice:
        "check --endpoints, and use a current data directory or backup of that cluster. " +
        "If you are sure of the source, as after a restore, add --skip-history-check",
    },
  );
}

function evidenceOf(verdict: Exclude<HistoryVerdict, { kind: "same" }>): string {
  switch (verdict.kind) {
    case "unproven":
      return "nothing is left that this user could compare with it";
    case "behind":
      return `the cluster has not reached its revision ${verdict.revision}`;
    case "different":
      return `they differ in the key ${shownKey(verdict.key)} at revision ${verdict.revision}`;
  }
}
