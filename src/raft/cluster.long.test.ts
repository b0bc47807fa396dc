/** The short form of `npm run campaign -- schedules`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { noneSeen } from "./test-support/schedules/member.ts";
import { runSchedule } from "./test-support/schedules/run.ts";

const SCHEDULES = 2_000;

test("under random schedules, clients see one history, and the cluster recovers when the faults end", (t) => {
  const seen = noneSeen();
  for (let seed = 1; seed <= SCHEDULES; seed++) {
    const broken = runSchedule(seed, seen, { checksPaper: true });
    assert.equal(
      broken,
      undefined,
      `npm run campaign -- schedules --paper --seed ${seed}: ${broken}`,
    );
  }
  t.diagnostic(`${SCHEDULES} schedules: ${JSON.stringify(seen)}`);
  for (const [what, count] of Object.entries(seen)) {
    assert.ok(count > 100, `only ${count} ${what} in all schedules`);
  }
});

function stepsOf(seed: number): string[] {
  const steps: string[] = [];
  runSchedule(seed, noneSeen(), { trace: (line) => void steps.push(line) });
  return steps;
}

test("a seed reproduces its schedule exactly", () => {
  assert.deepEqual(stepsOf(13), stepsOf(13));
  assert.notDeepEqual(stepsOf(13), stepsOf(14));
});
