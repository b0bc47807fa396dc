/** Tells the user what to do next after a command has written a snapshot file. */
import { shellPath } from "../../base/display/shell-word.ts";
import type { Clock } from "../../base/platform/clock.ts";
import { bumpFlags } from "../../recovery/restore/bump-flags.ts";

/**
 * Returns a sentence and the command that restores the snapshot with a revision bump.
 *
 * @param path the path of the snapshot, as the user gave it
 * @param revision the revision of the snapshot
 */
export function restoreAdvice(path: string, revision: number, clock: Clock): string[] {
  const dataDir = shellPath(`${path.replace(/\.db$/, "")}.etcd`);
  return [
    "Create the data directory of a new cluster from it (etcdutl accepts the same). The number is for all members of one restore:",
    `  walnut snapshot restore ${shellPath(path)} --data-dir ${dataDir} ${bumpFlags(revision, clock).join(" ")}`,
  ];
}
