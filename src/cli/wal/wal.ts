/**
 * `walnut wal verify|dump|repair`: inspect the log of a stopped member. Only `repair` writes.
 *
 * Exit codes: 0 no damage; 1 damage, or the command failed; 2 a torn record at the end of the log, which the next start repairs.
 */
import { escapeLine } from "../../base/display/control-characters.js";
import type { Layout } from "../../storage/data-directory/index.js";
import { logOf } from "../../tools/inspect/source-parts.js";
import { memberIdText } from "../../storage/membership/member.js";
import { decodeWalMetadata } from "../../base/proto/wal.js";
import { judgeLog, readDatabaseBeside, type LogVerdict } from "../../tools/doctor/directory/log-verdict.js";
import { reachFrom, readHistory, type HistoryOptions, type LogHistory } from "../../storage/wal/history.js";
import { repairWal } from "../../storage/wal/index.js";
import { isOutputLost } from "../output.js";
import type { NodePlatform, OwnContext } from "../command-line/command.js";
import { note, print, writeSlowly } from "../print/print.js";
import { openBar, withBar } from "../print/progress.js";
import { sourceAt, type Search } from "../sources/source.js";

const EXIT_DAMAGE = 1;
const EXIT_TORN = 2;

async function layoutOfLog({ disk }: NodePlatform, dir: string, search?: Search): Promise<Layout> {
  return (await logOf(disk, await sourceAt(disk, dir, search))).layout;
}

export async function walVerify({ platform }: OwnContext, [dir]: [string]): Promise<number> {
  const layout = await layoutOfLog(platform, dir);
  const { log, start } = await readLogAndDb(platform, layout, "Verifying");
  const { nodeId, clusterId } = decodeWalMetadata(log.metadata);
  const { term, vote, commit } = log.hardState;
  print(
    `log         ${layout.walDir}`,
    `member      ${memberIdText(nodeId)} of cluster ${memberIdText(clusterId)}`,
    `segments    ${log.counts.segments}, ${log.counts.bytes} bytes, ${log.counts.records} records`,
    `entries     ${describeEntries(log)}`,
    `snapshots   ${log.counts.snapshots}`,
    `hard state  term ${term}, vote ${memberIdText(vote)}, commit ${commit}`,
  );
  print(...verdictLines(log, start));
  return EXIT_CODES[start.end];
}

/** Reads the whole log strictly, and finds out what a start does with it and the database file next to it. */
async function readLogAndDb(
  platform: NodePlatform,
  layout: Layout,
  title: string,
): Promise<{ readonly log: LogHistory; readonly start: LogVerdict }> {
  const database = await readDatabaseBeside(platform, layout); // first, so that its memory is free again when the log is read
  const read = (options: HistoryOptions): Promise<LogHistory> =>
    withBar(title, (show) =>
      readHistory(platform, layout.walDir, {
        ...options,
        onProgress: ({ bytesRead, bytesTotal }) => show(bytesRead, bytesTotal),
      }),
    );
  const log = await read({});
  // Only a gap after the newest snapshot is damage. The second reading throws with its place.
  const openAt = log.snapshots.reduce((newest, { index }) => Math.max(newest, index), 0);
  if (reachFrom(log.ranges, openAt) < log.lastIndex) await read({ openAt });
  return { log, start: await judgeLog(platform, layout, log, database) };
}

const EXIT_CODES: Readonly<Record<LogVerdict["end"], number>> = {
  whole: 0,
  torn: EXIT_TORN,
  fetch: EXIT_TORN,
  refused: EXIT_DAMAGE,
};

/** Returns `125, 1 to 57, 1077 to 1144`. Entries between two ranges are only contained in a snapshot. */
function describeEntries({ counts, ranges }: LogHistory): string {
  const list = ranges.map(({ low, high }) => `${low} to ${high}`).join(", ");
  return list === "" ? String(counts.entries) : `${counts.entries}, ${list}`;
}

/** What the next start will do with the log. */
function verdictLines({ damagedTail: tail, lastIndex }: LogHistory, start: LogVerdict): string[] {
  const found = tail === undefined ? [] : [tail.summary];
  const compared = start.notCompared === undefined ? [] : [`not compared with db: ${start.notCompared}`];
  const comparison = `db contains entries up to ${start.consistentIndex}, the log ends at ${lastIndex}`;
  const lines = {
    whole: ["whole", ...compared],
    torn: [...found, "the next start repairs it; so does `walnut wal repair`", ...compared],
    fetch: [...found, comparison, "the next start succeeds, and the leader sends the missing entries again"],
    refused: [
      ...found,
      start.refusal?.code === "LOG_BEHIND_DB" ? comparison : (start.refusal?.detail ?? ""),
      `the next start fails (${start.refusal?.code}): \`${start.doctor}\` shows the commands that repair it`,
    ],
  }[start.end];
  return lines.map((line, i) => `${i === 0 ? "verdict     " : "            "}${line}`);
}

interface DumpCommandOptions {
  readonly from?: number;
  readonly to?: number;
  readonly json: boolean;
  readonly showSecrets: boolean;
}

export async function walDump({ platform }: OwnContext, [dir]: [string], options: DumpCommandOptions): Promise<number> {
  const layout = await layoutOfLog(platform, dir);
  // Loaded only here: it decodes every kind of request, and `wal verify` must use little memory.
  const { DUMP_HEADING, dumpWal } = await import("../../tools/inspect/wal-dump.js");
  // On a terminal the lines themselves show the progress.
  const bar = process.stdout.isTTY ? undefined : openBar("Dumping");
  const outcome = { exitCode: 0 };
  try {
    if (!options.json) await writeSlowly(`${DUMP_HEADING}\n`);
    const lines = dumpWal(platform, layout.walDir, {
      ...options,
      onProgress: ({ bytesRead, bytesTotal }) => bar?.show(bytesRead, bytesTotal),
      onPurged: ({ name }) => note(`${name} is missing: the server purged it while the log was read`),
      onDamage: (verdict) => {
        if (outcome.exitCode !== EXIT_DAMAGE) outcome.exitCode = verdict === "torn" ? EXIT_TORN : EXIT_DAMAGE;
      },
    });
    let batch = "";
    for await (const line of lines) {
      batch += `${escapeLine(line)}\n`;
      if (batch.length < 64 * 1024) continue;
      await writeSlowly(batch);
      if (isOutputLost()) return outcome.exitCode;
      batch = "";
    }
    await writeSlowly(batch);
    return outcome.exitCode;
  } finally {
    bar?.close();
  }
}

export async function walRepair({ platform }: OwnContext, [dir]: [string]): Promise<number> {
  const layout = await layoutOfLog(platform, dir, "existing");
  const { log, start } = await readLogAndDb(platform, layout, "Reading");
  if (log.damagedTail !== undefined && start.end === "refused") {
    print("nothing was changed: the server would not start with a repaired log either", ...verdictLines(log, start));
    return EXIT_DAMAGE;
  }
  const report = await repairWal(platform, layout.walDir);
  if (!report.changed) {
    print(`${report.segment} ends correctly at byte ${report.offset}: nothing was changed`);
    return 0;
  }
  print(
    `${report.segment} was truncated at byte ${report.offset}; ${report.bytesRemoved} bytes were removed; the original is in ${report.brokenCopy}`,
    ...(report.damagedTail === undefined ? [] : [report.damagedTail.summary]),
  );
  return 0;
}
