/** Finds and reads a stretch of a log: consecutive entries without damage or a gap. */
import { WireError } from "../../../base/binary/wire.ts";
import type { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { decodeRaftRequest } from "../../../base/proto/raft-request.ts";
import { EntryType, type Entry } from "../../../base/proto/raft.ts";
import type { ReadDependencies } from "../../../storage/wal/reading/reader.ts";
import { scanWal } from "../../../storage/wal/scan.ts";
import { ReplacedEntries } from "../../../storage/wal/history/replaced-entries.ts";
import { readCommitted } from "../../../recovery/replay/committed-entries.ts";

/** The indexes of the first and the last entry. */
export interface Stretch {
  readonly first: number;
  readonly last: number;
}

/** Oldest first. @throws WalError `WAL_NOT_FOUND` */
export async function stretchesOf(d: ReadDependencies, walDir: string): Promise<Stretch[]> {
  let stretches: { first: number; last: number }[] = [];
  let isAfterDamage = false;
  const replaced = new ReplacedEntries(({ low, high }, end) => {
    const before = stretches.map(({ first, last }) => ({ first, last: Math.min(last, low - 1) }));
    stretches = [...before, { first: high + 1, last: end }].filter(
      ({ first, last }) => first <= last,
    );
  });
  for await (const record of scanWal(d, walDir)) {
    replaced.add(record);
    if (record.kind === "damage") isAfterDamage = true;
    if (record.kind !== "entry") continue;
    const { index } = record.entry;
    const current = stretches.at(-1);
    // After damage that cost no entry, one entry is left out: `readCommitted` passes over damage
    // only before the entry after which it starts.
    if (current !== undefined && !isAfterDamage && index <= current.last + 1) {
      // A new leader may replace entries, even those with which the oldest segment begins.
      [current.first, current.last] = [Math.min(current.first, index), index];
    } else if (current === undefined || index > current.last + 1) {
      stretches.push({ first: index, last: index });
      isAfterDamage = false;
    }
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

/** The committed entries of a stretch, as requests; undefined for an entry that cannot change keys. */
export async function* requestsOf(
  d: ReadDependencies,
  { walDir, stretch, committedTo, onProgress }: StretchOptions,
): AsyncGenerator<readonly (InternalRaftRequest | undefined)[]> {
  const after = { index: stretch.first - 1, term: 0 };
  for await (const entries of readCommitted(d, walDir, { after, committedTo, onProgress })) {
    // A running member appends meanwhile.
    yield entries.filter(({ index }) => index <= stretch.last).map(requestOf);
  }
}

function requestOf({ type, data }: Entry): InternalRaftRequest | undefined {
  return type !== EntryType.normal || data.length === 0 ? undefined : maybeRequestIn(data);
}

/**
 * The request in the data of a normal entry; undefined for one of the v2 API, and for bytes that
 * are none.
 */
export function maybeRequestIn(data: Uint8Array): InternalRaftRequest | undefined {
  try {
    const decoded = decodeRaftRequest(data);
    return decoded.kind === "v3" ? decoded.request : undefined;
  } catch (error) {
    if (error instanceof WireError) return undefined; // no server can have applied it
    throw error;
  }
}
