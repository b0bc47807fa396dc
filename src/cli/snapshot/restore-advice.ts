/** What to do with a snapshot that a command has written. */
import { shellPath } from "../../base/shell-word.js";

/** @param path as the user gave it */
export function restoreAdvice(path: string): string[] {
  return [
    "Create the data directory of a new cluster from it (etcdutl accepts the same):",
    `  walnut snapshot restore ${shellPath(path)} --data-dir ${shellPath(`${path.replace(/\.db$/, "")}.etcd`)}`,
  ];
}
