/** The path of a scratch file that may not be needed. Nothing is created for it, so a command still works when `TMPDIR` is full. */
import { randomUUID } from "node:crypto";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ComparisonOptions } from "../../recovery/verdict/members/read-comparison.js";
import { withBar } from "../print/progress-bar.js";

/** Runs `work` with a progress bar and the path, and removes the file afterwards. */
export async function withScratchFile<Value>(
  title: string,
  work: (options: Required<ComparisonOptions>) => Promise<Value>,
): Promise<Value> {
  const scratch = join(tmpdir(), `walnut-${randomUUID()}.db`);
  try {
    return await withBar(title, (onProgress) => work({ scratch, onProgress }));
  } finally {
    await rm(scratch, { force: true });
  }
}
