/**
 * Finds the exact versions of one key for `walnut history`, by replaying the log into a scratch
 * database. After each entry that may have changed the key, the key is looked up in the replayed
 * store.
 */
import { DiskError } from "../../base/platform/disk-error.ts";
import { decodeKeyValue } from "../../base/proto/fast/key-value.ts";
import { ReplayError } from "../../recovery/replay/errors.ts";
import { type AppliedEntry, replay } from "../../recovery/replay/replay.ts";
import { BoltError } from "../../storage/bolt/errors.ts";
import { MvccError } from "../../storage/mvcc/errors.ts";
import { listSegments } from "../../storage/wal/segment-files.ts";
import { readDbVersions } from "./db-versions.ts";
import { versionOfRow, type KeyVersion } from "./key-version.ts";
import type { LogSource } from "../../readers/log/log-source.ts";
import type { TouchingDependencies, TouchingEntries, TouchingEntry } from "./touching-entries.ts";

interface ReplayKeyOptions {
  /** The path of the scratch database. The caller removes the file. */
  readonly scratch: string;
  /** An index up to which entries are known to be committed. */
  readonly committedTo: number;
  readonly onProgress: (bytesDone: number, bytesTotal: number) => void;
}

/** Where a replay begins. */
interface ReplayStart {
  /** The path of the database to start from, or undefined to start at entry 1. */
  readonly base: string | undefined;
  /** The versions of the key in that database. */
  readonly versions: readonly KeyVersion[];
}

/**
 * Returns the versions of a key, oldest first. Returns undefined if there is no starting point for
 * a replay, or if the log does not have every entry from there on.
 *
 * @param log the entries that may have changed the key
 */
export async function maybeReplayKey(
  dependencies: TouchingDependencies,
  source: LogSource,
  key: Uint8Array,
  log: TouchingEntries,
  { scratch, committedTo, onProgress }: ReplayKeyOptions,
): Promise<KeyVersion[] | undefined> {
  const start = await maybeReplayStart(dependencies, source, key, log);
  if (start === undefined) return undefined;

  const versions = [...start.versions];
  const entriesByIndex = new Map(log.entries.map((entry) => [entry.index, entry]));
  const onEntry = (applied: AppliedEntry): void => {
    const entry = applied.hasChanges ? entriesByIndex.get(applied.entry.index) : undefined;
    if (entry === undefined) return;
    const existedBefore = versions.at(-1)?.deleted === false;
    const version = maybeNewVersion(key, applied, entry, existedBefore);
    if (version !== undefined) versions.push(version);
  };

  try {
    const { end } = await replay(dependencies, {
      walDir: source.walDir,
      database: scratch,
      ...(start.base === undefined ? {} : { base: start.base }),
      committedTo,
      onProgress: ({ bytesDone, bytesTotal }) => onProgress(bytesDone, bytesTotal),
      onEntry,
    });
    // A replay that has stopped at damage or at a gap may have missed later versions.
    return end === undefined || end.kind === "end" ? versions : undefined;
  } catch (error) {
    if (error instanceof ReplayError) return undefined;

    // A damaged base only rules out the replay. Without a base, the error is about the scratch
    // database itself, and is thrown.
    const isDamage = error instanceof BoltError || error instanceof MvccError;
    if (isDamage && start.base !== undefined) return undefined;

    // A running server may have purged the first segments meanwhile.
    if (error instanceof DiskError && error.code === "DISK_NOT_FOUND") {
      const [oldestSegment] = await listSegments(dependencies.disk, source.walDir);
      if ((oldestSegment?.index ?? 0) > 1) return undefined;
    }
    throw error;
  }
}

async function maybeReplayStart(
  dependencies: TouchingDependencies,
  source: LogSource,
  key: Uint8Array,
  log: TouchingEntries,
): Promise<ReplayStart | undefined> {
  if (log.firstIndex === 1) return { base: undefined, versions: [] };

  const { base } = source;
  if (base === undefined) return undefined;
  const db = await readDbVersions(dependencies, { ...source, db: base }, key);
  if (db.kind !== "known" || db.hasOmittedRows) return undefined;

  // The replay skips the entries that the base has already applied. Their versions could only be
  // guessed from order and values (`match-versions.ts`), but the result of a replay must be
  // certain.
  if (log.entries.some(({ index }) => index <= db.consistentIndex)) return undefined;
  return { base, versions: db.rows.map((row) => versionOfRow(row, undefined)) };
}

/** Returns the version that an entry has just made, or undefined if it changed only other keys. */
function maybeNewVersion(
  key: Uint8Array,
  { store, revision }: AppliedEntry,
  entry: TouchingEntry,
  existedBefore: boolean,
): KeyVersion | undefined {
  const encoded = store.find(key);
  if (encoded === undefined) {
    if (!existedBefore) return undefined;
    return {
      revision,
      version: 0,
      deleted: true,
      value: undefined,
      lease: undefined,
      entry,
      isCertain: true,
    };
  }

  const { modRevision, version, value, lease } = decodeKeyValue(encoded.slice());
  if (modRevision !== revision) return undefined;
  return { revision, version, deleted: false, value, lease, entry, isCertain: true };
}
