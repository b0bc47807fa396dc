/** The ways out that salvage a damaged `db`. Pure. */
import { counted } from "../../../../base/display/counted.ts";
import { shellPath } from "../../../../base/display/shell-word.ts";
import { joinPath } from "../../../../base/platform/paths.ts";
import { BASIS_FLAGS, BASIS_TEXTS, lossSummary } from "../../../../recovery/salvage/report-text.ts";
import type { SalvageLoss } from "../../../../recovery/salvage/report.ts";
import { lossAfter } from "../../../../recovery/verdict/rules/loss.ts";
import { identityOf, ownerOf } from "../../../../recovery/verdict/rules/membership.ts";
import type { Verdict } from "../../../../recovery/verdict/verdict.ts";
import type { DirectoryFacts } from "../../../../recovery/verdict/read-directory.ts";
import { restoreCommands, UNKNOWN_SEAT, unusedPath } from "../ways/new-directory.ts";
import { commandsOf, losing, stateLoss, type StatedLoss, type WayOut } from "../ways/way-out.ts";

/** The flags that name the same sources again, each with a space before it. */
export function fromFlags({ salvage }: DirectoryFacts): string {
  return (salvage?.sources ?? []).map((path) => ` --from ${shellPath(path)}`).join("");
}

/** The flag that chooses the same basis again, with a space before it; empty if there is no choice. */
export function basisFlag({ salvage }: DirectoryFacts): string {
  const basis = salvage?.report.basis;
  return basis === undefined ? "" : ` ${BASIS_FLAGS[basis]}`;
}

/**
 * The end of a title, by which the two salvages of a wrong sum can be compared; empty if there is
 * no choice.
 */
export function basisClause({ salvage }: DirectoryFacts): string {
  const { basis, keyCount = null } = salvage?.report ?? {};
  if (basis === undefined || keyCount === null) return "";
  return `. This takes ${counted(keyCount, "key")} ${BASIS_TEXTS[basis]}`;
}

/** What a cluster of one loses by a salvage: keys, and entries if the log is damaged, too. */
export function salvageLoss(facts: DirectoryFacts, loss: SalvageLoss, reach: number): StatedLoss {
  const keys = losing("keys", lossSummary(loss));
  const entries = stateLoss(lossAfter(facts, reach));
  if (entries.loses === null) return keys;
  return {
    loses: `${keys.loses}; ${entries.loses}`,
    loss: entries.loss.kind === "entries" ? entries.loss : keys.loss,
  };
}

/**
 * A member that has lost keys would differ from the others, so its salvage can only begin a new
 * cluster.
 */
export function newClusterWays(facts: DirectoryFacts, { recovery }: Verdict): WayOut[] {
  const loss = facts.salvage?.report.loss ?? null;
  if (loss === null || recovery !== undefined) return [];
  const title =
    "Only if no other member has a whole db: make a new cluster of one from what is left of this db, then add the other members with empty directories";
  return [
    newClusterWay(
      facts,
      title,
      losing("keys", `${lossSummary(loss)}; writes that only other members had`),
    ),
  ];
}

/**
 * For a cluster of one that can get an exact state, while the remains of `db` have later writes:
 * only the user can choose between the two.
 */
export function laterWritesWays(facts: DirectoryFacts, { recovery }: Verdict): WayOut[] {
  if (facts.salvage === undefined || recovery === undefined || recovery.from === "salvage") {
    return [];
  }
  const { loss, index } = facts.salvage.report;
  if (loss === null || Math.max(index, facts.salvage.appliedIndexMin) <= recovery.reach) return [];
  const title =
    "Or make a new directory from what is left of db, which has some later writes but is no exact state";
  // It is ranked like the exact state, and so comes after that.
  const rank = salvageLoss(facts, loss, recovery.reach).loss;
  return [newClusterWay(facts, title, { ...salvageLoss(facts, loss, index), loss: rank })];
}

/**
 * Whether neither `db` nor a log says which entries the salvage has. No new log could continue it,
 * so `--fix` cannot help.
 */
export function isSalvageUnplaced(
  facts: DirectoryFacts,
  { recovery, memberCount }: Verdict,
): boolean {
  // If the log still has the IDs, and there may be other members, the next step of `--fix` can take
  // the db of one of them.
  if (memberCount !== 1 && identityOf(facts).cluster !== null) return false;
  return (
    recovery?.from === "salvage" && recovery.reach === 0 && facts.salvage!.report.loss !== null
  );
}

/** What replaces `--fix` if `isSalvageUnplaced`. */
export function unplacedWay(facts: DirectoryFacts): WayOut {
  const loss = salvageLoss(facts, facts.salvage!.report.loss!, 0);
  return newClusterWay(facts, "Make a new cluster of one from what is left of db", loss);
}

function newClusterWay(facts: DirectoryFacts, title: string, loss: StatedLoss): WayOut {
  const { directory, walDir } = facts;
  const self = ownerOf(facts);
  const seat = self ?? UNKNOWN_SEAT;
  const path = unusedPath(facts, joinPath(directory, "recovered"), ".db");
  const flags = `${walDir === undefined ? "" : ` --wal-dir ${shellPath(walDir)}`}${fromFlags(facts)}`;
  const salvage = `walnut db salvage ${shellPath(directory)}${flags} --accept-loss${basisFlag(facts)} -o ${shellPath(path)}`;
  const token = `salvaged-${identityOf(facts).cluster ?? "cluster"}`;
  const { make, install } = restoreCommands(facts, { path, hasHash: true }, seat, [seat], token);
  const remarks =
    self === undefined
      ? ["Replace NAME and URLS with the name and the peer URLs of this member."]
      : [];
  return {
    action: "salvage-new-cluster",
    title: title + basisClause(facts),
    ...loss,
    ...commandsOf(remarks, [salvage, ...make, ...install]),
  };
}
