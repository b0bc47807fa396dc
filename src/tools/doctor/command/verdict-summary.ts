/**
 * Puts the verdict on one data directory into sentences: whether the member starts, what is lost,
 * whether it can serve alone, and whether etcd would start, too. Nothing here does I/O.
 */
import { counted } from "../../../base/display/counted.ts";
import { shellPath } from "../../../base/display/shell-word.ts";
import { describeSuspectedCorruption } from "../../../recovery/restore/findings.ts";
import { salvageLines } from "../../../recovery/salvage/report-text.ts";
import type { Condition } from "../../../recovery/verdict/conditions.ts";
import { repairsItself } from "../../../recovery/verdict/judge.ts";
import type { DirectoryFacts } from "../../../recovery/verdict/read-directory.ts";
import { isEtcdStuck } from "../../../recovery/verdict/rules/choose-recovery.ts";
import { lossAfter } from "../../../recovery/verdict/rules/loss.ts";
import {
  identityOf,
  membersOf,
  ownerOf,
  quorumOf,
} from "../../../recovery/verdict/rules/membership.ts";
import { contentOf, historyOf, ownContentOf } from "../../../recovery/verdict/rules/own-files.ts";
import { mayHideLoss, uncheckedLines } from "../../../recovery/verdict/unchecked.ts";
import type { Verdict } from "../../../recovery/verdict/verdict.ts";
import { describeLoss } from "../directory/ways-out.ts";
import { humanBytes } from "../../../base/display/human-bytes.ts";

/** The files do not show which of them were copied by mistake, so the user must decide. */
const TWO_CLUSTERS_SUMMARY = [
  "Starts with the log and db, but the .snap files belong to another cluster than they do.",
  "If the member named above is the wrong one, put the right log and db back. Otherwise no repair is needed.",
];

const LOST_AUTH_SUMMARY = [
  "The files are sound: no repair is needed. But a salvage may have lost `auth enable`.",
  "So the next start needs --initial-root-password-file, or --accept-lost-auth to serve without authentication.",
];

const LOCKED_SUMMARY = [
  "A server uses this directory. db was not checked, because the server has locked it and keeps changing it.",
  "There is no verdict on the next start. Stop the server and run this command again to get one.",
];

/** Returns the lines between the facts about the files and the ways out. */
export function summaryLines(facts: DirectoryFacts, verdict: Verdict): string[] {
  if (isOfTwoClusters(facts, verdict)) return TWO_CLUSTERS_SUMMARY;
  return [
    ...suspectedCorruptionLines(facts, verdict),
    ...verdictLines(facts, verdict),
    ...wrongFilesLines(facts),
  ];
}

/**
 * Whether the log and `db` fit each other, but not the `.snap` files. A start then ignores those
 * files.
 */
export function isOfTwoClusters(facts: DirectoryFacts, { kind }: Verdict): boolean {
  return kind === "healthy" && historyOf(facts) === undefined && hasForeignDatabase(facts);
}

function hasForeignDatabase(facts: DirectoryFacts): boolean {
  return contentOf(facts) !== ownContentOf(facts);
}

/** Returns a headline for each suspected corruption of `db`, and the step that settles it. */
function suspectedCorruptionLines(
  { signs: suspicions, directory }: DirectoryFacts,
  { memberCount }: Verdict,
): string[] {
  if (suspicions.length === 0) return [];
  const path = shellPath(directory);
  const step =
    memberCount > 1
      ? `To settle it, compare this member with the others: walnut doctor ${path} OTHER_DIRECTORIES, or --endpoints while they run.`
      : `To settle it, compare its keys with a backup: walnut diff ${path} BACKUP.`;
  return [...suspicions.map((suspicion) => describeSuspectedCorruption("db", suspicion)), step];
}

/** Points out files of another member or cluster, and a log that may only be somewhere else. */
function wrongFilesLines(facts: DirectoryFacts): string[] {
  const lines: string[] = [];
  const isLogMissing = facts.log.state === "missing";
  if (!isLogMissing && historyOf(facts) === undefined) {
    lines.push("The log belongs to another member.");
  }
  if (hasForeignDatabase(facts)) lines.push("db belongs to another cluster.");

  const mayHaveWalDir =
    isLogMissing && facts.elsewhere === undefined && facts.db.state !== "locked";
  if (mayHaveWalDir) {
    lines.push(
      "If the server has --wal-dir, mount that volume and give this command the same path first: the rest applies only if the log is gone.",
    );
  }
  return lines;
}

