/** The commands for campaigns, benchmarks and the nightly run. */
import assert from "node:assert/strict";
import { spawnSync, type SpawnSyncReturns } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { STEPS } from "../../scripts/campaigns/nightly-steps.ts";
import { BENCHMARKS, CAMPAIGNS } from "../../scripts/campaigns/programs.ts";
import { PROJECT } from "../support/binaries.ts";

/** The campaigns that `.ci/run` runs. */
const CAMPAIGNS_OF_CI = ["chart", "page", "raft-scripts"];

const run = (line: string, env = process.env): SpawnSyncReturns<string> =>
  spawnSync(process.execPath, line.split(" "), { cwd: PROJECT, env, encoding: "utf8" });

test("every campaign and benchmark has its source file", () => {
  const words = [...Object.values(CAMPAIGNS), ...Object.values(BENCHMARKS)].flatMap(
    ({ words }) => words,
  );
  for (const file of words.filter((word) => word.includes("/"))) {
    assert.ok(existsSync(join(PROJECT, file)), file);
  }
});

test("every campaign runs in CI or in the nightly run", () => {
  const nightly = STEPS.filter(({ script }) => script === "campaign").map(({ name }) => name);
  const scheduled = new Set([...nightly, ...CAMPAIGNS_OF_CI]);
  const missing = Object.keys(CAMPAIGNS).filter((name) => !scheduled.has(name));
  assert.deepEqual(missing, [], `add ${missing.join(", ")} to scripts/campaigns/nightly-steps.ts`);
});

test("the commands list their programs, describe one, and reject an unknown name", () => {
  assert.match(run("scripts/run.ts campaign").stdout, /^ +kill +10 min +kills the leader/m);
  assert.match(run("scripts/run.ts bench --list").stdout, /^ +headline /m);
  assert.match(
    run("scripts/run.ts campaign kill --help").stdout,
    /npm run campaign -- kill \[--kills/,
  );
  for (const line of ["run.ts campaign", "run.ts bench", "nightly.ts", "nightly.ts --seed"]) {
    const { status, stderr } = run(`scripts/${line} nothing`);
    assert.equal(status, 2, line);
    assert.match(stderr, /'nothing'/);
  }
});

test("the nightly run gives each program only options that it names", () => {
  for (const { name, script, full, small = "" } of STEPS.filter(
    ({ script }) => script !== "bench",
  )) {
    const file =
      script === "sim" ? "sim/cluster/main.ts" : CAMPAIGNS[full.split(" ")[0]!]!.words.at(-1)!;
    const source = readFileSync(join(PROJECT, file), "utf8");
    for (const option of `${full} ${small}`.match(/(?<=--)[a-z-]+/g) ?? []) {
      assert.ok(
        new RegExp(`\\b${option}"?: \\{ type|\\[--${option} `).test(source),
        `${name} has no --${option}`,
      );
    }
  }
});

test("the nightly run goes on after a failure, and ends with the command that repeats it", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "walnut-nightly-"));
  t.after(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "npm"), '#!/bin/sh\n[ "$2" != sim ]\n', { mode: 0o755 });
  const { status, stdout } = run("scripts/nightly.ts sim kill --seed 7", { PATH: folder });
  assert.equal(status, 1);
  assert.match(
    stdout,
    /^FAILED .* sim\npassed .* kill\n\n.*\n +npm run sim -- --from 7 .*\n\n1 passed, 1 failed/m,
  );
  assert.equal(run("scripts/nightly.ts kill", { PATH: folder }).status, 0);
});

test("npm start leaves Node's flags to the command, so that both have the same heap", () => {
  const { scripts, bin } = JSON.parse(
    readFileSync(join(PROJECT, "package.json"), "utf8"),
  ) as Record<"scripts" | "bin", Record<string, string>>;
  assert.equal(scripts["start"], `node ${bin["walnut"]}`);
});
