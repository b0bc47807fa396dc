/**
 * Fetches what a command needs of a backup into a temporary folder. Its files are decrypted, and
 * messages do not name them.
 */
import { join } from "node:path";
import { CodedError } from "../../base/errors.ts";
import { layoutOfMember } from "../../storage/data-directory/layout.ts";
import { listSnapshots, SNAPSHOTS_DIRECTORY } from "../../backup/archive/layout.ts";
import { Catalog } from "../../backup/continuous/reading/catalog.ts";
import { rebuildPoint } from "../../backup/continuous/reading/rebuild-point.ts";
import type { BackupPoint } from "../../backup/continuous/reading/backup-point.ts";
import {
  fetchBackup,
  type FetchResult,
  type FetchNeed,
} from "../../backup/continuous/reading/fetch.ts";
import type { Source } from "../../tools/inspect/source.ts";
import { withTemporaryDirectory } from "../process/temporary-directories.ts";
import type { NodePlatform } from "../command-line/command.ts";
import { note } from "../print/print.ts";
import type { BackupFlags, Local } from "./source.ts";
import type { ClusterTip } from "./backup-reach.ts";
import { withPhases, withStore } from "./backup-store.ts";

export function withFetchedLog<Value>(
  platform: NodePlatform,
  url: string,
  flags: BackupFlags,
  need: FetchNeed,
  work: (local: Local) => Promise<Value>,
): Promise<Value> {
  const fetch = (folder: string): Promise<FetchResult> =>
    withStore(platform, url, flags, async (d) => {
      const catalog = await Catalog.open(d);
      return withPhases((onProgress) =>
        fetchBackup(d, catalog, { directory: folder, need, timeline: flags.timeline, onProgress }),
      );
    });
  return withFetched(platform, url, fetch, work);
}

/** Runs `work` with what `fetch` has written to a temporary folder. */
export function withFetched<Value>(
  platform: NodePlatform,
  url: string,
  fetch: (folder: string) => Promise<FetchResult & { readonly cluster?: ClusterTip | undefined }>,
  work: (local: Local) => Promise<Value>,
): Promise<Value> {
  return withHiddenFolder(url, async (folder, shown) => {
    const { timeline, warnings, hasGap, isExcerpt, cluster } = await fetch(folder);
    for (const warning of warnings) note(warning);
    const [snapshot] = await listSnapshots(platform.disk, folder);
    const members =
      snapshot === undefined
        ? { knownMembers: cluster?.members ?? [] }
        : { membersDb: join(folder, SNAPSHOTS_DIRECTORY, snapshot.name) };
    const source = {
      kind: "archive",
      given: url,
      path: folder,
      directory: folder,
      layout: layoutOfMember(folder),
    } as const;
    return work({
      source,
      folder,
      timeline,
      members,
      hasGap,
      isExcerpt,
      shown,
      endpoint: cluster?.endpoint,
    });
  });
}

export function withFetchedDatabase<Value>(
  platform: NodePlatform,
  url: string,
  flags: BackupFlags,
  point: BackupPoint | undefined,
  work: (source: Source) => Promise<Value>,
): Promise<Value> {
  return withHiddenFolder(url, async (folder) => {
    const database = join(folder, "newest.db");
    const { warnings } = await withStore(platform, url, flags, async (d) => {
      const catalog = await Catalog.open(d);
      return withPhases((onProgress) =>
        rebuildPoint(d, catalog, {
          database,
          point,
          timeline: flags.timeline,
          acceptLoss: true,
          onProgress,
        }),
      );
    });
    for (const warning of warnings) note(warning);
    return work({ kind: "file", given: url, path: database });
  });
}

/**
 * Errors name the URL in place of the folder. Those of the disk keep their paths, which show where
 * room is needed.
 */
function withHiddenFolder<Value>(
  url: string,
  work: (folder: string, shown: Local["shown"]) => Promise<Value>,
): Promise<Value> {
  return withTemporaryDirectory(async (folder) => {
    const shown = (text: string): string =>
      text
        .split(folder)
        .map((part, nth) => (nth === 0 ? part : part.replace(/^(?:\/[\w.-]*\w)+/, placeText)))
        .join(url);
    try {
      return await work(folder, shown);
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      if (error.code === "DISK_FULL") {
        error.addAdvice("Set TMPDIR to a folder with room for the database and the log");
      } else if (!String(error.code).startsWith("DISK_")) {
        Object.assign(error, { detail: shown(error.detail), message: shown(error.message) });
      }
      throw error;
    }
  });
}

function placeText(path: string): string {
  const index = /^\/snapshots\/([\da-f]{16})-/.exec(path)?.[1];
  return index === undefined ? "" : ` at entry ${Number.parseInt(index, 16)}`;
}
