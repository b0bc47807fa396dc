/**
 * The ways out for a cluster of one that make a new directory: from `db`, the log or a backup.
 * Pure.
 */
import { joinPath } from "../../../../base/platform/paths.ts";
import { shellPath, shellWord } from "../../../../base/display/shell-word.ts";
import { lastKnownIndex, lossAfter } from "../../../../recovery/verdict/rules/loss.ts";
import { identityOf, ownerOf } from "../../../../recovery/verdict/rules/membership.ts";
import { historyOf, isDatabaseForeign } from "../../../../recovery/verdict/rules/own-files.ts";
import type { Verdict } from "../../../../recovery/verdict/verdict.ts";
import type { DirectoryFacts } from "../../../../recovery/verdict/read-directory.ts";
import { reachFrom, type IndexRange } from "../../../../storage/wal/index-ranges.ts";
import { reachOfLogAlone } from "../../../../storage/wal/history.ts";
import {
  recoverCommand,
  restoreCommands,
  UNKNOWN_SEAT,
  unusedPath,
  type KnownBackup,
  type SnapshotSource,
} from "./new-directory.ts";
import { behindBackup, commandsOf, losing, stateLoss, type WayOut } from "./way-out.ts";

const BACKUP = "BACKUP";
/**
 * A log with much damage has more ranges than anybody would try. The longest ones are the most
 * likely to continue a backup.
 */
const OLDER_RANGES_MAX = 2;

export function restoreWays(facts: DirectoryFacts, verdict: Verdict): WayOut[] {
  const fromDb = isDatabaseForeign(facts, verdict.refusal) ? [] : restoreDatabase(facts, verdict);
  if (verdict.plan !== undefined) return fromDb; // a start keeps more than any backup has
  // Any backup may have more than a salvage that loses keys.
  const recovery =
    verdict.recovery?.from === "salvage" && facts.salvage!.report.loss !== null
      ? undefined
      : verdict.recovery;
  if (verdict.lost === null || (verdict.lost.entries === null && recovery !== undefined)) {
    return fromDb;
  }
  const reach = recovery?.reach ?? reachOfLogAlone(historyOf(facts));
  const fromLog = recovery === undefined && reach > 0 ? [recoverFromLog(facts, reach)] : [];
  return [...recoverFromBackup(facts, reach), ...fromDb, ...fromLog, restoreBackup(facts, reach)];
}

/** Adds the ways through the continuous backup to those that the files give. */
export function withBackupWays(
  facts: DirectoryFacts,
  { lost }: Verdict,
  ways: WayOut[],
  backup: KnownBackup,
): WayOut[] {
  const { path, index } = backup;
  const end = lastKnownIndex(facts);
  if (lost === null && index <= end) return ways;
  const reach = reachFrom(replayableRanges(facts), index);
  const isContinued = reach > index && !historyOf(facts)!.damagedAfter.includes(index);
  const restored: WayOut = {
    action: "restore-backup",
    title: `Restore the backup ${path}, which ends with entry ${index}`,
    ...stateLoss(index > end ? { entries: null } : lossAfter(facts, index)),
    ...restore(facts, backup, [], []),
  };
  // A snapshot file is worth looking for only if it can give more.
  const others =
    (isContinued ? reach : index) < end ? ways : ways.filter(({ needs }) => needs !== "backup");
  const continued = isContinued ? [continueBackup(facts, backup, reach)] : [];
  return [...others.map((way) => behindBackup(way, end, index)), ...continued, restored];
}

function continueBackup(
  facts: DirectoryFacts,
  { path, flags, index }: KnownBackup,
  reach: number,
): WayOut {
  const base = unusedPath(facts, joinPath(facts.directory, "base"), ".db");
  const fetch = `walnut recover ${[path, ...flags].map(shellWord).join(" ")} --to end -o ${shellPath(base)}`;
  const { command, source } = recoverCommand(facts, base, reach);
  // With its old ID, the new cluster would seem to be behind its backup.
  const token = `recovered-${identityOf(facts).cluster}`;
  return {
    action: "recover-base",
    title: `Apply the log to the backup ${path}, which ends with entry ${index}. When the member runs, resume the backup with the \`archive hand-over\` command that walnut doctor --cluster-dir prints`,
    ...stateLoss(lossAfter(facts, reach)),
    ...restore(facts, source, [], [fetch, command], token),
  };
}

