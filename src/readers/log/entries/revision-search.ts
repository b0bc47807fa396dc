/** Finds the entry that has made a revision, and the revision that an entry has left. */
import type { Disk } from "../../../base/platform/disk.ts";
import { readFileStarts } from "../../../storage/outcomes/reader.ts";
import type { LogSource } from "../log-source.ts";
import { madeRevision } from "./known-outcome.ts";
import type { LogEntry } from "./log-entry.ts";
import { type EntryDependencies, type EntryOptions, readEntries } from "./read-entries.ts";

/** A revision that an entry has left is taken from at most this many entries. */
const SEARCHED_ENTRIES = 100;

type SearchOptions = Pick<EntryOptions, "scratch" | "onProgress">;

/** Where a revision lies in a log. */
export type RevisionPlace =
  | { readonly kind: "entry"; readonly index: number }
  /** The revision is older than `firstIndex`, with which the log begins. */
  | { readonly kind: "older"; readonly firstIndex: number }
  /** The log ends with the older revision `lastRevision`. */
  | { readonly kind: "newer"; readonly lastRevision: number }
  | { readonly kind: "unknown" };

/** @throws WalError `WAL_NOT_FOUND` */
export async function findRevision(
  dependencies: EntryDependencies,
  source: LogSource,
  revision: number,
  options: SearchOptions,
): Promise<RevisionPlace> {
  const fromIndex = await indexBeforeRevision(dependencies.disk, source, revision);
  const place = await searchFrom(dependencies, source, revision, { ...options, fromIndex });
  if (place.kind === "entry" || fromIndex === 0) return place;

  // The record may be left from another history.
  return searchFrom(dependencies, source, revision, options);
}

/**
 * Returns an index from which a reading is likely to meet a revision soon, or 0. It reads only the
 * record, which it cannot check without the log. So the result is a hint.
 */
export async function indexBeforeRevision(
  disk: Disk,
  { outcomesDir }: LogSource,
  revision: number,
): Promise<number> {
  if (outcomesDir === undefined) return 0;
  const starts = await readFileStarts(disk, outcomesDir);
  return starts.findLast(({ revisionBefore }) => revisionBefore < revision)?.firstIndex ?? 0;
}

async function searchFrom(
  dependencies: EntryDependencies,
  source: LogSource,
  revision: number,
  options: EntryOptions,
): Promise<RevisionPlace> {
  let place: RevisionPlace | undefined;
  let previous: LogEntry | undefined;

  const onEntries = (entries: readonly LogEntry[]): void => {
    for (const entry of entries) {
      if (place !== undefined || !entry.isCommitted) return;
      const { index, outcome } = entry;
      if (madeRevision(outcome) === revision) {
        place = { kind: "entry", index };
      } else if ((outcome.revision ?? 0) >= revision) {
        place = previous === undefined ? { kind: "older", firstIndex: index } : { kind: "unknown" };
      }
      previous = entry;
    }
  };
  await readEntries(
    dependencies,
    source,
    { ...options, isThorough: true, needsOutcome: () => place === undefined },
    { onEntries, onPause: () => place === undefined },
  );

  const lastRevision = previous?.outcome.revision;
  return (
    place ?? (lastRevision === undefined ? { kind: "unknown" } : { kind: "newer", lastRevision })
  );
}

/**
 * Returns the last entry up to `index` that is known to have made a revision, with that revision.
 * Returns undefined if none of the last entries is.
 */
export async function revisionUpTo(
  dependencies: EntryDependencies,
  source: LogSource,
  index: number,
  options: SearchOptions,
): Promise<{ readonly index: number; readonly revision: number } | undefined> {
  let last: LogEntry | undefined;
  const onEntries = (entries: readonly LogEntry[]): void => {
    last = entries.findLast(({ outcome }) => madeRevision(outcome) !== undefined) ?? last;
  };
  const range = { fromIndex: Math.max(0, index - SEARCHED_ENTRIES), toIndex: index };
  await readEntries(dependencies, source, { ...options, ...range }, { onEntries });
  return last === undefined ? undefined : { index: last.index, revision: last.outcome.revision! };
}
