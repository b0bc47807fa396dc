/** What a command would hold as a whole, and what may exceed its memory limit: a response, or the index of all keys. */
import { tmpdir, totalmem } from "node:os";
import type { FileMemory } from "../base/platform/file-memory.js";
import { openFileMemory } from "../base/platform/node/file-memory.js";
import { mebibytes } from "../base/units.js";
import { temporaryPath } from "../tools/database-view/temporary-file.js";
import { groupLimit } from "./server/memory/cgroup.js";
import { maybeRead } from "./server/memory/limit.js";

/** The share of the limit that is taken from the process. A member may run under the same limit. */
const SHARE_MAX = 1 / 4;

/** What a command needs beside a response: Node, and the garbage of printing. */
const RESERVE_BYTES = mebibytes(128);

/** Whether a command can hold a response of this size. Its values may be secret, so it is never moved to a file. */
export function fitsIntoMemory(responseBytes: number): boolean {
  return responseBytes + RESERVE_BYTES <= ownLimitBytes();
}

/** What exceeds the share is in a file without a name in `TMPDIR`. The limit is read at the first use, which most commands never make. */
export function openLargeMemory(limitBytes: () => number = ownLimitBytes): FileMemory {
  let memory: FileMemory | undefined;
  return {
    allocate: (bytes) => {
      memory ??= openFileMemory(temporaryPath(tmpdir()), limitBytes() * SHARE_MAX);
      return memory.allocate(bytes);
    },
    close: () => memory?.close(),
  };
}

function ownLimitBytes(): number {
  return groupLimit(maybeRead, totalmem())?.bytes ?? totalmem();
}
