/**
 * Decides how far a database file grows when it needs more pages. The rule is bbolt's, so that both
 * programs give a file the same size. That rule depends on the size of bbolt's memory map, which
 * Walnut computes although it maps nothing.
 */
import { gibibytes, mebibytes } from "../../../base/units.ts";

/** The smallest size that bbolt maps. */
const MAP_BYTES_MIN = 32_768;
/** The map doubles up to this size, and then grows by this much at a time. */
const MAP_STEP_BYTES = gibibytes(1);
/** bbolt's `AllocSize`. A file whose map is larger than this gets this much more than it needs. */
const ALLOCATION_BYTES = mebibytes(16);

/**
 * Returns the size that bbolt's `DB.mmapSize` maps for a file: a power of two up to 1 GiB, and then
 * whole GiB.
 */
export function mapBytes(fileBytes: number): number {
  if (fileBytes > MAP_STEP_BYTES) return Math.ceil(fileBytes / MAP_STEP_BYTES) * MAP_STEP_BYTES;
  let mappedBytes = MAP_BYTES_MIN;
  while (mappedBytes < fileBytes) mappedBytes *= 2;
  return mappedBytes;
}

/**
 * Returns the size to which bbolt's `DB.grow` extends a file that must hold `neededBytes`. That is
 * `fileBytes` if the file is large enough.
 */
export function grownBytes(fileBytes: number, neededBytes: number, mappedBytes: number): number {
  if (neededBytes <= fileBytes) return fileBytes;
  return mappedBytes <= ALLOCATION_BYTES ? mappedBytes : neededBytes + ALLOCATION_BYTES;
}
