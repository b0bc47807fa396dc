/**
 * Warns if the data directory is empty, but the files of a member are close to it.
 *
 * As in etcd, a member starts empty if `--data-dir` is wrong by one level. Its log should then at
 * least say where the data is.
 */
import type { DiskError } from "../../../base/platform/disk-error.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import type { Log } from "../../../base/platform/log.ts";
import { NodeDisk } from "../../../base/platform/node/disk.ts";
import { layoutOf } from "../../../storage/data-directory/layout.ts";
import { memberDirsNear } from "../../../storage/data-directory/nearby.ts";

/** The search guesses its paths, so these errors are expected, and say nothing about the disk. */
const EXPECTED_ERRORS: readonly DiskError["code"][] = ["DISK_NOT_FOUND", "DISK_DENIED"];

/** Searches around a data directory that has no `db`, and logs the member directories it finds. */
export async function warnOfNearbyFiles(dataDir: string, log: Log): Promise<void> {
  const disk = new NodeDisk();
  // The search skips a directory that it cannot list, so an unexpected error is logged here.
  const list: Disk["list"] = (path) =>
    disk.list(path).catch((error: DiskError) => {
      if (!EXPECTED_ERRORS.includes(error.code)) {
        log.warn("failed to look for the files of a member near the data directory", {
          error: error.message,
        });
      }
      throw error;
    });

  const memberDirs = await memberDirsNear({ list }, layoutOf(dataDir));
  if (memberDirs.length === 0) return;
  log.warn("the data directory has no db, but the files of a member lie near it", {
    "data-dir": dataDir,
    found: memberDirs.join(", "),
    advice:
      'if this member should use them, stop it, and make them the subdirectory "member" of the directory in --data-dir',
  });
}
