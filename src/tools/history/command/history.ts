/**
 * `walnut history` prints every version of one key that a source still knows, and who has written
 * it. The source is never changed.
 *
 * The exit code is 1 if the source is damaged or the command has failed, and otherwise 0.
 */
import { resolve } from "node:path";
import { textFromUtf8, utf8FromText } from "../../../base/binary/text.ts";
import { fileTimes } from "../../../base/platform/node/file-times.ts";
import { historyLines } from "../history-lines.ts";
import { type DbVersions, readDbVersions } from "../db-versions.ts";
import {
  type KeyHistory,
  type KeyHistoryDependencies,
  readKeyHistory,
  readStoredHistory,
} from "../key-history.ts";
import type { KeyVersion } from "../key-version.ts";
import { type DbView, type LogSource, logSourceOf } from "../../../readers/log/log-source.ts";
import { logOf, maybeDatabaseFile } from "../../../readers/source/source-parts.ts";
import type { NodePlatform, OwnContext } from "../../../cli/command/command.ts";
import type { ClusterNameFlags } from "../../../cli/connection/named-cluster.ts";
import { LOCAL_TIME, noteZoneFault } from "../../../cli/print/local-time.ts";
import { note, writeSlowly } from "../../../cli/print/print.ts";
import type { BackupFlags } from "../../../cli/sources/backup-flags.ts";
import { type ReadingPlatform, withDamageNotes } from "../../../cli/sources/damage-notes.ts";
import type { LocalSource } from "../../../cli/sources/fetched-backup.ts";
import { withCurrentLog } from "../../../cli/sources/local-source.ts";
import { openView } from "../../../cli/sources/open-view.ts";
import { withoutSyncs, withScratch } from "../../../cli/sources/scratch.ts";
import { maybeSourceAt, sourceOrClusterAt } from "../../../cli/sources/source.ts";

const EXIT_FAILED = 1;

interface HistoryFlags extends BackupFlags, ClusterNameFlags {
  readonly walDir?: string;
  readonly json: boolean;
  readonly showSecrets: boolean;
}

/** Runs the command, and returns its exit code. */
export async function history(
  context: OwnContext,
  [given, keyText]: [string, string],
  flags: HistoryFlags,
): Promise<number> {
  const platform = withoutSyncs(context.platform);
  const key = utf8FromText(keyText);
  if (!flags.json) noteZoneFault();

  const source = await sourceOrClusterAt(platform.disk, given, flags);
  if (source.kind === "server") {
    const { versions, notes } = await readFromCluster(platform, source.given, key, flags);
    await printVersions(versions, key, flags, undefined);
    for (const text of notes) note(text);
    return 0;
  }

  return withCurrentLog(platform, source, flags, { kind: "newest", log: "all" }, (local) =>
    withDamageNotes(platform, EXIT_FAILED, async (reading) => {
      const result = await readFromFiles(reading, local, key, flags);
      if ("why" in result) {
        note(result.why);
        return EXIT_FAILED;
      }
      await printVersions(result.versions, key, flags, maybeDatabaseFile(local.source));
      for (const text of result.notes) note(local.shown(text));
      return local.hasGap ? EXIT_FAILED : 0;
    }),
  );
}

async function readFromCluster(
  platform: NodePlatform,
  endpoints: string,
  key: Uint8Array,
  flags: HistoryFlags,
): Promise<KeyHistory> {
  // Only this source needs the client, which takes time to load.
  const { withRunningLog } = await import("../../../cli/sources/running-log.ts");
  const { readServerVersions } = await import("./server-versions.ts");
  return withRunningLog(platform, endpoints, flags, {}, async (log) => {
    const stored = await readServerVersions(log.client, log.endpoint, key);
    await log.refresh(stored.consistentIndex);
    const dependencies = { ...platform, disk: log.disk, timesOf: log.timesOf };
    return readFromLog(dependencies, log.source, key, stored);
  });
}

/**
 * Reads the versions from the log and `db`, or only from a database file if the source is one. If
 * that file cannot be read, the result says why.
 */
async function readFromFiles(
  platform: ReadingPlatform,
  { source, members }: LocalSource,
  key: Uint8Array,
  { walDir }: HistoryFlags,
): Promise<KeyHistory | { readonly why: string }> {
  const { disk } = platform;
  const viewOf = async (path: string): Promise<DbView> => {
    const view = await openView(disk, path, platform);
    await platform.checkFile({ path, walDir: walDir && resolve(walDir) }, view.disk);
    return view;
  };

  const file = maybeDatabaseFile(source);
  if (file !== undefined) return readStoredHistory(platform, { db: file, viewOf }, key);
  const log = await logOf(disk, source, await maybeSourceAt(disk, walDir));
  const logSource = { ...(await logSourceOf(disk, log)), ...members, viewOf };
  const stored = await readDbVersions(platform, logSource, key);
  return readFromLog({ ...platform, timesOf: fileTimes }, logSource, key, stored);
}

/** The replay of a long log takes minutes, so it is made only if something is open without it. */
function readFromLog(
  dependencies: KeyHistoryDependencies,
  source: LogSource,
  key: Uint8Array,
  stored: DbVersions,
): Promise<KeyHistory> {
  return withScratch("Reading", async (options) => {
    const quick = await readKeyHistory(dependencies, source, key, { ...options, stored });
    if (!quick.needsReplay) return quick;
    return readKeyHistory(dependencies, source, key, { ...options, stored, isThorough: true });
  });
}

/** @param file the database file, if the source has no log */
async function printVersions(
  versions: readonly KeyVersion[],
  key: Uint8Array,
  flags: HistoryFlags,
  file: string | undefined,
): Promise<void> {
  for (const line of historyLines(versions, LOCAL_TIME, { ...flags, key })) {
    await writeSlowly(`${line}\n`);
  }
  if (versions.length > 0) return;

  const keyText = textFromUtf8(key);
  const absence = file === undefined ? "neither in the log nor in db" : `not in ${file}`;
  note(`${JSON.stringify(keyText)} is ${absence}`);
  if (keyText.endsWith("/")) {
    note("For the requests to all keys below it, use `walnut log --prefix`.");
  }
}
