/** The flags of the commands whose source may be a continuous backup, and their checks. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import type { BackupPoint } from "../../backup/continuous/reading/backup-point.ts";
import { SourceError } from "../../readers/source/source-parts.ts";
import type { Source } from "../../readers/source/source.ts";
import {
  FILES,
  IDENTITY_VARIABLE,
  maybeAdministratorDir,
} from "../../config/cluster-dir/layout.ts";
import type { Point } from "../command/flag-values.ts";
import { cleanEnvironment } from "../../config/environment/environment.ts";

export interface BackupFlags {
  /** The file with the key that decrypts the backup. An empty string means that no key is used. */
  readonly backupIdentityFile?: string;
  readonly clusterDir?: string | undefined;
  readonly timeline?: number;
  /**
   * This is no flag. It is set if the source is the backup of the cluster directory: `implied` if
   * the argument was left out, and `named` if the argument is `backup:`.
   */
  readonly ownBackup?: "implied" | "named";
}

/** The flags of a command that reads a database, and can read an earlier state of a backup. */
export interface DatabaseFlags extends BackupFlags {
  readonly to?: Point | "end" | undefined;
}

/**
 * Returns the file with the key of a backup, if there is one. The flag comes first, then the
 * cluster directory, and then `WALNUT_BACKUP_IDENTITY_FILE`.
 */
export function identityFileOf({
  backupIdentityFile,
  clusterDir,
}: BackupFlags): string | undefined {
  if (backupIdentityFile !== undefined) return backupIdentityFile || undefined;

  const environment = cleanEnvironment();
  const directory = maybeAdministratorDir(clusterDir, environment);
  if (directory !== undefined) {
    // If the cluster directory comes from an environment variable, use it only if it has the key.
    // The Helm chart sets that variable to a directory with nothing but the certificate
    // authorities.
    const keyFile = resolve(directory, FILES.backupKey);
    if (clusterDir !== undefined || existsSync(keyFile)) return keyFile;
  }
  return environment[IDENTITY_VARIABLE] || undefined;
}

/**
 * Checks that `--timeline` is given only with a backup, and flags for local files only without one.
 *
 * @param fileFlags the values of the flags for local files other than `--wal-dir`, by their names
 * @throws SourceError
 */
export function checkBackupFlags(
  sources: readonly Source[],
  { timeline, walDir }: BackupFlags & { readonly walDir?: string | undefined },
  fileFlags: Readonly<Record<string, unknown>> = {},
): void {
  const backup = sources.find(({ kind }) => kind === "backup");
  if (backup === undefined) {
    if (timeline === undefined) return;
    const detail = "--timeline needs the URL of a backup as the source: leave it out";
    throw new SourceError("INSPECT_NOT_FOUND", detail);
  }

  for (const [flag, value] of Object.entries({ ...fileFlags, "--wal-dir": walDir })) {
    if (value === undefined) continue;
    const detail = `${backup.given} is the URL of a backup, and ${flag} applies only to local files: leave it out`;
    throw new SourceError("INSPECT_NOT_FOUND", detail);
  }
}

/**
 * Makes the checks of `checkBackupFlags`, and checks that `--to` is given only with a backup.
 *
 * @throws SourceError
 */
export function checkDatabaseFlags(sources: readonly Source[], flags: DatabaseFlags): void {
  checkBackupFlags(sources, flags);
  if (flags.to === undefined || sources.some(({ kind }) => kind === "backup")) return;
  const detail =
    "--to needs the URL of a backup as the source: for a data directory or an archive, use `walnut recover --to` first";
  throw new SourceError("INSPECT_NOT_FOUND", detail);
}

/**
 * Converts the value of a flag to a point of a backup. Returns undefined if it sets no limit.
 *
 * @param edge a time such as `14:02` is an interval, and this chooses its first or last instant
 */
export function backupPointOf(
  point: Point | "end" | undefined,
  edge: "first" | "last" = "first",
): BackupPoint | undefined {
  if (point === undefined || point === "end") return undefined;
  switch (point.kind) {
    case "time":
      return { time: point[edge] };
    case "index":
      return { index: point.index };
    case "revision":
      return { revision: point.revision };
  }
}
