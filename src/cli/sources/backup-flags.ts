/** The flags of the commands that read a backup at a URL. This file loads none of the backup's code. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { InvalidArgumentError, type Command } from "commander";
import { FILES, maybeClusterDir } from "../cluster-dir/layout.js";
import { cleanEnvironment } from "../environment.js";

const IDENTITY_VARIABLE = "WALNUT_BACKUP_IDENTITY_FILE";

export interface BackupFlags {
  readonly backupIdentityFile?: string;
  readonly clusterDir?: string | undefined;
  readonly timeline?: number;
}

/** The file of the flag, of the variable or of the cluster directory. */
export function identityFileOf({ backupIdentityFile, clusterDir }: BackupFlags): string | undefined {
  const environment = cleanEnvironment();
  if (backupIdentityFile !== undefined) return backupIdentityFile || undefined;
  const folder = maybeClusterDir(clusterDir, environment);
  const inFolder = folder === undefined ? undefined : resolve(folder, FILES.backupKey);
  // The folder of the chart's variable has only the authorities.
  if (inFolder !== undefined && (clusterDir !== undefined || existsSync(inFolder))) return inFolder;
  return environment[IDENTITY_VARIABLE] || undefined;
}

export function addIdentityFlag(command: Command): Command {
  return command.option(
    "--backup-identity-file <file>",
    `the private keys of an encrypted backup; by default $${IDENTITY_VARIABLE}`,
  );
}

export function addBackupFlags(command: Command): Command {
  return addIdentityFlag(command).option(
    "--timeline <number>",
    "which timeline of the backup to read (a restore begins a new one); by default the newest, or the one that contains the given time",
    parseTimeline,
  );
}

function parseTimeline(text: string): number {
  if (!/^\d{1,6}$/.test(text)) throw new InvalidArgumentError("It must be the number of a timeline.");
  return Number(text);
}