/** States the verdict itself. The first case that applies decides. */
function verdictLines(facts: DirectoryFacts, verdict: Verdict): string[] {
  const { refusal, kind, conditions, lost } = verdict;
  if (refusal?.code === "DATA_DIR_LOCKED") return LOCKED_SUMMARY;
  if (facts.elsewhere !== undefined) return conditions.map(describeCondition);

  const quorum = quorumLines(facts, verdict);
  if (kind === "healthy") {
    const headline = healthyLines(facts, { servesAlone: quorum.length === 0 });
    return [...headline, ...quorum, ...uncheckedLines(facts, verdict)];
  }
  if (kind === "doubtful" && !repairsItself(verdict)) {
    const headline = "The member starts, and serves what db has.";
    return [headline, ...quorum, ...uncheckedLines(facts, verdict)];
  }

  const lines = [
    ...startLines(facts, verdict),
    ...conditions.map(describeCondition),
    ...lossLines(facts, verdict),
  ];
  if (lost === null) lines.push(...uncheckedLines(facts, verdict));
  if (kind === "repairable" || kind === "doubtful") {
    lines.push(...quorum, ...etcdAdvice(facts, verdict));
  }
  return lines;
}

function healthyLines(
  { db }: DirectoryFacts,
  { servesAlone }: { readonly servesAlone: boolean },
): string[] {
  const hasLostAuth = db.state === "ok" && db.content.facts.hasLostAuth === true;
  if (hasLostAuth) return LOST_AUTH_SUMMARY;
  return [`${servesAlone ? "Healthy" : "The files are sound"}: no repair is needed.`];
}

/** Says what a start does. Returns no line if the start has nothing to repair or to lose. */
function startLines(facts: DirectoryFacts, verdict: Verdict): string[] {
  const { refusal, plan, kind } = verdict;
  if (refusal !== undefined) {
    const reason = refusal.summary ?? refusal.detail.replace(/\.$/, "");
    return [`Does not start: ${refusal.code}: ${reason}.`];
  }
  if (plan === undefined) return ["Starts as a new member."];
  if (kind === "lossy") return ["Starts, but without everything that was written."];
  if (kind === "repairable") {
    return [`Walnut starts, and repairs the directory: ${describeRepairs(facts, verdict)}.`];
  }
  if (repairsItself(verdict)) {
    return [
      `The files need a repair, which Walnut makes when it starts: ${describeRepairs(facts, verdict)}.`,
    ];
  }
  return [];
}

/** Lists what a start repairs before the member serves, as clauses. */
function describeRepairs(facts: DirectoryFacts, verdict: Verdict): string {
  const { lastIndex } = facts.start!.log;
  const plan = verdict.plan!;
  const clauses: string[] = [];
  if (verdict.fallsBack) clauses.push("it sets db back to its previous transaction");
  if (plan.database === "received") clauses.push("it installs the database that the leader sent");

  const fallsBehindLog = verdict.fallsBack && (plan.db?.consistentIndex ?? 0) < lastIndex;
  if (plan.rebuilds || fallsBehindLog) {
    const appliedIndex = contentOf(facts)?.facts.consistentIndex ?? 0;
    clauses.push(`it applies the log again from entry ${appliedIndex + 1} on`);
  }

  if (plan.end === "torn") {
    clauses.push(`it cuts off the torn end of the log after entry ${lastIndex}`);
  }
  if (plan.end === "fetch") clauses.push(`the leader sends the entries after ${lastIndex} again`);
  return clauses.join(", and ");
}

function describeCondition(condition: Condition): string {
  switch (condition.kind) {
    case "disk-full": {
      const { folder: directory, freeBytes, neededBytes, canCreateFiles } = condition;
      const shortage = canCreateFiles
        ? `${humanBytes(freeBytes)} free, and a member needs ${humanBytes(neededBytes)} to go on writing`
        : "no inode left";
      return `The disk is full: the file system of ${directory} has ${shortage}. The server fails with "no space left on device".`;
    }
    case "elsewhere":
      return "Files that this directory lacks lie elsewhere. If those below are of no use, add --no-search for the other ways out.";
    case "owner": {
      const [firstPath, ...otherPaths] = condition.paths;
      const others =
        otherPaths.length === 0 ? "" : ` and ${counted(otherPaths.length, "other path")}`;
      return `Does not start as user ${condition.uid}, who owns the directory, but may not write ${firstPath}${others}.`;
    }
    case "alarm":
      return condition.alarm === "NOSPACE"
        ? "The alarm NOSPACE is active: db has reached its quota, and the cluster accepts only reads and deletions."
        : "The alarm CORRUPT is active: a check has found that the members differ, and the cluster rejects requests for keys.";
    case "no-quorum":
      return `Does not serve: at most ${condition.left} of the ${condition.voters} voting members can run, which is no majority.`;
    case "diverged": {
      const { index, differences, others } = condition;
      return `Diverged: after entry ${index} it has ${differences.join(", and ")}, compared with ${others.join(" and ")}.`;
    }
  }
}

/** Says what is lost. If the repair is a salvage, the report of that salvage comes first. */
function lossLines(facts: DirectoryFacts, verdict: Verdict): string[] {
  const { recovery, memberCount } = verdict;
  if (recovery?.from !== "salvage") return [describeLost(facts, verdict)];

  const { report } = facts.salvage!;
  const lines = salvageLines(report);
  const losesKeys = report.loss !== null;
  if (losesKeys) lines.push("With --from SNAPSHOT-FILE, a salvage may lose less.");

  // Entries of the log may be lost besides those keys. But "nothing is lost" must not follow a list
  // of lost keys.
  const lost = memberCount > 1 ? null : lossAfter(facts, recovery.reach);
  if (lost !== null || !losesKeys) lines.push(describeLost(facts, { ...verdict, lost }));
  return lines;
}

