import assert from "node:assert/strict";
import test from "node:test";
import { straySignals } from "./ignored-signals.ts";

test("SIGPROF reaches Node's profilers, and is ignored without them", () => {
  const profiled = [
    ["--cpu-prof"],
    ["--cpu-prof-dir=p", "--cpu-prof"],
    ["--prof"],
    ["--max-semi-space-size=32 --cpu-prof"],
  ];
  for (const options of profiled) {
    assert.ok(!straySignals(options).includes("SIGPROF"), options.join(" "));
  }
  for (const options of [[], ["--profile-me"], ["--title=--x"]]) {
    assert.ok(straySignals(options).includes("SIGPROF"), options.join(" "));
  }
});
