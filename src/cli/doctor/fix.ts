/** Says why `doctor --fix` leaves a directory as it is. Pure. */
import type { Examined } from "../../recovery/verdict/clusters.ts";
import { conditionOf } from "../../recovery/verdict/conditions.ts";
import { identityOf } from "../../recovery/verdict/rules/membership.ts";
import { isSalvageIndexUnknown } from "../../tools/doctor/directory/salvage/ways.ts";

/**
 * For a directory that `--fix` has not changed: a sentence, or null if it is healthy.
 *
 * @param hasFailed whether a repair has ended with an error
 */
export function whyNotFixed(examined: Examined, hasFailed = false): string | null {
  if (hasFailed && examined.verdict.recovery !== undefined) {
    return "--fix did not complete the repair: see the error above.";
  }
  const reason = reasonOf(examined);
  return reason === null ? null : `--fix changed nothing: ${reason}.`;
}

function reasonOf({ facts, verdict }: Examined): string | null {
  const { refusal, recovery, kind, memberCount, conditions } = verdict;
  if (refusal?.code === "DATA_DIR_LOCKED") return "a server uses the directory. Stop it first";
  if (kind === "healthy") return null;
  if (conditionOf(conditions, "elsewhere")) {
    return "only you can know whether the files nearby belong to this member";
  }
  if (conditionOf(conditions, "disk-full")) return "it cannot make room on the disk";
  if (conditionOf(conditions, "owner")) {
    return "only root can change the owner of files, and --fix does so only for those of root";
  }
  if (kind === "diverged") {
    const isDecided = conditionOf(conditions, "diverged")!.isDecided;
    return isDecided
      ? "no db of another member can replace this one"
      : "it cannot be told which member is right";
  }
  if (conditionOf(conditions, "no-quorum") && verdict.starts) {
    return "only you can know that the other members are lost for good";
  }
  if (kind === "blocked") return "only the running cluster can clear an alarm";
  if (kind === "doubtful") {
    return "a sign of damage proves nothing, so compare db with another copy first";
  }
  if (kind === "repairable") return "the next start repairs the directory";
  if (isSalvageIndexUnknown(facts, verdict)) return "no log can continue what is left of db";
  if (recovery !== undefined) {
    return "the repair loses data, or may. Add --accept-loss to repair the directory anyway";
  }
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

/**
 * Whether the repair would lose entries without looking at the files of `--from`, which only a
 * salvage reads.
 */
export const ignoresSources = ({ verdict: { lost, recovery } }: Examined): boolean =>
  lost !== null && recovery !== undefined && recovery.from !== "salvage";

/**
 * Whether the repair is no salvage of a wrong sum. Without a `db`, it may be the rest of one that
 * was interrupted.
 */
export const ignoresBasis = ({ facts, verdict }: Examined): boolean =>
  facts.db.state !== "missing" &&
  (verdict.recovery?.from !== "salvage" || facts.salvage!.report.basis === undefined);

export const BASIS_IGNORED =
  "--fix changed nothing: --keep-db and --all-pages are for a single member that needs a salvage, because the sum of its pages is wrong. Run the command without that flag.";

export const SOURCES_IGNORED =
  "--fix changed nothing: this repair loses data, or may, and cannot use --from. Take a way below that uses your backup, or leave out --from.";
