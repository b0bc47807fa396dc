/**
 * Lets the page's Timeline read the backup of a running cluster. The backup's URL comes from the
 * configuration in the cluster directory.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import type { ClientOptions } from "../../../client/client.ts";
import type { FetchBackup } from "../dependencies.ts";
import { ClusterDir } from "../../../config/cluster-dir/cluster-dir.ts";
import { FILES, IDENTITY_VARIABLE, maybeClusterDir } from "../../../config/cluster-dir/layout.ts";
import type { NodePlatform } from "../../../cli/command/command.ts";
import { cleanEnvironment } from "../../../config/environment/environment.ts";
import type { BackupFlags } from "../../../cli/sources/backup-flags.ts";

/**
 * Returns the function with which the page downloads the backup. Returns undefined unless there is
 * a cluster directory with a configuration. The directory of the Helm chart, for example, has only
 * the certificate authorities.
 *
 * @param client the options that reach the cluster that the page shows
 * @param signal ends a download from backup storage that hangs
 */
export function maybeFetchBackup(
  platform: NodePlatform,
  flags: BackupFlags,
  client: ClientOptions,
  signal: AbortSignal,
): FetchBackup | undefined {
  const clusterDir = maybeClusterDir(flags.clusterDir, cleanEnvironment());
  if (clusterDir === undefined || !existsSync(resolve(clusterDir, FILES.configuration))) {
    return undefined;
  }

  return async (directory, onProgress) => {
    // The backup's code is loaded only when the page asks for the backup.
    const { mustBackupUrlIn } = await import("../../../config/cluster-dir/configuration.ts");
    const { parseBackupUrl } = await import("../../../backup/continuous/node/url.ts");
    const { PHASE_TITLES } = await import("../../../cli/sources/backup-storage.ts");
    const { fetchOwnBackup, maybeIdentityIn } = await import("../../../cli/sources/own-backup.ts");

    const { url } = parseBackupUrl(
      mustBackupUrlIn(clusterDir, "set it there and restart the members"),
    );
    const { timeline, warnings, reach } = await fetchOwnBackup(platform, url, flags, {
      directory,
      need: { kind: "newest", log: "uncompacted" },
      onProgress: ({ phase, done, total }) => onProgress(PHASE_TITLES[phase], done, total),
      client,
      signal,
    });

    // If the backup is not known to be as new as the cluster, the first warning says so.
    const reachWarnings = reach === undefined || reach.kind === "current" ? [] : [reach.text];
    return {
      url,
      warnings: [...reachWarnings, ...warnings],
      undoFlags: backupFlagsToRepeat(flags, maybeIdentityIn(new ClusterDir(clusterDir)), timeline),
    };
  };
}

/**
 * Returns the flags with which a command in another terminal reads the same timeline of a backup.
 *
 * @param defaultIdentity the file with the decryption keys that is used without a flag. If an
 *   environment variable has supplied it, it becomes a flag, because the other terminal may lack
 *   that variable
 */
export function backupFlagsToRepeat(
  { backupIdentityFile }: BackupFlags,
  defaultIdentity: string | undefined,
  timeline: number,
): Record<string, string> {
  const isFromVariable = defaultIdentity === cleanEnvironment()[IDENTITY_VARIABLE];
  const identity = backupIdentityFile ?? (isFromVariable ? defaultIdentity : undefined);
  return {
    timeline: String(timeline),
    ...(identity ? { "backup-identity-file": resolve(identity) } : {}),
  };
}
