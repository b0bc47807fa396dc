/** Reads the small text files in which the kernel describes a process, such as those in `/proc`. */
import { readFileSync } from "node:fs";

/** Returns the text of a file, or undefined if it cannot be read. Tests pass their own reader. */
export type ReadText = (path: string) => string | undefined;

/**
 * Returns the text of a file, or undefined if it cannot be read. That is no error: other systems
 * have no such files, and the top control group has no file for a limit.
 */
export function maybeRead(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}
