/** Gives a command the files of its source. Those of a backup are fetched; the code for that is loaded only then. */
import type { Need } from "../../backup/continuous/index.js";
import { SourceError } from "../../tools/inspect/source-parts.js";
import type { Source } from "../../tools/inspect/source.js";
import type { NodePlatform } from "../command-line/offline-command.js";
import type { BackupFlags } from "./backup-flags.js";
import type { Local } from "./local.js";

/** @param local the values of flags that only apply to files, by their names @throws SourceError */
export function checkBackupFlags(
  sources: readonly Source[],
  { timeline, walDir }: BackupFlags & { readonly walDir?: string | undefined },
  local: Readonly<Record<string, unknown>> = {},
): void {
  const backup = sources.find(({ kind }) => kind === "backup");
  if (backup === undefined) {
    if (timeline === undefined) return;
    throw new SourceError("INSPECT_NOT_FOUND", "--timeline needs the URL of a backup as the source: leave it out");
  }
  const [flag] = Object.entries({ ...local, "--wal-dir": walDir }).find(([, value]) => value !== undefined) ?? [];
  if (flag === undefined) return;
  const detail = `${backup.given} is the URL of a backup, and ${flag} applies only to local files: leave it out`;
  throw new SourceError("INSPECT_NOT_FOUND", detail);
}

/** For a command that reads a log. @throws BackupError, SourceError */
export async function withLog<Value>(
  platform: NodePlatform,
  source: Source,
  flags: BackupFlags,
  need: Need,
  work: (local: Local) => Promise<Value>,
): Promise<Value> {
  checkBackupFlags([source], flags);
  if (source.kind !== "backup") return work({ source, hasGap: false, shown: (text) => text });
  return (await import("./fetched-backup.js")).withFetchedLog(platform, source.given, flags, need, work);
}

/** For a command that reads a database. A backup becomes a file with its newest state. @throws BackupError */
export async function withDatabase<Value>(
  platform: NodePlatform,
  source: Source,
  flags: BackupFlags,
  work: (source: Source) => Promise<Value>,
): Promise<Value> {
  if (source.kind !== "backup") return work(source);
  return (await import("./fetched-backup.js")).withFetchedDatabase(platform, source.given, flags, work);
}
