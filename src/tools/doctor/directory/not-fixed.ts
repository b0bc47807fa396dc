/**
 * Explains why `walnut doctor --fix` has left a data directory as it is.
 *
 * One kind of repair is a salvage, which writes a new `db` from what is left of a damaged one. It
 * has flags of its own. This file also decides when those flags do not fit the repair that a
 * directory needs, so that `--fix` must change nothing.
 *
 * In a verdict (`recovery/verdict/verdict.ts`), `recovery` is the planned repair, `lost` is what
 * that repair loses, or null, and `refusal` is the error with which a start fails.
 */
import type { ExaminedDirectory } from "../../../recovery/verdict/clusters.ts";
import { conditionOf } from "../../../recovery/verdict/conditions.ts";
import { identityOf } from "../../../recovery/verdict/rules/membership.ts";
import { isSalvageIndexUnknown } from "./salvage/ways.ts";

/** Which of the flags for a salvage the user has given. */
export interface GivenSalvageFlags {
  /** Whether `--from` names other copies of the database. */
  readonly hasSources: boolean;
  /**
   * Whether `--keep-db` or `--all-pages` chooses the salvage's basis: whether it takes the keys
   * from the tree of `db`, or from all its pages.
   */
  readonly hasBasis: boolean;
}

const BASIS_IGNORED =
  "--fix changed nothing: --keep-db and --all-pages are for a single member that needs a salvage, because its page checksum is wrong. Run the command without that flag.";

const SOURCES_IGNORED =
  "--fix changed nothing: this repair loses data, or may, and cannot use --from. Take a way below that uses your backup, or leave out --from.";

/**
 * Returns the explanation for a directory that `--fix` has not changed, or null if it is healthy
 * and no flag was ignored.
 *
 * @param hasFailed whether the repair of any directory has ended with an error
 */
export function whyNotFixed(
  examined: ExaminedDirectory,
  hasFailed = false,
  wishes?: GivenSalvageFlags,
): string | null {
  if (!hasFailed) {
    if (wishes?.hasBasis === true && ignoresBasis(examined)) return BASIS_IGNORED;
    if (wishes?.hasSources === true && ignoresSources(examined)) return SOURCES_IGNORED;
  } else if (examined.verdict.recovery !== undefined) {
    return "--fix did not complete the repair: see the error above.";
  }

  const reason = reasonOf(examined);
  return reason === null ? null : `--fix changed nothing: ${reason}.`;
}

/**
 * Whether the repair would lose entries without reading the files of `--from`. Only a salvage reads
 * those files.
 */
export function ignoresSources({ verdict: { lost, recovery } }: ExaminedDirectory): boolean {
  return lost !== null && recovery !== undefined && recovery.from !== "salvage";
}

/**
 * Whether the repair has no use for the basis that `--keep-db` or `--all-pages` chooses. Only the
 * salvage of a `db` with a wrong page checksum, which shows that the disk has lost a write, has a
 * basis. The result is also false if `db` is missing, because the repair may then finish such a
 * salvage that was interrupted.
 */
export function ignoresBasis({ facts, verdict }: ExaminedDirectory): boolean {
  if (facts.db.state === "missing") return false;
  return verdict.recovery?.from !== "salvage" || facts.salvage!.report.basis === undefined;
}

/** Returns the first reason that applies, as a clause, or null for a healthy directory. */
function reasonOf({ facts, verdict }: ExaminedDirectory): string | null {
  const { refusal, recovery, kind, memberCount, conditions } = verdict;
  if (refusal?.code === "DATA_DIR_LOCKED") return "a server uses the directory. Stop it first";
  if (kind === "healthy") return null;

  // The problem lies outside of the files, or needs the judgement of a person.
  if (conditionOf(conditions, "elsewhere")) {
    return "only you can know whether the files nearby belong to this member";
  }
  if (conditionOf(conditions, "disk-full")) return "it cannot free space on the disk";
  if (conditionOf(conditions, "owner")) {
    return "only root can change the owner of files, and --fix does so only for those of root";
  }
  if (kind === "diverged") {
    const { isDecided } = conditionOf(conditions, "diverged")!;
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

  // A repair is planned, but it is not needed, not possible, or not permitted.
  if (kind === "repairable") return "the next start repairs the directory";
  if (isSalvageIndexUnknown(facts, verdict)) return "no log can continue what is left of db";
  if (recovery !== undefined) {
    return "the repair loses data, or may. Add --accept-loss to repair the directory anyway";
  }

  // There is no repair.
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
