/** Memory for what a command must hold as a whole, and what may exceed its memory limit: a response, or the index of all keys. */
import { tmpdir, totalmem } from "node:os";
import type { FileMemory } from "../base/platform/file-memory.js";
import { openFileMemory } from "../base/platform/node/file-memory.js";
import { temporaryPath } from "../tools/database-view/temporary-file.js";
import { groupLimit } from "./server/memory/cgroup.js";
import { maybeRead } from "./server/memory/limit.js";

/**
 * The share of the limit that is taken from the process. An index leaves room for the rest of its command's work. A response has values,
 * which may be secret, so it goes to a disk only if little else could save the command.
 */
const SHARES_MAX = { index: 1 / 4, response: 1 / 2 };

/** What exceeds the share is in a file without a name in `TMPDIR`. The limit is read at the first use, which most commands never make. */
export function openLargeMemory(
  content: keyof typeof SHARES_MAX,
  limitBytes: () => number = ownLimitBytes,
): FileMemory {
  let memory: FileMemory | undefined;
  return {
    allocate: (bytes) => {
      memory ??= openFileMemory(temporaryPath(tmpdir()), limitBytes() * SHARES_MAX[content]);
      return memory.allocate(bytes);
    },
    close: () => memory?.close(),
  };
}

function ownLimitBytes(): number {
  return groupLimit(maybeRead, totalmem())?.bytes ?? totalmem();
}
