/**
 * Dates the entries of a log while the log is read, for `walnut log`, `walnut history` and `walnut
 * open`.
 *
 * An entry has no timestamp. Walnut puts the time of each request into its ID, so Walnut's entries
 * have exact times. etcd's entries get only bounds, from these sources:
 *
 * - The request ID has the start time of the etcd process (`request-times.ts`).
 * - The segments and the `.snap` files have modification times (`file-dates.ts`).
 * - An archive, which is a copy of the log, records when the entries arrived (`../arrivals.ts`).
 * - Kubernetes writes times into its objects (`object-times.ts`).
 * - If the log is followed while it grows, an entry has appeared between two polls.
 */
import type { Clock } from "../../../base/platform/clock.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import { EntryParts } from "../../../base/proto/entry-parts.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import { IgnoringReceiver, LogReader } from "../../../storage/wal/follow/log-reader.ts";
import type { EntryFields } from "../../../storage/wal/format/entry-fields.ts";
import type { SegmentName } from "../../../storage/wal/segment-names.ts";
import { Arrivals } from "../arrivals.ts";
import type { FileDates } from "./file-dates.ts";
import type { ObjectTimes } from "./object-times.ts";
import { StampReader } from "./read-stamps.ts";
import { sourceOf, type LogSource } from "../log-source.ts";
import { RequestTimes } from "./request-times.ts";
import type { TimeBounds } from "../time-text.ts";

/** The tolerated difference between the clocks of the members and of the machine with the files. */
export const CLOCK_DIFFERENCE_MS = 60_000;

/**
 * This many chunks of a log are read in advance, to see whether its first IDs have exact times. A
 * chunk is what `LogReader` reads between two calls of `onPause`.
 */
const SAMPLE_CHUNKS = 4;

/** In a followed log, bounds that are closer together than this are shown as one time. */
const EXACT_MS = 1000;

interface EntryTimesDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
}

/**
 * The caller passes in the records in the order of the log. After `onEntry`, `member` and `bounds`
 * describe that entry. All times are in milliseconds since 1970.
 */
export class EntryTimes {
  /**
   * The lowest 16 bits of the ID of the member that received the current request, or -1 if the
   * entry has no request ID.
   */
  member = -1;
  /** Whether some entries near the start of the reading have exact times. */
  readonly areExact: boolean;

  readonly #clock: Clock;
  readonly #files: FileDates;
  readonly #requestTimes: RequestTimes;
  readonly #stampReader: StampReader;
  readonly #arrivalsOf: LogSource["arrivalsOf"];

  // These fields describe the current segment.
  #segmentSequence = 0;
  /** When the entries arrived in the archive. It is undefined if the source has no such times. */
  #arrivals: Arrivals | undefined;
  /** The bounds from the Kubernetes objects. It is undefined if their clock cannot be trusted. */
  #objectTimes: ObjectTimes | undefined;
  /** Entries after this index may have been appended after the file's time was read. */
  #lastDatedIndex = Infinity;

  // These fields describe the current entry.
  #index = 0;
  /** Whether `#requestMs` is the time of the request, and not only a lower bound. */
  #isExact = false;
  #requestMs = 0;

  /**
   * The current entry and all later entries were written after this time. It is 0 if no such time
   * is known.
   */
  #sinceMs = 0;
  /** The times of the last two polls of a followed log. It is undefined before the first wait. */
  #polls: { readonly previousMs: number; readonly latestMs: number } | undefined;

  private constructor(
    dependencies: EntryTimesDependencies,
    files: FileDates,
    sample: RequestTimes,
    source: LogSource,
  ) {
    this.areExact = sample.hasClock;
    this.#clock = dependencies.clock;
    this.#files = files;
    this.#requestTimes = new RequestTimes(dependencies.clock.wallNow());
    this.#requestTimes.assume(sample.sources());
    this.#stampReader = new StampReader(dependencies, source.walDir);
    this.#arrivalsOf = source.arrivalsOf;
  }

  /**
   * Samples the first request IDs, and returns an object that is ready for the log's records.
   *
   * @param fromIndex the entry at which the caller will begin to read
   */
  static async read(
    dependencies: EntryTimesDependencies,
    log: string | LogSource,
    files: FileDates,
    fromIndex: number,
  ): Promise<EntryTimes> {
    const sampler = new RequestIdSampler(dependencies.clock.wallNow());
    const source = sourceOf(log);
    await new LogReader(dependencies, source.walDir, sampler).read({ fromIndex });
    return new EntryTimes(dependencies, files, sampler.times, source);
  }

  /** A time after which all later entries were written, or 0 if none is known. */
  get since(): number {
    return this.#isExact ? this.#sinceMs : Math.max(this.#sinceMs, this.bounds().after);
  }

