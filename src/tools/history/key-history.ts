/**
 * All versions of one key that a data directory still knows, and the requests that made them.
 *
 * `db` has the versions since the last compaction, the log the requests. They are matched without
 * replaying the log where that is certain (`match-versions.ts`). Where it is not, or where the log
 * has requests for older versions, the log is replayed, if it begins at entry 1 or continues an
 * older snapshot.
 */
import { type KeyFacts, UNKNOWN_KEY } from "../../recovery/inference/compares.ts";
import { effectsOn } from "../../recovery/inference/writes.ts";
import { ReplayError } from "../../recovery/replay/errors.ts";
import { replay } from "../../recovery/replay/replay.ts";
import { decodeKeyValue } from "../../base/proto/fast/key-value.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { BoltError } from "../../storage/bolt/errors.ts";
import { MvccError } from "../../storage/mvcc/errors.ts";
import { listSegments } from "../../storage/wal/segment-files.ts";
import { readDbVersions, type DbVersions } from "./db-versions.ts";
import { spanOfKey } from "./key-span.ts";
import { sourceOf, type DbSource, type LogSource } from "./log-source.ts";
import { factsAfter, matchVersions, type KeyRow, type Match } from "./match-versions.ts";
import { isRejected, type Mark, outcomeOf } from "./outcomes/marks.ts";
import { readOutcomes } from "./outcomes/read-outcomes.ts";
import {
  readTouching,
  type TouchingDependencies,
  type TouchingEntries,
  type TouchingEntry,
} from "./touching-entries.ts";

/** A version of a key. */
export interface KeyVersion {
  /** Undefined if only the log has it, and cannot be replayed. */
  readonly revision: number | undefined;
  /** The number of changes since the key was created; 0 for a deletion. */
  readonly version: number | undefined;
  readonly deleted: boolean;
  /** Undefined for a deletion, and if the request left the value as it was and that is not known. */
  readonly value: Uint8Array | undefined;
  readonly lease: bigint | undefined;
  /** The request that made it; undefined if the log does not have it any more, or it is not certain. */
  readonly entry: TouchingEntry | undefined;
  /** False if the request may have been rejected, or its conditions may not have been met. */
  readonly isCertain: boolean;
}

export interface KeyHistory {
  /** Oldest first. */
  readonly versions: readonly KeyVersion[];
  /** What is missing or uncertain, in sentences. */
  readonly notes: readonly string[];
}

export interface HistoryOptions {
  /**
   * Path of a scratch file, which is written if the log must be replayed. The caller removes it.
   * Without it, the log is not replayed.
   */
  readonly scratch?: string;
  readonly onProgress: (step: "database" | "log" | "replay", done: number, total: number) => void;
}

export interface KeyHistoryOptions extends HistoryOptions {
  /**
   * Leaves out the replay of the whole log, which can take minutes. The outcomes of the requests
   * are still worked out.
   */
  readonly skipsReplay?: boolean;
}

/** @throws WalError `WAL_NOT_FOUND` */
export async function readKeyHistory(
  d: TouchingDependencies,
  from: string | LogSource,
  key: Uint8Array,
  options: KeyHistoryOptions,
): Promise<KeyHistory> {
  const source = sourceOf(from);
  const { walDir } = source;
  const db = await readDbVersions(d, source, key);
  const applied = db.kind === "known" ? db.consistentIndex : 0;
  let log = await readTouching(d, source, key, applied, (done, total) =>
    options.onProgress("log", done, total),
  );
  const notes = notesOn(log);
  let matched = db.kind === "known" ? combine(key, db, log) : undefined;
  if (matched?.isComplete === true) return { versions: matched.versions, notes };
  const { scratch } = options;
  const mayReplay = scratch !== undefined && options.skipsReplay !== true && !log.isCut;
  const start = mayReplay ? await maybeStart(d, source, key, log) : undefined;
  const replayed =
    start &&
    (await replayKey(d, walDir, key, log, applied, { ...options, scratch: scratch!, start }));
  if (replayed !== undefined) return { versions: replayed, notes };
  if (scratch !== undefined && log.entries.length > 0) {
    const onProgress = (done: number, total: number): void =>
      options.onProgress("log", done, total);
    const { marks } = (await readOutcomes(d, source, { keys: spanOfKey(key), scratch, onProgress }))
      .admission;
    log = {
      ...log,
      entries: log.entries.flatMap((entry) => withOutcome(entry, marks.of(entry.index))),
    };
    if (db.kind === "known") matched = combine(key, db, log);
  }
  if (db.kind === "unknown") notes.push(`The versions in db were not read: ${db.why}.`);
  else if (db.isCut) notes.push("Older versions in db were left out.");
  if (matched === undefined) {
    return { versions: versionsInLog(key, log.entries, UNKNOWN_KEY), notes };
  }
  if (matched.unclear.length > 0) {
    const indexes = matched.unclear.slice(0, 10).join(", ");
    notes.push(
      `Whether these entries changed the key is not certain: ${indexes}${matched.unclear.length > 10 ? ", …" : ""}. ` +
        "Their conditions depend on other keys, on permissions or on leases.",
    );
  }
  return { versions: matched.versions, notes };
}

