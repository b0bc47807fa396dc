/**
 * Implements `walnut history`: finds all versions of one key that a source still knows, and the
 * request that made each version.
 *
 * The store has the versions since the last compaction, but not who made them (`db-versions.ts`,
 * `server-versions.ts`). The log has the requests since the last purge, with their outcomes
 * (`key-changes.ts`). Either may reach further back, so `join-versions.ts` makes one list of both.
 */
import type { Gap } from "../../readers/log/entries/log-entry.ts";
import {
  type EntryDependencies,
  type EntryOptions,
  readEntries,
} from "../../readers/log/entries/read-entries.ts";
import { type DbSource, type LogSource, sourceOf } from "../../readers/log/log-source.ts";
import { type DbDependencies, type DbVersions, readDbVersions } from "./db-versions.ts";
import { joinVersions, NO_STORED_VERSIONS } from "./join-versions.ts";
import { KeyChanges } from "./key-changes.ts";
import type { KeyVersion } from "./key-version.ts";

/** The note on unclear entries lists at most this many indexes. */
const LISTED_INDEXES_MAX = 10;

const OMITTED_VERSIONS_NOTE = "Older versions in db were left out.";

export type KeyHistoryDependencies = EntryDependencies & DbDependencies;

export interface KeyHistory {
  /** The versions, oldest first. */
  readonly versions: readonly KeyVersion[];
  /** Sentences for the user about what is missing or uncertain. */
  readonly notes: readonly string[];
  /** Whether something is open that a replay may tell, which was skipped for the size of the log. */
  readonly needsReplay: boolean;
}

export interface KeyHistoryOptions extends Partial<Pick<EntryOptions, "scratch" | "isThorough">> {
  readonly onProgress: (phase: "log" | "replay", done: number, total: number) => void;
  /**
   * The stored versions. They must have been read before the log, so that the log has all their
   * entries. By default they are read from the source's `db`.
   */
  readonly stored?: DbVersions;
}

/**
 * @param from the source, or only the path of the log's directory
 * @throws WalError `WAL_NOT_FOUND`
 */
export async function readKeyHistory(
  dependencies: KeyHistoryDependencies,
  from: string | LogSource,
  key: Uint8Array,
  options: KeyHistoryOptions,
): Promise<KeyHistory> {
  const source = sourceOf(from);
  const { scratch, isThorough, onProgress } = options;
  const dbVersions = options.stored ?? (await readDbVersions(dependencies, source, key));
  const stored = "why" in dbVersions ? NO_STORED_VERSIONS : dbVersions;

  const changes = new KeyChanges(key);
  const notes: string[] = [];
  let firstIndex = 0;
  const log = await readEntries(
    dependencies,
    source,
    {
      scratch,
      isThorough,
      appliedIndex: stored.consistentIndex,
      needsOutcome: (entry) => changes.needsOutcome(entry),
      onProgress: (done, total) => onProgress("replay", done, total),
    },
    {
      onEntries: (entries) => {
        firstIndex ||= entries[0]!.index;
        for (const entry of entries) {
          if (entry.isCommitted) changes.add(entry);
        }
      },
      onGap: (gap) => notes.push(noteOnGap(gap)),
      onRestore: () => changes.addGap(changes.lastIndex),
      onPause: ({ bytesRead, bytesTotal }) => {
        onProgress("log", bytesRead, bytesTotal);
        return true;
      },
    },
  );
  const { versions, unclearIndexes } = joinVersions(stored, changes);

  if (changes.lastOmittedIndex > 0) notes.push("Older entries of the log were left out.");
  if (log.isDamaged) notes.push("A part of the log is damaged: requests can be missing.");
  if (firstIndex > 1) {
    notes.push(`The log begins at entry ${firstIndex}: older requests are not known.`);
  }
  if ("why" in dbVersions) notes.push(`The versions in db were not read: ${dbVersions.why}.`);
  if (stored.hasOmittedVersions) notes.push(OMITTED_VERSIONS_NOTE);
  notes.push(...log.problems);
  if (unclearIndexes.length > 0) notes.push(noteOnUnclearEntries(unclearIndexes));

  const isOpen =
    unclearIndexes.length > 0 ||
    versions.some(({ revision, isCertain }) => revision === undefined || !isCertain);
  return { versions, notes, needsReplay: isOpen && log.isCutShort };
}

/**
 * Reads the versions of a key from a database that has no log, such as a snapshot file. If the
 * database cannot be read, the result says why.
 */
export async function readStoredHistory(
  dependencies: DbDependencies,
  source: DbSource,
  key: Uint8Array,
): Promise<KeyHistory | { readonly why: string }> {
  const stored = await readDbVersions(dependencies, source, key);
  if ("why" in stored) return stored;
  const notes = [
    "A database has no requests: give a data directory or an archive to see who made the versions.",
  ];
  if (stored.hasOmittedVersions) notes.push(OMITTED_VERSIONS_NOTE);
  return { versions: stored.versions, notes, needsReplay: false };
}

function noteOnGap({ low, high, cause }: Gap): string {
  const missing = `The log lacks the entries ${low} to ${high}`;
  if (cause !== "snapshot") return `${missing}.`;
  return `${missing}, which a leader's snapshot has replaced: another member may have them.`;
}

function noteOnUnclearEntries(indexes: readonly number[]): string {
  const listed = indexes.slice(0, LISTED_INDEXES_MAX).join(", ");
  const ellipsis = indexes.length > LISTED_INDEXES_MAX ? ", …" : "";
  return `Whether these entries changed the key is not certain: ${listed}${ellipsis}.`;
}
