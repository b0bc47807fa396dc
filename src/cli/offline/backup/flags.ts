/** The flags of the commands that read a backup at a URL. This file loads none of the backup's code. */
import { InvalidArgumentError, type Command } from "commander";

export const IDENTITY_VARIABLE = "WALNUT_BACKUP_IDENTITY_FILE";

export interface BackupFlags {
  readonly backupIdentityFile?: string;
  readonly timeline?: number;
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
    "the timeline of a backup; by default the newest one, or that of a given time",
    parseTimeline,
  );
}

function parseTimeline(text: string): number {
  if (!/^\d{1,6}$/.test(text)) throw new InvalidArgumentError("It must be the number of a timeline.");
  return Number(text);
}