/** The versions in a database without a log, such as a snapshot file; or why it cannot be read. */
export async function readStoredHistory(
  d: TouchingDependencies,
  source: DbSource,
  key: Uint8Array,
): Promise<KeyHistory | { readonly why: string }> {
  const db = await readDbVersions(d, source, key);
  if (db.kind === "unknown") return db;
  const notes = [
    "A database has no requests: give a data directory or an archive to see who made the versions.",
  ];
  if (db.isCut) notes.push("Older versions in db were left out.");
  return { versions: db.rows.map((row) => versionOf(row, undefined)), notes };
}

/** A rejected request made no version. */
function withOutcome(entry: TouchingEntry, mark: Mark): TouchingEntry[] {
  if (isRejected(mark)) return [];
  if (mark === "unknown") return [entry];
  const outcome = outcomeOf(mark);
  return [
    {
      ...entry,
      mayBeRejected: false,
      ...(outcome.outcome === "applied" ? { applied: outcome } : {}),
    },
  ];
}

function notesOn(log: TouchingEntries): string[] {
  const notes: string[] = [];
  if (log.isCut) notes.push("Older entries of the log were left out.");
  if (log.isDamaged) notes.push("A part of the log is damaged: requests can be missing.");
  if (log.firstReplaced !== undefined) {
    notes.push(
      `A leader's snapshot replaced requests that may have changed the key, first entry ${log.firstReplaced}: use another member's directory.`,
    );
  }
  if (log.firstIndex > 1) {
    notes.push(`The log begins at entry ${log.firstIndex}: older requests are not known.`);
  }
  return notes;
}

// ---- matching -------------------------------------------------------------------------------------------------------

interface Matched {
  readonly versions: readonly KeyVersion[];
  readonly unclear: readonly number[];
  /** Every entry and every version is explained, and nothing is missing. */
  readonly isComplete: boolean;
}

function combine(
  key: Uint8Array,
  db: Extract<DbVersions, { kind: "known" }>,
  log: TouchingEntries,
): Matched {
  const { rows } = db;
  const applied = log.entries.filter(({ index }) => index <= db.consistentIndex);
  const later = log.entries.slice(applied.length);
  const matches = matchVersions(key, rows, applied);
  const makers = new Map<number, TouchingEntry>();
  const older: TouchingEntry[] = [];
  const unclear: number[] = [];
  matches.forEach((match: Match, i) => {
    const entry = applied[i]!;
    if (match.kind === "row") makers.set(match.row, entry);
    else if (match.kind === "older" || match.kind === "perhaps") older.push(entry);
    else if (match.kind === "unclear") unclear.push(entry.index);
  });
  const versions = [
    ...versionsInLog(key, older, UNKNOWN_KEY),
    ...rows.map((row, i) => versionOf(row, makers.get(i))),
    ...versionsInLog(key, later, factsAfter(rows.at(-1))),
  ];
  const isComplete =
    older.length + unclear.length + later.length === 0 && makers.size === rows.length;
  return { versions, unclear, isComplete };
}

function versionOf(
  { revision, version, deleted, value, lease }: KeyRow,
  entry: TouchingEntry | undefined,
): KeyVersion {
  return {
    revision,
    version,
    deleted,
    value: deleted ? undefined : value,
    lease: deleted ? undefined : lease,
    entry,
    isCertain: true,
  };
}

