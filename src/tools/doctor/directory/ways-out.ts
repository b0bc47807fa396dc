/**
 * The ways out of a verdict, with commands for a shell. Pure.
 *
 * The commands work exactly as printed, for root and for the user of the server: names, URLs and
 * IDs come from the directory, paths are quoted, and new files get the right owner. What needs
 * values from the user is a `template`.
 */
import { shellPath } from "../../../base/display/shell-word.ts";
import type { Member } from "../../../storage/membership/member.ts";
import { conditionOf } from "../../../recovery/verdict/conditions.ts";
import { adviceFor } from "../../../recovery/verdict/other-location.ts";
import { judge } from "../../../recovery/verdict/judge.ts";
import { areMembersInDoubt } from "../../../recovery/verdict/rules/choose-recovery.ts";
import { isOnlyVoter, membersOf } from "../../../recovery/verdict/rules/membership.ts";
import type { Recovery, Verdict } from "../../../recovery/verdict/verdict.ts";
import type { DirectoryFacts } from "../../../recovery/verdict/read-directory.ts";
import {
  basisClause,
  basisFlag,
  fromFlags,
  isSalvageUnplaced,
  laterWritesWays,
  newClusterWays,
  salvageLoss,
  unplacedWay,
} from "./salvage/ways.ts";
import { restoreWays, withBackupWays } from "./ways/alone.ts";
import { alarmWays, checkCommand, ownerWay, searchFlag, spaceWays } from "./ways/conditions.ts";
import { changeLeaderWay, mayRunWithout, replaceWay } from "./ways/membership.ts";
import type { KnownBackup } from "./ways/new-directory.ts";
import { byLoss, LOSES_NOTHING, stateLoss, type WayOut } from "./ways/way-out.ts";

export { describeLoss, type WayOut } from "./ways/way-out.ts";

const FOR_LEARNERS =
  ". Do that only if walnut doctor shows no later entries on a learner, and replace the learners afterwards";

/**
 * The way that loses least comes first. Empty when a start succeeds and needs no help.
 *
 * Only the next obstacle is treated: nothing works on a full disk, and an alarm can be cleared only
 * when the member runs.
 *
 * @param inferred the member of a directory that does not name it, from `inferOwner`
 */
export function waysOut(
  facts: DirectoryFacts,
  verdict: Verdict,
  inferred?: Member,
  backup?: KnownBackup,
): WayOut[] {
  const { refusal, conditions } = verdict;
  if (refusal?.code === "DATA_DIR_LOCKED") return [];
  if (facts.elsewhere !== undefined) {
    return facts.elsewhere.map((place) => ({
      action: "use-found-files",
      ...adviceFor(facts.layout, place),
      ...LOSES_NOTHING,
    }));
  }
  if (refusal?.code === "DATA_DIR_NEWER" || refusal?.code === "CLUSTER_DOWNGRADING") {
    const title = refusal.detail.charAt(0).toUpperCase() + refusal.detail.slice(1);
    return [{ action: "change-version", title, ...LOSES_NOTHING, commands: [] }];
  }
  if (refusal?.code === "DATA_DIR_UNUSABLE" || conditionOf(conditions, "owner")) {
    return [ownerWay(facts)];
  }
  const full = conditionOf(conditions, "disk-full");
  if (full !== undefined) return spaceWays(facts, verdict, full.folder);
  const ways = damageWays(facts, verdict, inferred, backup);
  const alarm = conditionOf(conditions, "alarm");
  const isAlarmNext =
    alarm !== undefined && verdict.kind === "blocked" && !conditionOf(conditions, "no-quorum");
  return withOtherSalvage(
    byLoss(isAlarmNext ? [...ways, ...alarmWays(facts, alarm)] : ways),
    facts,
    inferred,
    backup,
  );
}

function damageWays(
  facts: DirectoryFacts,
  verdict: Verdict,
  inferred: Member | undefined,
  backup?: KnownBackup,
): WayOut[] {
  const { starts, kind, memberCount, conditions } = verdict;
  // Replacing the wrong member would lose the right content.
  if (conditionOf(conditions, "diverged")?.isDecided === false) return [];
  const hasQuorum = conditionOf(conditions, "no-quorum") === undefined;
  const isUnplaced = isSalvageUnplaced(facts, verdict);
  const repairs = isUnplaced
    ? [unplacedWay(facts)]
    : repairWays(facts, verdict, hasQuorum && memberCount > 1 && mayRunWithout(facts));
  if (starts && kind !== "lossy" && kind !== "diverged") return repairs;
  const replacements = hasQuorum ? [replaceWay(facts, inferred)] : [];
  const isInDoubt = isUnplaced
    ? memberCount === 0
    : verdict.recovery === undefined && areMembersInDoubt(facts);
  if (memberCount > 1 && !isInDoubt) {
    const start = kind === "lossy" ? startWays(verdict) : [];
    return [...repairs, ...replacements, ...start, ...newClusterWays(facts, verdict)];
  }
  const own = [
    ...repairs,
    ...startWays(verdict),
    ...laterWritesWays(facts, verdict),
    ...restoreWays(facts, verdict),
  ];
  const ways = backup === undefined ? own : withBackupWays(facts, verdict, own, backup);
  if (!isInDoubt) return ways;
  return [
    ...replacements,
    ...ways.map((way) => ({ ...way, title: `Only if no other member is left: ${way.title}` })),
  ];
}

