/**
 * `walnut archive verify` checks a backup, and recovers its newest state as a test. The source is
 * either the URL of a continuous backup (`verify-backup.ts`), or the directory of an archive of
 * Walnut 0.7.0 or earlier (`verify-archive.ts`).
 *
 * Exit codes: 0 if everything can be recovered, 4 if something is lost or the backup may be stale,
 * and 1 if the command has failed.
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { ArchiveError } from "../../backup/archive/errors.ts";
import { WAL_DIRECTORY } from "../../backup/archive/layout.ts";
import { describeWrongKind } from "../../readers/source/source-parts.ts";
import type { Source } from "../../readers/source/source.ts";
import type { OwnContext } from "../../cli/command/command.ts";
import { namesCluster } from "../../cli/connection/named-cluster.ts";
import { sourceAt } from "../../cli/sources/source.ts";
import { withTemporaryDirectory } from "../../cli/process/temporary-directories.ts";
import { backupUrlOf, maybeClientOptions } from "./cluster-backup.ts";
import type { VerifyFlags } from "./flags.ts";
import { printArchiveReport } from "./verify-archive.ts";

const EXIT_LOST = 4;

/** Prints the report, and returns the exit code. */
export async function archiveVerify(
  { platform, reject }: OwnContext,
  [argument]: [string?],
  flags: VerifyFlags,
): Promise<number> {
  // The members know best where their backup is, so `--endpoints` overrides the cluster directory.
  const hasEndpoints = flags.endpoints !== undefined;
  const asksCluster = argument === undefined || (hasEndpoints && flags.ownBackup === "implied");
  if (asksCluster && !namesCluster(flags)) {
    reject(
      "missing required argument 'url'; for a running cluster, give --endpoints or --cluster-dir",
    );
  }
  const client = await maybeClientOptions(flags, asksCluster);
  const given = asksCluster ? await backupUrlOf(client!) : argument;

  const source = await sourceAt(platform.disk, given, "never");
  if (hasEndpoints && source.kind !== "backup") {
    reject("--endpoints needs the URL of a backup: an archive cannot be compared with a cluster");
  }
  const location = source.kind === "backup" ? source.given : archiveDirectoryOf(source);
  const verify = async (scratch: string): Promise<boolean> => {
    if (source.kind !== "backup") return printArchiveReport(platform, location, scratch, flags);
    const { printBackupReport } = await import("./verify-backup.ts");
    return printBackupReport(platform, location, scratch, flags, client);
  };

  const scratchParent = flags.scratch === undefined ? tmpdir() : resolve(flags.scratch);
  const isIntact = await withTemporaryDirectory(verify, () => makeScratchIn(scratchParent));
  return isIntact ? 0 : EXIT_LOST;
}

/** @throws ArchiveError if the source is of a kind that cannot be an archive */
function archiveDirectoryOf(source: Source): string {
  if (source.kind === "archive") return source.directory;

  // An archive of which only the log is left looks like the subdirectory `member` of a data
  // directory.
  const hasOnlyLog =
    source.kind === "directory" && source.layout.walDir === join(source.path, WAL_DIRECTORY);
  if (source.kind === "unknown" || hasOnlyLog) return source.path;

  const wayOut =
    "give the URL that `walnut archive` was given with --to, or the directory of an archive in the older format";
  throw new ArchiveError("ARCHIVE_NOT_FOUND", describeWrongKind(source, "an archive", wayOut));
}

function makeScratchIn(parent: string): string {
  try {
    return mkdtempSync(join(parent, "walnut-verify-"));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const detail = `cannot create a directory in ${parent} (${code}): name a writable directory with --scratch`;
    throw new ArchiveError("ARCHIVE_FLAG_UNUSABLE", detail);
  }
}
