/** promtool runs the rules against the cases of `test/packaging/monitoring/alert-cases.ts`. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  ALERT_CASES,
  HEALTHY,
  MINUTES,
  QUIET,
  type Series,
} from "../../packaging/monitoring/alert-cases.ts";
import { run } from "../../support/tools.ts";
import { PROGRAMS } from "./helm.ts";

/** Asserts that each case fires its alerts, and no others. @param folder for promtool's input */
export async function assertAlertsFire(
  rulesFile: string,
  job: string,
  folder: string,
  namespace = "",
): Promise<void> {
  const tests = [
    ...Object.entries(QUIET).map(([name, series]) => testOf(name, job, series, [], namespace)),
    ...Object.entries(ALERT_CASES).map(([name, { series, also = [] }]) =>
      testOf(name, job, series, [name, ...also], namespace),
    ),
  ];
  const path = join(folder, "cases.json");
  writeFileSync(path, JSON.stringify({ rule_files: [rulesFile], tests }));
  const { code, stdout, stderr } = await run(join(PROGRAMS, "promtool"), ["test", "rules", path]);
  assert.equal(code, 0, stdout + stderr);
}

function testOf(
  name: string,
  job: string,
  changes: Series,
  firing: readonly string[],
  namespace: string,
): object {
  const series = Object.entries({ ...HEALTHY, ...changes }).map(([selector, values]) => {
    const [metric, labels = ""] = selector.split(/[{}]/);
    const instance = labels.includes("instance=") ? "" : 'instance="m1",';
    return {
      series: `${metric}{job="${job}",${instance}${labels}}`,
      values: typeof values === "number" ? `${values}+0x${MINUTES}` : values,
    };
  });
  const expectation = {
    expr: `count by (alertname) (ALERTS{alertstate="firing",namespace="${namespace}"})`,
    eval_time: `${MINUTES}m`,
    exp_samples: firing.map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 })),
  };
  return { name, interval: "1m", input_series: series, promql_expr_test: [expectation] };
}
