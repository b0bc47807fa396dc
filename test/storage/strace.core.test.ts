/**
 * After a failed system call, the member stops or rejects a request with an error code, and no
 * acknowledged write is lost.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { skipReason, underTest } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { skipWithout } from "../support/tools.ts";
import {
  describeCalls,
  describeOutcome,
  KINDS,
  record,
  runWithFault,
  selectCalls,
  type Kind,
} from "../campaigns/disk/strace.ts";

const FAULTS_PER_KIND = Number(process.env["WALNUT_FAULTS"] ?? 2);
const skip = skipReason() || skipWithout("strace", "strace");

test(
  "a system call that fails once stops the member or fails a request; after a restart, all acknowledged writes exist",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const binary = underTest();
    const recording = await record(testServers, binary);
    t.diagnostic(`${recording.paths.length} files; ${describeCalls(recording)}`);
    let injected = 0;
    for (const kind of Object.keys(KINDS) as Kind[]) {
      for (const nth of spread(selectCalls(recording.calls[kind]), FAULTS_PER_KIND)) {
        const outcome = await runWithFault(testServers, binary, recording, kind, nth);
        if (outcome.verdict !== "no fault") injected++;
        t.diagnostic(describeOutcome(outcome));
      }
    }
    assert.ok(injected >= 4, `${injected} faults were injected`);
  },
);

/**
 * Selects `count` numbers, evenly distributed, because early and late calls have different
 * purposes.
 */
function spread(numbers: readonly number[], count: number): number[] {
  const indexes = Array.from({ length: count }, (_, i) =>
    Math.floor(((i + 0.5) * numbers.length) / count),
  );
  return [...new Set(indexes)].flatMap((index) => numbers[index] ?? []);
}
