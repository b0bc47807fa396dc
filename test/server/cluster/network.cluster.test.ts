/**
 * A network that is cut, loses packets or is slow costs only time: all acknowledged writes are
 * kept.
 */
import test from "node:test";
import { skipReason, underTest } from "../../support/binaries.ts";
import { skipNamespaces, type Wiring } from "../../support/netns.ts";
import { runScenarios, SCENARIOS, type Scenario } from "../../campaigns/cluster/network.ts";

const skip = skipReason() || skipNamespaces();
const scenarios = SCENARIOS.filter(
  ({ inEveryRun }) => inEveryRun || process.env["WALNUT_SCENARIOS"] === "all",
);
const scenariosOf = (wiring: Wiring): Scenario[] =>
  scenarios.filter((scenario) => scenario.wiring === wiring);
const titles = (wiring: Wiring): string =>
  scenariosOf(wiring)
    .map(({ title }) => title)
    .join("; ");

// Two clusters run at the same time, each with its scenarios one after the other. The tests check
// elections, and a machine that starts fifteen processes at once is so slow that it causes others.
test("three members in three network namespaces", { skip, concurrency: true }, async (t) => {
  await Promise.all(
    (["direct", "proxied"] as const).map(async (wiring) =>
      t.test(`${wiring}: ${titles(wiring)}`, async (subtest) => {
        const options = { binaries: [underTest(), underTest(), underTest()], puts: 200 };
        await runScenarios(scenariosOf(wiring), options, (text) => subtest.diagnostic(text));
      }),
    ),
  );
});
