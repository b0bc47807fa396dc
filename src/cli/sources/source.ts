/**
 * The argument that says what a command reads. `tools/inspect/source.ts` finds its kind; here is
 * what only a command line has.
 */
import { tmpdir } from "node:os";
import { extname, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { existsSync } from "node:fs";
import { dataDirsNear } from "../../storage/data-directory/nearby.ts";
import type { DatabaseLocation } from "../../tools/database-view/open.ts";
import type { DbView, LogSource } from "../../tools/history/log-source.ts";
import { databaseOf, snapshotAdvice, SourceError } from "../../tools/inspect/source-parts.ts";
import { findSource, type Source } from "../../tools/inspect/source.ts";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import { isBackupUrl, urlAsPathFault } from "../../base/addresses/url-as-path.ts";
import { nodePlatform } from "../../base/platform/node/node-platform.ts";
import { openLargeMemory, openReplayMemory, ownLimitBytes } from "../process/large-memory.ts";
import { note } from "../print/print.ts";
import type { Clients } from "../connection/client-flags.ts";
import type { ReadingPlatform } from "./damage-notes.ts";
import { FILES, maybeAdministratorDir, IDENTITY_VARIABLE } from "../cluster-dir/layout.ts";
import { cleanEnvironment } from "../environment.ts";
import type { NodePlatform } from "../command-line/command.ts";
import { noteUnapplied } from "./scope-notes.ts";

const HOST_AND_PORT = /^[^/]+:\d+$/;

/**
 * Whether a path that is no data directory stands for the one a level above or below it. `existing`
 * is for commands that change a member, or whose argument is usually a file: a mistyped name must
 * not select the directory around it.
 */
export type Search = "always" | "existing" | "never";

/**
 * The data directory that is meant by a path that is none, which the user is told. @throws
 * SourceError if there are several
 */
export async function maybeDataDirNear(
  disk: Disk,
  given: string,
  search: Search,
  isWanted?: (dataDir: string) => Promise<boolean>,
): Promise<string | undefined> {
  const path = resolve(given);
  if (search === "never") return undefined;
  const mayBeMistyped = search === "existing" || extname(path) !== "" || HOST_AND_PORT.test(given);
  if (mayBeMistyped && (await disk.stat(path)) === undefined) return undefined;
  const found = await dataDirsNear(disk, path, isWanted);
  if (found.length > 1) {
    const detail = `${given} is no data directory, and there are several near it: name one of ${found.join(", ")}`;
    throw new SourceError("DIRECTORY_NOT_FOUND", detail);
  }
  if (found[0] !== undefined) note(`${given} is no data directory: using ${found[0]}`);
  return found[0];
}

/**
 * @param given an argument as it was typed @throws SourceError for a URL that is not that of a
 *   server or a backup; BackupError for an invalid one
 */
export async function sourceAt(
  disk: Disk,
  given: string,
  search: Search = "always",
): Promise<Source> {
  const source = await findSource(disk, given, resolve(given));
  if (source.kind === "backup") {
    const { parseBackupUrl } = await import("../../backup/continuous/node/url.ts");
    return { ...source, given: parseBackupUrl(given).url }; // one with credentials is never printed
  }
  const wayOut =
    "copy the files to this machine first; for an archive, with `walnut archive fetch`";
  const fault = source.kind === "server" ? undefined : urlAsPathFault(given, wayOut);
  if (fault !== undefined) throw new SourceError("INSPECT_NOT_FOUND", fault);
  if (await isFolderOfBackup(disk, given)) {
    throw new SourceError(
      "INSPECT_NOT_FOUND",
      `${given} is a backup: give its URL, ${pathToFileURL(given).href}`,
    );
  }
  if (source.kind === "unknown" && (await isOnlyClusterDir(disk, resolve(given)))) {
    throw new SourceError(
      "INSPECT_NOT_FOUND",
      `${given} is a cluster directory: give it with --cluster-dir, or name a data directory`,
    );
  }
  const near = source.kind === "unknown" ? await maybeDataDirNear(disk, given, search) : undefined;
  return near === undefined ? source : findSource(disk, near);
}

/** False if it has a data directory near it, which may be meant. */
async function isOnlyClusterDir(disk: Disk, path: string): Promise<boolean> {
  const isClusterDir = [FILES.configuration, FILES.members].every((name) =>
    existsSync(resolve(path, name)),
  );
  return isClusterDir && (await dataDirsNear(disk, path)).length === 0;
}

async function isFolderOfBackup(disk: Disk, path: string): Promise<boolean> {
  // A file, or no path at all.
  const names = (await disk.list(resolve(path)).catch(() => [])).map(({ name }) => name);
  return (
    names.includes("timelines") &&
    names.includes("snapshots") &&
    !names.includes("wal") &&
    !names.includes("member")
  );
}

/** The same for a flag that may be missing, such as `--wal-dir`. */
export async function maybeSourceAt(
  disk: Disk,
  given: string | undefined,
): Promise<Source | undefined> {
  return given === undefined ? undefined : sourceAt(disk, given, "never");
}

/** For a command that also reads a server. @throws SourceError for an address without its scheme */
export async function sourceOrServerAt(disk: Disk, given: string): Promise<Source> {
  const source = await sourceAt(disk, given);
  if (source.kind !== "unknown" || source.exists || !HOST_AND_PORT.test(given)) return source;
  const detail = `no db at ${given}: for a running server, write http://${given} (https:// with TLS)`;
  throw new SourceError("INSPECT_NOT_FOUND", detail);
}

/**
 * For a command with an optional argument and `--endpoints`. @throws SourceError unless exactly one
 * of them is given
 */
export async function sourceOrEndpoint(
  disk: Disk,
  given: string | undefined,
  endpoints = "",
): Promise<Source> {
  if ((given === undefined) === (endpoints === "")) {
    const detail =
      "name either a data directory, a database file, a snapshot or an archive, or a running cluster with --endpoints URL or --cluster-dir";
    throw new SourceError("INSPECT_NOT_FOUND", detail);
  }
  return given === undefined ? { kind: "server", given: endpoints } : sourceOrServerAt(disk, given);
}

/**
 * The path of the source's database.
 *
 * @param tell is told when that is a snapshot in an archive, which may be older than the end of its
 *   log
 * @throws SourceError
 */
export async function databasePath(
  disk: Disk,
  source: Source,
  tell: (text: string) => void,
): Promise<string> {
  const { path, archived } = await databaseOf(disk, source);
  if (archived !== undefined) {
    tell(
      `${source.given} is an archive: reading its newest snapshot, of revision ${archived.revision}. ` +
        `For the changes after it, ${snapshotAdvice(source)}`,
    );
  }
  return path;
}

/** The same for a command that shows its keys. `tell` also learns if the log has later writes. */
export async function keysPath(
  disk: Disk,
  source: Source,
  tell: (text: string) => void,
): Promise<string> {
  const path = await databasePath(disk, source, tell);
  await noteUnapplied(disk, source, tell);
  return path;
}

/** The same for a command that also reads a server. @param clients must be given for a server */
export async function databaseLocation(
  disk: Disk,
  source: Source,
  tell: (text: string) => void,
  clients: Clients | undefined,
): Promise<DatabaseLocation> {
  if (source.kind === "file" && isBackupUrl(source.given)) {
    return { path: source.path, name: source.given };
  }
  if (source.kind !== "server") return { path: await keysPath(disk, source, tell) };
  return { client: clients!.open(source.given), endpoint: await clients!.currentOf(source.given) };
}

/**
 * Opens a database that a running member may have locked: the `viewOf` of a `DbSource`.
 *
 * @param reading for a command that goes on with what is left of a damaged one
 */
export async function openView(
  disk: Disk,
  path: string,
  reading?: ReadingPlatform,
): Promise<DbView> {
  const { cloneFile, openStable } = await import("../../tools/database-view/stable-file.ts");
  const { oneFileDisk } = await import("../../tools/database-view/one-file-disk.ts");
  const { file } = await openStable(path, { disk, temporaryDirectory: tmpdir(), clone: cloneFile });
  const viewOfFile = (opened: DiskFile): DbView => ({
    disk: oneFileDisk(opened),
    close: () => opened.close(),
  });
  const salvage = async (error: unknown): Promise<DbView | undefined> => {
    const { isDamage, maybeSalvage } = await import("../../tools/database-view/salvaged-file.ts");
    const copy =
      reading &&
      isDamage(error) &&
      (await maybeSalvage({ ...reading, temporaryDirectory: tmpdir() }, path, file));
    return copy ? viewOfFile(copy) : undefined;
  };
  return { ...viewOfFile(file), salvage };
}

export interface BackupFlags {
  readonly backupIdentityFile?: string;
  readonly clusterDir?: string | undefined;
  readonly timeline?: number;
  /**
   * No flag: set if the source is the backup of the cluster directory, because it was left out or
   * is `backup:`.
   */
  readonly ownBackup?: "implied" | "named";
}

/** The file of the flag, of the variable or of the cluster directory. */
export function identityFileOf({
  backupIdentityFile,
  clusterDir,
}: BackupFlags): string | undefined {
  const environment = cleanEnvironment();
  if (backupIdentityFile !== undefined) return backupIdentityFile || undefined;
  const folder = maybeAdministratorDir(clusterDir, environment);
  const inFolder = folder === undefined ? undefined : resolve(folder, FILES.backupKey);
  // The folder of the chart's variable has only the authorities.
  if (inFolder !== undefined && (clusterDir !== undefined || existsSync(inFolder))) return inFolder;
  return environment[IDENTITY_VARIABLE] || undefined;
}

/**
 * A source on this machine. For a backup it is an archive whose `given` is the URL, and the
 * optional fields are set.
 */
export interface Local {
  readonly source: Source;
  readonly folder?: string;
  readonly timeline?: number;
  /** See `FetchResult`. */
  readonly isExcerpt?: boolean;
  /** For the backup of the cluster directory: a member that has answered. */
  readonly endpoint?: string | undefined;
  /** A part of a `LogSource`. */
  readonly members?: Pick<LogSource, "membersDb" | "knownMembers">;
  /** Whether damage has kept entries out of the log. A note has said so. */
  readonly hasGap: boolean;
  /** Replaces the paths of temporary files in a message. */
  readonly shown: (text: string) => string;
}

/**
 * The real environment, for a process that should take little memory whatever the size of a
 * directory.
 */
export function offlinePlatform(): NodePlatform {
  return {
    ...nodePlatform({ log: { level: "warn" } }),
    openFileMemory: openReplayMemory,
    openLargeMemory,
    memoryLimitBytes: ownLimitBytes,
  };
}
