/** The verdict on a directory as text and as JSON (docs/recover/doctor.md). Pure. */
import { counted } from "../../base/display/counted.ts";
import type { Condition } from "../../recovery/verdict/conditions.ts";
import type { IndexRange } from "../../storage/wal/index-ranges.ts";
import { repairsItself } from "../../recovery/verdict/judge.ts";
import { isEtcdStuck } from "../../recovery/verdict/rules/choose-recovery.ts";
import { lossAfter } from "../../recovery/verdict/rules/loss.ts";
import {
  identityOf,
  membersOf,
  ownerOf,
  quorumOf,
} from "../../recovery/verdict/rules/membership.ts";
import { contentOf, historyOf, ownContentOf } from "../../recovery/verdict/rules/own-files.ts";
import type { Verdict } from "../../recovery/verdict/verdict.ts";
import type { DirectoryFacts } from "../../recovery/verdict/read-directory.ts";
import { findUnchecked, mayHideLoss, uncheckedLines } from "../../recovery/verdict/unchecked.ts";
import { describeLoss, type WayOut } from "../../tools/doctor/directory/ways-out.ts";
import type { KnownBackup } from "../../tools/doctor/directory/ways/new-directory.ts";
import { damageLines, salvageJson, salvageLines } from "../../recovery/salvage/report-text.ts";
import { describeSuspectedCorruption } from "../../recovery/restore/findings.ts";
import { shellPath } from "../../base/display/shell-word.ts";
import { humanBytes } from "../../base/display/human-bytes.ts";

/** One object for each directory. */
export function verdictJson(
  facts: DirectoryFacts,
  verdict: Verdict,
  ways: readonly WayOut[],
): object {
  const { log, db, snapshots } = facts;
  const content = db.state === "ok" || db.state === "damaged" ? db.content : undefined;
  return {
    directory: facts.directory,
    ...shownIdentity(facts, verdict),
    log: {
      folder: facts.layout.walDir,
      ranges: historyOf(facts)?.ranges ?? [],
      damage: log.state === "damaged" ? log.damage : [],
    },
    snapshots: snapshots.filter(({ state }) => state === "usable").map(({ index }) => index),
    db: {
      state: db.state,
      consistentIndex: content?.facts.consistentIndex ?? null,
      revision: db.state === "ok" ? db.content.revision : null,
      bytes: db.bytes,
      previousIndex: facts.previous?.content.facts.consistentIndex ?? null,
    },
    starts: verdict.starts,
    code: verdict.refusal?.code ?? null,
    verdict: verdict.kind,
    quorum: verdict.memberCount === 0 ? null : quorumOf(facts, verdict),
    conditions: verdict.conditions,
    lost: verdict.lost,
    signs: facts.signs,
    notChecked: findUnchecked(facts, verdict),
    salvage:
      facts.salvage === undefined
        ? null
        : salvageJson(facts.salvage.report, facts.salvage.other?.report),
    waysOut: ways,
  };
}

/** A fact on a part of the directory. Without a name, it belongs to the part before. */
interface FactLine {
  readonly name: string;
  readonly text: string;
}

/** The files do not show which of them were copied by mistake. */
const OF_TWO_CLUSTERS = [
  "Starts with the log and db, but the .snap files belong to another cluster than they do.",
  "If the member named above is the wrong one, put the right log and db back. Otherwise no repair is needed.",
];

/**
 * The text without the ways out: which member, what is in the directory, and the verdict in
 * sentences.
 */
