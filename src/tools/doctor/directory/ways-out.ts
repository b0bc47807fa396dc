/**
 * Turns the verdict on a data directory into the advice that `walnut doctor DIR` prints.
 * `recovery/verdict` decides what is wrong with the files. This module lists the "ways out": the
 * alternative procedures that lead to a serving member again, each with its shell commands and with
 * what it loses.
 *
 * The danger is an operator who, in an incident, pastes a command that destroys the last copy of
 * some writes. So each way states its loss, the way that loses least comes first, and old files are
 * moved aside when new files take their place. Only `fix.ts` changes a directory. The rest of the
 * module reads files, or only computes text.
 *
 * In a verdict (`recovery/verdict/verdict.ts`), `plan` is what a start does, and `refusal` is the
 * error with which it fails. `recovery` is the repair that `--fix` would make, and `lost` is what
 * even that repair loses, or null. A salvage is the repair that writes a new `db` from what is left
 * of a damaged one.
 *
 * The commands work exactly as printed, both for root and for the user of the server: names, URLs
 * and IDs come from the directory, paths are quoted, and new files get the right owner. Commands
 * that need values from the user are given as a `template` instead.
 *
 * This file chooses the ways for one directory, and `ways/` and `salvage/` build them.
 * `ways/new-cluster.ts` chooses the ways for several directories that have lost their majority.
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
  isSalvageIndexUnknown,
  laterWritesWays,
  newClusterWays,
  salvageLoss,
  unknownIndexWay,
} from "./salvage/ways.ts";
import { restoreWays, withBackupWays } from "./ways/single-member.ts";
import { alarmWays, checkCommand, ownerWay, searchFlag, spaceWays } from "./ways/conditions.ts";
import { changeLeaderWay, mayPeersHaveQuorum, replaceWay } from "./ways/membership.ts";
import type { KnownBackup } from "./ways/new-directory.ts";
import { sortByLoss, LOSES_NOTHING, stateLoss, type WayOut } from "./ways/way-out.ts";

export { describeLoss, type WayOut } from "./ways/way-out.ts";

/** Ends the title of a lossy repair of an only voter, whose learners may have the lost entries. */
const LEARNER_CAVEAT =
  ". Do that only if walnut doctor shows no later entries on a learner, and replace the learners afterwards";

/**
 * Returns the ways out of a verdict, with the way that loses least first. The list is empty if the
 * member needs no help, if a server is running, or if no way is safe to advise.
 *
 * Only the next obstacle is treated. For example, no repair works on a full disk, and an alarm can
 * be cleared only when the member runs.
 *
 * @param inferred the directory's member if its files do not name it, but the directories of all
 *   other members leave only this one
 * @param backup the continuous backup of the cluster, if `doctor` has found one
 */
