/** Members of other minor versions, and removed members, are handled like etcd handles them. */
import test from "node:test";
import { skipReason, underTest } from "../../support/binaries.ts";
import { runScenario, SCENARIOS, skipWithoutOlder } from "./versions.ts";

const skip = skipReason() || skipWithoutOlder();

for (const scenario of SCENARIOS) {
  test(scenario.title, { skip }, async (t) => {
    t.diagnostic(await runScenario(scenario, underTest()));
  });
}
