/**
 * The results behind the manual's figures. They are kept in `results.jsonl`, so that an interrupted
 * run can be continued with `--only`.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PROJECT, VERSION } from "../../packaging/release.ts";
import { groupsOf } from "../../src/base/majority.ts";
import { writeReport } from "../report.ts";
import { drawBarChart } from "./bar-chart.ts";
import { headlinesOf, type Row, tableOf } from "./rows.ts";

const FILE = join(PROJECT, "bench/headline/results.jsonl");
const MARKS = {
  begin: "<!-- bench: what follows is written by `npm run bench -- --write` -->",
  end: "<!-- bench: end -->",
};

export interface Result {
  /** Set once it is stored. */
  readonly version?: string;
  readonly group: string;
  /** The machine and the options. */
  readonly method: string;
  readonly rows: readonly Row[];
  /** Markdown that follows the table. */
  readonly remark?: string | undefined;
}

/** In Markdown, with a table for each run. */
export function reportOf(results: readonly Result[], etcdName: string): string {
  const parts = groupsOf(results, ({ method }) => method).flatMap((run) => {
    const rows = run.flatMap((each) => each.rows);
    const table = rows.length > 0 ? [tableOf(rows, etcdName)] : [];
    return [
      `Walnut ${run[0]!.version ?? VERSION}, ${run[0]!.method}`,
      ...table,
      ...run.flatMap(({ remark }) => remark ?? []),
    ];
  });
  return parts.join("\n\n");
}

/**
 * Replaces the figures of a group in the manual and the README. @param groups all names, in the
 * order of the table
 */
export function publish(result: Result, groups: readonly string[], etcdName: string): void {
  const kept = (readFileSync(FILE, "utf8").match(/.+/g) ?? []).map(
    (line) => JSON.parse(line) as Result,
  );
  const results = groups.flatMap(
    (name) => [result, ...kept].find(({ group }) => group === name) ?? [],
  );
  writeFileSync(
    FILE,
    results.map((each) => `${JSON.stringify({ version: VERSION, ...each })}\n`).join(""),
  );
  const rows = results.flatMap((each) => each.rows);
  writeFileSync(join(PROJECT, "docs/reference/bench.svg"), drawBarChart(rows, etcdName));
  const report = `![Walnut compared with etcd](bench.svg)\n\n${reportOf(results, etcdName)}`;
  writeReport("docs/reference/performance.md", report, MARKS);
  writeReport("README.md", headlinesOf(rows, etcdName), MARKS);
}
