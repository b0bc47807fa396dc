/**
 * When two copies of a cluster's log have diverged, autopilot asks a person which to keep, and says
 * what each choice loses. This file counts that loss: the client writes in a member's log after the
 * fork. Indexes would be no measure, because they grow without clients, and revisions miss the
 * changes of users and leases.
 */
import type { Clock } from "../../base/platform/clock.ts";
import type { Platform } from "../../base/platform/platform.ts";
import type { Entry } from "../../base/proto/raft.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import type { RevisionBump } from "../../storage/data-directory/revision-bumps.ts";
import { scanWal } from "../../storage/wal/scan.ts";
import { isClientWrite } from "../../backup/service/client-writes.ts";
import type { Member } from "../../server/member/member.ts";
import { ignoreFailure } from "../errors.ts";
import type { AutopilotContext } from "../part.ts";

/**
 * Counts the clients' writes after the entry `afterIndex`. It returns undefined if the log does not
 * reach back to that entry.
 *
 * @param forkTerm the term that the entry `afterIndex` has in the history of the forced start. A
 *   forced start keeps uncommitted entries, and in this log a later leader may have replaced them.
 *   The forced history lacks those replacements. So a write with a higher term counts even if its
 *   index is at or below `afterIndex`.
 */
export type CountWrites = (afterIndex: number, forkTerm?: number) => Promise<number | undefined>;

const ENTRIES_BETWEEN_YIELDS = 500;
/**
 * The number of counts that are cached. It is limited because any process can ask for a count, and
 * it is small because a cluster has only a few forks.
 */
const CACHED_COUNTS_MAX = 8;

/**
 * Counts in the whole history of a booted member. The member's raft log begins at its last revision
 * bump, so the writes before that bump are counted in the WAL's files.
 *
 * @param lastIndex see `countInLog`
 */
export function countInMember(
  { platform, options }: Pick<AutopilotContext, "platform" | "options">,
  log: Member["log"],
  revisionBumps: readonly RevisionBump[] = [],
  lastIndex?: number,
): CountWrites {
  const bumpIndex = revisionBumps.at(-1)?.index ?? 0;
  const countEarlier = countInFiles(
    platform,
    layoutOf(options.dataDir, options.walDir).walDir,
    revisionBumps,
    bumpIndex,
  );
  const countLater = countInLog(platform.clock, log, lastIndex);
  return async (afterIndex, forkTerm) => {
    if (afterIndex >= bumpIndex) return countLater(afterIndex, forkTerm);
    const writesBeforeBump = await countEarlier(afterIndex, forkTerm);
    const writesAfterBump = await countLater(bumpIndex);
    return writesBeforeBump === undefined || writesAfterBump === undefined
      ? undefined
      : writesBeforeBump + writesAfterBump;
  };
}

/**
 * Counts in the log of a booted member. Each call continues where the last call with the same
 * arguments has ended, so the count survives a purge of the log.
 *
 * @param lastIndex the last entry to count; by default the last entry that is known to be committed
 */
export function countInLog(
  clock: Clock,
  log: Pick<Member["log"], "committed" | "maybeEntry" | "maybeReadEntries">,
  lastIndex?: number,
): CountWrites {
  // For each pair of arguments: the last entry that was counted, and the writes up to that entry.
  const counts = new Map<string, { index: number; count: number }>();

  // Returns the last index up to `afterIndex` that both histories share. An entry with a term above
  // `forkTerm` is not in the forced history.
  const lastSharedIndex = (afterIndex: number, forkTerm: number): number => {
    let index = afterIndex;
    while ((log.maybeEntry(index)?.term ?? 0) > forkTerm) index--;
    return index;
  };
  return async (afterIndex, forkTerm = Infinity) => {
    const key = `${afterIndex} ${forkTerm}`;
    const last = lastIndex ?? log.committed.index;
    if (!counts.has(key) && counts.size >= CACHED_COUNTS_MAX) counts.clear();
    const tally = counts.getOrInsertComputed(key, () => ({
      index: lastSharedIndex(Math.min(afterIndex, last), forkTerm),
      count: 0,
    }));

    while (tally.index < last) {
      const low = tally.index + 1;
      const entries = await log.maybeReadEntries(
        low,
        Math.min(low + ENTRIES_BETWEEN_YIELDS, last + 1),
      );
      if (entries === undefined) return undefined;
      // Another call with the same arguments may have counted some of these entries meanwhile.
      for (const entry of entries.filter(({ index }) => index > tally.index)) {
        if (isWriteAfterFork(entry, afterIndex, forkTerm)) tally.count++;
        tally.index = entry.index;
      }
      if (tally.index < last) await clock.yield();
    }
    return tally.count;
  };
}

/**
 * Counts in the files of a member's WAL. Entries that are not known to be committed count too,
 * because they may have been acknowledged. A WAL that is corrupt or cannot be read gives no count.
 *
 * @param bumpIndex the index of the revision bump at which to stop. By default the count goes to
 *   the end of the log, and the member must not run.
 */
export function countInFiles(
  { disk, clock }: Pick<Platform, "disk" | "clock">,
  walDir: string,
  revisionBumps: readonly RevisionBump[] = [],
  bumpIndex?: number,
): CountWrites {
  const counts = new Map<string, number | undefined>();
  const count = async (afterIndex: number, forkTerm: number): Promise<number | undefined> => {
    const writeIndexes: number[] = [];
    let lastIndex = afterIndex;
    for await (const record of scanWal({ disk, clock }, walDir, { fromIndex: afterIndex })) {
      if (record.kind === "damage" && record.verdict === "corrupt") return undefined;

      // A snapshot beyond the last entry stands for entries that the WAL lacks, unless it is a
      // revision bump, which takes exactly one index.
      if (record.kind === "snapshot" && record.snapshot.index > lastIndex) {
        const { index } = record.snapshot;
        const isBump =
          index === lastIndex + 1 && revisionBumps.some((bump) => bump.index === index);
        if (!isBump) return undefined;
        if (index === bumpIndex) return writeIndexes.length;
        lastIndex = index;
      }
      if (record.kind !== "entry") continue;

      const { index } = record.entry;
      if (index > lastIndex + 1) return undefined;
      // If the index goes back, a later leader has replaced the entries from there on.
      while ((writeIndexes.at(-1) ?? 0) >= index) writeIndexes.pop();
      lastIndex = Math.max(index, afterIndex);
      if (isWriteAfterFork(record.entry, afterIndex, forkTerm)) writeIndexes.push(index);
    }
    return bumpIndex === undefined ? writeIndexes.length : undefined;
  };
  return async (afterIndex, forkTerm = Infinity) => {
    const key = `${afterIndex} ${forkTerm}`;
    if (!counts.has(key) && counts.size >= CACHED_COUNTS_MAX) counts.clear();
    if (!counts.has(key)) {
      const writeCount = await count(afterIndex, forkTerm).catch(ignoreFailure);
      counts.set(key, writeCount);
    }
    return counts.get(key);
  };
}

function isWriteAfterFork(entry: Entry, afterIndex: number, forkTerm: number): boolean {
  const isAfterFork = entry.index > afterIndex || entry.term > forkTerm;
  return isAfterFork && isClientWrite(entry);
}