/** The ranges of the log, divided at each damaged place: `recover` stops at damage after its base. */
function replayableRanges(facts: DirectoryFacts): IndexRange[] {
  const { ranges = [], damagedAfter = [] } = historyOf(facts) ?? {};
  return ranges.flatMap(({ low, high }) => {
    const ends = [...damagedAfter.filter((index) => index >= low && index < high), high];
    return ends.map((end, at) => ({ low: at === 0 ? low : ends[at - 1]! + 1, high: end }));
  });
}

/** No file shows whether this state or a salvage has more of the keys right. */
function recoverFromLog(facts: DirectoryFacts, reach: number): WayOut {
  const { command, source } = recoverCommand(facts, undefined, reach);
  return {
    action: "recover-log",
    title: `Or make a new directory from the log alone, which gives the exact state at entry ${reach}`,
    ...stateLoss(lossAfter(facts, reach)),
    ...restore(facts, source, [], [command]),
  };
}

function restoreDatabase(facts: DirectoryFacts, { recovery }: Verdict): WayOut[] {
  const { db, layout } = facts;
  if (db.state !== "ok" || db.content.members.length === 0) return [];
  const source = { path: layout.dbPath, hasHash: false };
  return [
    {
      action: "restore-db",
      title: `${recovery === undefined ? "Make" : "Or make"} a new directory from db`,
      ...stateLoss(lossAfter(facts, db.content.facts.consistentIndex)),
      ...restore(facts, source, [], []),
    },
  ];
}

/**
 * A backup and a range of the log, the newest range first. @param reach the last entry that can be
 * kept without a backup
 */
function recoverFromBackup(facts: DirectoryFacts, reach: number): WayOut[] {
  const { damagedAfter = [], restoredAt = 0 } = historyOf(facts) ?? {};
  const ranges = replayableRanges(facts);
  const useful = ranges.filter(({ high }) => high > reach);
  const longest = useful
    .slice(0, -1)
    .sort((a, b) => a.high - a.low - (b.high - b.low))
    .slice(-OLDER_RANGES_MAX);
  const offered = useful.filter((range) => range === useful.at(-1) || longest.includes(range));
  return offered.toReversed().map(({ low, high }, age) => {
    const followsDamage = facts.log.state === "damaged" || damagedAfter.includes(low - 1);
    const backupIndexMin = Math.max(followsDamage ? low : low - 1, restoredAt + 1);
    // The stated loss does not hold for a backup from after the range.
    const isLast = age === 0 && high >= lastKnownIndex(facts);
    const remark = `Replace ${BACKUP} with the path of the newest backup. walnut recover says so if it is too old.${isLast ? "" : ` If it ends after entry ${high}, restore it instead.`}`;
    // With `end`, a backup from before a gap would be recovered only up to that gap, without an
    // error.
    const { command, source } = recoverCommand(facts, BACKUP, ranges.length > 1 ? high : "end");
    const fits = isLast
      ? `has the entries up to ${backupIndexMin} or later ones`
      : `ends between the entries ${backupIndexMin} and ${high}`;
    return {
      action: "recover-base",
      title: `If a backup${restoredAt === 0 ? "" : " from after the restore of this directory"} ${fits}, apply the log to it`,
      ...stateLoss(lossAfter(facts, high)),
      needs: "backup",
      backupIndexMin,
      ...restore(facts, source, [remark], [command]),
    };
  });
}

function restoreBackup(facts: DirectoryFacts, reach: number): WayOut {
  return {
    action: "restore-backup",
    title: `Restore the newest backup${reach === 0 ? "" : `, if it is newer than entry ${reach}`}`,
    ...losing("since-backup", "all writes since that backup"),
    needs: "backup",
    backupIndexMin: reach + 1,
    ...restore(facts, { path: BACKUP, hasHash: true }, [`Replace ${BACKUP} with its path.`], []),
  };
}

function restore(
  facts: DirectoryFacts,
  source: SnapshotSource,
  remarks: readonly string[],
  before: readonly string[],
  token?: string,
): Pick<WayOut, "commands" | "template"> {
  const self = ownerOf(facts);
  const seat = self ?? UNKNOWN_SEAT;
  const { make, install } = restoreCommands(facts, source, seat, [seat], token);
  const unknown =
    self === undefined
      ? ["Replace NAME and URLS with the name and the peer URLs of this member."]
      : [];
  return commandsOf([...remarks, ...unknown], [...before, ...make, ...install]);
}