export function verdictParts(
  facts: DirectoryFacts,
  verdict: Verdict,
): {
  readonly owner: string;
  readonly facts: readonly FactLine[];
  readonly summary: readonly string[];
} {
  const known = { owner: describeOwner(facts, verdict), facts: factLines(facts) };
  if (isOfTwoClusters(facts, verdict)) return { ...known, summary: OF_TWO_CLUSTERS };
  const others: string[] = [];
  if (facts.log.state !== "missing" && historyOf(facts) === undefined) {
    others.push("The log belongs to another member.");
  }
  if (contentOf(facts) !== ownContentOf(facts)) others.push("db belongs to another cluster.");
  if (
    facts.log.state === "missing" &&
    facts.elsewhere === undefined &&
    facts.db.state !== "locked"
  ) {
    others.push(
      "If the server has --wal-dir, mount that volume and give this command the same path first: the rest applies only if the log is gone.",
    );
  }
  return {
    ...known,
    summary: [...signLines(facts, verdict), ...summary(facts, verdict), ...others],
  };
}

/** A headline for each sign of damage, and the step that settles it. */
function signLines({ signs, directory }: DirectoryFacts, { memberCount }: Verdict): string[] {
  if (signs.length === 0) return [];
  const own = shellPath(directory);
  const step =
    memberCount > 1
      ? `To settle it, compare this member with the others: walnut doctor ${own} OTHER_DIRECTORIES, or --endpoints while they run.`
      : `To settle it, compare its keys with a backup: walnut diff ${own} BACKUP.`;
  return [...signs.map((sign) => describeSuspectedCorruption("db", sign)), step];
}

/** The same for a person. @param isCompared whether a summary of its cluster follows */
export function verdictText(
  facts: DirectoryFacts,
  verdict: Verdict,
  ways: readonly WayOut[],
  isCompared = false,
  past: readonly string[] = [],
): string[] {
  const parts = verdictParts(facts, verdict);
  const known = parts.facts.map(({ name, text }) => `  ${name.padEnd(11)}${text}`);
  const lines = [`${facts.directory}  ${parts.owner}`, "", ...known, ...past, "", ...parts.summary];
  return [...lines, ...(isCompared ? [] : quorumAdvice(facts, verdict)), ...waysText(ways)];
}

/** The line on the continuous backup, which follows those on the files. */
export function backupLines(backup: KnownBackup | undefined): string[] {
  if (backup === undefined) return [];
  return [
    `  backup     entries up to ${backup.index} in ${backup.path}; the verdict below counts only the files`,
  ];
}

/** Each way after an empty line. */
export function waysText(ways: readonly WayOut[]): string[] {
  const lines: string[] = [];
  for (const { title, loses, commands: exact, template } of ways) {
    const commands = template ?? exact;
    lines.push(
      "",
      `${title}${loses === null ? "" : ` (loses ${loses})`}${commands.length === 0 ? "." : ":"}`,
    );
    lines.push(...commands.map((command) => `  ${command}`));
  }
  return lines;
}

/** One directory does not show whether the other members still exist. */
function quorumAdvice(facts: DirectoryFacts, verdict: Verdict): string[] {
  if (describeQuorum(facts, verdict).length === 0 || isUnlisted(facts)) return [];
  return [
    "",
    "This directory does not show whether the others still exist. Give walnut doctor the directories of all members, or",
    "--endpoints while they run. If they have removed this member, it needs an empty data directory, also if it was added again.",
    "Only if a majority is lost for good, start the best survivor once with --force-new-cluster.",
    "If its last start had that flag too, first delete member/autopilot.json.",
    "If it has --autopilot, run walnut autopilot continue on its directory instead.",
  ];
}

/** For a member that starts, but cannot serve alone. */
function describeQuorum(facts: DirectoryFacts, verdict: Verdict): string[] {
  const { voters, othersNeeded } = quorumOf(facts, verdict);
  const starts =
    ["healthy", "repairable", "doubtful"].includes(verdict.kind) && facts.db.state !== "locked";
  if (starts && isUnlisted(facts)) {
    return [
      "It is not among the members that its files list, so it was removed, or has not finished joining.",
      "A removed member needs an empty data directory, also if it was added again.",
    ];
  }
  if (!starts || othersNeeded === 0) return [];
  if (ownerOf(facts)?.isLearner === true) {
    return [`It is a learner, and cannot serve without ${counted(othersNeeded, "voter")}.`];
  }
  const others = othersNeeded === 1 ? "another one" : `${othersNeeded} others`;
  return [`It is one of ${voters} voters, and cannot serve without ${others}.`];
}