function describeLost(facts: DirectoryFacts, verdict: Verdict): string {
  const { lost, recovery } = verdict;
  if (facts.db.state === "damaged" && facts.db.refusal.code === "DATA_DIR_UNUSABLE") {
    return "Whether data is lost is unknown until db can be opened.";
  }
  if (lost === null) return describeNoVisibleLoss(facts, verdict);
  if (lost.entries === null) return `Possibly lost: ${lost.reason}.`;
  if (recovery !== undefined) return `Lost: ${describeLoss(lost.entries)}: ${lost.reason}.`;
  if (lost.entries.low > 1) {
    return `Lost, unless other members or a backup have them: ${describeLoss(lost.entries)}. db is outdated, and the files disagree on whether the cluster has other voters.`;
  }
  return `Lost, unless you have a backup: all keys, because ${lost.reason}.`;
}

/** Says that the files show no loss, without promising more than they can show. */
function describeNoVisibleLoss(facts: DirectoryFacts, verdict: Verdict): string {
  const { starts, kind, memberCount, conditions } = verdict;
  if (conditions.some((condition) => condition.kind === "no-quorum")) {
    return "Writes that only the other members had are lost with them.";
  }
  if (facts.signs.length > 0 && kind !== "diverged") return "No other loss can be seen.";
  if (mayHideLoss(facts, verdict)) return "Nothing visible is lost.";

  const dependsOnOthers = memberCount > 1 && (!starts || kind === "diverged");
  return `Nothing is lost${dependsOnOthers ? ", if a majority of the other members is healthy" : ""}.`;
}

/** Says why a member that starts cannot serve alone. Returns no lines for any other member. */
function quorumLines(facts: DirectoryFacts, verdict: Verdict): string[] {
  const starts =
    ["healthy", "repairable", "doubtful"].includes(verdict.kind) && facts.db.state !== "locked";
  if (!starts) return [];
  if (isUnlisted(facts)) {
    return [
      "It is not among the members that its files list, so it was removed, or has not finished joining.",
      "A removed member needs an empty data directory, also if it was added again.",
    ];
  }

  const { voters, othersNeeded } = quorumOf(facts, verdict);
  if (othersNeeded === 0) return [];
  if (ownerOf(facts)?.isLearner === true) {
    return [`It is a learner, and cannot serve without ${counted(othersNeeded, "voter")}.`];
  }
  const others = othersNeeded === 1 ? "another one" : `${othersNeeded} others`;
  return [`It is one of ${voters} voters, and cannot serve without ${others}.`];
}

/**
 * Returns the advice for a member that needs others and was examined alone. One directory does not
 * show whether the other members still exist, so the advice has no command that would split them
 * from this member.
 */
export function quorumAdvice(facts: DirectoryFacts, verdict: Verdict): string[] {
  if (quorumLines(facts, verdict).length === 0 || isUnlisted(facts)) return [];
  return [
    "",
    "This directory does not show whether the others still exist. Give walnut doctor the directories of all members, or",
    "--endpoints while they run. If they have removed this member, it needs an empty data directory, also if it was added again.",
    "If a majority of the members cannot be started again, follow docs/recover/quorum-is-lost.md.",
  ];
}

/** Whether the files have the member's ID and a member list, and the list lacks that ID. */
function isUnlisted(facts: DirectoryFacts): boolean {
  const isComparable = identityOf(facts).member !== null && membersOf(facts).length > 0;
  return isComparable && ownerOf(facts) === undefined;
}

/**
 * Says what etcd does with a directory that Walnut repairs when it starts. The verdict applies only
 * to Walnut, but the user may run etcd.
 */
function etcdAdvice(facts: DirectoryFacts, { plan, fallsBack, recovery }: Verdict): string[] {
  const repairFirst = "Run the repair below first: then etcd starts, too.";
  if (fallsBack) return ["", `etcd does not go back to the previous transaction. ${repairFirst}`];
  if (isEtcdStuck(facts)) {
    return [
      "",
      `etcd does not start, because db is missing or older than the newest snapshot. ${repairFirst}`,
    ];
  }

  // etcd recognizes a torn write only by a sector of zeros, so its start cannot be promised.
  if (recovery !== undefined) {
    return ["", "etcd usually starts, too. If it does not, run the repair below."];
  }
  if (plan!.end === "whole" && plan!.database !== "received") {
    // If the member still waits for entries from a leader, a way out must be taken before a start.
    const start = facts.awaitsEntries ? "" : " Start the member as before.";
    return ["", `etcd starts, too, and does the same.${start}`];
  }
  return [
    "",
    "etcd usually starts, too. If it does not, start the member once with Walnut and the same flags, and stop it when",
    "it serves clients.",
  ];
}
