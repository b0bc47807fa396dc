/**
 * Turns the frames of a backup into the WAL segments and the arrival times of an archive
 * (`archive/layout.ts`), so that the tools can read them like any other log. All entries are marked
 * as committed. Nothing is synced, because the files are temporary.
 */
import { utf8FromText } from "../../../base/binary/text.ts";
import type { Disk, DiskFile } from "../../../base/platform/disk.ts";
import { joinPath } from "../../../base/platform/paths.ts";
import type { Entry } from "../../../base/proto/raft.ts";
import { encodeWalMetadata } from "../../../base/proto/wal.ts";
import { mebibytes } from "../../../base/units.ts";
import { RecordEncoder } from "../../../storage/wal/format/encoder.ts";
import { segmentName } from "../../../storage/wal/segment-names.ts";
import { formatArrival } from "../../archive/arrival-times.ts";
import { TIMES_DIRECTORY, timesName, WAL_DIRECTORY } from "../../archive/layout.ts";
import type { FrameHeader } from "../format/records.ts";

/** Segments are smaller than a member's, because readers hold the times of one segment in memory. */
const SEGMENT_BYTES = mebibytes(16);
/** Records are collected up to this size before they are written. */
const WRITE_BYTES = mebibytes(1);

/** The segment that is being written. */
interface OpenSegment {
  readonly name: string;
  readonly file: DiskFile;
  writtenBytes: number;
  /** The lines of the segment's file with arrival times, which is written when the segment ends. */
  timesText: string;
}

/** Writes the files of one log. Call `begin`, then `append` for each frame, then `close`. */
export class LogFiles {
  readonly #disk: Disk;
  readonly #archive: string;
  readonly #metadata: Uint8Array;
  /** Holds the records that are not written yet, and the WAL's rolling CRC. */
  readonly #encoder = new RecordEncoder(0);
  #segment: OpenSegment | undefined;
  #lastSequence = 0;
  /** The last entry that was appended, or the entry before the log. */
  #lastIndex = 0;

  constructor(disk: Disk, archive: string, clusterId: bigint) {
    this.#disk = disk;
    this.#archive = archive;
    this.#metadata = encodeWalMetadata({ nodeId: 0n, clusterId });
  }

  /**
   * Creates the directories and the first segment.
   *
   * @param index the entry before the first entry of the log
   * @param at the time by which that entry had arrived, if it is known
   */
  async begin(index: number, at: number | undefined): Promise<void> {
    for (const directory of [WAL_DIRECTORY, TIMES_DIRECTORY]) {
      await this.#disk.makeFolder(joinPath(this.#archive, directory));
    }
    await this.#beginSegment(index + 1);
    this.#lastIndex = index;
    if (at !== undefined) {
      this.#segment!.timesText = formatArrival({ first: index, last: index, after: 0, before: at });
    }
  }

  /** Appends the entries of a frame, except for those that the log already has. */
  async append({ arrivals }: FrameHeader, frameEntries: readonly Entry[]): Promise<void> {
    const entries = frameEntries.filter(({ index }) => index > this.#lastIndex);
    const lastEntry = entries.at(-1);
    if (lastEntry === undefined) return;

    const firstIndex = entries[0]!.index;
    const followsGap = firstIndex > this.#lastIndex + 1;
    const isSegmentFull = this.#segment!.writtenBytes >= SEGMENT_BYTES;
    if (followsGap || isSegmentFull) await this.#beginSegment(firstIndex);

    for (const entry of entries) this.#encoder.entry(entry);
    this.#encoder.state({ term: lastEntry.term, vote: 0n, commit: lastEntry.index });
    this.#lastIndex = lastEntry.index;
    this.#addArrivals(arrivals, firstIndex);

    if (this.#encoder.length >= WRITE_BYTES) await this.#flush();
  }

  /** Completes the open segment, and writes its arrival times. Call it after an error, too. */
  async close(): Promise<void> {
    const segment = this.#segment;
    if (segment === undefined) return;
    try {
      await this.#flush();
    } finally {
      this.#segment = undefined;
      await segment.file.close();
    }

    if (segment.timesText === "") return;
    const timesPath = joinPath(this.#archive, TIMES_DIRECTORY, timesName(segment));
    const timesFile = await this.#disk.open(timesPath, "create");
    try {
      await timesFile.write([utf8FromText(segment.timesText)], 0);
    } finally {
      await timesFile.close();
    }
  }

  /** Adds a line for each of a frame's arrivals that has entries from `firstIndex` on. */
  #addArrivals(arrivals: FrameHeader["arrivals"], firstIndex: number): void {
    let first = firstIndex;
    for (const [last, before, withinMs] of arrivals) {
      if (last < first) continue;
      const after = Math.max(0, before - withinMs);
      this.#segment!.timesText += formatArrival({ first, last, after, before });
      first = last + 1;
    }
  }

  async #beginSegment(firstIndex: number): Promise<void> {
    await this.close();
    this.#lastSequence++;
    const name = segmentName(this.#lastSequence, firstIndex);
    const file = await this.#disk.open(joinPath(this.#archive, WAL_DIRECTORY, name), "create");
    this.#segment = { name, file, writtenBytes: 0, timesText: "" };
    this.#encoder.crcRecord();
    this.#encoder.metadata(this.#metadata);
  }

  async #flush(): Promise<void> {
    const segment = this.#segment!;
    await segment.file.write([this.#encoder.view()], segment.writtenBytes);
    segment.writtenBytes += this.#encoder.length;
    this.#encoder.reset();
  }
}
