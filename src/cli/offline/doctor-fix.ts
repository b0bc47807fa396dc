/** Says why `doctor --fix` leaves a directory as it is. Pure. */
import type { Examined } from "../../tools/doctor/clusters.js";
import { identityOf } from "../../tools/doctor/judge.js";

/** For a directory that `--fix` has not changed: a sentence, or null if it is healthy. */
export function whyNotFixed(examined: Examined): string | null {
  const reason = reasonOf(examined);
  return reason === null ? null : `--fix changed nothing: ${reason}.`;
}

function reasonOf({ facts, verdict }: Examined): string | null {
  const { refusal, recovery, kind, memberCount } = verdict;
  if (refusal?.code === "DATA_DIR_LOCKED") return "a server uses the directory. Stop it first";
  if (kind === "healthy") return null;
  if (kind === "repairable") return "the next start repairs the directory";
  if (recovery !== undefined) return "the repair loses data, or may. Add --accept-loss to repair the directory anyway";
  if (refusal === undefined) return "what is lost is in none of the files";
  if (refusal.code === "DATA_DIR_UNUSABLE") return "db cannot be opened";
  if (refusal.code === "DATA_DIR_NEWER" || refusal.code === "CLUSTER_DOWNGRADING") {
    return "the directory is not damaged, but needs another version of the server";
  }
  if (identityOf(facts).cluster === null && memberCount > 1) {
    return "a new log needs the IDs of the member and the cluster, and only the lost log had them";
  }
  return "neither db nor the log has a complete state to start from";
}
