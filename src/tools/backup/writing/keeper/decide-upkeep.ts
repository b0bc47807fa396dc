/** Decides which objects of a timeline are merged, and which are removed. */
import { ownerOf, type MergedName, type SnapshotName } from "../../format/keys.js";
import type { StoredObject } from "../../object-store.js";
import type { BackupTiming } from "../options.js";

/** An upload that was not committed after this time never will be. */
export const ABANDONED_MS = 24 * 3600 * 1000;
/** So that a snapshot that turns out to be damaged is never the only one. */
const SNAPSHOTS_MIN = 2;

type Named<Name> = StoredObject & { readonly name: Name };

/** All in the order of their keys. */
export interface UpkeepFacts {
  readonly timelineId: string;
  readonly snapshots: readonly Named<SnapshotName & { readonly isManifest: boolean }>[];
  readonly merged: readonly Named<MergedName>[];
  readonly unmerged: readonly Named<number>[];
  /** The keys of merged objects that existed a whole interval ago. Readers and writers have had time to notice them. */
  readonly settled: ReadonlySet<string>;
  /** Milliseconds since 1970. */
  readonly now: number;
  readonly timing: Pick<BackupTiming, "keepMs" | "mergedFramesMin" | "mergedBytesMax">;
}

export interface UpkeepPlan {
  /** Each list is removed before the next one: a snapshot stops counting before anything that it needs is gone. */
  readonly removals: readonly (readonly string[])[];
  /** Consecutive frames that become one object. */
  readonly merges: readonly (readonly Named<number>[])[];
  /** Whether a later pass has work, even if nothing is written. */
  readonly hasMore: boolean;
}

export function decideUpkeep(facts: UpkeepFacts): UpkeepPlan {
  const { timelineId, snapshots, merged, unmerged, settled, now, timing } = facts;
  const committed = snapshots.filter(({ name }) => name.isManifest && name.owner === ownerOf(timelineId));
  const base = oldestNeeded(committed, now, timing.keepMs);
  const kept = committed.slice(base);
  const stems = new Set(kept.map(({ key }) => stemOf(key)));
  const expired = new Set(committed.slice(0, base).map(({ key }) => stemOf(key)));
  const unused = snapshots.filter(
    ({ key, name }) => expired.has(stemOf(key)) || (!stems.has(stemOf(key)) && now - name.at > ABANDONED_MS),
  );
  const isPast = timing.keepMs !== undefined && kept.length > 0 && now - kept[0]!.name.at >= timing.keepMs;
  const firstNeeded = isPast ? Math.min(...kept.map(({ name }) => name.sequence)) : 0;
  const frames = unmerged.slice(0, -1); // the newest one stays, so that writers find the head
  const coverOf = (sequence: number): Named<MergedName>[] =>
    merged.filter(({ name }) => name.first <= sequence && sequence <= name.last);
  const isSettled = ({ name }: Named<number>): boolean =>
    name < firstNeeded || coverOf(name).some(({ key }) => settled.has(key));
  const waiting = frames.filter((frame) => !isSettled(frame));
  const loose = waiting.filter(({ name }) => coverOf(name).length === 0);
  const merges = runsOf(loose)
    .filter((run) => run.length >= timing.mergedFramesMin)
    .flatMap((run) => groupsOf(run, timing.mergedBytesMax));
  const removals = [
    unused.filter(({ name }) => name.isManifest),
    [
      ...unused.filter(({ name }) => !name.isManifest),
      ...merged.filter(({ name }) => name.last < firstNeeded),
      ...frames.filter(isSettled),
    ],
  ];
  return {
    removals: removals.map((objects) => objects.map(({ key }) => key)),
    merges,
    hasMore: merges.length > 0 || loose.length < waiting.length,
  };
}

/** The position of the newest snapshot from before the time to keep: the oldest moment to keep is restored from it. */
function oldestNeeded(committed: readonly Named<SnapshotName>[], now: number, keepMs: number | undefined): number {
  if (keepMs === undefined) return 0;
  const found = committed.findLastIndex(({ name }) => now - name.at >= keepMs);
  return Math.max(0, Math.min(found, committed.length - SNAPSHOTS_MIN));
}

function stemOf(key: string): string {
  return key.slice(0, key.indexOf("."));
}

function runsOf(frames: readonly Named<number>[]): Named<number>[][] {
  const runs: Named<number>[][] = [];
  for (const frame of frames) {
    if (runs.at(-1)?.at(-1)?.name === frame.name - 1) runs.at(-1)!.push(frame);
    else runs.push([frame]);
  }
  return runs;
}

function groupsOf(run: readonly Named<number>[], bytesMax: number): Named<number>[][] {
  const groups: Named<number>[][] = [];
  let bytes = Infinity;
  for (const frame of run) {
    if (bytes + frame.bytes > bytesMax) {
      groups.push([]);
      bytes = 0;
    }
    groups.at(-1)!.push(frame);
    bytes += frame.bytes;
  }
  return groups;
}
