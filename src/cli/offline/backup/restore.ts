/** `snapshot restore URL`. */
import { memberIdText } from "../../../storage/membership/index.js";
import { Catalog, restoreBackup, timeText } from "../../../backup/continuous/index.js";
import type { RestoreOptions } from "../../../recovery/restore/index.js";
import { parseInitialCluster } from "../../../base/initial-cluster.js";
import { shellWord } from "../../../base/shell-word.js";
import { withRemovalAtExit } from "../../temporary-folders.js";
import { offlinePlatform } from "../offline-command.js";
import { backupPointOf } from "../point.js";
import type { RestoreFlags } from "../restore-flags.js";
import { withPhases, withStore } from "./store.js";

/** Returns the lines to show. @throws BackupError, RestoreError, DiskError */
export async function restoreFromUrl(
  url: string,
  options: Omit<RestoreOptions, "snapshot">,
  flags: RestoreFlags,
): Promise<string[]> {
  return withStore(offlinePlatform(), url, flags, async (d) => {
    const catalog = await Catalog.open(d);
    const chosen = { timeline: flags.timeline, point: backupPointOf(flags.to), bumpRevisionMin: options.bumpRevision };
    const restored = await withRemovalAtExit((onFolder) =>
      withPhases((onProgress) => restoreBackup(d, catalog, { ...options, ...chosen, onFolder, onProgress })),
    );
    const { timeline, index, at, revision, raisedBy, memberId, clusterId, warnings } = restored;
    const isAlone = parseInitialCluster(options.initialCluster).size === 1;
    const start = `with the same --name and --data-dir, and with --backup-url ${shellWord(d.store.url)}, which gets a new timeline`;
    return [
      ...warnings,
      ...(options.skipHashCheck ? ["--skip-hash-check has no effect: the objects of a backup are always checked"] : []),
      `restored the state after entry ${index} of timeline ${timeline} (${timeText(at)}); ` +
        `its revision ${revision - raisedBy} is raised to ${revision}, and marked as compacted`,
      `${options.dataDir} is member ${memberIdText(memberId)} of cluster ${memberIdText(clusterId)}`,
      isAlone
        ? `start it ${start}; with --autopilot, the other members of the server's --initial-cluster then join it`
        : `restore all other members before you start any: each must print this cluster's ID. Then start them ${start}`,
    ];
  });
}
