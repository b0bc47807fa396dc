/** The ways out for a cluster of one that make a new directory: from `db`, the log or a backup. Pure. */
import { joinPath } from "../../../../base/platform/index.js";
import { shellPath, shellWord } from "../../../../base/shell-word.js";
import {
  historyOf,
  identityOf,
  isDatabaseForeign,
  lastKnownIndex,
  lossAfter,
  membersOf,
  type Verdict,
} from "../../../../recovery/verdict/judge.js";
import type { DirectoryFacts } from "../../../../recovery/verdict/read-directory.js";
import { reachFrom, reachOfLogAlone } from "../../../../storage/wal/history.js";
import {
  recoverCommand,
  restoreCommands,
  UNKNOWN_SEAT,
  unusedPath,
  type KnownBackup,
  type SnapshotSource,
} from "./new-directory.js";
import { behindBackup, commandsOf, losing, stateLoss, type WayOut } from "./way-out.js";

const BACKUP = "BACKUP";

export function restoreWays(facts: DirectoryFacts, verdict: Verdict): WayOut[] {
  const fromDb = isDatabaseForeign(facts, verdict.refusal) ? [] : restoreDatabase(facts, verdict);
  if (verdict.plan !== undefined) return fromDb; // a start keeps more than any backup has
  // Any backup may have more than a salvage that loses keys.
  const recovery =
    verdict.recovery?.from === "salvage" && facts.salvage!.report.loss !== null ? undefined : verdict.recovery;
  if (verdict.lost === null || (verdict.lost.entries === null && recovery !== undefined)) return fromDb;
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
  const reach = reachFrom(historyOf(facts)?.ranges ?? [], index);
  const isContinued = reach > index && !hasDamageWithin(facts, index, reach);
  const restored: WayOut = {
    action: "restore-backup",
    title: `Restore the backup ${path}, which ends with entry ${index}`,
    ...stateLoss(index > end ? { entries: null } : lossAfter(facts, index)),
    ...restore(facts, backup, [], []),
  };
  // A snapshot file is worth looking for only if it can give more.
  const others = (isContinued ? reach : index) < end ? ways : ways.filter(({ needs }) => needs !== "backup");
  const continued = isContinued ? [continueBackup(facts, backup, reach)] : [];
  return [...others.map((way) => behindBackup(way, end, index)), ...continued, restored];
}

function continueBackup(facts: DirectoryFacts, { path, flags, index }: KnownBackup, reach: number): WayOut {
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

/** `recover` stops at damage after its base, so each damaged place near these entries must be one that begins or ends their range. */
function hasDamageWithin(facts: DirectoryFacts, low: number, high: number): boolean {
  if (facts.log.state !== "damaged") return false;
  const { segments, ranges, endsInDamage } = facts.log.history;
  const first = segments.findLast(({ index }) => index <= low)?.name ?? "";
  const after = ranges.at(-1)!.high > high ? segments.find(({ index }) => index > high)?.name : undefined;
  const late = facts.log.damage.filter(
    ({ segment }) => segment >= first && (after === undefined || segment < after),
  ).length;
  const gaps = Number(ranges[0]!.high < high) + ranges.filter((range) => range.low > high).length;
  return late > gaps + Number(endsInDamage);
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

/** What etcd's own tools can do, too. */
function restoreDatabase(facts: DirectoryFacts, { recovery }: Verdict): WayOut[] {
  const { db, layout } = facts;
  if (db.state !== "ok" || db.content.members.length !== 1) return [];
  const source = { path: layout.dbPath, hasHash: false };
  return [
    {
      action: "restore-db",
      title: `${recovery === undefined ? "Make" : "Or make"} a new directory from db (\`etcdutl snapshot restore\` works, too)`,
      ...stateLoss(lossAfter(facts, db.content.facts.consistentIndex)),
      ...restore(facts, source, [], []),
    },
  ];
}

/** A backup and a range of the log, the newest range first. @param reach the last entry that can be kept without a backup */
function recoverFromBackup(facts: DirectoryFacts, reach: number): WayOut[] {
  const { ranges = [], restoredAt = 0 } = historyOf(facts) ?? {};
  const usable = ranges.filter(({ low, high }) => high > reach && !hasDamageWithin(facts, low, high));
  const damaged = facts.log.state === "damaged" ? facts.log.damage.length : 0;
  const remark = `Replace ${BACKUP} with the path of the newest backup. walnut recover says so if it is too old.`;
  return usable.toReversed().map(({ low, high }) => {
    const backupIndexMin = Math.max(damaged > 0 ? low : low - 1, restoredAt + 1);
    // With `end`, a backup from before a gap would be recovered only up to that gap, without an error.
    const { command, source } = recoverCommand(facts, BACKUP, ranges.length > 1 ? high : "end");
    const fits =
      high === ranges.at(-1)!.high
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
  const [self] = membersOf(facts);
  const seat = self ?? UNKNOWN_SEAT;
  const { make, install } = restoreCommands(facts, source, seat, [seat], token);
  const unknown = self === undefined ? ["Replace NAME and URLS with the name and the peer URLs of this member."] : [];
  return commandsOf([...remarks, ...unknown], [...before, ...make, ...install]);
}
