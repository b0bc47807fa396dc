/**
 * Each alert has a case, a page, a row in the manual and a check of `doctor`.
 * `test/campaigns/chart/alerts.ts` lets promtool run the cases.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { STALL_CAUSES } from "../../../src/server/reports/incidents/events.ts";
import { judgeCluster } from "../../../src/tools/doctor/cluster/judge-cluster.ts";
import { PROJECT } from "../../support/binaries.ts";
import { ALERT_CASES } from "./alert-cases.ts";
import { queriesOf, RULES } from "./files.ts";

const NAMES = RULES.map(({ alert }) => alert);
const MANUAL = readFileSync(join(PROJECT, "docs/operate/monitoring.md"), "utf8");
/** The link and the check of `doctor` in each row of the manual's table. */
const ROWS = new Map(
  Array.from(
    MANUAL.matchAll(/^\| \[`(Walnut\w+)`\]\((.*?)\) .*\| (.*?) +\|$/gm),
    ([, name, link, checks]) => [name!, { link: link!, checks: checks! }],
  ),
);

test("each alert has a case in alert-cases.ts, and a row in the manual", () => {
  assert.deepEqual(Object.keys(ALERT_CASES).sort(), NAMES.toSorted());
  assert.deepEqual([...ROWS.keys()], NAMES);
});

test("each alert links to the same page as its row, whose link another test follows", () => {
  for (const { alert, annotations } of RULES) {
    const link = ROWS.get(alert)!.link.replace(/^#/, "monitoring.md#");
    assert.equal(
      annotations.runbook_url.replace("#{{ $labels.cause }}", ""),
      join("docs/operate", link),
    );
  }
});

test("each cause of a stall has the section that its alert links to", () => {
  const page = readFileSync(join(PROJECT, "docs/operate/diagnosis.md"), "utf8");
  for (const cause of STALL_CAUSES) assert.ok(page.includes(`\n### ${cause}\n`), cause);
});

test("each series is selected by its job, which the chart and the manual replace", () => {
  const unselected = (expr: string, job: string): string[] =>
    expr
      .replaceAll(new RegExp(String.raw`\w+\{job="${job}"[^}]*\}`, "g"), "")
      .match(/\{|\b(?:up|etcd|walnut|process|nodejs|grpc_server)(?:_\w+)?\b/g) ?? [];
  for (const { expr } of RULES) assert.deepEqual(unselected(expr, "walnut"), [], expr);
  for (const expr of queriesOf()) assert.deepEqual(unselected(expr, String.raw`\$job`), [], expr);
});

for (const [alert, { facts, finding }] of Object.entries(ALERT_CASES)) {
  test(`doctor warns where ${alert} fires`, () => {
    const { findings } = judgeCluster(facts, { flags: {}, variables: [] });
    const problems = findings
      .filter(({ severity }) => severity !== "note")
      .map(({ check, code }) => `${check} ${code}`);
    assert.ok(problems.includes(finding.join(" ")), problems.join());
    assert.doesNotMatch(JSON.stringify(findings), /undefined|NaN|Infinity|\[object/);
    assert.ok(ROWS.get(alert)!.checks.includes(`\`${finding[0]}\``));
  });
}

test("the dashboard shows the memory that the kernel cannot reclaim", () => {
  assert.deepEqual(
    queriesOf()
      .join()
      .match(/process_\w+_memory_bytes/g),
    ["process_anonymous_memory_bytes"],
  );
});
