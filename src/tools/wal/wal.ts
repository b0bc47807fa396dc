/**
 * `walnut wal verify`, `dump` and `repair` inspect the write-ahead log of a member. Only `repair`
 * writes, and needs the member to be stopped.
 *
 * Exit codes: 0 if there is no damage; 2 for a torn record at the end of the log, which the next
 * start repairs; and 1 for other damage, or if the command has failed.
 */
import { basename, dirname, resolve } from "node:path";
import { escapeLine } from "../../base/display/control-characters.ts";
import {
  type DatabaseFacts,
  readDatabaseFacts,
} from "../../storage/data-directory/database-facts.ts";
import type { Layout } from "../../storage/data-directory/layout.ts";
import { logOf } from "../../readers/source/source-parts.ts";
import { oneFileDisk } from "../../readers/database/one-file-disk.ts";
import { listLogFiles, listSnapshotFiles, type RoleFacts } from "../doctor/directory/file-roles.ts";
import { judgeLog, readDatabaseBeside, type LogVerdict } from "../doctor/directory/log-verdict.ts";
import { reachFrom } from "../../storage/wal/index-ranges.ts";
import { readHistoryBySegment, type HistoryOptions } from "../../storage/wal/history.ts";
import { repairWal } from "../../storage/wal/repair.ts";
import { maybeBrokenSegment, parseSegmentName } from "../../storage/wal/segment-names.ts";
import { isOutputLost } from "../../cli/io/output.ts";
import type { NodePlatform, OwnContext } from "../../cli/command/command.ts";
import { note, print, writeSlowly } from "../../cli/print/print.ts";
import { openBar, withBar } from "../../cli/print/progress.ts";
import { maybeSourceAt, sourceAt } from "../../cli/sources/source.ts";
import { reportJson, reportLines, verdictLines } from "./verify-report.ts";
import { noteWholeLog } from "../../cli/sources/scope-notes.ts";
import { withOwnerKept } from "../../cli/command/file-owner.ts";

const EXIT_DAMAGE = 1;
const EXIT_TORN = 2;

const EXIT_CODES: Readonly<Record<LogVerdict["end"], number>> = {
  whole: 0,
  repaired: 0,
  torn: EXIT_TORN,
  fetch: EXIT_TORN,
  refused: EXIT_DAMAGE,
};

/** `wal dump` writes its output in batches of about this many characters. */
const DUMP_BATCH_CHARS = 64 * 1024;

interface VerifyFlags {
  readonly walDir?: string;
  /** The server's `--max-wals`, on which it depends which segments are purgeable. */
  readonly maxWals: number;
  readonly all: boolean;
  readonly json: boolean;
}

interface DumpFlags {
  readonly from?: number;
  readonly to?: number;
  readonly json: boolean;
  readonly showSecrets: boolean;
}

/** `wal verify` reads the whole log, and reports its files and what the next start does. */
export async function walVerify(
  { platform }: OwnContext,
  [given]: [string],
  flags: VerifyFlags,
): Promise<number> {
  const { disk } = platform;
  const source = await sourceAt(disk, given);
  noteWholeLog(source);
  const { layout } = await logOf(disk, source, await maybeSourceAt(disk, flags.walDir));

  const judged = await readAndJudgeLog(platform, layout, "Verifying");
  const facts = { ...judged, segmentsKept: flags.maxWals };
  const files = await listLogFiles(disk, layout, facts);
  const snapshotFiles = await listSnapshotFiles(disk, layout, facts);
  const report = { ...facts, walDir: layout.walDir, files, snapshotFiles };

  if (flags.json) print(JSON.stringify(reportJson(report)));
  else print(...reportLines(report, flags.all));
  return EXIT_CODES[facts.verdict.end];
}

/**
 * Reads the whole log strictly, and finds out what a start does with it and the `db` beside it.
 *
 * @param title the title of the progress bar
 */
