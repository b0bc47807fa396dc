/**
 * Restores a data directory from the URL of a backup, for `snapshot restore` and `autopilot
 * restore`. `backup/continuous/restore.ts` does the work. This file reports which state was
 * restored, and what the user must do so that the new cluster continues the backup.
 */
import { memberIdText } from "../../../storage/membership/member.ts";
import { timeText } from "../../../backup/continuous/reading/advice.ts";
import { Catalog } from "../../../backup/continuous/reading/catalog.ts";
import { type BackupRestored, restoreBackup } from "../../../backup/continuous/restore.ts";
import { isUnreadable } from "../../../backup/service/errors.ts";
import { advertisedBy, sharesNoAddress } from "../../../backup/service/peer-addresses.ts";
import { backupBumpFlags } from "../../../recovery/revision-bump/bump-flags.ts";
import type { Restored } from "../../../recovery/restore/restore.ts";
import { parseInitialCluster } from "../../../base/addresses/initial-cluster.ts";
import { shellPath, shellWord } from "../../../base/display/shell-word.ts";
import { ageClause } from "../../print/backup-age.ts";
import { describeLaterAccess, type RestoreReport } from "../../print/later-access.ts";
import { withRemovalAtExit } from "../../process/temporary-directories.ts";
import { backupPointOf } from "../../sources/backup-flags.ts";
import { copyAdvice, flagsToRepeat } from "./restore-cluster.ts";
import type { RestoreSettings, SourceFlags } from "./restore-flags.ts";
import { withPhaseBars, withBackupStorage } from "../../sources/backup-storage.ts";
import { offlinePlatform } from "../../sources/offline-platform.ts";

/** The result of `restoreStateAt`. */
export interface RestoredState extends Pick<Restored, "memberId" | "clusterId"> {
  /** Sentences that say which state the data directory has. */
  readonly lines: string[];
  /** What the user must do once the cluster runs. */
  readonly followUp: RestoreReport;
  /** The URL of the backup in the form that its storage reports. */
  readonly storeUrl: string;
}

/**
 * Creates the data directory, and returns the whole report of `snapshot restore`.
 *
 * @throws BackupError, RestoreError or DiskError
 */
export async function restoreFromUrl(
  url: string,
  settings: RestoreSettings,
  flags: SourceFlags,
): Promise<RestoreReport> {
  const { lines, followUp, memberId, clusterId, storeUrl } = await restoreStateAt(
    url,
    settings,
    flags,
  );
  return {
    lines: [
      ...lines,
      ...fixedBumpAdvice(settings),
      `${settings.dataDir} is member ${memberIdText(memberId)} of cluster ${memberIdText(clusterId)}`,
      settings.copyOf === undefined ? startAdvice(settings, storeUrl) : copyAdvice(settings),
      ...followUp.lines,
    ],
    commands: followUp.commands,
  };
}

/**
 * Creates the data directory from the backup, at the point that the flags select.
 *
 * @throws BackupError, RestoreError or DiskError
 */
export async function restoreStateAt(
  url: string,
  settings: RestoreSettings,
  flags: SourceFlags,
): Promise<RestoredState> {
  return withBackupStorage(offlinePlatform(), url, flags, async (dependencies) => {
    const isCopy = settings.copyOf !== undefined;
    const storeUrl = dependencies.store.url;

    // 1. Read the end of the backup. It serves only for advice, but is read first, because nothing
    //    may fail once the data directory is complete.
    const catalog = await Catalog.open(dependencies);
    const lastPosition = await catalog.lastPosition().catch(ignoreUnreadable);
    const lastFrame = await catalog.newest.timeline.head(catalog.end).catch(ignoreUnreadable);

    // 2. Restore.
    const options = {
      ...settings,
      timeline: flags.timeline,
      point: backupPointOf(flags.to),
      restoreAccess: flags.restoreAccess,
    };
    const restored = await withRemovalAtExit((onDirectory) =>
      withPhaseBars((onProgress) =>
        restoreBackup(dependencies, catalog, { ...options, onDirectory, onProgress }),
      ),
    );
    const { memberId, clusterId } = restored;

    // 3. Describe the restored state. If the last frame names a successor, it is a seal, which ends
    //    the timeline. A seal without a cause counts as a hand-over.
    const lines = describeRestoredState(restored, settings);
    if (lastPosition !== undefined) {
      lines.push(`the backup's newest entry ${ageClause(lastPosition.at, Date.now())}`);
    }
    const isHandOver = (lastFrame?.cause ?? "hand-over") === "hand-over";
    if (!isCopy && isHandOver && lastFrame?.successor !== undefined) {
      lines.push(earlyHandOverWarning(lastFrame.successor, clusterId));
    }

    // 4. Say what remains to be done when the cluster runs.
    const accessReport = laterAccessReport(restored, flags, isCopy);
    const handOverLines = handOverAdvice(
      storeUrl,
      lastPosition ?? { voters: [] },
      settings,
      clusterId,
    );
    const followUp = { ...accessReport, lines: [...handOverLines, ...accessReport.lines] };
    return { lines, followUp, memberId, clusterId, storeUrl };
  });
}

