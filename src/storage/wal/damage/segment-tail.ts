/**
 * Reads the tail of a segment. In a healthy log the tail is empty or all zeros. Any other bytes are
 * kept, so that `torn-or-corrupt.ts` can examine them.
 */
import { ENTRIES_BYTES_MAX } from "../../../base/limits.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import { endWithoutZeros, firstNonZero } from "../format/frames.ts";
import type { SegmentStream } from "../reading/segment-stream.ts";

/**
 * At most this many bytes are kept. The limit is that high because the record that proves the
 * damage to be corruption (`records-after-damage.ts`) may come after an entry of the largest size.
 */
const TAIL_BYTES_MAX = ENTRIES_BYTES_MAX;

export interface SegmentTail {
  /** A copy of the tail, up to `TAIL_BYTES_MAX`. It is empty if the tail has only zeros. */
  readonly bytes: Uint8Array;
  /** The length of the tail without the zeros at its end. */
  readonly dirtyBytes: number;
}

/** A tail that is empty, or has only zeros. */
export const CLEAN_TAIL: SegmentTail = { bytes: new Uint8Array(0), dirtyBytes: 0 };

/** Reads from the stream's offset to the end of its file. */
export async function readTail(stream: SegmentStream, clock: Clock): Promise<SegmentTail> {
  stream.stopReadAhead();
  const tailOffset = stream.offset;
  let copy: Uint8Array | undefined;
  let dirtyBytes = 0;
  do {
    const { bytes, at, end } = stream;
    const bytesBefore = stream.offset - tailOffset;

    // The copy is allocated at the first byte that is not zero. A new buffer is full of zeros, so
    // the zeros that were skipped need no copying.
    if (copy === undefined && firstNonZero(bytes, at, end) < end) {
      copy = new Uint8Array(Math.min(stream.size - tailOffset, TAIL_BYTES_MAX));
    }
    if (copy !== undefined) {
      const freeBytes = copy.length - bytesBefore;
      if (freeBytes > 0) copy.set(bytes.subarray(at, Math.min(end, at + freeBytes)), bytesBefore);
      const dirtyEnd = endWithoutZeros(bytes, at, end);
      if (dirtyEnd > at) dirtyBytes = bytesBefore + dirtyEnd - at;
    }

    stream.at = end;
    await stream.skipZeros(clock);
  } while (await stream.more());
  return copy === undefined ? CLEAN_TAIL : { bytes: copy, dirtyBytes };
}
