/** Reads small files of the operating system, such as those in /proc and /etc. */
import { readFileSync } from "node:fs";

/**
 * Returns the text of a file. It is empty if the file cannot be read, as on a system or in a
 * sandbox that lacks it.
 */
export function readSystemFile(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
