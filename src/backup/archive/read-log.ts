/**
 * Reads the log of an archive from beginning to end, and finds where it is interrupted or damaged.
 *
 * Unlike a member's WAL, an archived log can have gaps: a segment was not copied, or the member has
 * received a snapshot from its leader in place of entries. So the result is a list of parts.
 */
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import {
  SegmentFollower,
  type FollowedRecords,
} from "../../storage/wal/follow/segment-follower.ts";
import type { LogDamage } from "../../storage/wal/history/salvage-history.ts";
import { listSegments } from "../../storage/wal/segment-files.ts";
import type { SegmentName } from "../../storage/wal/segment-names.ts";
import { WAL_DIRECTORY } from "./layout.ts";

/** The consecutive entries `first` to `last`. In a part without entries, `last` is `first - 1`. */
export interface LogPart {
  readonly first: number;
  readonly last: number;
  /** The number of segments that end in this part. */
  readonly segments: number;
  /** The size of the part's records. */
  readonly bytes: number;
}

/** The offset in a segment from which its bytes cannot be read. */
export type DamagePosition = Pick<LogDamage, "segment" | "offset">;

export interface ArchivedLog {
  /** The parts, oldest first. Between two parts, entries are missing. */
  readonly parts: readonly LogPart[];
  readonly damage: readonly DamagePosition[];
}

/**
 * Reads all segments of an archive. Without segments, the result has no parts.
 *
 * @param onProgress counts segments
 */
export async function readArchivedLog(
  disk: Disk,
  archive: string,
  onProgress: (done: number, total: number) => void = () => undefined,
): Promise<ArchivedLog> {
  const walDirectory = joinPath(archive, WAL_DIRECTORY);
  const segments = await listSegments(disk, walDirectory);
  const reader = new PartsReader();
  for (const [position, segment] of segments.entries()) {
    onProgress(position, segments.length);
    const file = await disk.open(joinPath(walDirectory, segment.name), "read");
    try {
      await reader.readSegment(file, segment, position === segments.length - 1);
    } finally {
      await file.close();
    }
  }
  onProgress(segments.length, segments.length);
  return { parts: reader.parts, damage: reader.damage };
}

type GrowingPart = { -readonly [Field in keyof LogPart]: LogPart[Field] };

/** Collects the parts and the damage of a log, from its segments in order. */
class PartsReader implements ArchivedLog {
  /** Only the last part still grows. */
  readonly parts: GrowingPart[] = [];
  readonly damage: DamagePosition[] = [];
  /** The last segment that had records, and the WAL's rolling CRC at its end. */
  #previousSegment: { readonly sequence: number; readonly crc: number | undefined } | undefined;

  async readSegment(file: DiskFile, segment: SegmentName, isNewest: boolean): Promise<void> {
    const follower = new SegmentFollower(file, segment);
    const firstIndex = follower.lastIndex + 1;
    let records = await follower.next();
    if (records === undefined) {
      this.damage.push({ segment: segment.name, offset: follower.position.offset });
      return;
    }

    // A segment continues the current part if both its number and its first CRC follow.
    const previous = this.#previousSegment;
    const continuesPart =
      previous?.sequence === segment.sequence - 1 && previous.crc === follower.position.headCrc;
    if (!continuesPart) this.#beginPart(firstIndex);

    while (records !== undefined) {
      this.#addRecords(records);
      records = await follower.next();
    }

    // At the end of the newest segment, an interrupted write is not damage.
    if (!isNewest && (await follower.hasBytesAfter())) {
      this.damage.push({ segment: segment.name, offset: follower.position.offset });
    }

    const part = this.parts.at(-1)!;
    part.segments++;
    part.last = follower.lastIndex;
    this.#previousSegment = { sequence: segment.sequence, crc: follower.position.crc };
  }

  #addRecords({ bytes, missing }: FollowedRecords): void {
    const part = this.parts.at(-1)!;
    part.bytes += bytes.length;
    if (missing === undefined) return;

    // If no entry precedes the missing range, the log simply begins after a snapshot.
    const isAtLogStart = missing.low === 1 && this.parts.length === 1;
    if (isAtLogStart) {
      part.first = missing.high;
    } else {
      part.last = missing.low - 1;
      this.#beginPart(missing.high);
    }
  }

  #beginPart(first: number): void {
    this.parts.push({ first, last: first - 1, segments: 0, bytes: 0 });
  }
}
