/** The last entry up to a time, for commands that go back to a moment. */
import { entryAt } from "../../tools/archive/arrival-times.js";
import { listTimes } from "../../tools/archive/layout.js";
import { shellPath } from "../../base/shell-word.js";
import { fileTimes } from "../../base/platform/node/file-times.js";
import { LOCAL_TIME } from "./local-time.js";
import type { NodePlatform } from "./offline-command.js";

/**
 * @param path a data directory or an archive, which has noted when entries arrived
 * @param walFolder the folder of its log; undefined if it has none
 * @param ms milliseconds since 1970
 * @throws ArchiveError or HistoryError where the entry is not known with certainty
 */
export async function entryUpTo(
  platform: NodePlatform,
  path: string,
  walFolder: string | undefined,
  ms: number,
): Promise<number> {
  const isArchive = (await listTimes(platform.disk, path)).length > 0;
  if (isArchive || walFolder === undefined) return entryAt(platform.disk, path, ms);
  const { HistoryError, indexAtTime } = await import("../../tools/history/index.js");
  const { low, high } = await indexAtTime({ ...platform, timesOf: fileTimes }, walFolder, ms);
  if (low === high && low > 0) return low;
  const time = LOCAL_TIME.local(ms);
  throw new HistoryError(
    "HISTORY_TIME_NOT_FOUND",
    high === 0
      ? `the log has no entry from before ${time}`
      : `the last entry up to ${time} is one of ${Math.max(1, low)} to ${high}: etcd's entries have no time. ` +
          `\`walnut log ${shellPath(path)} --from ${Math.max(1, low)} --to ${high}\` shows them; give the index of one instead of the time`,
  );
}
