/** A small part of `npm run campaign -- autopilot`. */
import test, { describe, type TestContext } from "node:test";
import { skipReason } from "../support/binaries.ts";
import { chooseSeed } from "../support/random.ts";
import { MISTAKES } from "../campaigns/cluster/autopilot/mistakes.ts";
import { besideEtcd } from "../campaigns/cluster/autopilot/replacing.ts";
import type { ScenarioOptions } from "../campaigns/cluster/autopilot/scenario.ts";
import { lostQuorum } from "../campaigns/cluster/autopilot/waiting.ts";

function optionsFor(t: TestContext): ScenarioOptions {
  const seed = chooseSeed(process.env["WALNUT_SEED"]);
  t.diagnostic(`seed ${seed}`);
  return {
    rounds: 2,
    megabytes: 1,
    electionMs: 500,
    perSecond: 50,
    seed,
    print: (text) => t.diagnostic(text),
  };
}

// Both mostly wait.
describe(
  "autopilot with peer TLS and authentication",
  { concurrency: true, skip: skipReason() },
  () => {
    test("wiped members rejoin beside a real etcd, and the history is linearizable", (t) =>
      besideEtcd(optionsFor(t)));
    test("two of three wiped found nothing, and the way out that doctor prints works", (t) =>
      lostQuorum(optionsFor(t)));
  },
);

describe(
  "an operator's mistake loses no acknowledged write",
  { concurrency: 3, skip: skipReason() },
  () => {
    for (const [name, scenario] of MISTAKES) test(name, (t) => scenario(optionsFor(t)));
  },
);
