/**
 * Fetches what a command needs of a backup into a temporary directory, where the files are
 * decrypted. The user has named a URL and knows nothing of these files, so messages show the URL in
 * place of their paths.
 */
import { join } from "node:path";
import { listSnapshots, SNAPSHOTS_DIRECTORY } from "../../backup/archive/layout.ts";
import type { BackupPoint } from "../../backup/continuous/reading/backup-point.ts";
import { Catalog } from "../../backup/continuous/reading/catalog.ts";
import {
  fetchBackup,
  type FetchNeed,
  type FetchResult,
} from "../../backup/continuous/reading/fetch.ts";
import { rebuildFromBackup } from "../../backup/continuous/reading/rebuild-from-backup.ts";
import { CodedError } from "../../base/errors.ts";
import { layoutOfMember } from "../../storage/data-directory/layout.ts";
import type { ClusterTip } from "../../readers/cluster/backup-reach.ts";
import type { LogSource } from "../../readers/log/log-source.ts";
import type { Source } from "../../readers/source/source.ts";
import type { NodePlatform } from "../command/command.ts";
import { note } from "../print/print.ts";
import { withTemporaryDirectory } from "../process/temporary-directories.ts";
import type { BackupFlags } from "./backup-flags.ts";
import { withBackupStorage, withPhaseBars } from "./backup-storage.ts";

/** A source whose files are on this machine. The optional fields are set only for a backup. */
export interface LocalSource {
  /** A fetched backup is an archive whose `given` is the URL. */
  readonly source: Source;
  /** The temporary directory with the fetched files. */
  readonly directory?: string;
  /** The number of the timeline that was fetched. */
  readonly timeline?: number;
  /** Whether the fetched log may begin later than the backup does. */
  readonly isExcerpt?: boolean;
  /** For the backup of the cluster directory, the endpoint of a member that has responded. */
  readonly endpoint?: string | undefined;
  /** Where a reader of the log finds the names of the members. */
  readonly members?: Pick<LogSource, "membersDb" | "knownMembers">;
  /** Whether damage has kept entries out of the fetched log. A note has already said so. */
  readonly hasGap: boolean;
  /** Returns a message with the URL in place of the paths of temporary files. */
  readonly shown: (text: string) => string;
}

/** Writes a part of a backup into a directory. It may also say which cluster the backup is of. */
type Fetch = (
  directory: string,
) => Promise<FetchResult & { readonly cluster?: ClusterTip | undefined }>;

/** Runs `work` with the needed part of the log of the backup at a URL. */
export function withFetchedLog<Value>(
  platform: NodePlatform,
  url: string,
  flags: BackupFlags,
  need: FetchNeed,
  work: (local: LocalSource) => Promise<Value>,
): Promise<Value> {
  const { timeline } = flags;
  const fetch: Fetch = (directory) =>
    withBackupStorage(platform, url, flags, async (dependencies) => {
      const catalog = await Catalog.open(dependencies);
      return withPhaseBars((onProgress) =>
        fetchBackup(dependencies, catalog, { directory, need, timeline, onProgress }),
      );
    });
  return withFetched(platform, url, fetch, work);
}

/** Runs `work` with the archive that `fetch` has written to a temporary directory. */
export function withFetched<Value>(
  platform: NodePlatform,
  url: string,
  fetch: Fetch,
  work: (local: LocalSource) => Promise<Value>,
): Promise<Value> {
  return withHiddenDirectory(url, async (directory) => {
    const { timeline, warnings, hasGap, isExcerpt, cluster } = await fetch(directory);
    for (const warning of warnings) note(warning);

    // The members' names come from a fetched snapshot, or else from the running cluster.
    const [snapshot] = await listSnapshots(platform.disk, directory);
    const members =
      snapshot === undefined
        ? { knownMembers: cluster?.members ?? [] }
        : { membersDb: join(directory, SNAPSHOTS_DIRECTORY, snapshot.name) };

    const layout = layoutOfMember(directory);
    return work({
      source: { kind: "archive", given: url, path: directory, directory, layout },
      directory,
      timeline,
      members,
      hasGap,
      isExcerpt,
      shown: (text) => replacePaths(text, directory, url),
      endpoint: cluster?.endpoint,
    });
  });
}

/**
 * Runs `work` with a database file that has the state of the backup at a point.
 *
 * @param point undefined for the newest state
 */
export function withFetchedDatabase<Value>(
  platform: NodePlatform,
  url: string,
  flags: BackupFlags,
  point: BackupPoint | undefined,
  work: (source: Source) => Promise<Value>,
): Promise<Value> {
  return withHiddenDirectory(url, async (directory) => {
    const database = join(directory, "newest.db");
    const options = { database, point, timeline: flags.timeline, acceptLoss: true };
    const { warnings } = await withBackupStorage(platform, url, flags, async (dependencies) => {
      const catalog = await Catalog.open(dependencies);
      return withPhaseBars((onProgress) =>
        rebuildFromBackup(dependencies, catalog, { ...options, onProgress }),
      );
    });
    for (const warning of warnings) note(warning);
    return work({ kind: "file", given: url, path: database });
  });
}

/**
 * Runs `work` with a temporary directory, and replaces that directory by the URL in its errors.
 * Errors of the disk keep their paths, because those show where free space is needed.
 */
function withHiddenDirectory<Value>(
  url: string,
  work: (directory: string) => Promise<Value>,
): Promise<Value> {
  return withTemporaryDirectory(async (directory) => {
    try {
      return await work(directory);
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      if (error.code === "DISK_FULL") {
        error.addAdvice(
          "Set TMPDIR to a directory with enough free space for the database and the log",
        );
      } else if (!String(error.code).startsWith("DISK_")) {
        Object.assign(error, {
          detail: replacePaths(error.detail, directory, url),
          message: replacePaths(error.message, directory, url),
        });
      }
      throw error;
    }
  });
}

/**
 * Replaces the directory and each path below it by the URL. The path of a snapshot becomes `URL at
 * entry N`.
 */
function replacePaths(text: string, directory: string, url: string): string {
  const [start, ...afterDirectory] = text.split(directory);
  const rests = afterDirectory.map((rest) => rest.replace(/^(?:\/[\w.-]*\w)+/, snapshotEntryText));
  return [start, ...rests].join(url);
}

/** Returns ` at entry N` for the relative path of a snapshot, and otherwise an empty string. */
function snapshotEntryText(path: string): string {
  const hexIndex = /^\/snapshots\/([\da-f]{16})-/.exec(path)?.[1];
  return hexIndex === undefined ? "" : ` at entry ${Number.parseInt(hexIndex, 16)}`;
}
