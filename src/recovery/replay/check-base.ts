/**
 * Whether a backup that the user has named is of the same history as the log. A restore begins again with entry 1 and term 2, and often with the
 * same IDs, so the position of a backup from before it means nothing in the log after it.
 */
import { readEffects } from "../../server/member/start/previous-state/entry-effects.js";
import { unlessRefused } from "../../server/member/start/previous-state/find.js";
import { contradictsLog, showsNoLoggedWrite } from "../../server/member/start/previous-state/match-log.js";
import { readStoredChanges } from "../../server/member/start/previous-state/stored-changes.js";
import { withDatabaseFile } from "../../storage/data-directory/index.js";
import { salvageHistory } from "../../storage/wal/history.js";
import { ReplayError } from "./errors.js";
import type { BaseFile } from "./reach.js";
import type { ReplayDependencies } from "./replay.js";

/** Compares the newest keys of a database with the last entries that it claims to have. False also where it cannot be told. */
export async function lacksLoggedWrites(
  d: ReplayDependencies,
  walFolder: string,
  path: string,
  consistentIndex: number,
): Promise<boolean> {
  // Damage is left to the replay, which reports it.
  const isContradicted = await unlessRefused(async () => {
    const effects = await readEffects(d, walFolder, consistentIndex, "applied");
    if (effects.applied.length === 0) return false;
    const stored = await withDatabaseFile(d, path, (read) => readStoredChanges(d.clock, path, read, effects));
    if (stored === undefined) return false;
    if (contradictsLog(stored, effects)) return true;
    // After a restore, a backup from before it is far more likely than a cluster that has rejected every write.
    return showsNoLoggedWrite(stored, effects) && (await salvageHistory(d, walFolder)).history.restoredAt > 0;
  });
  return isContradicted === true;
}

/** @throws ReplayError `REPLAY_BASE_MISMATCH` if the base lacks writes that the log has before its index */
export async function checkBaseKeys(d: ReplayDependencies, walFolder: string, base: BaseFile): Promise<void> {
  const { path, name, consistentIndex } = base;
  if (!(await lacksLoggedWrites(d, walFolder, path, consistentIndex))) return;
  throw new ReplayError(
    "REPLAY_BASE_MISMATCH",
    `${name} ends at entry ${consistentIndex}, but lacks writes that the log has before that entry: they belong to different clusters, ` +
      "or the cluster was restored from a backup between them. Use a snapshot that was taken after that",
  );
}

/**
 * The last entry of a log that ends before the base; undefined if it does not.
 *
 * @throws ReplayError `REPLAY_BASE_MISMATCH` if a restore made that log: the base is then most likely the backup that was restored
 */
export async function maybeEndBefore(
  d: ReplayDependencies,
  walFolder: string,
  { name, consistentIndex }: BaseFile,
): Promise<number | undefined> {
  const { lastIndex, restoredAt } = (await salvageHistory(d, walFolder)).history;
  if (lastIndex >= consistentIndex) return undefined;
  if (restoredAt === 0) return lastIndex;
  throw new ReplayError(
    "REPLAY_BASE_MISMATCH",
    `${name} ends at entry ${consistentIndex}, and the log at entry ${lastIndex}. This directory was restored from a backup, so the base may be ` +
      "from before that, without the writes since. Use a snapshot that was taken after the restore; one that is newer than the log needs only `walnut snapshot restore`",
  );
}
