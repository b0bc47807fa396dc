/**
 * Decides which objects of one timeline are merged, and which are removed, without I/O.
 *
 * A busy cluster uploads a frame each second, and a restore would need a request for each. So runs
 * of frames are merged into large objects. The single frames are removed in a later pass, when
 * readers and writers have had time to notice the merged object.
 *
 * Retention keeps the newest snapshot from before the retention time, because the oldest point in
 * time to keep is restored from that snapshot. It also keeps everything after it, and removes the
 * rest.
 */
import { DAY_MS } from "../../../../base/units.ts";
import type { MergedName } from "../../format/keys.ts";
import type { BackupTiming } from "../options.ts";
import { completeSnapshots, stemOf, type Listing, type Named } from "./listing.ts";

/** An upload that was not committed after this time never will be. */
export const ABANDONED_MS = DAY_MS;
/** This many snapshots are always kept, so that a damaged snapshot is never the only one. */
const SNAPSHOTS_MIN = 2;

export interface UpkeepFacts extends Listing {
  /**
   * A snapshot up to this entry is older than the retention time, counted in running time. It is -1
   * if no snapshot is known to be that old.
   */
  readonly expiredIndex: number;
  /**
   * The keys of the merged objects and snapshots that existed a whole interval of upkeep ago.
   * Readers and writers have had time to notice them.
   */
  readonly settled: ReadonlySet<string>;
  /** The time in milliseconds since 1970. */
  readonly now: number;
  readonly timing: Pick<BackupTiming, "keepMs" | "mergedFramesMin" | "mergedBytesMax">;
}

/** The object of a single frame. Its `name` is the frame's sequence number. */
type FrameObject = Named<number>;

export interface UpkeepPlan {
  /**
   * The keys to remove. Each list is removed before the next list, so that a snapshot stops
   * counting before anything that it needs is gone.
   */
  readonly removals: readonly (readonly string[])[];
  /** Each list has consecutive frames that become one object. */
  readonly merges: readonly (readonly FrameObject[])[];
}

interface Retention {
  /** The manifests and the data of the snapshots that are expired or abandoned. */
  readonly unusedSnapshots: Listing["snapshots"];
  /** No kept snapshot needs a frame before this frame. It is 0 if all frames are kept. */
  readonly firstNeededSequence: number;
}

export function decideUpkeep(facts: UpkeepFacts): UpkeepPlan {
  const { merged, unmerged, settled, timing } = facts;
  const { unusedSnapshots, firstNeededSequence } = decideRetention(facts);

  // The newest frame is neither merged nor removed, so that writers find the head.
  const frames = unmerged.slice(0, -1);
  const mergedObjectsWith = (frame: FrameObject): Named<MergedName>[] =>
    merged.filter(({ name }) => name.first <= frame.name && frame.name <= name.last);
  const isRemovable = (frame: FrameObject): boolean =>
    frame.name < firstNeededSequence ||
    mergedObjectsWith(frame).some(({ key }) => settled.has(key));

  const framesToMerge = frames.filter(
    (frame) => !isRemovable(frame) && mergedObjectsWith(frame).length === 0,
  );
  const merges = consecutiveRuns(framesToMerge)
    .filter((run) => run.length >= timing.mergedFramesMin)
    .flatMap((run) => splitBySize(run, timing.mergedBytesMax));

  const manifests = unusedSnapshots.filter(({ name }) => name.isManifest);
  const dataObjects = [
    ...unusedSnapshots.filter(({ name }) => !name.isManifest),
    ...merged.filter(({ name }) => name.last < firstNeededSequence),
    ...frames.filter(isRemovable),
  ];
  return { removals: [manifests.map(({ key }) => key), dataObjects.map(({ key }) => key)], merges };
}

function decideRetention(facts: UpkeepFacts): Retention {
  const { expiredIndex, snapshots, settled, now, timing } = facts;
  const complete = completeSnapshots(facts);
  const lastExpired = complete.findLastIndex(
    ({ name }) => name.index <= expiredIndex && mayBeOlder(name.at, now, timing.keepMs),
  );
  const firstKept = Math.max(0, Math.min(lastExpired, complete.length - SNAPSHOTS_MIN));
  const keptSnapshots = complete.slice(firstKept);
  const keptStems = new Set(keptSnapshots.map(({ key }) => stemOf(key)));
  const expiredStems = new Set(complete.slice(0, firstKept).map(({ key }) => stemOf(key)));

  const unusedSnapshots = snapshots.filter(({ key, name }) => {
    if (keptStems.has(stemOf(key))) return false;
    if (expiredStems.has(stemOf(key))) return true;
    // The snapshot is incomplete, or was meant for another timeline. It may still be committed.
    return settled.has(key) && mayBeOlder(name.at, now, ABANDONED_MS);
  });

  if (lastExpired < 0) return { unusedSnapshots, firstNeededSequence: 0 };
  const firstNeededSequence = Math.min(...keptSnapshots.map(({ name }) => name.sequence));
  return { unusedSnapshots, firstNeededSequence };
}

/**
 * Whether an object's date allows that it has reached the age `ageMs`. An undefined age is never
 * reached. A date far in the future is wrong, and allows any age.
 *
 * Clocks may be wrong, so a date only ever keeps an object. A removal needs a second reason.
 */
export function mayBeOlder(at: number, now: number, ageMs: number | undefined): boolean {
  return Math.abs(now - at) >= (ageMs ?? Infinity);
}

/** Splits a sorted list of frames wherever a sequence number is missing. */
function consecutiveRuns(frames: readonly FrameObject[]): FrameObject[][] {
  const runs: FrameObject[][] = [];
  for (const frame of frames) {
    const lastRun = runs.at(-1);
    if (lastRun?.at(-1)?.name === frame.name - 1) {
      lastRun.push(frame);
    } else {
      runs.push([frame]);
    }
  }
  return runs;
}

/** Splits a run into groups of at most `bytesMax`. A larger frame becomes a group of its own. */
function splitBySize(run: readonly FrameObject[], bytesMax: number): FrameObject[][] {
  const groups: FrameObject[][] = [];
  let groupBytes = 0;
  for (const frame of run) {
    if (groups.length === 0 || groupBytes + frame.bytes > bytesMax) {
      groups.push([]);
      groupBytes = 0;
    }
    groups.at(-1)!.push(frame);
    groupBytes += frame.bytes;
  }
  return groups;
}