/** What entries did whose results are not in `db`, as far as it follows from the requests. */
function versionsInLog(
  key: Uint8Array,
  entries: readonly TouchingEntry[],
  before: KeyFacts,
): KeyVersion[] {
  const versions: KeyVersion[] = [];
  let state = before;
  for (const entry of entries) {
    const effects = effectsOn(key, entry.request, state, entry.applied);
    const changes = effects.filter((effect) => effect !== "nothing");
    const [change] = changes;
    if (change === undefined) continue;
    const isCertain = effects.length === 1 && !entry.mayBeRejected;
    const put = change === "delete" || changes.length > 1 ? undefined : change;
    const value = put === undefined || put.ignoreValue ? undefined : put.value;
    const lease = put === undefined || put.ignoreLease ? undefined : put.lease;
    const deleted = change === "delete" && changes.length === 1;
    versions.push({
      revision: undefined,
      version: undefined,
      deleted,
      value,
      lease,
      entry,
      isCertain,
    });
    state = UNKNOWN_KEY;
  }
  return versions;
}

// ---- replay ---------------------------------------------------------------------------------------------------------

/** Where a replay begins: a database, or entry 1 without one, and the versions up to there. */
interface Start {
  readonly base?: string;
  readonly versions: readonly KeyVersion[];
}

async function maybeStart(
  d: TouchingDependencies,
  source: LogSource,
  key: Uint8Array,
  log: TouchingEntries,
): Promise<Start | undefined> {
  if (log.firstIndex === 1) return { versions: [] };
  const { base } = source;
  const db = base === undefined ? undefined : await readDbVersions(d, { ...source, db: base }, key);
  // Entries from before the base would be left to the matching, whose doubts this result could not
  // report.
  if (
    db?.kind !== "known" ||
    db.isCut ||
    log.entries.some(({ index }) => index <= db.consistentIndex)
  ) {
    return undefined;
  }
  return { base: base!, versions: db.rows.map((row) => versionOf(row, undefined)) };
}

/** Undefined if the log does not have everything from the start on. */
async function replayKey(
  d: TouchingDependencies,
  walDir: string,
  key: Uint8Array,
  log: TouchingEntries,
  committedTo: number,
  { start, ...options }: Required<HistoryOptions> & { readonly start: Start },
): Promise<KeyVersion[] | undefined> {
  const versions = [...start.versions];
  const entries = new Map(log.entries.map((entry) => [entry.index, entry]));
  const isStartGone = async (): Promise<boolean> =>
    ((await listSegments(d.disk, walDir))[0]?.index ?? 0) > 1;
  let existed = versions.at(-1)?.deleted === false;
  try {
    const { end } = await replay(d, {
      walDir,
      database: options.scratch,
      ...(start.base === undefined ? {} : { base: start.base }),
      committedTo,
      onProgress: ({ bytesDone, bytesTotal }) =>
        options.onProgress("replay", bytesDone, bytesTotal),
      onEntry: ({ entry: { index }, hasChanges, revision, store }) => {
        const entry = hasChanges ? entries.get(index) : undefined;
        if (entry === undefined) return;
        const stored = store.find(key);
        if (stored === undefined) {
          if (existed) {
            versions.push({
              revision,
              version: 0,
              deleted: true,
              value: undefined,
              lease: undefined,
              entry,
              isCertain: true,
            });
          }
          existed = false;
          return;
        }
        existed = true;
        const { modRevision, version, value, lease } = decodeKeyValue(stored.slice());
        if (modRevision === revision) {
          versions.push({
            revision,
            version,
            deleted: false,
            value,
            lease,
            entry,
            isCertain: true,
          });
        }
      },
    });
    return end === undefined || end.kind === "end" ? versions : undefined;
  } catch (error) {
    const isPurged =
      error instanceof DiskError && error.code === "DISK_NOT_FOUND" && (await isStartGone());
    const isBaseDamaged =
      start.base !== undefined && (error instanceof BoltError || error instanceof MvccError);
    if (error instanceof ReplayError || isPurged || isBaseDamaged) return undefined;
    throw error;
  }
}
