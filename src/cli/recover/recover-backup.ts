/** `recover URL`. The database is made beside the output, from one snapshot and the frames up to the point. */
import { dirname } from "node:path";
import { Catalog, rebuildPoint, type BackupPoint } from "../../backup/continuous/index.js";
import { appendDigest, ReplayError, type Recovered } from "../../recovery/replay/index.js";
import type { NodePlatform } from "../command-line/offline-command.js";
import { note } from "../print/print.js";
import type { BackupFlags } from "../sources/backup-flags.js";
import { withPhases, withStore } from "../sources/backup-store.js";

/** @throws BackupError, DiskError, ReplayError `REPLAY_OUTPUT_EXISTS` */
export async function recoverFromUrl(
  platform: NodePlatform,
  url: string,
  flags: BackupFlags,
  point: BackupPoint | undefined,
  output: string,
): Promise<Recovered & { readonly timeline: number }> {
  const { disk } = platform;
  if ((await disk.stat(output)) !== undefined)
    throw new ReplayError("REPLAY_OUTPUT_EXISTS", `${output} exists: remove it, or choose another name`);
  const database = `${output}.tmp`;
  return withStore(platform, url, flags, async (d) => {
    const catalog = await Catalog.open(d);
    try {
      const { index, term, revision, compactRevision, timeline, warnings } = await withPhases((onProgress) =>
        rebuildPoint(d, catalog, { database, point, timeline: flags.timeline, onProgress }),
      );
      await appendDigest(d, database);
      await disk.rename(database, output);
      await disk.syncFolder(dirname(output));
      for (const warning of warnings) note(warning);
      if (flags.timeline === undefined && timeline !== catalog.newest.timeline.number)
        note(`that time is in timeline ${timeline}; the newest one is ${catalog.newest.timeline.number}`);
      return { index, term: term || undefined, revision, compactRevision, base: url, keysWithoutLease: 0, timeline };
    } catch (error) {
      await disk.removeFile(database).catch(() => undefined); // the first failure is the one to report
      throw error;
    }
  });
}
