/** Finds the entry of a log that belongs to a time. */
import { EntryParts } from "../../base/proto/entry-parts.ts";
import { EntryType } from "../../base/proto/raft.ts";
import {
  IgnoringReceiver,
  LogReader,
  type ReadPosition,
} from "../../storage/wal/follow/log-reader.ts";
import type { SegmentName } from "../../storage/wal/segment-names.ts";
import type { EntryFields } from "../../storage/wal/format/entry-fields.ts";
import { EntryTimes } from "./entry-times.ts";
import { FileDates } from "./file-dates.ts";
import type { TouchingDependencies } from "./touching-entries.ts";

/**
 * The last entry up to a time is one of `low` to `high`. Both are equal if it is known exactly, as
 * in a log of Walnut; 0 if there is none.
 */
export interface IndexAtTime {
  readonly low: number;
  readonly high: number;
  /**
   * If they differ: the entries after `low` were written after this time, in milliseconds since
   * 1970; 0 if that is not known.
   */
  readonly uncertainSince?: number;
}

/**
 * @param ms milliseconds since 1970
 * @throws WalError `WAL_NOT_FOUND`
 */
export async function indexAtTime(
  d: Pick<TouchingDependencies, "disk" | "clock" | "timesOf">,
  walDir: string,
  ms: number,
  onProgress: (bytesRead: number, bytesTotal: number) => void = () => undefined,
): Promise<IndexAtTime> {
  const files = await FileDates.read(d.disk, walDir, d.timesOf);
  const fromIndex = files.firstIndexSince(ms);
  const search = new Search(await EntryTimes.read(d, walDir, files, fromIndex), ms, onProgress);
  await new LogReader(d, walDir, search).read({ fromIndex });
  // Segments that were not read are older than the time. What came before the first segment may be.
  const before = Math.max(0, search.first - 1);
  const low = Math.max(search.low, fromIndex > files.firstIndex ? before : 0);
  const high = Math.max(search.high, before);
  return low === high ? { low, high } : { low, high, uncertainSince: search.uncertainSince ?? 0 };
}

class Search extends IgnoringReceiver {
  first = 0;
  low = 0;
  high = 0;
  /** The lower bound of the first entry after `low`. */
  uncertainSince: number | undefined;
  readonly #times: EntryTimes;
  readonly #ms: number;
  readonly #onProgress: (bytesRead: number, bytesTotal: number) => void;
  readonly #parts = new EntryParts();

  constructor(
    times: EntryTimes,
    ms: number,
    onProgress: (bytesRead: number, bytesTotal: number) => void,
  ) {
    super();
    this.#times = times;
    this.#ms = ms;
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
    if (this.first === 0) this.first = index;
    if (type !== EntryType.normal || !this.#parts.read(bytes, dataStart, dataEnd)) return;
    this.#times.onEntry(this.#parts, bytes, index);
    if (this.#times.member < 0) return;
    const { after, before } = this.#times.bounds();
    if (before <= this.#ms) this.low = index;
    if (after <= this.#ms) this.high = index;
    this.uncertainSince = before <= this.#ms ? undefined : (this.uncertainSince ?? after);
  }

  override onPause({ bytesRead, bytesTotal }: ReadPosition): Promise<boolean> {
    this.#onProgress(bytesRead, bytesTotal);
    return Promise.resolve(true);
  }
}
