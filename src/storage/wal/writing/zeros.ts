/**
 * Preallocates the unused part of a WAL segment with zeros.
 *
 * The zeros serve two purposes. A write of records that overwrites them does not change the size of
 * the file, so its sync is cheaper. And a sector that did not reach the disk before a crash still
 * reads as zeros, by which the reader recognizes a torn write.
 */
import type { DiskFile } from "../../../base/platform/disk.ts";
import { kibibytes, mebibytes } from "../../../base/units.ts";

/** Zeros are written in pieces of this size. */
export const ZERO_PIECE_BYTES = kibibytes(256);

const ZEROS = new Uint8Array(ZERO_PIECE_BYTES);

/**
 * `writeZeros` syncs whenever it has written this many bytes. Otherwise a sync by anybody who
 * shares the disk would wait for a whole segment of zeros.
 */
const UNSYNCED_BYTES_MAX = mebibytes(4);

/**
 * This many zeros stay after the last record while the rest of the file is truncated. The reader
 * reports a last segment without any zeros as damaged, and a crash must not leave such a file.
 */
const KEPT_ZERO_BYTES = kibibytes(4);

/** Returns one piece of zeros, or only `bytesMax` zeros if that is less. */
export function zeroPiece(bytesMax: number): Uint8Array {
  return ZEROS.subarray(0, Math.min(ZERO_PIECE_BYTES, bytesMax));
}

/**
 * Makes a file `to` bytes long, with zeros from the offset `from` on (etcd's `ZeroToEnd` and
 * `Preallocate`). The space is allocated where the file system supports that, and otherwise the
 * zeros are written. The caller must sync the file.
 */
export async function writeZeros(file: DiskFile, from: number, to: number): Promise<void> {
  // Overwrite the first bytes, and discard whatever follows them.
  const keptEnd = Math.min(from + KEPT_ZERO_BYTES, to);
  if (keptEnd > from) await file.write([zeroPiece(keptEnd - from)], from);
  await file.truncate(Math.max(from, keptEnd));

  const isAllocated = (await file.allocate?.(to)) === true;
  if (isAllocated) return;

  let unsyncedBytes = 0;
  for (let offset = keptEnd; offset < to; offset += ZERO_PIECE_BYTES) {
    if (unsyncedBytes >= UNSYNCED_BYTES_MAX) {
      await file.datasync();
      unsyncedBytes = 0;
    }
    await file.write([zeroPiece(to - offset)], offset);
    unsyncedBytes += ZERO_PIECE_BYTES;
  }
}
