/** Distinguishes the commands that work on files from those of a client. In a file of its own, so that the check loads little. */
import { OFFLINE_GROUPS, OFFLINE_SINGLE } from "./command-names.js";

/** @param first the first word of the command line */
export function isOfflineCommand(first: string | undefined): boolean {
  return first !== undefined && (first in OFFLINE_GROUPS || OFFLINE_SINGLE.includes(first));
}
