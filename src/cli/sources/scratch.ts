/** A scratch file for commands that replay a log. */
import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { UnsyncedDisk } from "../../base/platform/node/disk.ts";
import type { HistoryOptions } from "../../tools/history/key-history.ts";
import type { NodePlatform } from "../command-line/command.ts";
import {
  createTemporaryDirectory,
  withTemporaryDirectory,
} from "../process/temporary-directories.ts";
import { withBar } from "../print/progress.ts";

/**
 * Runs `work` with a progress bar and the path of a scratch file, which is removed afterwards. It
 * is in `TMPDIR`, not in the data directory.
 *
 * @param mayBeUnused an unusable `TMPDIR` is then no error until `work` creates the file
 */
export async function withScratch<Value>(
  title: string,
  work: (
    options: Required<HistoryOptions>,
    show: (done: number, total: number) => void,
  ) => Promise<Value>,
  mayBeUnused = false,
): Promise<Value> {
  const run = (scratch: string): Promise<Value> =>
    withBar(title, (show) =>
      work({ scratch, onProgress: (_step, done, total) => show(done, total) }, show),
    );
  let folder: string;
  try {
    folder = createTemporaryDirectory();
  } catch (error) {
    if (!mayBeUnused) throw error;
    return withTemporaryDirectory(run, () => join(tmpdir(), `walnut-${randomUUID()}.db`));
  }
  return withTemporaryDirectory(
    () => run(join(folder, "db")),
    () => folder,
  );
}

/**
 * For a command that writes only temporary files. They are removed at its end, so waiting until the
 * disk has them would be wasted time.
 */
export function withoutSyncs(platform: NodePlatform): NodePlatform {
  return { ...platform, disk: new UnsyncedDisk() };
}
