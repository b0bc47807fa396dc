/**
 * Reads the data of etcd's v2 API from a data directory. That data is never in `db`. It is in the
 * v2 store, which is the content of the newest `.snap` file, and in the log entries after that.
 */
import { type Layout, layoutOf } from "../../storage/data-directory/layout.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import type { Entry, Snapshot } from "../../base/proto/raft.ts";
import { mayChangeV2Store, V2Replay } from "../../server/member/snapshots/v2-replay.ts";
import { SnapshotStore } from "../../storage/snap/snapshot-store.ts";
import { V2Store } from "../../storage/snap/v2-store.ts";
import { type ScannedRecord, scanWal } from "../../storage/wal/scan.ts";
import { validSnapshotEntries } from "../../storage/wal/verify.ts";

interface Dependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * The paths that users have created in the v2 store, in order. `/1/a` is the key `/a`, and users
 * and roles are below `/2`. An empty directory counts as a key.
 */
export interface V2Content {
  /** The paths at the end of the log. */
  readonly paths: readonly string[];
  /**
   * The paths in the newest snapshot. etcd 3.6 does not start if there are any, even if later
   * entries delete them.
   */
  readonly pathsInSnapshot: readonly string[];
}

/**
 * Lists the v2 data of a member. It changes nothing and takes no locks, so the member may be
 * running.
 *
 * @throws WalError, SnapshotError
 */
export async function readV2Content(
  dependencies: Dependencies,
  dataDir: string,
  separateWalDir?: string,
): Promise<V2Content> {
  const { data, snapshot } = await readV2Store(dependencies, layoutOf(dataDir, separateWalDir));
  return { paths: customPathsIn(data), pathsInSnapshot: customPathsIn(snapshot?.data) };
}

/**
 * Returns the index of the v2 store at the end of the log. No v2 key has ever had a higher index,
 * not even a key that was deleted since. The log must begin with entry 1.
 *
 * @throws WalError
 */
export async function readV2Index(dependencies: Dependencies, walDir: string): Promise<number> {
  // A snapshot is no use here, because etcd 3.6 writes a new v2 store into each snapshot.
  const records = scanWal(dependencies, walDir, { fromIndex: 0 });
  const data = await v2StoreAt(undefined, records, Infinity);
  return data === undefined ? 0 : V2Store.decode(data).index;
}

/** Returns the encoded v2 store at the end of the log, and the snapshot that it was made from. */
async function readV2Store(
  dependencies: Dependencies,
  { walDir, snapDir }: Layout,
): Promise<{ readonly data: Uint8Array | undefined; readonly snapshot: Snapshot | undefined }> {
  const snapshots = new SnapshotStore(dependencies, snapDir, { readOnly: true });
  const snapshot = await snapshots.loadNewest(await validSnapshotEntries(dependencies, walDir));

  // All entries count, because the commit index may reach the disk only after the response.
  const records = scanWal(dependencies, walDir, { fromIndex: snapshot?.metadata.index ?? 0 });
  const data = await v2StoreAt(snapshot, records, Infinity);
  return { data, snapshot };
}

/**
 * Applies the entries after a snapshot to its v2 store, and returns the encoded result. It stops
 * after the entry `lastIndex`, or before the first entry that the log lacks.
 *
 * @param snapshot undefined to begin with entry 1
 */
export async function v2StoreAt(
  snapshot: Snapshot | undefined,
  records: AsyncIterable<ScannedRecord>,
  lastIndex: number,
): Promise<Uint8Array | undefined> {
  const firstIndex = (snapshot?.metadata.index ?? 0) + 1;

  // Collect the entries before applying any, because a later record can still overwrite them.
  const entries: Entry[] = [];
  let nextIndex = firstIndex;
  for await (const record of records) {
    if (record.kind !== "entry") continue;
    const { type, term, index, data } = record.entry;
    if (index > Math.min(nextIndex, lastIndex)) continue;

    while (entries.length > 0 && entries.at(-1)!.index >= index) entries.pop();
    nextIndex = Math.max(firstIndex, index + 1);
    if (index >= firstIndex && mayChangeV2Store(record.entry)) {
      entries.push({ type, term, index, data: data.slice() });
    }
  }

  const replay = new V2Replay(snapshot?.data);
  for (const entry of entries) replay.apply(entry);
  return replay.data();
}

function customPathsIn(encodedStore: Uint8Array | undefined): string[] {
  if (encodedStore === undefined || encodedStore.length === 0) return [];
  return V2Store.decode(encodedStore).customPaths();
}
