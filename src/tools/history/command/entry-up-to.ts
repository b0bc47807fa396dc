/**
 * Finds the log entry for a point in time, for `recover` and `undo`.
 *
 * An archive has recorded when its entries arrived. But etcd's own entries have no timestamps, so
 * in a data directory the entry may be known only within bounds. A small uncertainty is reported in
 * a note. A large one is an error, because the command would go back to the wrong state.
 */
import { entryAt } from "../../../backup/archive/arrival-times.ts";
import { listTimes } from "../../../backup/archive/layout.ts";
import { shellPath } from "../../../base/display/shell-word.ts";
import { fileTimes } from "../../../base/platform/node/file-times.ts";
import type { ReadFileTimes } from "../../../readers/log/times/file-dates.ts";
import { logOf } from "../../../readers/source/source-parts.ts";
import type { Source } from "../../../readers/source/source.ts";
import type { NodePlatform } from "../../../cli/command/command.ts";
import { LOCAL_TIME } from "../../../cli/print/local-time.ts";
import { note } from "../../../cli/print/print.ts";
import { openView } from "../../../cli/sources/open-view.ts";
import { withScratch } from "../../../cli/sources/scratch.ts";
import { maybeSourceAt } from "../../../cli/sources/source.ts";

/**
 * An uncertain result is accepted if none of the uncertain entries was written more than this long
 * before the requested time.
 */
const UNCERTAIN_MS_MAX = 60_000;

/**
 * What the entry is needed for.
 *
 * - `point in time`: the state after it is recovered.
 * - `range start`: a range begins after it. The result is 0 if the whole log is later.
 * - `range end`: a range ends with it. Uncertain entries are included, so that the range is not cut
 *   short.
 */
export type EntryUse = "point in time" | "range start" | "range end";

/**
 * Returns the index of the last entry that is known to have been written by a time. A note names
 * the entries after it that may have been written by then, too. For a `range end`, the result is
 * the last of those uncertain entries instead.
 *
 * @param path a data directory, an archive, or the URL of a member whose files are on the disk
 * @param walDir the directory of its log, or undefined if it has none
 * @param ms the time in milliseconds since 1970
 * @throws ArchiveError or HistoryError if the entry is not known closely enough
 */
export async function entryUpTo(
  platform: NodePlatform & { readonly timesOf?: ReadFileTimes },
  path: string,
  walDir: string | undefined,
  ms: number,
  use: EntryUse = "point in time",
): Promise<number> {
  const hasArrivalTimes = (await listTimes(platform.disk, path)).length > 0;
  if (hasArrivalTimes || walDir === undefined) {
    return entryAt(platform.disk, path, ms, platform.clock.wallNow());
  }

  // The entries up to `low` are certainly earlier, and the entries after `high` are later.
  const { HistoryError } = await import("../errors.ts");
  const { indexAtTime } = await import("../../../readers/log/times/index-at-time.ts");
  const bounds = await indexAtTime({ timesOf: fileTimes, ...platform }, walDir, ms);
  const { low, high, uncertainSince = 0 } = bounds;
  if (low === high && (low > 0 || use === "range start")) return low;

  const time = LOCAL_TIME.local(ms);
  const firstShown = Math.max(1, low);
  const listing = `\`walnut log ${shellPath(path)} --from ${firstShown} --to ${high}\` shows them`;
  const isCloseEnough = low > 0 && ms - uncertainSince <= UNCERTAIN_MS_MAX;
  if (!isCloseEnough) {
    const detail =
      high === 0
        ? `the log has no entry from before ${time}`
        : `the last entry up to ${time} is one of ${firstShown} to ${high}: etcd's entries have no time. ` +
          `${listing}; give the index of one instead of the time`;
    throw new HistoryError("HISTORY_TIME_NOT_FOUND", detail);
  }

  const index = use === "range end" ? high : low;
  const certainty = use === "range end" ? "may be" : "is known to be";
  const uncertainEntries = high === low + 1 ? `entry ${high}` : `entries ${low + 1} to ${high}`;
  note(
    `using entry ${index}, the last one that ${certainty} from before ${time}. etcd's entries have no exact time: ${uncertainEntries}, ` +
      `written after ${LOCAL_TIME.local(uncertainSince)}, may be earlier or later. ${listing}`,
  );
  return index;
}

/**
 * Returns the revision that can stand in for an entry that no replay reaches, and names it in a
 * note. Returns undefined if that revision is not known.
 *
 * @param walDirFlag the value of `--wal-dir`
 */
export async function maybeRevisionForEntry(
  platform: NodePlatform,
  source: Source,
  walDirFlag: string | undefined,
  index: number,
): Promise<number | undefined> {
  const { disk } = platform;
  const { logSourceOf } = await import("../../../readers/log/log-source.ts");
  const { revisionUpTo } = await import("../../../readers/log/entries/revision-search.ts");
  const log = await logOf(disk, source, await maybeSourceAt(disk, walDirFlag));
  const logSource = {
    ...(await logSourceOf(disk, log)),
    viewOf: (path: string) => openView(disk, path),
  };

  const found = await withScratch("Searching", ({ scratch }, onProgress) =>
    revisionUpTo({ ...platform, timesOf: fileTimes }, logSource, index, { scratch, onProgress }),
  );
  if (found === undefined) return undefined;
  note(
    `the log cannot be replayed to entry ${index}: using revision ${found.revision}, which entry ${found.index} made`,
  );
  return found.revision;
}
