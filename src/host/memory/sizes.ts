/**
 * Divides a memory limit among the parts of a server (docs/reference/settings.md#memory).
 *
 * The program itself needs a fixed amount. The caches and the work in progress get fixed shares of
 * the rest. What they leave is for the key index, for connections and for garbage.
 */
import { SNAPSHOT_BYTES } from "../../base/limits.ts";
import { mebibytes } from "../../base/units.ts";
import { CACHE_BYTES_DEFAULT } from "../../storage/bolt/database.ts";

/** The smallest limit under which a server works well. */
export const LIMIT_BYTES_MIN = mebibytes(512);

/** The memory of Node, of Walnut's code and of the young generation of the heap. */
const PROGRAM_BYTES = mebibytes(192);

/** The smallest share of any part. Smaller caches would save little, and make a member slow. */
const SHARE_BYTES_MIN = mebibytes(8);

/** A suggested limit is a multiple of this size. */
const SUGGESTION_STEP_BYTES = mebibytes(256);

/** The sizes and thresholds that follow from one limit. */
export interface MemorySizes {
  /** The values for the member's options of the same names. */
  readonly member: {
    readonly cacheBytes: number;
    readonly keptEntryBytes: number;
    readonly snapshotBytes: number;
    readonly workBytes: number;
  };
  /** From this much resident memory on, garbage is collected, whatever V8 would do. */
  readonly collectBytes: number;
  /** From this much resident memory on, the log warns, and even a slow collection is accepted. */
  readonly warnBytes: number;
}

/** Returns the sizes for a limit. The cache and the snapshot size never exceed their defaults. */
export function sizesFor(limitBytes: number): MemorySizes {
  const shareBytes = (share: number): number =>
    Math.max(SHARE_BYTES_MIN, Math.floor((limitBytes - PROGRAM_BYTES) * share));
  return {
    member: {
      cacheBytes: Math.min(CACHE_BYTES_DEFAULT, shareBytes(1 / 4)),
      keptEntryBytes: shareBytes(1 / 8),
      snapshotBytes: Math.min(SNAPSHOT_BYTES, shareBytes(1 / 8)),
      workBytes: shareBytes(1 / 8),
    },
    collectBytes: Math.floor(limitBytes * 0.75),
    warnBytes: Math.floor(limitBytes * 0.9),
  };
}

/**
 * Whether a member can fill its caches and still stay within `warnBytes`.
 *
 * @param startedBytes the member's resident memory after its start
 */
export function fitsInLimit(limitBytes: number, startedBytes: number): boolean {
  const sizes = sizesFor(limitBytes);
  return bytesWithFullCaches(startedBytes, sizes) <= sizes.warnBytes;
}

/**
 * Returns the smallest round limit under which a member can fill its caches and still stay within
 * `collectBytes`, so that it does not collect garbage all the time.
 *
 * @param startedBytes the member's resident memory after its start
 */
export function suggestedLimit(startedBytes: number): number {
  for (let limitBytes = LIMIT_BYTES_MIN; ; limitBytes += SUGGESTION_STEP_BYTES) {
    const sizes = sizesFor(limitBytes);
    if (bytesWithFullCaches(startedBytes, sizes) <= sizes.collectBytes) return limitBytes;
  }
}

function bytesWithFullCaches(startedBytes: number, { member }: MemorySizes): number {
  return startedBytes + member.cacheBytes + member.keptEntryBytes;
}
