/**
 * Builds the procedures that `walnut doctor DIR` offers to salvage a damaged `db`, and the parts of
 * their commands and titles. Such a procedure is called a "way out" (`../ways-out.ts`).
 *
 * A salvage writes a new `db` from whatever can still be read. If it loses keys, the cluster never
 * had the resulting state. After a wrong page checksum, which shows that the disk has lost a write,
 * there are two salvages, which differ in their "basis": the pages of the file's tree, or all pages
 * of the file.
 *
 * `facts.salvage` describes what a salvage would keep. Its `report.loss` is null if it would lose
 * nothing. A verdict's `recovery` is the repair that `--fix` would make, and the `reach` of that
 * repair is the last entry that it keeps. A salvage has the reach 0 if that entry is unknown.
 */
import { counted } from "../../../../base/display/counted.ts";
import { shellPath } from "../../../../base/display/shell-word.ts";
import { joinPath } from "../../../../base/platform/paths.ts";
import { BASIS_FLAGS, BASIS_TEXTS, lossSummary } from "../../../../recovery/salvage/report-text.ts";
import type { SalvageLoss } from "../../../../recovery/salvage/report.ts";
import { lossAfter } from "../../../../recovery/verdict/rules/loss.ts";
import { identityOf } from "../../../../recovery/verdict/rules/membership.ts";
import type { Verdict } from "../../../../recovery/verdict/verdict.ts";
import type { DirectoryFacts } from "../../../../recovery/verdict/read-directory.ts";
import { restoreSingleMember, unusedPath } from "../ways/new-directory.ts";
import { lossOfKind, stateLoss, type StatedLoss, type WayOut } from "../ways/way-out.ts";

/** Returns a `--from` flag for each source of the salvage, each with a space before it. */
export function fromFlags({ salvage }: DirectoryFacts): string {
  return (salvage?.sources ?? []).map((path) => ` --from ${shellPath(path)}`).join("");
}

/**
 * Returns the flag that chooses the salvage's basis again, with a space before it. The result is
 * empty if there is no basis to choose.
 */
export function basisFlag({ salvage }: DirectoryFacts): string {
  const basis = salvage?.report.basis;
  return basis === undefined ? "" : ` ${BASIS_FLAGS[basis]}`;
}

/**
 * Returns the end of a way's title that names the basis and the number of keys, so that the user
 * can compare the two salvages. The result is empty if there is no basis to choose.
 */
export function basisClause({ salvage }: DirectoryFacts): string {
  const { basis, keyCount = null } = salvage?.report ?? {};
  if (basis === undefined || keyCount === null) return "";
  return `. This takes ${counted(keyCount, "key")} ${BASIS_TEXTS[basis]}`;
}

/**
 * States what a cluster of one member loses by a salvage: keys, and also entries if the log is
 * damaged, too.
 *
 * @param reach the last entry that the salvaged state keeps
 */
export function salvageLoss(facts: DirectoryFacts, loss: SalvageLoss, reach: number): StatedLoss {
  const keyLoss = lossOfKind("keys", lossSummary(loss));
  const entryLoss = stateLoss(lossAfter(facts, reach));
  if (entryLoss.loses === null) return keyLoss;
  return {
    loses: `${keyLoss.loses}; ${entryLoss.loses}`,
    loss: entryLoss.loss.kind === "entries" ? entryLoss.loss : keyLoss.loss,
  };
}

/**
 * Offers a salvage that loses keys to a member of a larger cluster. The member would then differ
 * from the other members, so its salvage can only bootstrap a new cluster.
 */
export function newClusterWays(facts: DirectoryFacts, { recovery }: Verdict): WayOut[] {
  const lostKeys = facts.salvage?.report.loss ?? null;
  if (lostKeys === null || recovery !== undefined) return [];

  const title =
    "Only if no other member has a whole db: make a new cluster of one from what is left of this db, then add the other members with empty directories";
  const loss = lossOfKind("keys", `${lossSummary(lostKeys)}; writes that only other members had`);
  return [newClusterWay(facts, title, loss)];
}

/**
 * Offers a salvage to a single member whose repair gives an exact but older state, while the
 * remains of `db` have later writes. Only the user can choose between the two.
 */
export function laterWritesWays(facts: DirectoryFacts, { recovery }: Verdict): WayOut[] {
  const hasExactRepair = recovery !== undefined && recovery.from !== "salvage";
  if (facts.salvage === undefined || !hasExactRepair) return [];

  const { loss, index } = facts.salvage.report;
  // `index` is the last entry that the salvage has applied. The revisions in the damaged file show
  // that the file had applied at least `appliedIndexMin`.
  const hasLaterWrites = Math.max(index, facts.salvage.appliedIndexMin) > recovery.reach;
  if (loss === null || !hasLaterWrites) return [];

  const title =
    "Or make a new directory from what is left of db, which has some later writes but is no exact state";
  // The way is ranked as if it ended where the exact state ends, so that it is listed second.
  const rankedLoss = salvageLoss(facts, loss, recovery.reach).loss;
  return [newClusterWay(facts, title, { ...salvageLoss(facts, loss, index), loss: rankedLoss })];
}

/**
 * Whether the repair is a salvage that loses keys, and neither `db` nor a log shows which entries
 * it has applied. No new log could continue such a state, so `--fix` cannot help.
 */
export function isSalvageIndexUnknown(
  facts: DirectoryFacts,
  { recovery, memberCount }: Verdict,
): boolean {
  // If the log still has the IDs, and there may be other members, the next step of `--fix` can take
  // the `db` of another member.
  if (memberCount !== 1 && identityOf(facts).cluster !== null) return false;
  return (
    recovery?.from === "salvage" && recovery.reach === 0 && facts.salvage!.report.loss !== null
  );
}

/** Returns the way that takes the place of `--fix` if `isSalvageIndexUnknown` holds. */
export function unknownIndexWay(facts: DirectoryFacts): WayOut {
  const loss = salvageLoss(facts, facts.salvage!.report.loss!, 0);
  return newClusterWay(facts, "Make a new cluster of one from what is left of db", loss);
}

/** Returns a way that salvages `db` into a snapshot file, and restores that as a new cluster. */
function newClusterWay(facts: DirectoryFacts, title: string, loss: StatedLoss): WayOut {
  const { directory, walDir } = facts;
  const path = unusedPath(facts, joinPath(directory, "recovered"), ".db");
  const walDirFlag = walDir === undefined ? "" : ` --wal-dir ${shellPath(walDir)}`;
  const salvage =
    `walnut db salvage ${shellPath(directory)}${walDirFlag}${fromFlags(facts)} ` +
    `--accept-loss${basisFlag(facts)} -o ${shellPath(path)}`;

  const token = `salvaged-${identityOf(facts).cluster ?? "cluster"}`;
  return {
    action: "salvage-new-cluster",
    title: title + basisClause(facts),
    ...loss,
    ...restoreSingleMember(facts, { path, hasHash: true }, { preparation: [salvage], token }),
  };
}
