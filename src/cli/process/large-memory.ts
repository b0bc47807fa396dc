/**
 * Keeps a command within its memory limit when it needs something large as a whole, such as a
 * response or the index of all keys.
 *
 * A command may run in the container of a member, so its own limit is only what the other processes
 * leave (`available-memory.ts`). It takes a part of that limit as ordinary memory. The rest of an
 * index goes into a `FileMemory`, which is backed by a file.
 */
import { tmpdir, totalmem } from "node:os";
import type { FileMemory } from "../../base/platform/file-memory.ts";
import { openFileMemory } from "../../base/platform/node/file-memory.ts";
import { mebibytes } from "../../base/units.ts";
import { temporaryPath } from "../../readers/database/temporary-file.ts";
import { availableBytes } from "../../base/platform/node/process/available-memory.ts";
import { maybeRead } from "../../base/platform/node/maybe-read.ts";

/** The share of the limit that `openLargeMemory` allocates as ordinary memory. */
const ORDINARY_SHARE_MAX = 1 / 4;

/**
 * The share of the limit for the parts of a replay's key index that are accessed at random: its
 * hash table and its sort order. All blocks that were ever allocated count against it. The table
 * doubles as it grows and drops its old blocks, so it holds only half of what it is charged for.
 */
const SCATTERED_SHARE_MAX = 1 / 3;

/** The memory that Node uses before a command has done anything. */
const NODE_BYTES = mebibytes(64);

/** A response up to this size is always held, since printing it as it arrives would save nothing. */
const SMALL_RESPONSE_BYTES = mebibytes(4);

/**
 * Whether a command can hold a response of this size. The response counts twice, because V8 lets
 * the garbage of printing grow with the memory in use. A response is never moved to a file, because
 * its values may be secret.
 */
export function fitsIntoMemory(
  responseBytes: number,
  limitBytes: () => number = ownLimitBytes,
): boolean {
  return responseBytes <= SMALL_RESPONSE_BYTES || NODE_BYTES + 2 * responseBytes <= limitBytes();
}

/**
 * Returns memory that is ordinary up to a share of the limit, and beyond that lies in an unnamed
 * file in `TMPDIR`. The limit is read only at the first allocation, which most commands never
 * make.
 */
export function openLargeMemory(limitBytes: () => number = ownLimitBytes): FileMemory {
  let memory: FileMemory | undefined;
  return {
    allocate: (bytes, pattern) => {
      memory ??= openFileMemory(temporaryPath(tmpdir()), {
        ordinaryBytes: limitBytes() * ORDINARY_SHARE_MAX,
      });
      return memory.allocate(bytes, pattern);
    },
    expectReads: () => memory?.expectReads(),
    close: () => memory?.close(),
  };
}

/**
 * Returns the memory for the key index of a replay. Most of it lies in a file, which is created at
 * `path` and unlinked at once.
 */
export function openReplayMemory(path: string, limitBytes = ownLimitBytes()): FileMemory {
  return openFileMemory(path, { scatteredBytes: limitBytes * SCATTERED_SHARE_MAX });
}

/** Returns this command's share of the memory of its control group, or else of the machine. */
export function ownLimitBytes(): number {
  return availableBytes(maybeRead, totalmem());
}