async function readAndJudgeLog(
  platform: NodePlatform,
  layout: Layout,
  title: string,
): Promise<Omit<RoleFacts, "segmentsKept"> & { readonly verdict: LogVerdict }> {
  // `db` is read first, so that its memory is free again when the log is read.
  const database = await readDatabaseBeside(platform, layout, (path) =>
    readWithoutLock(platform, path),
  );

  const readLog = (options: HistoryOptions): ReturnType<typeof readHistoryBySegment> =>
    withBar(title, (show) =>
      readHistoryBySegment(platform, layout.walDir, {
        ...options,
        onProgress: ({ bytesRead, bytesTotal }) => show(bytesRead, bytesTotal),
      }),
    );
  const { history: log, summaries } = await readLog({});

  // A gap in the entries is damage only if it follows the newest snapshot. The log is then read
  // again from that snapshot, which throws an error with the location of the gap.
  const snapshotIndex = log.snapshots.reduce((newest, { index }) => Math.max(newest, index), 0);
  const hasGapAfterSnapshot = reachFrom(log.ranges, snapshotIndex) < log.lastIndex;
  if (hasGapAfterSnapshot) await readLog({ openAt: snapshotIndex });

  const verdict = await judgeLog(platform, layout, log, database);
  return { log, summaries, verdict, start: verdict.start, isRunning: database.kind === "running" };
}

/**
 * Reads the facts of a `db` that a server has locked, without copying the file. The facts are in a
 * few pages, and the server reuses a page only two commits later.
 */
async function readWithoutLock(
  { disk, clock }: NodePlatform,
  path: string,
): Promise<DatabaseFacts> {
  const file = await disk.open(path, "read");
  try {
    return await readDatabaseFacts({ disk: oneFileDisk(file), clock }, path);
  } finally {
    await file.close();
  }
}

/** `wal dump` prints a line for each record of a log, or of one of its files. */
export async function walDump(
  { platform }: OwnContext,
  [given]: [string],
  flags: DumpFlags,
): Promise<number> {
  const { walDir, file } = await findFilesToDump(platform, given);
  // This code decodes every kind of request. It is loaded only here, because `wal verify` must use
  // little memory.
  const { DUMP_HEADING, dumpWal } = await import("../../readers/log/wal-dump.ts");

  // On a terminal, the lines themselves show the progress.
  using bar = process.stdout.isTTY ? undefined : openBar("Dumping");
  if (!flags.json) await writeSlowly(`${DUMP_HEADING}\n`);

  let exitCode = 0;
  const lines = dumpWal(platform, walDir, {
    ...flags,
    file,
    onProgress: ({ bytesRead, bytesTotal }) => bar?.show(bytesRead, bytesTotal),
    onPurged: ({ name }) => note(`${name} is missing: the server purged it while the log was read`),
    onDamage: (verdict) => {
      // A torn end must not hide worse damage that was found before it.
      if (exitCode === EXIT_DAMAGE) return;
      exitCode = verdict === "torn" ? EXIT_TORN : EXIT_DAMAGE;
    },
  });

  let batch = "";
  for await (const line of lines) {
    batch += `${escapeLine(line)}\n`;
    if (batch.length < DUMP_BATCH_CHARS) continue;
    await writeSlowly(batch);
    if (isOutputLost()) return exitCode;
    batch = "";
  }
  await writeSlowly(batch);
  return exitCode;
}

/**
 * Returns the directory of the log. If the user has named one segment or one `.broken` copy, it
 * also returns the name of that file.
 */
async function findFilesToDump(
  { disk }: NodePlatform,
  given: string,
): Promise<{ walDir: string; file?: string }> {
  const path = resolve(given);
  const file = basename(path);
  const hasLogFileName = (parseSegmentName(file) ?? maybeBrokenSegment(file)) !== undefined;
  if (hasLogFileName && (await disk.stat(path))?.kind === "file") {
    return { walDir: dirname(path), file };
  }
  const { layout } = await logOf(disk, await sourceAt(disk, given));
  return { walDir: layout.walDir };
}

/** `wal repair` cuts a torn end off the log, unless the member would not start afterwards. */
export async function walRepair({ platform }: OwnContext, [given]: [string]): Promise<number> {
  const source = await sourceAt(platform.disk, given, "existing");
  noteWholeLog(source);
  const { layout } = await logOf(platform.disk, source);

  const { log, verdict } = await readAndJudgeLog(platform, layout, "Reading");
  if (log.damagedTail !== undefined && verdict.end === "refused") {
    print(
      "nothing was changed: the server would not start with a repaired log either",
      ...verdictLines(log, verdict),
    );
    return EXIT_DAMAGE;
  }

  const report = await withOwnerKept(layout.walDir, () => repairWal(platform, layout.walDir));
  if (!report.changed) {
    print(`${report.segment} ends correctly at byte ${report.offset}: nothing was changed`);
    return 0;
  }
  print(
    `${report.segment} was truncated at byte ${report.offset}; ${report.bytesRemoved} bytes were removed; the original is in ${report.brokenCopy}`,
  );
  if (report.damagedTail !== undefined) print(report.damagedTail.summary);
  return 0;
}
