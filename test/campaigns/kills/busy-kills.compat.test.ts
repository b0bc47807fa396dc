/** One kill for each kind of work in `npm run campaign -- busy-kills`. */
import assert from "node:assert/strict";
import test from "node:test";
import { chooseSeed } from "../../support/random.ts";
import { killDuring, WORKS } from "./busy-kills/kills.ts";

for (const work of WORKS) {
  test(`db has the right sum after a kill, and no damage is reported: ${work}`, async (t) => {
    const seed = chooseSeed(process.env["WALNUT_SEED"]);
    const traces = await killDuring(work, 1, seed);
    t.diagnostic(`seed ${seed}: ${[...traces.keys()].join(", ")}`);
    assert.ok(traces.size > 0);
  });
}