/** Whether the files name their member and the cluster's members, and it is not one of them. */
function isUnlisted(facts: DirectoryFacts): boolean {
  return (
    identityOf(facts).member !== null && membersOf(facts).length > 0 && ownerOf(facts) === undefined
  );
}

/** Whether the log and `db` fit each other, but not the `.snap` files, which a start then ignores. */
function isOfTwoClusters(facts: DirectoryFacts, { kind }: Verdict): boolean {
  return (
    kind === "healthy" && historyOf(facts) === undefined && contentOf(facts) !== ownContentOf(facts)
  );
}

/** Where a start succeeds, the member as which it runs. */
function shownIdentity(facts: DirectoryFacts, verdict: Verdict): ReturnType<typeof identityOf> {
  if (facts.start === undefined || !isOfTwoClusters(facts, verdict)) return identityOf(facts);
  return identityOf({ ...facts, start: { ...facts.start, unrecorded: [] } });
}

function describeOwner(facts: DirectoryFacts, verdict: Verdict): string {
  const { member, cluster } = shownIdentity(facts, verdict);
  const isOneOfSeveral = membersOf(facts).length > 1;
  const name = isOneOfSeveral ? (ownerOf(facts)?.name ?? "") : "";
  const self = name === "" ? member : `${name} (${member})`;
  const who =
    member === null
      ? "unknown member"
      : `member ${self}${cluster === null ? "" : ` of cluster ${cluster}`}`;
  const version = contentOf(facts)?.clusterVersion?.replace(/\.0$/, "");
  return `${who}${version === undefined ? "" : `, version ${version}`}`;
}

function factLines(facts: DirectoryFacts): FactLine[] {
  const { log, snapshots, db } = facts;
  const lines: FactLine[] = [];
  const line = (name: string, text: string): void => void lines.push({ name, text });
  if (log.state === "missing") line("log", `missing: no segment in ${facts.layout.walDir}`);
  else {
    line("log", describeRanges((historyOf(facts) ?? log.history).ranges));
    const damage = log.state === "damaged" ? log.damage : [];
    for (const { segment, offset, reason } of damage.slice(0, 5)) {
      line("", `damaged at ${segment}, byte ${offset}: ${reason}`);
    }
    if (damage.length > 5) line("", `and at ${damage.length - 5} other places`);
  }
  const first = historyOf(facts)?.ranges[0]?.low ?? 0;
  const names = snapshots.map(({ index, state }) => {
    if (state === "usable") return String(index);
    return `${index} (${state === "unrecorded" && index < first ? "older than the log" : state})`;
  });
  line("snapshots", names.length === 0 ? "none" : names.join(", "));
  line("db", describeDatabase(facts));
  if (facts.salvage !== undefined) {
    for (const text of damageLines(facts.salvage.report)) line("", text);
  } else if (db.state === "damaged") line("", db.refusal.detail);
  if (facts.previous !== undefined) {
    const { revision, facts: stored } = facts.previous.content;
    line(
      "",
      `its previous transaction is whole: consistent index ${stored.consistentIndex}, revision ${revision}`,
    );
  }
  return lines;
}

function describeRanges(ranges: readonly IndexRange[]): string {
  if (ranges.length === 0) return "no entries";
  return `entries ${ranges.map(({ low, high }) => (low === high ? String(low) : `${low} to ${high}`)).join(", ")}`;
}

