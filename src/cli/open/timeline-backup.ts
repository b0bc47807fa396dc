/** Lets the Timeline of a running cluster read the backup of its cluster directory. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import type { ClientOptions } from "../../client/client.ts";
import type { FetchBackup } from "../../tools/explorer/dependencies.ts";
import { ClusterDir } from "../cluster-dir/cluster-dir.ts";
import { FILES, IDENTITY_VARIABLE, maybeClusterDir } from "../cluster-dir/layout.ts";
import type { NodePlatform } from "../command-line/command.ts";
import { cleanEnvironment } from "../environment.ts";
import type { BackupFlags } from "../sources/source.ts";

/**
 * Undefined without a cluster directory that has settings; that of the chart has only the
 * authorities.
 *
 * @param client reaches the cluster that the page shows
 * @param signal ends a fetch from a store that hangs
 */
export function maybeFetchBackup(
  platform: NodePlatform,
  flags: BackupFlags,
  client: ClientOptions,
  signal: AbortSignal,
): FetchBackup | undefined {
  const dir = maybeClusterDir(flags.clusterDir, cleanEnvironment());
  if (dir === undefined || !existsSync(resolve(dir, FILES.configuration))) return undefined;
  return async (folder, onProgress) => {
    const { mustBackupUrlIn } = await import("../cluster-dir/configuration.ts");
    const { parseBackupUrl } = await import("../../backup/continuous/node/url.ts");
    const { PHASE_TITLES } = await import("../sources/backup-store.ts");
    const { fetchOwnBackup, maybeIdentityIn } = await import("../sources/own-backup.ts");
    const { url } = parseBackupUrl(mustBackupUrlIn(dir, "set it there and restart the members"));
    const { timeline, warnings, reach } = await fetchOwnBackup(platform, url, flags, {
      directory: folder,
      need: { kind: "newest", log: "uncompacted" },
      onProgress: ({ phase, done, total }) => onProgress(PHASE_TITLES[phase], done, total),
      client,
      signal,
    });
    return {
      url,
      warnings: [
        ...(reach === undefined || reach.kind === "current" ? [] : [reach.text]),
        ...warnings,
      ],
      undoFlags: backupFlagsToRepeat(flags, maybeIdentityIn(new ClusterDir(dir)), timeline),
    };
  };
}

/**
 * The flags with which a command in another terminal reads the same timeline of a backup.
 *
 * @param defaultIdentity the file of keys that is used without a flag. It is named if the variable
 *   has supplied it, since the other terminal may lack that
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
