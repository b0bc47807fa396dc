/**
 * Builds the procedures of `walnut doctor DIR` that give the only member of a cluster a new data
 * directory: from `db`, from the log, from a backup, or from a backup to which the log is applied.
 * Such a procedure is called a "way out" (`../ways-out.ts`).
 *
 * There are two kinds of backups. `doctor` may have found the continuous backup, and then knows its
 * last entry. It knows nothing of the user's snapshot files, so the ways that use such a file have
 * a placeholder for its path, and say which entries it must have.
 *
 * The "reach" of a way or a repair is the last entry that it keeps, or 0 if it keeps none. A
 * verdict's `recovery` is the repair that `--fix` would make, and `lost` is what even that repair
 * loses, or null (`recovery/verdict/verdict.ts`).
 */
import { joinPath } from "../../../../base/platform/paths.ts";
import { shellPath, shellWord } from "../../../../base/display/shell-word.ts";
import { lastKnownIndex, lossAfter } from "../../../../recovery/verdict/rules/loss.ts";
import { identityOf } from "../../../../recovery/verdict/rules/membership.ts";
import { historyOf, isDatabaseForeign } from "../../../../recovery/verdict/rules/own-files.ts";
import type { Verdict } from "../../../../recovery/verdict/verdict.ts";
import type { DirectoryFacts } from "../../../../recovery/verdict/read-directory.ts";
import { reachFrom, type IndexRange } from "../../../../storage/wal/index-ranges.ts";
import { reachOfLogAlone } from "../../../../storage/wal/history.ts";
import {
  recoverCommand,
  restoreSingleMember,
  unusedPath,
  type KnownBackup,
} from "./new-directory.ts";
import { withLossOfBackupEntries, lossOfKind, stateLoss, type WayOut } from "./way-out.ts";

/** The placeholder for the path of a snapshot file. */
const BACKUP = "BACKUP";

/**
 * How many ranges of a damaged log are offered besides its newest range. A log with much damage has
 * more ranges than anybody would try, and the longest are the most likely to continue a backup.
 */
const OLDER_RANGES_MAX = 2;

/** Returns the ways that restore the member from `db`, from the log, or from a snapshot file. */
export function restoreWays(facts: DirectoryFacts, verdict: Verdict): WayOut[] {
  const { refusal, plan, lost } = verdict;
  const fromDb = isDatabaseForeign(facts, refusal) ? [] : restoreDatabaseWays(facts, verdict);

  // If a start succeeds, it keeps more than any backup has.
  if (plan !== undefined) return fromDb;

  // Any backup may have more than a salvage (a new `db` from what is left of the damaged one) that
  // loses keys, so such a salvage does not count.
  const losesKeys = verdict.recovery?.from === "salvage" && facts.salvage!.report.loss !== null;
  const exactRepair = losesKeys ? undefined : verdict.recovery;
  // `lost.entries` is null if entries may be lost, but no file shows any.
  const keepsAllKnownEntries =
    lost === null || (lost.entries === null && exactRepair !== undefined);
  if (keepsAllKnownEntries) return fromDb;

  const reach = exactRepair?.reach ?? reachOfLogAlone(historyOf(facts));
  const fromLog = exactRepair === undefined && reach > 0 ? [replayLogWay(facts, reach)] : [];
  return [
    ...continueSnapshotFileWays(facts, reach),
    ...fromDb,
    ...fromLog,
    restoreSnapshotFileWay(facts, reach),
  ];
}

/** Adds the ways that use the continuous backup to `ways`, which were chosen without knowing it. */
export function withBackupWays(
  facts: DirectoryFacts,
  { lost }: Verdict,
  ways: WayOut[],
  backup: KnownBackup,
): WayOut[] {
  const localIndex = lastKnownIndex(facts);
  if (lost === null && backup.index <= localIndex) return ways;

  const reach = reachFrom(replayableRanges(facts), backup.index);
  // `damagedAfter` has the index of the last entry before each damaged part of the log.
  const doesLogContinueBackup =
    reach > backup.index && !historyOf(facts)!.damagedAfter.includes(backup.index);
  const continueWays = doesLogContinueBackup ? [continueBackupWay(facts, backup, reach)] : [];

  const restoreWay: WayOut = {
    action: "restore-backup",
    title: `Restore the backup ${backup.path}, which ends with entry ${backup.index}`,
    ...stateLoss(backup.index > localIndex ? { entries: null } : lossAfter(facts, backup.index)),
    ...restoreSingleMember(facts, backup),
  };

  // A snapshot file is worth looking for only if it can give more than the continuous backup.
  const reachWithBackup = doesLogContinueBackup ? reach : backup.index;
  const keptWays =
    reachWithBackup < localIndex ? ways : ways.filter(({ needs }) => needs !== "backup");
  return [
    ...keptWays.map((way) => withLossOfBackupEntries(way, localIndex, backup.index)),
    ...continueWays,
    restoreWay,
  ];
}

/** Returns the way that downloads the continuous backup, and applies the log to it up to `reach`. */
function continueBackupWay(
  facts: DirectoryFacts,
  { path, flags, index }: KnownBackup,
  reach: number,
): WayOut {
  const base = unusedPath(facts, joinPath(facts.directory, "base"), ".db");
  const download = `walnut recover ${[path, ...flags].map(shellWord).join(" ")} --to end -o ${shellPath(base)}`;
  const { command, source } = recoverCommand(facts, base, reach);

  // With its old ID, the new cluster would seem to be behind its backup.
  const token = `recovered-${identityOf(facts).cluster}`;
  return {
    action: "recover-base",
    title: `Apply the log to the backup ${path}, which ends with entry ${index}. When the member runs, resume the backup with the \`archive hand-over\` command that walnut doctor --cluster-dir prints`,
    ...stateLoss(lossAfter(facts, reach)),
    ...restoreSingleMember(facts, source, { preparation: [download, command], token }),
  };
}

