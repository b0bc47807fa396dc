/** `snapshot restore URL`. */
import { memberIdText } from "../../../storage/membership/index.js";
import { Catalog, restoreBackup, timeText } from "../../../backup/continuous/index.js";
import type { Restored, RestoreOptions } from "../../../recovery/restore/index.js";
import { parseInitialCluster } from "../../../base/initial-cluster.js";
import { shellWord } from "../../../base/shell-word.js";
import { withRemovalAtExit } from "../../temporary-folders.js";
import { offlinePlatform } from "../offline-command.js";
import { backupPointOf } from "../point.js";
import type { SourceFlags } from "../restore-flags.js";
import { withPhases, withStore } from "./store.js";

/** Returns the lines to show. @throws BackupError, RestoreError, DiskError */
export async function restoreFromUrl(
  url: string,
  options: Omit<RestoreOptions, "snapshot">,
  flags: SourceFlags,
): Promise<string[]> {
  const { lines, memberId, clusterId, storeUrl } = await restoreStateAt(url, options, flags);
  const start = `with the same --name and --data-dir, and with --backup-url ${shellWord(storeUrl)}, which gets a new timeline`;
  return [
    ...lines,
    `${options.dataDir} is member ${memberIdText(memberId)} of cluster ${memberIdText(clusterId)}`,
    parseInitialCluster(options.initialCluster).size === 1
      ? `start it ${start}; with --autopilot, the other members of the server's --initial-cluster then join it`
      : `restore all other members before you start any: each must print this cluster's ID. Then start them ${start}`,
  ];
}

/** Creates the data directory. The lines say which state it has. @throws BackupError, RestoreError, DiskError */
export async function restoreStateAt(
  url: string,
  options: Omit<RestoreOptions, "snapshot">,
  flags: SourceFlags,
): Promise<Restored & { readonly lines: string[]; readonly storeUrl: string }> {
  return withStore(offlinePlatform(), url, flags, async (d) => {
    const catalog = await Catalog.open(d);
    const chosen = { timeline: flags.timeline, point: backupPointOf(flags.to), bumpRevisionMin: options.bumpRevision };
    const restored = await withRemovalAtExit((onFolder) =>
      withPhases((onProgress) => restoreBackup(d, catalog, { ...options, ...chosen, onFolder, onProgress })),
    );
    const { timeline, index, at, revision, raisedBy, memberId, clusterId, warnings } = restored;
    const lines = [
      ...warnings,
      ...(options.skipHashCheck ? ["--skip-hash-check has no effect: the objects of a backup are always checked"] : []),
      `restored the state after entry ${index} of timeline ${timeline} (${timeText(at)}); ` +
        `its revision ${revision - raisedBy} is raised to ${revision}, and marked as compacted`,
    ];
    return { lines, memberId, clusterId, storeUrl: d.store.url };
  });
}
