/** The ways out for a cluster of one that make a new directory: from `db`, the log or a backup. Pure. */
import {
  historyOf,
  isDatabaseForeign,
  lossAfter,
  membersOf,
  type Verdict,
} from "../../../../recovery/verdict/judge.js";
import type { DirectoryFacts } from "../../../../recovery/verdict/read-directory.js";
import { reachOfLogAlone } from "../../../../storage/wal/history.js";
import { recoverCommand, restoreCommands, UNKNOWN_SEAT, type SnapshotSource } from "./new-directory.js";
import { commandsOf, losing, stateLoss, type WayOut } from "./way-out.js";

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

/** A backup, and the last range of the log. @param reach the last entry that can be kept without a backup */
function recoverFromBackup(facts: DirectoryFacts, reach: number): WayOut[] {
  const history = historyOf(facts);
  const last = history?.ranges.at(-1);
  if (history === undefined || last === undefined || last.high <= reach) return [];
  // `recover` stops at damage after its base, so every damaged place must lie before the last range, or after it.
  const damage = facts.log.state === "damaged" ? facts.log.damage : [];
  const damaged = damage.length;
  const first = history.segments.findLast(({ index }) => index <= last.low)?.name ?? "";
  const late = damage.filter(({ segment }) => segment >= first).length;
  if (late > Number(history.ranges.length > 1) + Number(history.endsInDamage)) return [];
  const backupIndexMin = Math.max(damaged > 0 ? last.low : last.low - 1, history.restoredAt + 1);
  // With `end`, a backup from before a gap would be recovered only up to that gap, without an error.
  const { command, source } = recoverCommand(facts, BACKUP, history.ranges.length > 1 ? last.high : "end");
  const remark = `Replace ${BACKUP} with the path of the newest backup. walnut recover says so if it is too old.`;
  return [
    {
      action: "recover-base",
      title: `If a backup${history.restoredAt === 0 ? "" : " from after the restore of this directory"} has the entries up to ${backupIndexMin} or later ones, apply the log to it`,
      ...stateLoss(lossAfter(facts, last.high)),
      needs: "backup",
      backupIndexMin,
      ...restore(facts, source, [remark], [command]),
    },
  ];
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
): Pick<WayOut, "commands" | "template"> {
  const [self] = membersOf(facts);
  const seat = self ?? UNKNOWN_SEAT;
  const { make, install } = restoreCommands(facts, source, seat, [seat]);
  const unknown = self === undefined ? ["Replace NAME and URLS with the name and the peer URLs of this member."] : [];
  return commandsOf([...remarks, ...unknown], [...before, ...make, ...install]);
}
