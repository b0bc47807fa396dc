/**
 * Tells the Timeline of `walnut open` which entries the WAL segments, the snapshots and `db` of a
 * data directory cover, and where the log is damaged. The web page requests this as the view
 * `timeline`.
 */
import { joinPath } from "../../../base/platform/paths.ts";
import type { DirectoryFacts } from "../../../recovery/verdict/read-directory.ts";
import { contentOf } from "../../../recovery/verdict/rules/own-files.ts";
import { parseSegmentName, segmentsAmong } from "../../../storage/wal/segment-names.ts";
import type { ExplorerDependencies } from "../dependencies.ts";
import { damageLocationText, type LogFacts } from "./read/log-changes.ts";
import type { DamageView, TimelineView } from "./views.ts";

/** @param log the facts of a log that has been read to its end */
export async function readLogFilesView(
  { disk }: ExplorerDependencies,
  log: LogFacts,
  facts: DirectoryFacts,
): Promise<TimelineView> {
  const files = await disk.list(facts.layout.walDir);
  const names = segmentsAmong(files.map(({ name }) => name));
  const segments = await Promise.all(
    names.map(async ({ name, index }) => {
      const status = await disk.stat(joinPath(facts.layout.walDir, name));
      return { name, first: Math.max(1, index), bytes: status?.size ?? 0 };
    }),
  );
  return {
    first: log.first,
    last: log.last,
    segments,
    snapshots: facts.snapshots.map(({ index, state }) => ({ index, state })),
    // `contentOf` returns what `doctor` has read from `db`, or undefined if that is unreadable.
    db: contentOf(facts)?.facts.consistentIndex ?? null,
    damage: [...log.damage, ...additionalDamage(facts, log)],
  };
}

/**
 * Returns the damage that only the strict reader of `doctor` finds, such as a segment of another
 * member. It is shown at the beginning of its segment.
 */
function additionalDamage({ log: strictLog }: DirectoryFacts, log: LogFacts): DamageView[] {
  if (strictLog.state !== "damaged") return [];

  return strictLog.damage.flatMap(({ segment, offset, reason }) => {
    const location = damageLocationText(segment, offset);
    const isAlreadyListed = log.damage.some(({ place }) => place === location);
    if (isAlreadyListed) return [];

    const segmentIndex = parseSegmentName(segment)?.index ?? log.first;
    return [{ index: Math.max(log.first, segmentIndex), place: location, reason }];
  });
}