function describeDatabase(facts: DirectoryFacts): string {
  const { db } = facts;
  if (db.state === "locked") return "not checked: in use by a server";
  if (db.state !== "ok") return db.state;
  const { revision, facts: stored } = db.content;
  return `consistent index ${stored.consistentIndex}, revision ${revision}, ${humanBytes(db.bytes)}`;
}

const LOST_AUTH_SUMMARY = [
  "The files are sound: no repair is needed. But a salvage may have lost `auth enable`.",
  "So the next start needs --initial-root-password-file, or --accept-lost-auth to serve without authentication.",
];

function summary(facts: DirectoryFacts, verdict: Verdict): string[] {
  const { refusal, plan, kind } = verdict;
  if (refusal?.code === "DATA_DIR_LOCKED") {
    return [
      "A server uses this directory. db was not checked, because the server has locked it and keeps changing it.",
      "There is no verdict on the next start. Stop the server and run this command again to get one.",
    ];
  }
  if (facts.elsewhere !== undefined) return verdict.conditions.map(describeCondition);
  const quorum = describeQuorum(facts, verdict);
  const hasLostAuth = facts.db.state === "ok" && facts.db.content.facts.hasLostAuth === true;
  if (kind === "healthy" && hasLostAuth) {
    return [...LOST_AUTH_SUMMARY, ...quorum, ...uncheckedLines(facts, verdict)];
  }
  if (kind === "healthy") {
    return [
      `${quorum.length === 0 ? "Healthy" : "The files are sound"}: no repair is needed.`,
      ...quorum,
      ...uncheckedLines(facts, verdict),
    ];
  }
  if (kind === "doubtful" && !repairsItself(verdict)) {
    return [
      "The member starts, and serves what db has.",
      ...quorum,
      ...uncheckedLines(facts, verdict),
    ];
  }
  const lines: string[] = [];
  if (refusal !== undefined) {
    lines.push(
      `Does not start: ${refusal.code}: ${refusal.summary ?? refusal.detail.replace(/\.$/, "")}.`,
    );
  } else if (plan === undefined) lines.push("Starts as a new member.");
  else if (kind === "lossy") lines.push("Starts, but without everything that was written.");
  else if (kind === "repairable") {
    lines.push(`Walnut starts, and repairs the directory: ${repairs(facts, verdict)}.`);
  } else if (repairsItself(verdict)) {
    lines.push(
      `The files need a repair, which Walnut makes when it starts: ${repairs(facts, verdict)}.`,
    );
  }
  lines.push(
    ...verdict.conditions.map(describeCondition),
    ...(maybeDescribeSalvage(facts, verdict) ?? [describeLost(facts, verdict)]),
    ...(verdict.lost === null ? uncheckedLines(facts, verdict) : []),
  );
  return kind === "repairable" || kind === "doubtful"
    ? [...lines, ...quorum, ...etcdAdvice(facts, verdict)]
    : lines;
}

/** In place of `describeLost`, if a salvage decides what is lost. */
function maybeDescribeSalvage(facts: DirectoryFacts, verdict: Verdict): string[] | undefined {
  const { recovery, memberCount } = verdict;
  if (recovery?.from !== "salvage") return undefined;
  const { report } = facts.salvage!;
  const lost = memberCount > 1 ? null : lossAfter(facts, recovery.reach);
  const lines = salvageLines(report);
  if (report.loss !== null) lines.push("With --from SNAPSHOT-FILE, a salvage may lose less.");
  return lost === null && report.loss !== null
    ? lines
    : [...lines, describeLost(facts, { ...verdict, lost })];
}

