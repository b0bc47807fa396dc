/** The timeline of a log: its segments, snapshots and damage, and how much was written when. */
import { EntryTimes } from "../history/entry-times.js";
import { FileDates } from "../history/file-dates.js";
import { describeTime, type TimeBounds } from "../history/time-text.js";
import { joinPath } from "../../base/platform/index.js";
import { fileTimes } from "../../base/platform/node/file-times.js";
import { EntryParts } from "../../base/proto/entry-parts.js";
import { EntryType } from "../../base/proto/raft.js";
import { contentOf } from "../doctor/judge.js";
import type { DirectoryFacts } from "../doctor/read-directory.js";
import {
  IgnoringReceiver,
  type ScannedDamage,
  LogReader,
  type ReadPosition,
} from "../../storage/wal/follow/log-reader.js";
import type { EntryFields } from "../../storage/wal/log-rules.js";
import type { SegmentName } from "../../storage/wal/segment-names.js";
import type { ExplorerDependencies, OnProgress } from "./dependencies.js";
import type { TimelineView } from "./views.js";

/** Bars of the page. There are between half and all of them, whatever the length of the log. */
const BARS_MAX = 200;

/** Reads the whole log. */
export async function readTimeline(
  d: ExplorerDependencies,
  walFolder: string,
  facts: DirectoryFacts,
  onProgress: OnProgress,
): Promise<TimelineView> {
  const files = await FileDates.read(d.disk, walFolder, fileTimes);
  const outline = new Outline(await EntryTimes.read(d, walFolder, files, 0), onProgress);
  await new LogReader(d, walFolder, outline).read();
  const segments = await Promise.all(
    outline.segments.map(async ({ name, index }) => {
      const bytes = (await d.disk.stat(joinPath(walFolder, name)))?.size ?? 0;
      return { name, first: Math.max(1, index), bytes };
    }),
  );
  const last = Math.max(outline.last, outline.first);
  return {
    first: outline.first,
    last,
    segments,
    snapshots: facts.snapshots.map(({ index, state }) => ({ index, state })),
    db: contentOf(facts)?.facts.consistentIndex ?? null,
    damage: [...outline.damage, ...damageBefore(facts, outline)],
    activity: outline.bars.map(({ index, bytes, bounds }) => ({
      index,
      bytes,
      time: describeTime(bounds, d.wording.time),
    })),
  };
}

/** Damage that only a strict reading finds, such as a segment of another member. */
function damageBefore({ log }: DirectoryFacts, outline: Outline): TimelineView["damage"] {
  if (log.state !== "damaged") return [];
  return log.damage.flatMap(({ segment, offset, reason }) => {
    const place = placeOf(segment, offset);
    if (outline.damage.some((known) => known.place === place)) return [];
    const index = outline.segments.find(({ name }) => name === segment)?.index ?? outline.first;
    return [{ index: Math.max(outline.first, index), place, reason }];
  });
}

const placeOf = (segment: string, offset: number): string => `${segment}, byte ${offset}`;

interface Bar {
  readonly index: number;
  readonly bounds: TimeBounds;
  bytes: number;
  entries: number;
}

class Outline extends IgnoringReceiver {
  first = 0;
  last = 0;
  readonly segments: SegmentName[] = [];
  readonly damage: { readonly index: number; readonly place: string; readonly reason: string }[] = [];
  bars: Bar[] = [];
  /** Entries of a bar. It doubles when there are too many bars. */
  #step = 1;
  readonly #times: EntryTimes;
  readonly #onProgress: OnProgress;
  readonly #parts = new EntryParts();

  constructor(times: EntryTimes, onProgress: OnProgress) {
    super();
    this.#times = times;
    this.#onProgress = onProgress;
  }

  beforeSegment(segment: SegmentName): Promise<void> {
    return this.#times.beforeSegment(segment);
  }

  override onSegment(segment: SegmentName): void {
    this.#times.onSegment(segment.sequence);
    if (this.segments.at(-1)?.name !== segment.name) this.segments.push(segment);
  }

  override onSnapshot(index: number): void {
    this.#times.onSnapshot(index);
  }

  override onDamage({ segment, offset, why }: ScannedDamage): void {
    this.damage.push({ index: this.last, place: placeOf(segment, offset), reason: why });
  }

  override onEntry({ type, index, dataStart, dataEnd }: EntryFields, bytes: Uint8Array): void {
    if (this.first === 0) this.first = index;
    this.last = index;
    if (type === EntryType.normal && this.#parts.read(bytes, dataStart, dataEnd)) {
      this.#times.onEntry(this.#parts, bytes, index);
    }
    const bar = this.bars.at(-1);
    if (bar !== undefined && bar.entries < this.#step) {
      bar.entries++;
      bar.bytes += dataEnd - dataStart;
      return;
    }
    if (this.bars.length === BARS_MAX) this.#halve();
    this.bars.push({ index, bounds: this.#times.bounds(), bytes: dataEnd - dataStart, entries: 1 });
  }

  override onPause({ bytesRead, bytesTotal }: ReadPosition): Promise<boolean> {
    this.#onProgress("Reading the log", bytesRead, bytesTotal);
    return Promise.resolve(true);
  }

  #halve(): void {
    this.#step *= 2;
    this.bars = this.bars.flatMap((bar, i) => {
      if (i % 2 === 1) return [];
      const next = this.bars[i + 1]!;
      return [{ ...bar, bytes: bar.bytes + next.bytes, entries: bar.entries + next.entries }];
    });
  }
}
