/**
 * Dates the entries of a log while it is read: Walnut's by their request IDs, etcd's by bounds from
 * the IDs, the files, the times that an archive has noted, the times in Kubernetes' objects, and
 * the moment at which a followed entry appeared.
 */
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { EntryParts } from "../../base/proto/entry-parts.ts";
import { EntryType } from "../../base/proto/raft.ts";
import { IgnoringReceiver, LogReader } from "../../storage/wal/follow/log-reader.ts";
import type { SegmentName } from "../../storage/wal/segment-names.ts";
import type { EntryFields } from "../../storage/wal/format/entry-fields.ts";
import { Arrivals } from "./arrivals.ts";
import type { FileDates } from "./file-dates.ts";
import type { ObjectTimes } from "./kubernetes/object-times.ts";
import { StampReader } from "./kubernetes/read-stamps.ts";
import { sourceOf, type LogSource } from "./log-source.ts";
import { RequestTimes } from "./request-times.ts";
import type { TimeBounds } from "./time-text.ts";

/** Chunks of a log from which the kind of its first IDs is determined. */
const SAMPLE_CHUNKS = 4;
/** Between the clocks of members and of the machine that wrote the files. */
const CLOCK_DIFFERENCE_MS = 60_000;
/** Bounds that are closer are shown as one time: that of a followed log. */
const EXACT_MS = 1000;

interface Dependencies {
  readonly disk: Disk;
  readonly clock: Clock;
}

/** Call the methods in the order of the log. */
export class EntryTimes {
  /** The 16 bits of the member that received the last entry's request; -1 if it has none. */
  member = -1;
  /** Whether entries have the time of their request: some of those at the beginning do. */
  readonly areExact: boolean;
  readonly #clock: Clock;
  readonly #files: FileDates;
  readonly #requests: RequestTimes;
  readonly #arrivalsOf: LogSource["arrivalsOf"];
  #arrivals: Arrivals | undefined;
  readonly #stamps: StampReader;
  #objects: ObjectTimes | undefined;
  /** Later entries of the segment were appended after the time of its file was read. */
  #datedTo = Infinity;
  #segment = 0;
  #index = 0;
  /** Everything from here on was written after this time. */
  #since = 0;
  #isExact = false;
  #exact = 0;
  /** While a log is followed: the times of the last two looks at it. */
  #looks: readonly [number, number] | undefined;

  private constructor(d: Dependencies, files: FileDates, sample: RequestTimes, source: LogSource) {
    const { clock } = d;
    this.#stamps = new StampReader(d, source.walDir);
    this.#arrivalsOf = source.arrivalsOf;
    this.#clock = clock;
    this.#files = files;
    this.#requests = new RequestTimes(clock.wallNow());
    this.#requests.assume(sample.sources());
    this.areExact = sample.hasClock;
  }

  /** @param fromIndex the entry from which on the log will be read */
  static async read(
    d: Dependencies,
    log: string | LogSource,
    files: FileDates,
    fromIndex: number,
  ): Promise<EntryTimes> {
    const sample = new Sample(d.clock.wallNow());
    const source = sourceOf(log);
    await new LogReader(d, source.walDir, sample).read({ fromIndex });
    return new EntryTimes(d, files, sample.times, source);
  }

  /** All later entries were written after this time; 0 if nothing is known. */
  get since(): number {
    return Math.max(this.#since, this.#isExact ? 0 : this.bounds().after);
  }

  /**
   * Reads the times that an archive and the objects have for a segment. Those of all segments
   * together can be too many for the memory.
   */
  async beforeSegment(segment: SegmentName): Promise<void> {
    if (this.#arrivalsOf !== undefined) {
      this.#arrivals = new Arrivals(await this.#arrivalsOf(segment));
    }
    if (this.#looks !== undefined) return; // the looks at a followed log are more exact
    const { times, lastIndex } = await this.#stamps.read(segment, this.#requests.copy());
    await this.#files.refresh(segment);
    this.#datedTo = lastIndex ?? Infinity;
    const isWrong =
      lastIndex !== undefined &&
      times.isAhead(lastIndex, this.#files.until(segment.sequence, lastIndex));
    this.#objects = isWrong ? undefined : times;
  }

  onSegment(sequence: number): void {
    this.#segment = sequence;
    // An archiver can copy a segment long after the next one was begun.
    if (this.#arrivalsOf !== undefined) return;
    this.#since = Math.max(this.#since, this.#files.segmentSince(sequence));
  }

  onSnapshot(index: number): void {
    this.#since = Math.max(this.#since, this.#files.sinceSnapshot(index));
  }

  /** The end of a followed log was reached. */
  onWait(): void {
    const now = this.#clock.wallNow();
    this.#looks = [this.#looks?.[1] ?? now, now];
  }

  /** Dates an entry. @param parts its parts, which are in `bytes` */
  onEntry(parts: EntryParts, bytes: Uint8Array, index: number): void {
    const requests = this.#requests;
    requests.read(parts, bytes);
    this.#index = index;
    this.member = requests.member;
    // After a clock was ahead, IDs can stay ahead for long. An entry is never later than its
    // arrival in an archive.
    const latest = (this.#arrivals?.of(index)?.before ?? Infinity) + CLOCK_DIFFERENCE_MS;
    if (this.#since > latest) this.#since = 0;
    // An ID that is much older than what precedes it in the log is not that of the request,
    // whatever its source seemed to be.
    const isCurrent = requests.ms + CLOCK_DIFFERENCE_MS >= this.#since;
    this.#isExact =
      requests.member >= 0 && requests.source === "clock" && isCurrent && requests.ms <= latest;
    if (requests.member < 0 || requests.ms > latest) return;
    this.#exact = requests.ms;
    if (requests.ms > this.#since) this.#since = requests.ms;
  }

  /** When the last entry's request was made. */
  bounds(): TimeBounds {
    if (this.#isExact) return { after: this.#exact, before: this.#exact };
    if (this.#looks !== undefined) {
      const now = this.#clock.wallNow();
      return now - this.#looks[0] < EXACT_MS
        ? { after: now, before: now }
        : { after: this.#looks[0], before: now };
    }
    const arrival = this.#arrivals?.of(this.#index);
    const after = Math.max(this.#since, arrival?.after ?? 0);
    const until =
      this.#index > this.#datedTo
        ? this.#clock.wallNow()
        : this.#files.until(this.#segment, this.#index);
    const before = arrival?.before ?? until;
    // Clocks differ between members, and the times of files can be anything.
    const certain = before < after ? { after: before, before: after } : { after, before };
    return this.#objects?.narrow(this.#index, certain) ?? certain;
  }
}

/** Reads the beginning of a log. */
class Sample extends IgnoringReceiver {
  readonly times: RequestTimes;
  readonly #parts = new EntryParts();
  #chunks = 0;

  constructor(now: number) {
    super();
    this.times = new RequestTimes(now);
  }

  override onEntry({ type, dataStart, dataEnd }: EntryFields, bytes: Uint8Array): void {
    if (type !== EntryType.normal || !this.#parts.read(bytes, dataStart, dataEnd)) return;
    this.times.read(this.#parts, bytes);
  }

  override onPause(): Promise<boolean> {
    return Promise.resolve(++this.#chunks < SAMPLE_CHUNKS);
  }
}
