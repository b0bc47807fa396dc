/**
 * Finds the last entry of a log that was written up to a given time. Commands such as `walnut undo`
 * need it when the user gives a time instead of an index.
 */
import { EntryParts } from "../../../base/proto/entry-parts.ts";
import { EntryType } from "../../../base/proto/raft.ts";
import {
  IgnoringReceiver,
  LogReader,
  type ReadPosition,
} from "../../../storage/wal/follow/log-reader.ts";
import type { SegmentName } from "../../../storage/wal/segment-names.ts";
import type { EntryFields } from "../../../storage/wal/format/entry-fields.ts";
import { EntryTimes } from "./entry-times.ts";
import { FileDates, type ReadFileTimes } from "./file-dates.ts";
import type { ReadDependencies } from "../../../storage/wal/reading/reader.ts";

/**
 * The wanted entry is one of the entries from `low` to `high`. Both are equal if the times are
 * exact, as in Walnut's logs. An index of 0 stands for no entry.
 */
export interface IndexAtTime {
  readonly low: number;
  readonly high: number;
  /**
   * Set if `low` and `high` differ. The entries after `low` were written after this time, in
   * milliseconds since 1970. It is 0 if no such time is known.
   */
  readonly uncertainSince?: number;
}

/**
 * @param ms the time, in milliseconds since 1970
 * @throws WalError `WAL_NOT_FOUND`
 */
export async function indexAtTime(
  dependencies: ReadDependencies & { readonly timesOf: ReadFileTimes },
  walDir: string,
  ms: number,
  onProgress: (bytesRead: number, bytesTotal: number) => void = () => undefined,
): Promise<IndexAtTime> {
  const files = await FileDates.read(dependencies.disk, walDir, dependencies.timesOf);
  const fromIndex = files.firstIndexSince(ms);
  const times = await EntryTimes.read(dependencies, walDir, files, fromIndex);
  const search = new TimeSearch(times, ms, onProgress);
  await new LogReader(dependencies, walDir, search).read({ fromIndex });

  // Some entries may precede the first entry that was read. If their segments were skipped, they
  // are certainly old enough. If they were purged, their times are not known.
  const lastUnreadIndex = Math.max(0, search.firstIndex - 1);
  const hasSkippedSegments = fromIndex > files.firstIndex;
  const low = Math.max(search.low, hasSkippedSegments ? lastUnreadIndex : 0);
  const high = Math.max(search.high, lastUnreadIndex);
  return low === high ? { low, high } : { low, high, uncertainSince: search.uncertainSince ?? 0 };
}

/** Dates each request of a log, and compares its bounds with the wanted time. */
class TimeSearch extends IgnoringReceiver {
  /** The first entry that was read, or 0 if none was read yet. */
  firstIndex = 0;
  /** The last request that was certainly made by the wanted time, and the last that may have been. */
  low = 0;
  high = 0;
  /** The lower bound of the time of the first request after `low`. */
  uncertainSince: number | undefined;

  readonly #times: EntryTimes;
  readonly #wantedMs: number;
  readonly #onProgress: (bytesRead: number, bytesTotal: number) => void;
  readonly #parts = new EntryParts();

  constructor(
    times: EntryTimes,
    ms: number,
    onProgress: (bytesRead: number, bytesTotal: number) => void,
  ) {
    super();
    this.#times = times;
    this.#wantedMs = ms;
    this.#onProgress = onProgress;
  }

  beforeSegment(segment: SegmentName): Promise<void> {
    return this.#times.beforeSegment(segment);
  }

  override onSegment({ sequence }: SegmentName): void {
    this.#times.onSegment(sequence);
  }

  override onSnapshot(index: number): void {
    this.#times.onSnapshot(index);
  }

  override onEntry({ type, index, dataStart, dataEnd }: EntryFields, bytes: Uint8Array): void {
    if (this.firstIndex === 0) this.firstIndex = index;
    if (type !== EntryType.normal || !this.#parts.read(bytes, dataStart, dataEnd)) return;
    this.#times.onEntry(this.#parts, bytes, index);
    // The member is -1 for an entry without a request ID, such as a new leader's empty entry.
    if (this.#times.member < 0) return;

    const { after, before } = this.#times.bounds();
    if (after <= this.#wantedMs) this.high = index;
    if (before <= this.#wantedMs) {
      this.low = index;
      this.uncertainSince = undefined;
    } else {
      this.uncertainSince ??= after;
    }
  }

  override onPause({ bytesRead, bytesTotal }: ReadPosition): Promise<boolean> {
    this.#onProgress(bytesRead, bytesTotal);
    return Promise.resolve(true);
  }
}
