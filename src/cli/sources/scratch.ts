/** Provides the scratch database into which a command replays a log. */
import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { UnsyncedDisk } from "../../base/platform/node/disk.ts";
import type { HistoryOptions } from "../../readers/log/log-source.ts";
import type { NodePlatform } from "../command/command.ts";
import { withBar } from "../print/progress.ts";
import {
  createTemporaryDirectory,
  withTemporaryDirectory,
} from "../process/temporary-directories.ts";

/**
 * Runs `work` with a progress bar and the path of a scratch file, which is removed afterwards. The
 * file is in `TMPDIR`, and never in the data directory. `work` gets the bar twice: as
 * `options.onProgress` for the functions of `tools/history`, and as `show` for all others.
 *
 * @param mayBeUnused says that `work` may not need the file. An unusable `TMPDIR` is then no error
 *   until `work` creates it.
 */
export async function withScratch<Value>(
  title: string,
  work: (
    options: Required<HistoryOptions>,
    show: (done: number, total: number) => void,
  ) => Promise<Value>,
  mayBeUnused = false,
): Promise<Value> {
  const runWithFile = (scratch: string): Promise<Value> =>
    withBar(title, (show) =>
      work({ scratch, onProgress: (_step, done, total) => show(done, total) }, show),
    );

  let directory: string;
  try {
    directory = createTemporaryDirectory();
  } catch (error) {
    if (!mayBeUnused) throw error;
    // The file itself takes the place of the directory, so it is still removed if it is created.
    return withTemporaryDirectory(runWithFile, () => join(tmpdir(), `walnut-${randomUUID()}.db`));
  }
  return withTemporaryDirectory(
    () => runWithFile(join(directory, "db")),
    () => directory,
  );
}

/**
 * Returns the platform with a disk that never syncs, for a command that writes only temporary
 * files. They are removed at its end, so waiting until they are durable would be wasted time.
 */
export function withoutSyncs(platform: NodePlatform): NodePlatform {
  return { ...platform, disk: new UnsyncedDisk() };
}
