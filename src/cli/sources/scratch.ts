/** A scratch file for commands that replay a log. */
import { join } from "node:path";
import type { HistoryOptions } from "../../tools/history/index.js";
import { withTemporaryFolder } from "../temporary-folders.js";
import { withBar } from "../print/progress-bar.js";

/** Runs `work` with a progress bar and the path of a scratch file, which is removed afterwards. It is in `TMPDIR`, not in the data directory. */
export async function withScratch<Value>(
  title: string,
  work: (options: Required<HistoryOptions>) => Promise<Value>,
): Promise<Value> {
  return withTemporaryFolder((folder) =>
    withBar(title, (show) =>
      work({ scratch: join(folder, "db"), onProgress: (_step, done, total) => show(done, total) }),
    ),
  );
}
