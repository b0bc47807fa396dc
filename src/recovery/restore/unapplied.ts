/**
 * Finds out how far a `db` is behind its log. A member commits `db` only now and then, so after a
 * crash its newest writes are only in the log. A tool that reads only `db` misses those writes.
 */
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { EntryType, type Entry } from "../../base/proto/raft.ts";
import { decodeRaftRequest } from "../../base/proto/raft-request.ts";
import { unlessRejected } from "../../server/member/start/unless-rejected.ts";
import { readDatabasePoint } from "../../storage/data-directory/database-facts.ts";
import type { Layout } from "../../storage/data-directory/layout.ts";
import { scanWal } from "../../storage/wal/scan.ts";

/** The requests in a log that can change keys, and that `db` has not applied. */
export interface UnappliedRequests {
  /** The last entry that `db` has applied. */
  readonly consistentIndex: number;
  /** The number of these requests. */
  readonly count: number;
  /** The index of the last of these requests. */
  readonly lastIndex: number;
}

interface Dependencies {
  readonly disk: Disk;
  readonly clock: Clock;
}

/**
 * Counts the unapplied requests. Returns undefined if there are none, or if there is no log. It
 * also does so if `db` is locked or damaged, because the tool gets that error when it reads `db`.
 *
 * @throws DiskError
 */
export function maybeUnapplied(
  dependencies: Dependencies,
  { dbPath, walDir }: Layout,
): Promise<UnappliedRequests | undefined> {
  return unlessRejected(async () => {
    const { consistentIndex } = await readDatabasePoint(dependencies, dbPath);

    const indexes: number[] = [];
    for await (const record of scanWal(dependencies, walDir, { fromIndex: consistentIndex })) {
      if (record.kind !== "entry") continue;
      const { entry } = record;
      // An entry overwrites all earlier entries from its index on.
      while (indexes.length > 0 && indexes.at(-1)! >= entry.index) indexes.pop();
      if (entry.index > consistentIndex && mayChangeKeys(entry)) indexes.push(entry.index);
    }

    if (indexes.length === 0) return undefined;
    return { consistentIndex, count: indexes.length, lastIndex: indexes.at(-1)! };
  });
}

/**
 * Whether an entry can change keys or their history. Other entries must not be counted: etcd does
 * not always store their index, so even a `db` that was closed properly can be behind them.
 */
function mayChangeKeys({ type, data }: Entry): boolean {
  if (type !== EntryType.normal || data.length === 0) return false;
  const decoded = decodeRaftRequest(data);
  if (decoded.kind !== "v3") return false;
  const { put, deleteRange, txn, leaseRevoke, compaction } = decoded.request;
  return (put ?? deleteRange ?? txn ?? leaseRevoke ?? compaction) !== undefined;
}
