/** The last entry up to a time, for commands that go back to a moment. */
import { entryAt } from "../../tools/archive/arrival-times.js";
import { listTimes } from "../../tools/archive/layout.js";
import { shellPath } from "../../base/shell-word.js";
import { fileTimes } from "../../base/platform/node/file-times.js";
import { LOCAL_TIME } from "./local-time.js";
import type { NodePlatform } from "./offline-command.js";
import { note } from "./print.js";

/** If the entries that may be later than the time are all so close to it, the last one before them is chosen. */
const UNCERTAIN_MS_MAX = 60_000;

/**
 * The last entry that is known to have been written by a time. A note names the entries after it that may have been, too.
 *
 * @param path a data directory or an archive, which has noted when entries arrived
 * @param walFolder the folder of its log; undefined if it has none
 * @param ms milliseconds since 1970
 * @throws ArchiveError or HistoryError where the entry is not known closely enough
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
  const { low, high, uncertainSince = 0 } = await indexAtTime({ ...platform, timesOf: fileTimes }, walFolder, ms);
  if (low === high && low > 0) return low;
  const time = LOCAL_TIME.local(ms);
  const listing = `\`walnut log ${shellPath(path)} --from ${Math.max(1, low)} --to ${high}\` shows them`;
  if (low > 0 && ms - uncertainSince <= UNCERTAIN_MS_MAX) {
    const others = high === low + 1 ? `entry ${high}` : `entries ${low + 1} to ${high}`;
    note(
      `using entry ${low}, the last one that is known to be from before ${time}. etcd's entries have no exact time, and ${others}, ` +
        `written after ${LOCAL_TIME.local(uncertainSince)}, may be from before it, too: ${listing}`,
    );
    return low;
  }
  throw new HistoryError(
    "HISTORY_TIME_NOT_FOUND",
    high === 0
      ? `the log has no entry from before ${time}`
      : `the last entry up to ${time} is one of ${Math.max(1, low)} to ${high}: etcd's entries have no time. ` +
          `${listing}; give the index of one instead of the time`,
  );
}