export function waysOut(
  facts: DirectoryFacts,
  verdict: Verdict,
  inferred?: Member,
  backup?: KnownBackup,
): WayOut[] {
  const { refusal, conditions } = verdict;
  if (refusal?.code === "DATA_DIR_LOCKED") return [];

  // 1. Obstacles outside the content of the files: a wrong path, version or owner, or a full disk.
  if (facts.elsewhere !== undefined) {
    return facts.elsewhere.map((location) => ({
      action: "use-found-files",
      ...adviceFor(facts.layout, location),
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
  const fullDisk = conditionOf(conditions, "disk-full");
  if (fullDisk !== undefined) return spaceWays(facts, verdict, fullDisk.folder);

  // 2. Damage to the files.
  const ways = damageWays(facts, verdict, inferred, backup);

  // 3. An alarm, if the files are intact and the cluster has the quorum to clear it.
  const alarm = conditionOf(conditions, "alarm");
  const isAlarmNext =
    alarm !== undefined && verdict.kind === "blocked" && !conditionOf(conditions, "no-quorum");
  if (isAlarmNext) ways.push(...alarmWays(facts, alarm));

  return withOtherSalvage(sortByLoss(ways), facts, inferred, backup);
}

/** Returns the ways out of damaged, lost or diverged files, not yet sorted by their loss. */
function damageWays(
  facts: DirectoryFacts,
  verdict: Verdict,
  inferred: Member | undefined,
  backup: KnownBackup | undefined,
): WayOut[] {
  const { starts, kind, memberCount, conditions } = verdict;

  // Nothing shows which member has diverged. Replacing the wrong member would lose the right
  // content.
  if (conditionOf(conditions, "diverged")?.isDecided === false) return [];

  const hasQuorum = conditionOf(conditions, "no-quorum") === undefined;
  const isIndexUnknown = isSalvageIndexUnknown(facts, verdict);
  const repairs = isIndexUnknown
    ? [unknownIndexWay(facts)]
    : repairWays(facts, verdict, hasQuorum && memberCount > 1 && mayPeersHaveQuorum(facts));

  const startsWithAllData = starts && kind !== "lossy" && kind !== "diverged";
  if (startsWithAllData) return repairs;

  const replacements = hasQuorum ? [replaceWay(facts, inferred)] : [];
  // The membership is in doubt if the files do not show whether the cluster has other voters. A
  // `memberCount` of 0 means that the number of members is unknown.
  const isMembershipInDoubt = isIndexUnknown
    ? memberCount === 0
    : verdict.recovery === undefined && areMembersInDoubt(facts);

  // A member of a larger cluster can get its data back from the other members.
  if (memberCount > 1 && !isMembershipInDoubt) {
    const start = kind === "lossy" ? startWays(verdict) : [];
    return [...repairs, ...replacements, ...start, ...newClusterWays(facts, verdict)];
  }

  // A single member has only its own files and its backups.
  let singleMemberWays = [
    ...repairs,
    ...startWays(verdict),
    ...laterWritesWays(facts, verdict),
    ...restoreWays(facts, verdict),
  ];
  if (backup !== undefined) {
    singleMemberWays = withBackupWays(facts, verdict, singleMemberWays, backup);
  }
  if (!isMembershipInDoubt) return singleMemberWays;

  // The files do not show which of these two cases holds, so the user must choose.
  return [
    ...replacements,
    ...singleMemberWays.map((way) => ({
      ...way,
      title: `Only if no other member is left: ${way.title}`,
    })),
  ];
}

/**
 * Adds the second salvage (`salvage/ways.ts`) of a `db` whose page checksum is wrong, which shows
 * that the disk has lost a write. Such a file can be salvaged from its tree, or from all its pages.
 * The verdict prefers one of the two, but only the user knows how many keys there were. So the
 * other salvage is offered directly after the preferred salvage.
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
  const otherWays = damageWays(otherFacts, judge(otherFacts), inferred, backup);
  let otherSalvage = otherWays.find((way) => isSalvageOf(otherFacts, way));
  if (otherSalvage === undefined) return ways;
  if (otherSalvage.action === "fix") {
    const action = other.report.basis === "tree" ? "keep-db" : "all-pages";
    otherSalvage = { ...otherSalvage, action };
  }

  const preferredPosition = ways.findIndex((way) => isSalvageOf(facts, way));
  if (preferredPosition < 0) return sortByLoss([...ways, otherSalvage]);
  return ways.toSpliced(preferredPosition + 1, 0, otherSalvage);
}

/** Whether a way uses the salvage in `facts`. The title of such a way names the salvage's basis. */
function isSalvageOf(facts: DirectoryFacts, { title }: WayOut): boolean {
  const clause = basisClause(facts);
  return clause !== "" && title.includes(clause);
}

/** Offers a plain start, if it succeeds. Even after a loss, it keeps all that the files have. */
function startWays({ plan, lost }: Verdict): WayOut[] {
  if (plan === undefined) return [];
  return [
    { action: "start", title: "Start the member as before", ...stateLoss(lost), commands: [] },
  ];
}

/**
 * Offers `--fix`, if the verdict has a repair. A member that may lack entries which it has
 * acknowledged also needs a change of the leader: see `changeLeaderWay`.
 *
 * @param mayHaveLeader whether the other members may be running with a leader
 */
function repairWays(facts: DirectoryFacts, verdict: Verdict, mayHaveLeader: boolean): WayOut[] {
  const { recovery } = verdict;
  const needsNewLeader = mayHaveLeader && mayLackAcknowledgedEntries(facts, verdict);
  if (recovery === undefined) return needsNewLeader ? [changeLeaderWay(facts, [])] : [];

  const fix = fixWay(facts, verdict, recovery);
  if (!needsNewLeader) return [fix];
  return [
    changeLeaderWay(facts, fix.commands),
    { ...fix, title: `${fix.title}, while the other members are stopped` },
  ];
}

/**
 * Whether a leader may remember entries that this member no longer has. A repair then has
 * `healedAt`, and the plan of a start has `damagedEnd`. Both keep the member from voting until it
 * has those entries again. After `--fix`, only the marker file `damaged-end` still shows that, as
 * the fact `awaitsEntries`.
 */
function mayLackAcknowledgedEntries(facts: DirectoryFacts, { recovery, plan }: Verdict): boolean {
  if (recovery !== undefined) return recovery.healedAt !== undefined || facts.awaitsEntries;
  return plan !== undefined && (plan.damagedEnd !== undefined || facts.awaitsEntries);
}

/** Returns the way that carries out `recovery` with `walnut doctor --fix`. */
function fixWay(facts: DirectoryFacts, { lost }: Verdict, recovery: Recovery): WayOut {
  const { source } = recovery;
  const isSalvage = recovery.from === "salvage";

  // To copy the `db` of another member, `doctor` must compare the same directories again.
  const doctor =
    source === undefined
      ? checkCommand(facts)
      : `walnut doctor ${source.compared.map(shellPath).join(" ")}${searchFlag(facts)}`;
  const fixFlags = lost === null ? " --fix" : " --fix --accept-loss";
  const flags = isSalvage ? fromFlags(facts) + fixFlags + basisFlag(facts) : fixFlags;

  let title = repairTitle(recovery);
  if (isSalvage) title += basisClause(facts);
  const mayLearnersHaveMore = lost !== null && isOnlyVoter(facts) && membersOf(facts).length > 1;
  if (mayLearnersHaveMore) title += LEARNER_CAVEAT;

  const lostKeys = isSalvage ? facts.salvage!.report.loss : null;
  const loss = lostKeys === null ? stateLoss(lost) : salvageLoss(facts, lostKeys, recovery.reach);
  return { action: "fix", title, ...loss, commands: [doctor + flags] };
}

function repairTitle({ from, keepsLog, source }: Recovery): string {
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
