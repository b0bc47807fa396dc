/**
 * Finds and reads the stretches of a log. A stretch is a sequence of consecutive entries, with no
 * damage and no gap in it. When `walnut undo` cannot replay a log, it infers what the requests did
 * (`deduce.ts`). It then counts revisions from entry to entry, which works only within one
 * stretch.
 */
import type { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { EntryType, type Entry } from "../../../base/proto/raft.ts";
import { maybeRequestIn } from "../../../recovery/inference/entry-request.ts";
import type { ReadDependencies } from "../../../storage/wal/reading/reader.ts";
import { scanWal } from "../../../storage/wal/scan.ts";
import { ReplacedEntries } from "../../../storage/wal/history/replaced-entries.ts";
import { readCommitted } from "../../../recovery/replay/committed-entries.ts";

/** The indexes of the first and the last entry of a stretch. It is empty if `first > last`. */
export interface Stretch {
  readonly first: number;
  readonly last: number;
}

export function entryCountOf({ first, last }: Stretch): number {
  return last - first + 1;
}

/** Returns the position of an entry in a stretch. The first entry has position 1. */
export function positionIn(stretch: Stretch, index: number): number {
  return index - stretch.first + 1;
}

/** Returns the index of the entry at a position of a stretch. */
export function indexAt(stretch: Stretch, position: number): number {
  return stretch.first + position - 1;
}

/**
 * Lists the stretches of a log, oldest first.
 *
 * @throws WalError `WAL_NOT_FOUND`
 */
export async function stretchesOf(
  dependencies: ReadDependencies,
  walDir: string,
): Promise<Stretch[]> {
  let stretches: { first: number; last: number }[] = [];
  let isAfterDamage = false;

  // Entries that a leader's snapshot has replaced leave a gap.
  const replacedEntries = new ReplacedEntries(({ low, high }, lastIndex) => {
    const before = stretches.map(({ first, last }) => ({ first, last: Math.min(last, low - 1) }));
    const after = { first: high + 1, last: lastIndex };
    stretches = [...before, after].filter(({ first, last }) => first <= last);
  });

  for await (const record of scanWal(dependencies, walDir)) {
    replacedEntries.add(record);
    if (record.kind === "damage") isAfterDamage = true;
    if (record.kind !== "entry") continue;

    const { index } = record.entry;
    const current = stretches.at(-1);
    if (current === undefined || index > current.last + 1) {
      stretches.push({ first: index, last: index });
      isAfterDamage = false;
      continue;
    }

    // Damage must end the stretch even if no entry was lost, so one entry is left out here to make
    // a gap. The reason is that `readCommitted` skips damage only before the entry after which it
    // starts to read.
    if (isAfterDamage) continue;

    // A new leader may replace entries, even the entries with which the oldest segment begins.
    current.first = Math.min(current.first, index);
    current.last = index;
  }
  return stretches;
}

export interface StretchOptions {
  readonly walDir: string;
  readonly stretch: Stretch;
  /** An index up to which entries are known to be committed. */
  readonly committedTo: number;
  readonly onProgress: (bytesRead: number, bytesTotal: number) => void;
}

/**
 * Yields the requests in the committed entries of a stretch, in batches. An entry without a v3
 * request cannot change keys, and is represented by undefined.
 */
export async function* requestsOf(
  dependencies: ReadDependencies,
  { walDir, stretch, committedTo, onProgress }: StretchOptions,
): AsyncGenerator<readonly (InternalRaftRequest | undefined)[]> {
  // The term 0 tells `readCommitted` not to check the term of that entry.
  const after = { index: stretch.first - 1, term: 0 };
  for await (const entries of readCommitted(dependencies, walDir, {
    after,
    committedTo,
    onProgress,
  })) {
    // A running member may have appended entries since the stretch was found.
    yield entries.filter(({ index }) => index <= stretch.last).map(requestOf);
  }
}

function requestOf({ type, data }: Entry): InternalRaftRequest | undefined {
  return type !== EntryType.normal || data.length === 0 ? undefined : maybeRequestIn(data);
}