/** Turns the error for an unreadable object of the backup into undefined, and rethrows any other. */
function ignoreUnreadable(error: unknown): undefined {
  if (!isUnreadable(error)) throw error;
  return undefined;
}

function describeRestoredState(
  { timeline, index, at, revision, revisionBump, warnings }: BackupRestored,
  { skipHashCheck }: RestoreSettings,
): string[] {
  const lines = [...warnings];
  if (skipHashCheck) {
    lines.push("--skip-hash-check has no effect: the objects of a backup are always checked");
  }
  lines.push(
    `restored the state after entry ${index} of timeline ${timeline} (${timeText(at)}); ` +
      `its revision ${revision - revisionBump} is bumped to ${revision}, and marked as compacted`,
  );
  return lines;
}

/** Tells the user how to start the restored member, so that it continues the backup. */
function startAdvice(settings: RestoreSettings, storeUrl: string): string {
  const withFlags = `with the same ${flagsToRepeat(settings)}, and with the backup as before: through --cluster-dir, or with --backup-url ${shellWord(storeUrl)} and its key`;
  if (parseInitialCluster(settings.initialCluster).size === 1) {
    return `start it ${withFlags}; with --autopilot, the other members of the server's --initial-cluster then join it`;
  }
  return `restore all other members before you start any: each must print this cluster's ID. Then start them ${withFlags}`;
}

/** Names the limit of the fixed bump: a second restore of the same backup gets the same revision. */
function fixedBumpAdvice({ bumpRevision }: RestoreSettings): string[] {
  if (bumpRevision !== "fixed") return [];
  const flags = backupBumpFlags(offlinePlatform().clock).join(" ");
  return [
    `if the cluster has had a recovery that the backup does not show, restore all members with ${flags} instead`,
  ];
}

/**
 * Explains the hand-over, if the new cluster shares no peer address with the cluster that wrote the
 * backup. Such a restore may be a test, so its cluster does not take over the backup by itself.
 */
function handOverAdvice(
  url: string,
  lastPosition: Parameters<typeof advertisedBy>[0],
  { copyOf, initialCluster }: RestoreSettings,
  clusterId: bigint,
): string[] {
  const oldUrls = advertisedBy(lastPosition).flat();
  const newUrls = [...parseInitialCluster(initialCluster).values()].flat();
  if (copyOf !== undefined || !sharesNoAddress(newUrls, oldUrls)) return [];
  return [
    `the backup was written from other peer addresses (${oldUrls.join(", ")}), so the new cluster does not continue it by itself. ` +
      `If it replaces that cluster, restore and start all its members, and only when they run, run \`walnut archive hand-over ${shellWord(url)} --cluster-id ${memberIdText(clusterId)}\``,
  ];
}

/**
 * Warns that the backup was handed over before this member was restored. The IDs of a restored
 * cluster depend on the backup's end, and a hand-over moves that end.
 */
function earlyHandOverWarning(successor: string, clusterId: bigint): string {
  return (
    `the backup was handed over to cluster ${successor}, but a restore after a hand-over gets another cluster ID: ${memberIdText(clusterId)}. ` +
    `If this member is to run with members of ${successor}, restore those again, so that all print the same ID. Hand the backup over only when all run`
  );
}

/** Reports the changes of users and roles that the backup has after the restored point. */
function laterAccessReport(
  { access }: BackupRestored,
  { clusterDir }: SourceFlags,
  isCopy: boolean,
): RestoreReport {
  if (access === undefined) return { lines: [], commands: [] };
  const connectionFlags: string[] = [];
  if (clusterDir !== undefined) connectionFlags.push(`--cluster-dir ${shellPath(clusterDir)}`);
  // Without this flag, the commands for a copy could reach its source.
  if (isCopy) connectionFlags.push('--endpoints "${COPY_URL:?}"');
  return describeLaterAccess(access, connectionFlags.join(" "));
}
