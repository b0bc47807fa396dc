/** Tells the user what to do next after a command has written a snapshot file. */
import { shellPath } from "../../base/display/shell-word.ts";

/**
 * Returns a sentence and the command that restores the snapshot. The command has no
 * `--bump-revision`, because it may be run much later, and must read the clock then.
 *
 * @param path the path of the snapshot, as the user gave it
 */
export function restoreAdvice(path: string): string[] {
  const dataDir = shellPath(`${path.replace(/\.db$/, "")}.etcd`);
  return [
    "Create the data directory of a new cluster from it:",
    `  walnut snapshot restore ${shellPath(path)} --data-dir ${dataDir}`,
  ];
}