/**
 * After a wrong sum, the salvage that was not preferred is offered as well: only the user knows how
 * many keys there were.
 */
function withOtherSalvage(
  ways: WayOut[],
  facts: DirectoryFacts,
  inferred: Member | undefined,
  backup: KnownBackup | undefined,
): WayOut[] {
  const { other, sources = [] } = facts.salvage ?? {};
  if (other === undefined) return ways;
  const otherFacts = { ...facts, salvage: { ...other, sources } };
  const isSalvageOf = (each: DirectoryFacts, { title }: WayOut): boolean =>
    basisClause(each) !== "" && title.includes(basisClause(each));
  const found = damageWays(otherFacts, judge(otherFacts), inferred, backup).find((each) =>
    isSalvageOf(otherFacts, each),
  );
  if (found === undefined) return ways;
  const action = other.report.basis === "tree" ? "keep-db" : "all-pages";
  const way: WayOut = found.action === "fix" ? { ...found, action } : found;
  const at = ways.findIndex((each) => isSalvageOf(facts, each));
  return at < 0 ? byLoss([...ways, way]) : ways.toSpliced(at + 1, 0, way);
}

/** Where a start succeeds although something may be lost, it keeps all that the files have. */
function startWays({ plan, lost }: Verdict): WayOut[] {
  if (plan === undefined) return [];
  return [
    { action: "start", title: "Start the member as before", ...stateLoss(lost), commands: [] },
  ];
}

/** @param mayHaveLeader whether the other members may be running with a leader */
function repairWays(
  facts: DirectoryFacts,
  { recovery, plan, lost }: Verdict,
  mayHaveLeader: boolean,
): WayOut[] {
  // After `--fix`, only the file `damaged-end` still shows that the leader remembers entries which
  // this member lacks.
  const isBehind =
    recovery === undefined
      ? plan !== undefined && (plan.damagedEnd !== undefined || facts.awaitsEntries)
      : recovery.healedAt !== undefined || facts.awaitsEntries;
  if (recovery === undefined) return isBehind && mayHaveLeader ? [changeLeaderWay(facts, [])] : [];
  const { source } = recovery;
  const check =
    source === undefined
      ? checkCommand(facts)
      : `walnut doctor ${source.compared.map(shellPath).join(" ")}${searchFlag(facts)}`;
  const isSalvage = recovery.from === "salvage";
  const keys = isSalvage ? facts.salvage!.report.loss : null;
  const fix = ` --fix${lost === null ? "" : " --accept-loss"}`;
  const commands = [check + (isSalvage ? fromFlags(facts) + fix + basisFlag(facts) : fix)];
  const title = titleOf(recovery) + (isSalvage ? basisClause(facts) : "");
  const way = {
    action: "fix",
    title:
      title +
      (lost !== null && isOnlyVoter(facts) && membersOf(facts).length > 1 ? FOR_LEARNERS : ""),
    ...(keys === null ? stateLoss(lost) : salvageLoss(facts, keys, recovery.reach)),
    commands,
  } as const;
  if (!isBehind || !mayHaveLeader) return [way];
  return [
    changeLeaderWay(facts, commands),
    { ...way, title: `${way.title}, while the other members are stopped` },
  ];
}

function titleOf({ from, keepsLog, source }: Recovery): string {
  switch (from) {
    case "previous":
      return "Set db back to its previous transaction: the next start applies the later entries from the log";
    case "salvage":
      return "Salvage db: write a new one with everything that can be found";
    case "member":
      return `Replace db with a copy of ${source!.path}`;
    case "received":
      return "Install the database that the leader had sent";
    case "without-db":
      return "Move db aside: the next start makes it again from the log";
    case "db":
    case "log":
      if (keepsLog) return "Cut off the torn end of the log";
      return from === "db"
        ? "Replace the log with a new one that starts from db"
        : "Apply the log again from its beginning";
  }
}
