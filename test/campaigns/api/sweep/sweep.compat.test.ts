/**
 * The short form of the sweep compares only answers. `npm run campaign -- sweep` runs all cases,
 * and also judges their costs.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { SeededRandom } from "../../../../src/base/test-support/seeded-random.ts";
import { asReference, reference, skipReason, underTest } from "../../../support/binaries.ts";
import { chooseSeed } from "../../../support/random.ts";
import { skipWithout } from "../../../support/tools.ts";
import { NGINX } from "./nginx.ts";
import { pairsOf, plan, SETTINGS, valuesOf } from "./plan.ts";
import { compareLosses } from "./slow.ts";
import { sweep, WORKS } from "./sweep.ts";
import { difference, excesses } from "./verdict.ts";

const seed = chooseSeed(process.env["WALNUT_SEED"]);
const cases = plan(WORKS, new SeededRandom(seed));

test(`the plan of seed ${seed} has every pair of values`, () => {
  assert.deepEqual(
    new Set(cases.flatMap(({ setting }) => pairsOf(setting))),
    new Set(SETTINGS.flatMap(pairsOf)),
  );
  const values = new Set(SETTINGS.flatMap(valuesOf));
  for (const work of WORKS) {
    assert.deepEqual(
      new Set(
        cases.filter((each) => each.work === work).flatMap(({ setting }) => valuesOf(setting)),
      ),
      values,
      work.name,
    );
  }
});

test("a different answer and each kind of excess fail a case", () => {
  assert.equal(
    difference({ member_id: 1, kvs: [{ version: 1 }] }, { member_id: 2, kvs: [{ version: 2 }] }),
    ".kvs.0.version: 2, etcd 1",
  );
  const cheap = { cpuMs: 100, elapsedMs: 100, turnMs: 0 };
  const dear = { cpuMs: 301, elapsedMs: 2_000, turnMs: 101 };
  const costs = [dear, cheap].map((tested) => ({ reference: cheap, tested }));
  assert.deepEqual(
    [...excesses(costs, { ...SETTINGS[0]!, roundTripMs: 300 }).keys()],
    ["CPU time", "one turn", "waits", "growth"],
  );
});

test("a slow member fails a case if its clients lose more than those of etcd, or never get what they could lose", () => {
  const few = { lost: 1, of: 50 };
  const etcd = { leases: few, locks: few, watches: few, calls: few };
  assert.ok(compareLosses(etcd, etcd).isPassed);
  for (const kind of Object.keys(etcd)) {
    for (const worse of [
      { lost: 2, of: 50 },
      { lost: 0, of: 0 },
    ]) {
      assert.ok(!compareLosses(etcd, { ...etcd, [kind]: worse }).isPassed, kind);
    }
  }
});

test(
  "sizes, counts and numbers get the same answers as from etcd",
  { skip: skipReason() || skipWithout(NGINX, "nginx") },
  async () => {
    const chosen =
      /^(81920|262145|1572865) bytes|numbers in .*(watch|lease)|nested transactions|levels|that end at once/;
    const quick = cases.filter(
      ({ work, setting }) =>
        chosen.test(work.name) && setting.limits === "default" && setting.roundTripMs < 300,
    );
    assert.ok(quick.length > 10);
    quick.push({
      work: WORKS.find(({ name }) => name.endsWith("a change of members"))!,
      setting: { ...SETTINGS[0]!, member: "follower" },
    });
    const failures = await sweep(quick, {
      left: reference(),
      right: asReference(underTest()),
      roundsMax: 0,
      report: () => {},
    });
    assert.deepEqual(failures, [], `seed ${seed}`);
  },
);
