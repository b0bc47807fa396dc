/**
 * With `walnut recover --base`, the user names the database to which the log is applied. This file
 * checks that this database, the base, belongs to the same history as the log.
 *
 * After a restore, the log begins again with entry 1 and term 2, and often with the same IDs. A
 * backup from before the restore may then seem to fit into the new log, although its consistent
 * index means nothing there. So the keys of the base are compared with the entries of the log.
 */
import { readEffects } from "../../server/member/start/keys-against-log/entry-effects.ts";
import { unlessRejected } from "../../server/member/start/unless-rejected.ts";
import {
  contradictsLog,
  mayChangeKeys,
  showsNoLoggedWrite,
} from "../../server/member/start/keys-against-log/match-log.ts";
import { readStoredChanges } from "../../server/member/start/keys-against-log/stored-changes.ts";
import { withDatabaseFile } from "../../storage/data-directory/database-file.ts";
import { salvageHistory } from "../../storage/wal/history/salvage-history.ts";
import { ReplayError } from "./errors.ts";
import type { BaseFile } from "./base-files.ts";
import type { ReplayDependencies } from "./replay.ts";

/** How a base fits the entries that the log has up to its consistent index. */
export type BaseMatch =
  /** The base fits, or the comparison has shown nothing. */
  | "accepted"
  /**
   * The log is from a restore, and the base shows none of its writes. Either the base is from
   * before the restore, or the restored cluster has rejected all these writes. The keys are the
   * same in both cases.
   */
  | "doubtful"
  /** The base lacks writes that it would have if it belonged to this log. */
  | "lacks-writes";

/** Compares the newest keys of a database with the last entries that it claims to have applied. */
export async function compareBase(
  dependencies: ReplayDependencies,
  walDir: string,
  path: string,
  consistentIndex: number,
): Promise<BaseMatch> {
  const match = await unlessRejected(async (): Promise<BaseMatch> => {
    const effects = await readEffects(dependencies, walDir, consistentIndex, { wanted: "applied" });
    if (!effects.applied.some(mayChangeKeys)) return "accepted";

    const storedChanges = await withDatabaseFile(dependencies, path, (read) =>
      readStoredChanges(dependencies.clock, path, read, effects),
    );
    if (storedChanges === undefined) return "accepted";
    if (contradictsLog(storedChanges, effects)) return "lacks-writes";
    if (!showsNoLoggedWrite(storedChanges, effects)) return "accepted";

    const { history } = await salvageHistory(dependencies, walDir);
    return history.restoredAt > 0 ? "doubtful" : "accepted";
  });
  // A damaged file is left to the replay, which reports the damage.
  return match ?? "accepted";
}

/**
 * Compares a base with the log like `compareBase`, and rejects it if it lacks writes.
 *
 * @throws ReplayError `REPLAY_BASE_MISMATCH`
 */
export async function checkBaseKeys(
  dependencies: ReplayDependencies,
  walDir: string,
  { path, name, consistentIndex }: BaseFile,
): Promise<Exclude<BaseMatch, "lacks-writes">> {
  const match = await compareBase(dependencies, walDir, path, consistentIndex);
  if (match !== "lacks-writes") return match;
  throw new ReplayError(
    "REPLAY_BASE_MISMATCH",
    `${name} ends at entry ${consistentIndex}, but lacks writes that the log has before that entry: they belong to different clusters, ` +
      "or the cluster was restored from a backup between them. Use a snapshot that was taken after that",
  );
}

/**
 * Returns the last index of the log if that is below the consistent index of the base. Otherwise it
 * returns undefined.
 *
 * @throws ReplayError `REPLAY_BASE_MISMATCH` if such a short log is from a restore. The base is
 *   then most likely the backup that was restored
 */
export async function maybeLogEndBeforeBase(
  dependencies: ReplayDependencies,
  walDir: string,
  { name, consistentIndex }: BaseFile,
): Promise<number | undefined> {
  const { history } = await salvageHistory(dependencies, walDir);
  const { lastIndex, restoredAt } = history;
  if (lastIndex >= consistentIndex) return undefined;
  if (restoredAt === 0) return lastIndex;
  throw new ReplayError(
    "REPLAY_BASE_MISMATCH",
    `${name} ends at entry ${consistentIndex}, and the log at entry ${lastIndex}. This directory was restored from a backup, so the base may be ` +
      "from before that, without the writes since. Use a snapshot that was taken after the restore; one that is newer than the log needs only `walnut snapshot restore`",
  );
}
