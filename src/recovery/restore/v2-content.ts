/** Whether a data directory has data of the v2 API, with which etcd 3.6 does not start: `etcdutl check v2store` of 3.5. */
import { layoutOf } from "../../storage/data-directory/index.js";
import type { Clock, Disk, Log } from "../../base/platform/index.js";
import { SnapshotStore, V2Store } from "../../storage/snap/index.js";
import { validSnapshotEntries } from "../../storage/wal/index.js";

/**
 * Examines the newest `.snap` file, as etcdutl does: v2 requests after it are not seen. Changes nothing.
 *
 * @throws WalError, SnapshotError
 */
export async function hasV2Content(
  d: { readonly disk: Disk; readonly clock: Clock; readonly log: Log },
  dataDir: string,
  separateWalDir?: string,
): Promise<boolean> {
  const { walDir, snapDir } = layoutOf(dataDir, separateWalDir);
  const snapshots = new SnapshotStore(d, snapDir, { readOnly: true });
  const snapshot = await snapshots.loadNewest(await validSnapshotEntries(d, walDir));
  return snapshot !== undefined && V2Store.decode(snapshot.data).hasCustomContent();
}
