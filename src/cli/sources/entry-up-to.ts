/** The last entry up to a time, for commands that go back to a moment. */
import { entryAt } from "../../backup/archive/arrival-times.ts";
import { listTimes } from "../../backup/archive/layout.ts";
import { logOf } from "../../tools/inspect/source-parts.ts";
import type { Source } from "../../tools/inspect/source.ts";
import { shellPath } from "../../base/display/shell-word.ts";
import { fileTimes } from "../../base/platform/node/file-times.ts";
import { LOCAL_TIME } from "../print/local-time.ts";
import type { NodePlatform } from "../command-line/command.ts";
import { note } from "../print/print.ts";
import { withScratch } from "./scratch.ts";
import { maybeSourceAt, openView } from "./source.ts";

/**
 * If the entries that may be later than the time are all so close to it, the last one before them
 * is chosen.
 */
const UNCERTAIN_MS_MAX = 60_000;

/**
 * The last entry that is known to have been written by a time. A note names the entries after it
 * that may have been, too.
 *
 * @param path a data directory or an archive, which has noted when entries arrived
 * @param walDir the folder of its log; undefined if it has none
 * @param ms milliseconds since 1970
 * @param use for `range end` it returns the last of those entries instead, so that the range is not
 *   cut short; for `range start` it returns 0 if the whole log is later
 * @throws ArchiveError or HistoryError where the entry is not known closely enough
 */
export async function entryUpTo(
  platform: NodePlatform,
  path: string,
  walDir: string | undefined,
  ms: number,
  use: "moment" | "range start" | "range end" = "moment",
): Promise<number> {
  const isArchive = (await listTimes(platform.disk, path)).length > 0;
  if (isArchive || walDir === undefined) {
    return entryAt(platform.disk, path, ms, platform.clock.wallNow());
  }
  const { HistoryError } = await import("../../tools/history/errors.ts");
  const { indexAtTime } = await import("../../tools/history/index-at-time.ts");
  const {
    low,
    high,
    uncertainSince = 0,
  } = await indexAtTime({ ...platform, timesOf: fileTimes }, walDir, ms);
  if (low === high && (low > 0 || use === "range start")) return low;
  const time = LOCAL_TIME.local(ms);
  const listing = `\`walnut log ${shellPath(path)} --from ${Math.max(1, low)} --to ${high}\` shows them`;
  if (low > 0 && ms - uncertainSince <= UNCERTAIN_MS_MAX) {
    const others = high === low + 1 ? `entry ${high}` : `entries ${low + 1} to ${high}`;
    const [index, which] = use === "range end" ? [high, "may be"] : [low, "is known to be"];
    note(
      `using entry ${index}, the last one that ${which} from before ${time}. etcd's entries have no exact time: ${others}, ` +
        `written after ${LOCAL_TIME.local(uncertainSince)}, may be earlier or later. ${listing}`,
    );
    return index;
  }
  throw new HistoryError(
    "HISTORY_TIME_NOT_FOUND",
    high === 0
      ? `the log has no entry from before ${time}`
      : `the last entry up to ${time} is one of ${Math.max(1, low)} to ${high}: etcd's entries have no time. ` +
          `${listing}; give the index of one instead of the time`,
  );
}

/**
 * The revision for an entry that no replay reaches, with a note; undefined if it is not known. @param
 * walDir the flag
 */
export async function revisionInstead(
  platform: NodePlatform,
  source: Source,
  walDir: string | undefined,
  index: number,
): Promise<number | undefined> {
  const { disk } = platform;
  const { logSourceOf } = await import("../../tools/history/log-source.ts");
  const { revisionUpTo } = await import("../../tools/history/revision-up-to.ts");
  const log = await logSourceOf(disk, await logOf(disk, source, await maybeSourceAt(disk, walDir)));
  const found = await withScratch("Searching", ({ onProgress }) =>
    revisionUpTo(
      { ...platform, timesOf: fileTimes },
      { ...log, viewOf: (path) => openView(disk, path) },
      index,
      {
        onProgress,
      },
    ),
  );
  if (found === undefined) return undefined;
  note(
    `the log cannot be replayed to entry ${index}: using revision ${found.revision}, which entry ${found.index} made`,
  );
  return found.revision;
}
