/** The files of a log: its segments, snapshots and damage. */
import { joinPath } from "../../../base/platform/paths.ts";
import { contentOf } from "../../../recovery/verdict/rules/own-files.ts";
import type { DirectoryFacts } from "../../../recovery/verdict/read-directory.ts";
import type { ExplorerDependencies } from "../dependencies.ts";
import { type LogFacts, placeOf } from "./read/log-changes.ts";
import type { DamageView, TimelineView } from "./views.ts";

/** @param log of a log that was read to its end */
export async function readTimeline(
  { disk }: ExplorerDependencies,
  log: LogFacts,
  facts: DirectoryFacts,
): Promise<TimelineView> {
  const segments = await Promise.all(
    log.segments.map(async ({ name, index }) => {
      const bytes = (await disk.stat(joinPath(facts.layout.walDir, name)))?.size ?? 0;
      return { name, first: Math.max(1, index), bytes };
    }),
  );
  return {
    first: log.first,
    last: log.last,
    segments,
    snapshots: facts.snapshots.map(({ index, state }) => ({ index, state })),
    db: contentOf(facts)?.facts.consistentIndex ?? null,
    damage: [...log.damage, ...strictDamage(facts, log)],
  };
}

/** Damage that only a strict reading finds, such as a segment of another member. */
function strictDamage({ log: reading }: DirectoryFacts, log: LogFacts): DamageView[] {
  if (reading.state !== "damaged") return [];
  return reading.damage.flatMap(({ segment, offset, reason }) => {
    const place = placeOf(segment, offset);
    if (log.damage.some((known) => known.place === place)) return [];
    const index = log.segments.find(({ name }) => name === segment)?.index ?? log.first;
    return [{ index: Math.max(log.first, index), place, reason }];
  });
}
