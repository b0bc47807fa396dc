/**
 * `walnut history` prints every version of one key that a source still knows, and who has written
 * it. The source is never changed.
 *
 * The exit code is 1 if the source is damaged or the command has failed, and otherwise 0.
 */
import { resolve } from "node:path";
import { utf8FromText } from "../../../base/binary/text.ts";
import { fileTimes } from "../../../base/platform/node/file-times.ts";
import { historyLines } from "../history-lines.ts";
import { readKeyHistory, readStoredHistory } from "../key-history.ts";
import { type DbView, logSourceOf } from "../../../readers/log/log-source.ts";
import { logOf, maybeDatabaseFile } from "../../../readers/source/source-parts.ts";
import type { OwnContext } from "../../../cli/command/command.ts";
import { LOCAL_TIME, noteZoneFault } from "../../../cli/print/local-time.ts";
import { note, writeSlowly } from "../../../cli/print/print.ts";
import type { BackupFlags } from "../../../cli/sources/backup-flags.ts";
import { type ReadingPlatform, withDamageNotes } from "../../../cli/sources/damage-notes.ts";
import type { LocalSource } from "../../../cli/sources/fetched-backup.ts";
import { withCurrentLog } from "../../../cli/sources/local-source.ts";
import { openView } from "../../../cli/sources/open-view.ts";
import { withoutSyncs, withScratch } from "../../../cli/sources/scratch.ts";
import { maybeSourceAt, sourceAt } from "../../../cli/sources/source.ts";

const EXIT_FAILED = 1;

interface HistoryFlags extends BackupFlags {
  readonly walDir?: string;
  readonly json: boolean;
  readonly showSecrets: boolean;
}

/** The versions of a key, or the reason why they could not be read. */
type HistoryResult = Awaited<ReturnType<typeof readKeyHistory | typeof readStoredHistory>>;

/** Runs the command, and returns its exit code. */
export async function history(
  context: OwnContext,
  [given, key]: [string, string],
  flags: HistoryFlags,
): Promise<number> {
  const platform = withoutSyncs(context.platform);
  if (!flags.json) noteZoneFault();
  const source = await sourceAt(platform.disk, given);
  return withCurrentLog(platform, source, flags, { kind: "newest", log: "all" }, (local) =>
    withDamageNotes(platform, EXIT_FAILED, (reading) => printHistory(reading, local, key, flags)),
  );
}

async function printHistory(
  platform: ReadingPlatform,
  local: LocalSource,
  keyText: string,
  flags: HistoryFlags,
): Promise<number> {
  const key = utf8FromText(keyText);
  const result = await readHistory(platform, local, key, flags);
  if ("why" in result) {
    note(result.why);
    return EXIT_FAILED;
  }

  const { versions, notes } = result;
  for (const line of historyLines(versions, LOCAL_TIME, { ...flags, key })) {
    await writeSlowly(`${line}\n`);
  }
  if (versions.length === 0) noteMissingKey(keyText, local);
  for (const text of notes) note(local.shown(text));
  return local.hasGap ? EXIT_FAILED : 0;
}

/** Reads the versions from the log and `db`, or only from a database file if the source is one. */
function readHistory(
  platform: ReadingPlatform,
  { source, members }: LocalSource,
  key: Uint8Array,
  { walDir }: HistoryFlags,
): Promise<HistoryResult> {
  const { disk } = platform;
  const dependencies = { ...platform, timesOf: fileTimes };
  const viewOf = async (path: string): Promise<DbView> => {
    const view = await openView(disk, path, platform);
    await platform.checkFile({ path, walDir: walDir && resolve(walDir) }, view.disk);
    return view;
  };

  const file = maybeDatabaseFile(source);
  if (file !== undefined) return readStoredHistory(dependencies, { db: file, viewOf }, key);
  return withScratch("Reading", async (options) => {
    const log = await logOf(disk, source, await maybeSourceAt(disk, walDir));
    const logSource = { ...(await logSourceOf(disk, log)), ...members, viewOf };
    return readKeyHistory(dependencies, logSource, key, options);
  });
}

function noteMissingKey(key: string, { source }: LocalSource): void {
  const file = maybeDatabaseFile(source);
  const absence = file === undefined ? "neither in the log nor in db" : `not in ${file}`;
  note(`${JSON.stringify(key)} is ${absence}`);
  if (key.endsWith("/")) note("For the requests to all keys below it, use `walnut log --prefix`.");
}
