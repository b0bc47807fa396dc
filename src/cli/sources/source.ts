/**
 * A source is the argument that says what a command reads: a data directory, a database file, an
 * archive, a backup URL or a server. All commands resolve it here, so that they accept the same
 * paths and give the same advice.
 *
 * `readers/source/source.ts` finds the kind of a source. This file adds what a command line needs:
 * it looks for a data directory near a wrong path, explains typical mistakes, and prints a note
 * when it reads something other than what was typed. `local-source.ts` then provides the files.
 */
import { existsSync } from "node:fs";
import { extname, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { isBackupUrl, urlAsPathFault } from "../../base/addresses/url-as-path.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { dataDirsNear } from "../../storage/data-directory/nearby.ts";
import type { DatabaseLocation } from "../../readers/database/open.ts";
import { databaseOf, snapshotAdvice, SourceError } from "../../readers/source/source-parts.ts";
import { findSource, type Source } from "../../readers/source/source.ts";
import { FILES, OWN_CLUSTER } from "../../config/cluster-dir/layout.ts";
import type { Clients } from "../connection/client-flags.ts";
import type { ClusterNameFlags } from "../connection/named-cluster.ts";
import { note } from "../print/print.ts";
import { noteUnapplied } from "./scope-notes.ts";

const HOST_AND_PORT = /^[^/]+:\d+$/;

/**
 * A path that is no data directory may stand for a data directory one level above or below it. This
 * type says in which cases it does.
 *
 * - `always`: even if the path does not exist, unless it looks like a file name or an address.
 * - `existing`: only if the path exists. This is for commands that change a member, or whose
 *   argument is usually a file: a mistyped name must not select the directory around it.
 * - `never`: the path is taken as it is.
 */
export type Search = "always" | "existing" | "never";

/**
 * Returns the data directory near a path that is none itself, and names it in a note.
 *
 * @param isWanted selects among the data directories that are found
 * @throws SourceError if there are several
 */
export async function maybeDataDirNear(
  disk: Disk,
  given: string,
  search: Search,
  isWanted?: (dataDir: string) => Promise<boolean>,
): Promise<string | undefined> {
  if (search === "never") return undefined;
  const path = resolve(given);
  const mustExist = search === "existing" || extname(path) !== "" || HOST_AND_PORT.test(given);
  if (mustExist && (await disk.stat(path)) === undefined) return undefined;

  const dataDirs = await dataDirsNear(disk, path, isWanted);
  if (dataDirs.length > 1) {
    const detail = `${given} is no data directory, and there are several near it: name one of ${dataDirs.join(", ")}`;
    throw new SourceError("DIRECTORY_NOT_FOUND", detail);
  }
  const [dataDir] = dataDirs;
  if (dataDir !== undefined) note(`${given} is no data directory: using ${dataDir}`);
  return dataDir;
}

/**
 * Resolves an argument to a source.
 *
 * @param given the argument as it was typed
 * @throws SourceError for a URL that names neither a server nor a backup, and for the path of a
 *   backup or of a cluster directory
 * @throws BackupError for an invalid backup URL
 */
export async function sourceAt(
  disk: Disk,
  given: string,
  search: Search = "always",
): Promise<Source> {
  const source = await findSource(disk, given, resolve(given));
  if (source.kind === "backup") {
    // The URL is parsed at once, so that no later message can print a URL with credentials.
    const { parseBackupUrl } = await import("../../backup/continuous/node/url.ts");
    return { ...source, given: parseBackupUrl(given).url };
  }

  if (source.kind !== "server") {
    const wayOut =
      "copy the files to this machine first; for an archive, with `walnut archive fetch`";
    const fault = urlAsPathFault(given, wayOut);
    if (fault !== undefined) throw new SourceError("INSPECT_NOT_FOUND", fault);
  }
  if (await isBackupDirectory(disk, given)) {
    const detail = `${given} is a backup: give its URL, ${pathToFileURL(given).href}`;
    throw new SourceError("INSPECT_NOT_FOUND", detail);
  }
  if (source.kind !== "unknown") return source;

  if (await isOnlyClusterDir(disk, resolve(given))) {
    const detail = `${given} is a cluster directory: give it with --cluster-dir, or name a data directory`;
    throw new SourceError("INSPECT_NOT_FOUND", detail);
  }
  const dataDir = await maybeDataDirNear(disk, given, search);
  return dataDir === undefined ? source : findSource(disk, dataDir);
}

/** Whether a path is a cluster directory, and has no data directory near it that may be meant. */
async function isOnlyClusterDir(disk: Disk, path: string): Promise<boolean> {
  const isClusterDir = [FILES.configuration, FILES.members].every((name) =>
    existsSync(resolve(path, name)),
  );
  return isClusterDir && (await dataDirsNear(disk, path)).length === 0;
}

/** Whether a path is the directory of a continuous backup, which must be named by its URL. */
async function isBackupDirectory(disk: Disk, path: string): Promise<boolean> {
  // The listing fails for a file, and for an argument that is no path. Neither is a backup.
  const entries = await disk.list(resolve(path)).catch(() => []);
  const has = (name: string): boolean => entries.some((entry) => entry.name === name);
  return has("timelines") && has("snapshots") && !has("wal") && !has("member");
}

/**
 * Resolves the source of a command that can read the log of a running cluster. The word `cluster:`
 * stands for the cluster that the flags and variables name.
 *
 * @throws SourceError, BackupError
 */
export async function sourceOrClusterAt(
  disk: Disk,
  given: string,
  flags: ClusterNameFlags,
): Promise<Source> {
  if (given !== OWN_CLUSTER) return sourceAt(disk, given);
  const { maybeNamedEndpoints } = await import("../connection/named-cluster.ts");
  const endpoints = await maybeNamedEndpoints(flags);
  if (endpoints !== undefined) return { kind: "server", given: endpoints };
  const detail =
    "name a data directory or a backup, or a running cluster with --endpoints URL or --cluster-dir";
  throw new SourceError("INSPECT_NOT_FOUND", detail);
}

/** Resolves the value of an optional flag, such as `--wal-dir`, without a search near it. */
export async function maybeSourceAt(
  disk: Disk,
  given: string | undefined,
): Promise<Source | undefined> {
  return given === undefined ? undefined : sourceAt(disk, given, "never");
}

/**
 * Resolves the argument of a command that can also read a server.
 *
 * @throws SourceError also for an address without its scheme, such as `localhost:2379`
 */
export async function sourceOrServerAt(disk: Disk, given: string): Promise<Source> {
  const source = await sourceAt(disk, given);
  const isBareAddress = source.kind === "unknown" && !source.exists && HOST_AND_PORT.test(given);
  if (!isBareAddress) return source;
  const detail = `no db at ${given}: for a running server, write http://${given} (https:// with TLS)`;
  throw new SourceError("INSPECT_NOT_FOUND", detail);
}

/**
 * Resolves the source of a command that takes either an argument or `--endpoints`.
 *
 * @throws SourceError unless exactly one of the two is given
 */
export async function sourceOrEndpoint(
  disk: Disk,
  given: string | undefined,
  endpoints = "",
): Promise<Source> {
  const hasArgument = given !== undefined;
  const hasEndpoints = endpoints !== "";
  if (hasArgument === hasEndpoints) {
    const detail =
      "name either a data directory, a database file, a snapshot or an archive, or a running cluster with --endpoints URL or --cluster-dir";
    throw new SourceError("INSPECT_NOT_FOUND", detail);
  }
  return hasArgument ? sourceOrServerAt(disk, given) : { kind: "server", given: endpoints };
}

/**
 * Returns the path of the source's database.
 *
 * @param onNote gets a note if the database is a snapshot in an archive, since that may be older
 *   than the end of the archive's log
 * @throws SourceError
 */
export async function databasePath(
  disk: Disk,
  source: Source,
  onNote: (text: string) => void,
): Promise<string> {
  const { path, archived } = await databaseOf(disk, source);
  if (archived !== undefined) {
    onNote(
      `${source.given} is an archive: reading its newest snapshot, of revision ${archived.revision}. ` +
        `For the changes after it, ${snapshotAdvice(source)}`,
    );
  }
  return path;
}

/**
 * Returns the path of the source's database, for a command that shows its keys. Unlike with
 * `databasePath`, `onNote` also gets a note if the log has writes that the database lacks.
 */
export async function keysPath(
  disk: Disk,
  source: Source,
  onNote: (text: string) => void,
): Promise<string> {
  const path = await databasePath(disk, source, onNote);
  await noteUnapplied(disk, source, onNote);
  return path;
}

/**
 * Returns where the keys of a source are read: in a file, as `keysPath` finds it, or from a server.
 *
 * @param clients must be given if the source is a server
 */
export async function databaseLocation(
  disk: Disk,
  source: Source,
  onNote: (text: string) => void,
  clients: Clients | undefined,
): Promise<DatabaseLocation> {
  if (source.kind === "server") {
    const client = clients!.open(source.given);
    return { client, endpoint: await clients!.currentOf(source.given) };
  }
  // A database that was fetched from a backup is a temporary file, so messages name its URL.
  const isFetched = source.kind === "file" && isBackupUrl(source.given);
  if (isFetched) return { path: source.path, name: source.given };
  return { path: await keysPath(disk, source, onNote) };
}