/**
 * Returns the ranges of entries that `walnut recover` can apply in one go. It stops at the first
 * damage after its base, so the ranges of the log are divided wherever there is damage.
 */
function replayableRanges(facts: DirectoryFacts): IndexRange[] {
  const { ranges = [], damagedAfter = [] } = historyOf(facts) ?? {};
  return ranges.flatMap(({ low, high }) => {
    const ends = [...damagedAfter.filter((index) => index >= low && index < high), high];
    return ends.map((end, i) => ({ low: i === 0 ? low : ends[i - 1]! + 1, high: end }));
  });
}

/**
 * Returns the way that replays the log from its beginning up to `reach`. It is offered beside a
 * salvage of the damaged `db`, because no file shows which of the two states has more of the keys
 * right.
 */
function replayLogWay(facts: DirectoryFacts, reach: number): WayOut {
  const { command, source } = recoverCommand(facts, undefined, reach);
  return {
    action: "recover-log",
    title: `Or make a new directory from the log alone, which gives the exact state at entry ${reach}`,
    ...stateLoss(lossAfter(facts, reach)),
    ...restoreSingleMember(facts, source, { preparation: [command] }),
  };
}

/** Offers to restore an intact `db` as if it were a snapshot. That gives up the log. */
function restoreDatabaseWays(facts: DirectoryFacts, { recovery }: Verdict): WayOut[] {
  const { db, layout } = facts;
  if (db.state !== "ok" || db.content.members.length === 0) return [];
  return [
    {
      action: "restore-db",
      title: `${recovery === undefined ? "Make" : "Or make"} a new directory from db`,
      ...stateLoss(lossAfter(facts, db.content.facts.consistentIndex)),
      ...restoreSingleMember(facts, { path: layout.dbPath, hasHash: false }),
    },
  ];
}

/**
 * Offers to apply a range of the log to a snapshot file of the user. There is one way for each
 * range that is worth trying, with the newest range first.
 *
 * @param reach the last entry that can be kept without a backup
 */
function continueSnapshotFileWays(facts: DirectoryFacts, reach: number): WayOut[] {
  const { damagedAfter = [], restoredAt = 0 } = historyOf(facts) ?? {};
  const ranges = replayableRanges(facts);
  const offeredRanges = rangesWorthTrying(ranges, reach).toReversed();

  return offeredRanges.map(({ low, high }, position) => {
    // A backup that ends directly before the range is normally enough. If damage may lie between
    // the two, `walnut recover` would stop there, so the backup must have the range's first entry.
    // If `snapshot restore` has begun this log, at the index `restoredAt`, the backup must be later
    // than that. For any other log, `restoredAt` is 0.
    const followsDamage = facts.log.state === "damaged" || damagedAfter.includes(low - 1);
    const backupIndexMin = Math.max(followsDamage ? low : low - 1, restoredAt + 1);

    // If entries follow the range, the stated loss does not hold for a backup that has them.
    const isEndOfLog = position === 0 && high >= lastKnownIndex(facts);
    const requirement = isEndOfLog
      ? `has the entries up to ${backupIndexMin} or later ones`
      : `ends between the entries ${backupIndexMin} and ${high}`;
    let remark = `Replace ${BACKUP} with the path of the newest backup. walnut recover says so if it is too old.`;
    if (!isEndOfLog) remark += ` If it ends after entry ${high}, restore it instead.`;

    // With `--to end`, a backup from before a gap would be recovered only up to that gap, and the
    // command would report no error.
    const { command, source } = recoverCommand(facts, BACKUP, ranges.length > 1 ? high : "end");
    const origin = restoredAt === 0 ? "" : " from after the restore of this directory";
    return {
      action: "recover-base",
      title: `If a backup${origin} ${requirement}, apply the log to it`,
      ...stateLoss(lossAfter(facts, high)),
      needs: "backup",
      backupIndexMin,
      ...restoreSingleMember(facts, source, { remarks: [remark], preparation: [command] }),
    };
  });
}

/** Returns the newest range and the longest older ranges, among those that end after `reach`. */
function rangesWorthTrying(ranges: readonly IndexRange[], reach: number): IndexRange[] {
  const laterRanges = ranges.filter(({ high }) => high > reach);
  const longestOlder = laterRanges
    .slice(0, -1)
    .sort((a, b) => a.high - a.low - (b.high - b.low))
    .slice(-OLDER_RANGES_MAX);
  return laterRanges.filter(
    (range) => range === laterRanges.at(-1) || longestOlder.includes(range),
  );
}

/** Returns the last resort, which restores a snapshot file of the user without the log. */
function restoreSnapshotFileWay(facts: DirectoryFacts, reach: number): WayOut {
  const remarks = [`Replace ${BACKUP} with its path.`];
  return {
    action: "restore-backup",
    title: `Restore the newest backup${reach === 0 ? "" : `, if it is newer than entry ${reach}`}`,
    ...lossOfKind("since-backup", "all writes since that backup"),
    needs: "backup",
    backupIndexMin: reach + 1,
    ...restoreSingleMember(facts, { path: BACKUP, hasHash: true }, { remarks }),
  };
}