function describeLost(facts: DirectoryFacts, verdict: Verdict): string {
  const { lost, starts, kind, memberCount, recovery, conditions } = verdict;
  if (facts.db.state === "damaged" && facts.db.refusal.code === "DATA_DIR_UNUSABLE") {
    return "Whether data is lost is unknown until db can be opened.";
  }
  if (lost === null) {
    if (conditions.some((each) => each.kind === "no-quorum")) {
      return "Writes that only the other members had are lost with them.";
    }
    if (facts.signs.length > 0 && kind !== "diverged") return "No other loss can be seen.";
    if (mayHideLoss(facts, verdict)) return "Nothing visible is lost.";
    const dependsOnOthers = memberCount > 1 && (!starts || kind === "diverged");
    return `Nothing is lost${dependsOnOthers ? ", if a majority of the other members is healthy" : ""}.`;
  }
  if (lost.entries === null) return `Possibly lost: ${lost.reason}.`;
  if (recovery === undefined && lost.entries.low > 1) {
    return `Lost, unless other members or a backup have them: ${describeLoss(lost.entries)}. db is outdated, and the files disagree on whether the cluster has other voters.`;
  }
  if (recovery === undefined) {
    return `Lost, unless you have a backup: all keys, because ${lost.reason}.`;
  }
  return `Lost: ${describeLoss(lost.entries)}: ${lost.reason}.`;
}

function describeCondition(condition: Condition): string {
  switch (condition.kind) {
    case "disk-full": {
      const { folder, freeBytes, neededBytes, canCreateFiles } = condition;
      const left = canCreateFiles
        ? `${humanBytes(freeBytes)} free, and a member needs ${humanBytes(neededBytes)} to go on writing`
        : "no inode left";
      return `The disk is full: the file system of ${folder} has ${left}. The server fails with "no space left on device".`;
    }
    case "elsewhere":
      return "Files that this directory lacks lie elsewhere. If those below are of no use, add --no-search for the other ways out.";
    case "owner": {
      const [first, ...more] = condition.paths;
      const others = more.length === 0 ? "" : ` and ${counted(more.length, "other path")}`;
      return `Does not start as user ${condition.uid}, who owns the directory, but may not write ${first}${others}.`;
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

/**
 * The verdict applies to Walnut. This is the advice for a user of etcd, for a directory that Walnut
 * repairs when it starts.
 */
function etcdAdvice(facts: DirectoryFacts, { plan, fallsBack, recovery }: Verdict): string[] {
  const repair = "Run the repair below first: then etcd starts, too.";
  if (fallsBack) return ["", `etcd does not go back to the previous transaction. ${repair}`];
  if (isEtcdStuck(facts)) {
    return [
      "",
      `etcd does not start, because db is missing or older than the newest snapshot. ${repair}`,
    ];
  }
  // etcd recognizes a torn write only by a sector of zeros, so no promise is made for it.
  if (recovery !== undefined) {
    return ["", "etcd usually starts, too. If it does not, run the repair below."];
  }
  if (plan!.end === "whole" && plan!.database !== "received") {
    // Otherwise a way out comes first.
    const start = facts.awaitsEntries ? "" : " Start the member as before.";
    return ["", `etcd starts, too, and does the same.${start}`];
  }
  return [
    "",
    "etcd usually starts, too. If it does not, start the member once with Walnut and the same flags, and stop it when",
    "it serves clients.",
  ];
}

/** What a start does before it serves, as clauses. */
function repairs(facts: DirectoryFacts, verdict: Verdict): string {
  const { log } = facts.start!;
  const plan = verdict.plan!;
  const steps: string[] = [];
  if (verdict.fallsBack) steps.push("it sets db back to its previous transaction");
  if (plan.database === "received") steps.push("it installs the database that the leader sent");
  if (plan.rebuilds || (verdict.fallsBack && (plan.db?.consistentIndex ?? 0) < log.lastIndex)) {
    steps.push(
      `it applies the log again from entry ${(contentOf(facts)?.facts.consistentIndex ?? 0) + 1} on`,
    );
  }
  if (plan.end === "torn") {
    steps.push(`it cuts off the torn end of the log after entry ${log.lastIndex}`);
  }
  if (plan.end === "fetch") steps.push(`the leader sends the entries after ${log.lastIndex} again`);
  return steps.join(", and ");
}
