/** Counts the clients' writes in a member's own log, to compare its history with another one. */
import type { Clock, Platform } from "../../base/platform/index.js";
import { scanWal } from "../../storage/wal/index.js";
import { isClientWrite } from "../../backup/service/index.js";
import type { Member } from "../../server/member/index.js";
import { ignoreFailure } from "../errors.js";

/** The writes after an entry; undefined if the log does not reach back to it. */
export type CountWrites = (afterIndex: number) => Promise<number | undefined>;

const ENTRIES_BETWEEN_YIELDS = 500;

/**
 * Counts in the log of a booted member. It continues from its last count, so the count survives a purge of the log.
 *
 * @param lastIndex the last entry to count; by default the last one that is known to be committed
 */
export function countInLog(clock: Clock, log: Member["log"], lastIndex?: number): CountWrites {
  const counts = new Map<number, { index: number; count: number }>();
  return async (afterIndex) => {
    // Limit the cache, because any process can ask. A cluster has only a few forks.
    if (!counts.has(afterIndex) && counts.size >= 8) counts.clear();
    const counted = counts.get(afterIndex) ?? { index: afterIndex, count: 0 };
    counts.set(afterIndex, counted);
    for (const last = lastIndex ?? log.committed.index; counted.index < last;) {
      const { type, data } = log.maybeEntry(counted.index + 1) ?? {};
      if (type === undefined || data === undefined) return undefined;
      if (isClientWrite({ type, data })) counted.count++;
      if (++counted.index % ENTRIES_BETWEEN_YIELDS === 0) await clock.yield();
    }
    return counted.count;
  };
}

/** Counts in the files of a stopped member. Entries that are not known to be committed count too: they may have been acknowledged. */
export function countInFiles({ disk, clock }: Pick<Platform, "disk" | "clock">, walDir: string): CountWrites {
  const counts = new Map<number, number | undefined>();
  const count: CountWrites = async (afterIndex) => {
    const writes: number[] = [];
    let last = afterIndex;
    for await (const record of scanWal({ disk, clock }, walDir, { fromIndex: afterIndex })) {
      if (record.kind === "damage" && record.verdict === "corrupt") return undefined;
      if (record.kind === "snapshot" && record.snapshot.index > last) return undefined;
      if (record.kind !== "entry") continue;
      const { index } = record.entry;
      if (index > last + 1) return undefined;
      while ((writes.at(-1) ?? 0) >= index) writes.pop(); // a later leader has replaced them
      last = Math.max(index, afterIndex);
      if (index > afterIndex && isClientWrite(record.entry)) writes.push(index);
    }
    return writes.length;
  };
  return async (afterIndex) => {
    if (!counts.has(afterIndex)) counts.set(afterIndex, await count(afterIndex).catch(ignoreFailure));
    return counts.get(afterIndex);
  };
}
