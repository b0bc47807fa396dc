/**
 * `walnut diff` of two databases. It first says how their histories relate, and then lists each key
 * whose value or metadata differs.
 */
import {
  compareTwoMembers,
  type MemberDifference,
} from "../../../../recovery/verdict/members/compare-two-members.ts";
import type { DatabaseFile } from "../../../../readers/database/database-file.ts";
import { areUnrelated, diffDatabases, type HistoryRelation } from "../../diff/diff.ts";
import { type DatabaseLocation, openDatabase } from "../../../../readers/database/open.ts";
import type { Source } from "../../../../readers/source/source.ts";
import { isOutputLost } from "../../../../cli/io/output.ts";
import { print, writeSlowly } from "../../../../cli/print/print.ts";
import { openBar, withBar } from "../../../../cli/print/progress.ts";
import { keysOf } from "../any-source.ts";
import type { ReadingPlatform } from "../../../../cli/sources/damage-notes.ts";
import type { KeyLocation } from "../../../../cli/sources/key-location.ts";
import { withScratch } from "../../../../cli/sources/scratch.ts";
import { differenceJson, differenceLine, summaryJson, summaryLines } from "./database-report.ts";
import { EXIT_DIFFERENT, EXIT_FAILED, totalLines } from "./outcome.ts";
import { diffValues, type ValueFlags } from "./values.ts";

/** Two databases are sorted at once, so each sorter collects half as many keys as usual. */
const SORTER_LIMITS = { collectedBytes: 8 * 1024 * 1024, runBytes: 24 * 1024 * 1024 };

/** The output is written whenever this many characters have been collected. */
const WRITE_CHARACTERS = 64 * 1024;

const DIVERGED_BEFORE_COMPACTION =
  "The histories have diverged before a compaction, which has removed the revision at which they did.";

/**
 * Compares the databases of two sources, and returns the exit code. If they turn out to be of
 * unrelated clusters, it compares only their values.
 *
 * @param locations where the database of each source is read
 */
export async function diffDatabaseSources(
  platform: ReadingPlatform,
  sources: readonly Source[],
  locations: readonly KeyLocation[],
  flags: ValueFlags,
): Promise<number> {
  const opened: DatabaseFile[] = [];
  try {
    for (const location of locations) opened.push(await openLocation(platform, location));
    for (const { name, asDisk } of opened) await platform.checkFile({ path: name }, asDisk);
    const [a, b] = opened as [DatabaseFile, DatabaseFile];

    if (await areUnrelated(a, b)) {
      const prefix = Buffer.from(flags.prefix ?? "");
      return await diffValues(
        { name: a.name, batches: keysOf(a, prefix) },
        { name: b.name, batches: keysOf(b, prefix) },
        flags,
      );
    }

    // Members are compared by digests of their whole content, which a prefix cannot limit.
    const members =
      flags.prefix === undefined ? await compareAsMembers(platform, sources) : undefined;
    return await printDifferences(a, b, locations, members, flags);
  } finally {
    for (const database of opened) await database.close();
  }
}

function openLocation(
  platform: ReadingPlatform,
  location: DatabaseLocation,
): Promise<DatabaseFile> {
  return withBar("Copying", (show) =>
    openDatabase({ ...platform, sorterLimits: SORTER_LIMITS }, location, show),
  );
}

/** Returns undefined unless the sources are the data directories of two diverged members. */
async function compareAsMembers(
  platform: ReadingPlatform,
  sources: readonly Source[],
): Promise<MemberDifference | undefined> {
  const paths = sources.flatMap((source) => (source.kind === "directory" ? [source.path] : []));
  if (paths.length < 2) return undefined;

  const mayBeUnused = true;
  return withScratch(
    "Reading the logs",
    ({ scratch }, onProgress) => compareTwoMembers(platform, paths, { scratch, onProgress }),
    mayBeUnused,
  );
}

/**
 * Returns a side whose history diverges only after its last known commit. A healthy former leader
 * has such writes, so they are no sign of corruption.
 */
function maybeUncommittedSide(
  { kind, revision }: HistoryRelation,
  locations: readonly KeyLocation[],
): "a" | "b" | undefined {
  if (kind !== "parted") return undefined;
  const [committedOfA, committedOfB] = locations.map((each) => each.committedRevision ?? Infinity);
  if (revision > committedOfA!) return "a";
  return revision > committedOfB! ? "b" : undefined;
}

/** Prints the summary, the keys that differ and the totals. Returns the exit code. */
async function printDifferences(
  a: DatabaseFile,
  b: DatabaseFile,
  locations: readonly KeyLocation[],
  members: MemberDifference | undefined,
  { prefix, json }: ValueFlags,
): Promise<number> {
  const options = prefix === undefined ? {} : { prefix: Buffer.from(prefix) };
  let bar = openBar("Comparing");
  const endBar = (): void => {
    bar?.close();
    bar = undefined;
  };

  try {
    const { history, keys } = await diffDatabases(a, b, options, (done, total) =>
      bar?.show(done, total),
    );

    // The comparison goes on while the keys are read. So the summary waits for the first
    // difference, and the progress bar stays until then. The bar must not be mixed with the lines.
    const uncommitted =
      members === undefined ? maybeUncommittedSide(history, locations) : undefined;
    const summary = json
      ? [summaryJson(a, b, history, members, uncommitted)]
      : summaryLines(a, b, history, members, uncommitted);
    let isSummaryPrinted = false;
    const printSummaryOnce = (): void => {
      if (isSummaryPrinted) return;
      isSummaryPrinted = true;
      endBar();
      print(...summary);
    };

    const counts = { "only-a": 0, "only-b": 0, value: 0, metadata: 0 };
    let partedBeforeCompaction = false;
    let batch = "";
    for await (const difference of keys) {
      printSummaryOnce();
      counts[difference.kind]++;
      if (difference.isFromBeforeCompaction) partedBeforeCompaction = true;
      batch += `${json ? differenceJson(difference) : differenceLine(difference)}\n`;
      if (batch.length < WRITE_CHARACTERS) continue;
      await writeSlowly(batch);
      if (isOutputLost()) return EXIT_FAILED;
      batch = "";
    }
    printSummaryOnce();
    await writeSlowly(batch);

    const hasDiverged = history.kind === "parted" || members !== undefined;
    const total = Object.values(counts).reduce((sum, count) => sum + count, 0);
    if (json) {
      print(
        JSON.stringify({ type: "total", differences: total, ...counts, partedBeforeCompaction }),
      );
    } else {
      const lines = totalLines(counts);
      if (partedBeforeCompaction && !hasDiverged) lines.push(DIVERGED_BEFORE_COMPACTION);
      print(...lines);
    }
    return total > 0 || hasDiverged ? EXIT_DIFFERENT : 0;
  } finally {
    endBar();
  }
}
