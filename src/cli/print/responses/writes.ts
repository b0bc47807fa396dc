/**
 * Joins the parts of an output into writes of a moderate size. A system call for each line would be
 * slow, and the whole output may be too long for one string.
 */
import { kibibytes } from "../../../base/units.ts";

/** The first buffer is small, because most outputs are short, such as the events of a watch. */
const FIRST_WRITE_BYTES = kibibytes(2);
const WRITE_BYTES = kibibytes(64);
/** One UTF-16 code unit of a string takes at most this many bytes in UTF-8. */
const CODE_UNIT_BYTES_MAX = 3;

/** A piece of output. A string is written as UTF-8. */
export type OutputPart = string | Uint8Array;

export const LINE_END = Uint8Array.of(0x0a);

/**
 * Yields the bytes for each write. A part is never split between two writes, so a character is not
 * split either. The yielded bytes stay valid, because no buffer is reused.
 */
export function* joinIntoWrites(parts: Iterable<OutputPart>): Generator<Uint8Array> {
  let buffer = Buffer.alloc(0);
  let usedBytes = 0;
  for (const part of parts) {
    const partBytesMax = typeof part === "string" ? CODE_UNIT_BYTES_MAX * part.length : part.length;
    if (usedBytes + partBytesMax > buffer.length) {
      if (usedBytes > 0) yield buffer.subarray(0, usedBytes);
      const usualBytes = buffer.length === 0 ? FIRST_WRITE_BYTES : WRITE_BYTES;
      buffer = Buffer.allocUnsafe(Math.max(partBytesMax, usualBytes));
      usedBytes = 0;
    }

    if (typeof part === "string") {
      usedBytes += buffer.write(part, usedBytes);
    } else {
      buffer.set(part, usedBytes);
      usedBytes += part.length;
    }
  }
  if (usedBytes > 0) yield buffer.subarray(0, usedBytes);
}
