/**
 * Finds out how far the continuous backup of a cluster directory reaches, and to which data
 * directories it belongs. `doctor` then knows whether a restore loses less than a repair. Nothing
 * is written to the backup.
 */
import { Catalog } from "../../../backup/continuous/reading/catalog.ts";
import { CodedError, describeError } from "../../../base/errors.ts";
import { whilePending } from "../../../base/platform/node/dns/pending-lookups.ts";
import { seconds } from "../../../base/units.ts";
import type { DirectoryFacts } from "../../../recovery/verdict/read-directory.ts";
import { type BackupEnd, isOfSameHistory } from "../directory/backup-history.ts";
import type { KnownBackup } from "../directory/ways/new-directory.ts";
import { ClusterDir } from "../../../config/cluster-dir/cluster-dir.ts";
import { maybeSettingIn } from "../../../config/cluster-dir/configuration.ts";
import type { NodePlatform } from "../../../cli/command/command.ts";
import { note } from "../../../cli/print/print.ts";
import { withBackupStorage } from "../../../cli/sources/backup-storage.ts";
import { maybeIdentityIn } from "../../../cli/sources/own-backup.ts";

/**
 * The time limit for all requests to the backup storage together. It is short, because a person
 * waits for the verdict, which does not depend on the backup.
 */
const STORAGE_TIMEOUT_SECONDS = 8;

/**
 * Returns the backup for each data directory whose history it has. If a backup is configured but
 * left out, a note says why.
 */
export async function findBackups(
  platform: NodePlatform,
  clusterDir: string,
  directories: readonly DirectoryFacts[],
): Promise<Map<DirectoryFacts, KnownBackup>> {
  const backups = new Map<DirectoryFacts, KnownBackup>();
  const signal = AbortSignal.timeout(seconds(STORAGE_TIMEOUT_SECONDS));
  try {
    const url = maybeSettingIn(clusterDir, "backup-url");
    if (url === undefined) return backups;

    const identityFile = maybeIdentityIn(new ClusterDir(clusterDir));
    const end = await readBackupEnd(platform, url, signal);
    const flags = identityFile ? [`--backup-identity-file=${identityFile}`] : [];
    const backup = { path: url, hasHash: true, flags, index: end.position.index };

    for (const facts of directories) {
      if (await isOfSameHistory(platform, facts, end)) {
        backups.set(facts, backup);
      } else {
        note(
          `the backup ${url} is not considered for ${facts.directory}: it may have another history`,
        );
      }
    }
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;

    // A system call on a mount that hangs cannot be canceled, and would keep the process alive. A
    // DNS lookup has the same problem, so the call is counted as a lookup that never ends.
    if (signal.aborted) void whilePending(new Promise(() => undefined));

    const reason = signal.aborted
      ? `its storage has not responded within ${STORAGE_TIMEOUT_SECONDS} s`
      : describeError(error);
    note(`the backup is not considered, although it may have what is lost: ${reason}`);
  }
  return backups;
}

/** Reads where the backup ends. That needs no key, because positions are not encrypted. */
function readBackupEnd(
  platform: NodePlatform,
  url: string,
  signal: AbortSignal,
): Promise<BackupEnd> {
  return withBackupStorage(
    platform,
    url,
    { backupIdentityFile: "" },
    async (dependencies) => {
      const catalog = await Catalog.open(dependencies);
      return { record: catalog.newest.timeline.record, position: await catalog.lastPosition() };
    },
    signal,
  );
}
