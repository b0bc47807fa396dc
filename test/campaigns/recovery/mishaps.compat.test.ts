/**
 * After a mishap to a data directory, `walnut doctor` says what a start then does, and its ways out
 * end in a serving member.
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { skipReason } from "../../support/binaries.ts";
import { chooseSeed } from "../../support/random.ts";
import { runCampaign } from "./mishaps/campaign.ts";
import { recipeOf } from "./mishaps/origins.ts";
import type { CaseReport } from "./mishaps/worker.ts";

/** The same mishaps in every run: a new seed is for the campaign (docs/internals/testing.md). */
const SEED = "1";
const MISHAPS = 64;
const CLUSTER_MISHAPS = 4;

/**
 * The first cases, with only a few of one of the clusters: they take longest, and so does writing
 * their directories.
 */
function chooseNumbers(): number[] {
  const numbers: number[] = [];
  for (let number = 0, ofCluster = 0; numbers.length < MISHAPS; number++) {
    const { members, name, past } = recipeOf(number);
    if (past !== undefined) continue; // left to the campaign: each needs a further cluster
    if (members === 1 || (name === "walnut-aged-3" && ofCluster++ < CLUSTER_MISHAPS)) {
      numbers.push(number);
    }
  }
  return numbers;
}

test("two thirds of the campaign's directories are aged, two fifths are of clusters, and one third was restored or forced", () => {
  const recipes = Array.from({ length: 900 }, (_, number) => recipeOf(number));
  assert.equal(recipes.filter(({ isAged }) => isAged).length, 600);
  assert.equal(recipes.filter(({ members }) => members > 1).length, 360);
  assert.equal(recipes.filter(({ past }) => past !== undefined).length, 300);
});

test(
  "the verdict on a damaged directory is what a start does, each way out keeps what it promises, and none loses less than the first",
  { skip: skipReason() },
  async (t) => {
    const seed = chooseSeed(process.env["WALNUT_SEED"] ?? SEED);
    t.diagnostic(`seed ${seed}`);
    const folder = mkdtempSync(join(tmpdir(), "walnut-mishaps-"));
    t.after(() => rmSync(folder, { recursive: true, force: true }));
    const reports: CaseReport[] = [];
    await runCampaign({
      seed,
      numbers: chooseNumbers(),
      folder,
      keepsFailures: false,
      ways: "quick",
      mishaps: "any",
      workers: 2,
      onPhase: () => undefined,
      onReport: (report) => reports.push(report),
    });
    const failed = reports.filter(({ faults }) => faults.length > 0);
    const lines = failed.map(({ number, what, result, faults }) => {
      return `npm run campaign -- mishaps --seed ${seed} --only ${number}\n  ${what} => ${result}\n  ${faults.join("\n  ")}`;
    });
    assert.equal(
      lines.length,
      0,
      `${lines.length} of ${reports.length} failed:\n${lines.join("\n")}`,
    );
    assert.equal(reports.length, MISHAPS);
    for (const how of ["printed", "not printed"]) {
      assert.ok(
        reports.some(({ ways }) => ways.includes(how)),
        how,
      );
    }
  },
);
