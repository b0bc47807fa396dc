/** As etcd does, a member starts empty if `--data-dir` is wrong by one level. Its log should at least say where the data is. */
import type { Log } from "../../base/platform/log.js";
import { NodeDisk } from "../../base/platform/node/disk.js";
import { layoutOf } from "../../storage/data-directory/layout.js";
import { memberFoldersNear } from "../../storage/data-directory/nearby.js";

/** For a data directory without a `db`. */
export async function warnOfNearbyFiles(dataDir: string, log: Log): Promise<void> {
  const found = await memberFoldersNear(new NodeDisk(), layoutOf(dataDir));
  if (found.length === 0) return;
  log.warn("the data directory has no db, but the files of a member lie near it", {
    "data-dir": dataDir,
    found: found.join(", "),
    advice: 'if this member should use them, stop it, and make them the folder "member" of the directory in --data-dir',
  });
}