  /**
   * Loads the times that an archive and the Kubernetes objects have for a segment. They are loaded
   * for one segment at a time, because the times of a whole log may not fit into memory.
   */
  async beforeSegment(segment: SegmentName): Promise<void> {
    if (this.#arrivalsOf !== undefined) {
      this.#arrivals = new Arrivals(await this.#arrivalsOf(segment));
    }

    // The polls of a followed log give more exact times than the Kubernetes objects.
    if (this.#polls !== undefined) return;

    // Walnut's entries have exact times, so a segment of theirs need not be read twice.
    if (this.#requestTimes.hasOnlyClocks) {
      await this.#files.refresh(segment);
      this.#lastDatedIndex = Infinity;
      this.#objectTimes = undefined;
      return;
    }

    const { times, lastIndex } = await this.#stampReader.read(segment, this.#requestTimes.copy());
    await this.#files.refresh(segment);
    this.#lastDatedIndex = lastIndex ?? Infinity;

    // Objects that seem much newer than their own file come from a wrong clock.
    const isClockWrong =
      lastIndex !== undefined &&
      times.isAhead(lastIndex, this.#files.until(segment.sequence, lastIndex));
    this.#objectTimes = isClockWrong ? undefined : times;
  }

  onSegment(sequence: number): void {
    this.#segmentSequence = sequence;

    // The files of an archive give no lower bound, because an archiver can copy a segment long
    // after the next segment was begun.
    if (this.#arrivalsOf !== undefined) return;
    this.#sinceMs = Math.max(this.#sinceMs, this.#files.segmentSince(sequence));
  }

  onSnapshot(index: number): void {
    this.#sinceMs = Math.max(this.#sinceMs, this.#files.sinceSnapshot(index));
  }

  /** Call it whenever the end of a followed log is reached. */
  onWait(): void {
    const now = this.#clock.wallNow();
    this.#polls = { previousMs: this.#polls?.latestMs ?? now, latestMs: now };
  }

  /**
   * Makes an entry the current entry.
   *
   * @param parts the fields of the entry's request, which are offsets into `bytes`
   */
  onEntry(parts: EntryParts, bytes: Uint8Array, index: number): void {
    const request = this.#requestTimes;
    request.read(parts, bytes);
    this.#index = index;
    this.member = request.member;

    // After a clock was ahead, the IDs can stay ahead for a long time. But an entry is never later
    // than its arrival in an archive, so later times are discarded.
    const latestMs = (this.#arrivals?.of(index)?.before ?? Infinity) + CLOCK_DIFFERENCE_MS;
    if (this.#sinceMs > latestMs) this.#sinceMs = 0;
    if (request.member < 0 || request.ms > latestMs) {
      this.#isExact = false;
      return;
    }

    // If an ID is much older than the records before it, it does not have the time of its request,
    // even if it seemed to come from Walnut, for which `source` is `clock` (`request-times.ts`).
    const isCurrent = request.ms + CLOCK_DIFFERENCE_MS >= this.#sinceMs;
    this.#isExact = request.source === "clock" && isCurrent;
    this.#requestMs = request.ms;
    if (request.ms > this.#sinceMs) this.#sinceMs = request.ms;
  }

  /** Returns when the current entry's request was made. */
  bounds(): TimeBounds {
    if (this.#isExact) return { after: this.#requestMs, before: this.#requestMs };

    if (this.#polls !== undefined) {
      // The log is being followed, so the entry has appeared since the poll before the latest.
      const now = this.#clock.wallNow();
      const { previousMs } = this.#polls;
      return { after: now - previousMs < EXACT_MS ? now : previousMs, before: now };
    }

    const arrival = this.#arrivals?.of(this.#index);
    const after = Math.max(this.#sinceMs, arrival?.after ?? 0);
    const writtenByMs =
      this.#index > this.#lastDatedIndex
        ? this.#clock.wallNow()
        : this.#files.until(this.#segmentSequence, this.#index);
    const before = arrival?.before ?? writtenByMs;

    // The bounds can cross, since the members' clocks differ, and files can have any time.
    const bounds = before < after ? { after: before, before: after } : { after, before };
    return this.#objectTimes?.narrow(this.#index, bounds) ?? bounds;
  }
}

/** Passes the request IDs of the first few chunks of a log to `times`. */
class RequestIdSampler extends IgnoringReceiver {
  readonly times: RequestTimes;
  readonly #parts = new EntryParts();
  #chunkCount = 0;

  constructor(now: number) {
    super();
    this.times = new RequestTimes(now);
  }

  override onEntry({ type, dataStart, dataEnd }: EntryFields, bytes: Uint8Array): void {
    if (type !== EntryType.normal || !this.#parts.read(bytes, dataStart, dataEnd)) return;
    this.times.read(this.#parts, bytes);
  }

  override onPause(): Promise<boolean> {
    this.#chunkCount++;
    return Promise.resolve(this.#chunkCount < SAMPLE_CHUNKS);
  }
}
