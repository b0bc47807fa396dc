/**
 * `walnut db check` and `db stats` inspect the database file of a stopped member, or a snapshot.
 *
 * `db check` exits with 0 if the file is consistent. It exits with 1 if corruption is found or
 * suspected, or if the command has failed.
 */
import { columnsLine } from "../../base/display/columns.ts";
import { boltStats, checkBolt } from "../../storage/bolt/check/offline.ts";
import { note, print } from "../../cli/print/print.ts";
import { withBar } from "../../cli/print/progress.ts";
import { databasePath, sourceAt } from "../../cli/sources/source.ts";
import type { OwnContext } from "../../cli/command/command.ts";
import { describeFindings, readFindings } from "../../recovery/restore/findings.ts";
import { withSha256 } from "../../cli/sources/with-sha256.ts";

const EXIT_DAMAGE = 1;

/** The widths of the columns in the table of buckets. A negative width aligns to the left. */
const BUCKET_COLUMN_WIDTHS = [-16, 8, 6, 11, 13, 15, 13];

/** `db check` checks the structure of all pages, and then looks for evidence of a lost write. */
export async function dbCheck(context: OwnContext, [given]: [string]): Promise<number> {
  const { platform } = context;
  const path = await findDatabase(context, given);
  const problems = await withBar("Checking", (show) => checkBolt(platform, path, show));
  if (problems.length === 0) return checkForLostWrite(context, path);

  print(...problems.map(({ code, detail }) => `${code}: ${detail}`));

  // Only a packed file has this code without a page. It must be unpacked, and needs no repair.
  const isPacked = problems.some(
    ({ code, page }) => code === "BOLT_INVALID_META" && page === undefined,
  );
  if (!isPacked) {
    print(
      `${path}: ${problems.length} problems. Run walnut doctor for a data directory: its repair may lose nothing.`,
      "For a snapshot, use another one, or walnut db salvage to keep what is left of it.",
    );
  }
  return EXIT_DAMAGE;
}

/** Prints the result for a file whose structure is intact, and returns the exit code. */
async function checkForLostWrite({ platform }: OwnContext, path: string): Promise<number> {
  const findings = await readFindings(withSha256(platform), { path, isChecked: true });
  const lines = describeFindings(path, findings);
  if (lines.length === 0) {
    print(`${path}: consistent`);
    return 0;
  }
  print(...lines);
  return EXIT_DAMAGE;
}

/** `db stats` prints the use of the file's pages, and a row for each bucket. */
export async function dbStats(context: OwnContext, [given]: [string]): Promise<void> {
  const path = await findDatabase(context, given);
  const report = await withBar("Reading", (show) => boltStats(context.platform, path, show));
  print(
    `file        ${report.path}`,
    `size        ${report.fileBytes} bytes, pages of ${report.pageSize}`,
    `pages       ${report.pages}, of which ${report.freePages} free`,
    `transaction ${report.txid}`,
    `problems    ${report.problems.length}`,
    "",
    "bucket               keys  depth  leaf pages  branch pages  overflow pages    used bytes",
  );
  for (const bucket of report.buckets) {
    const cells = [
      bucket.path.join("/") || "(root)",
      bucket.keys,
      bucket.depth,
      bucket.inline ? "inline" : bucket.leafPages,
      bucket.branchPages,
      bucket.overflowPages,
      bucket.usedBytes,
    ];
    print(columnsLine(cells, BUCKET_COLUMN_WIDTHS));
  }
}

async function findDatabase({ platform: { disk } }: OwnContext, given: string): Promise<string> {
  return databasePath(disk, await sourceAt(disk, given, "existing"), note);
}
