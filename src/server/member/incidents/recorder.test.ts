/** Tests of the times that a member records. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { MemberEvent } from "../../reports/incidents/events.ts";
import { silentLog } from "../../../base/platform/log.ts";
import { noMetrics } from "../metrics.ts";
import { Recorder, type RecorderDependencies, type Recording } from "./recorder.ts";

test("a stall keeps its beginning if the member is throttled while it measures it", async () => {
  let [now, readingMs] = [0, 0];
  const added: MemberEvent[] = [];
  const times = () => {
    now += readingMs;
    return { ranMs: 1, waitedMs: now, idleMs: 0, collectedMs: 0, continues: 0 };
  };
  const recording = {
    events: { open: () => Promise.resolve(false), add: (event: MemberEvent) => added.push(event) },
    counters: { times, pressure: () => ({ throttledMs: now, ioMs: 0, majorFaults: 0 }) },
  };
  const dependencies = {
    clock: { now: () => now, wallNow: () => 50_000 + now },
    log: silentLog,
    metrics: noMetrics,
    localIdentity: { clusterId: 1n, memberId: 1n },
    options: { heartbeatMs: 100, electionMs: 1_000 },
    booted: {},
    node: { basicStatus: () => ({ term: 1 }) },
    leadership: { leader: 0n, onChange: () => undefined },
    currentTables: { tables: { alarms: { has: () => false } } },
    diskStall: { waitMs: 0 },
  };
  const recorder = new Recorder(
    dependencies as unknown as RecorderDependencies,
    recording as unknown as Recording,
  );
  await recorder.start();
  [now, readingMs] = [1_100, 2_700];
  recorder.onTick();
  assert.deepEqual(added.at(-1), {
    kind: "stall",
    at: 50_100,
    term: 1,
    ms: 1_000,
    cause: "cpu-limit",
    client: undefined,
    lackedCpu: undefined,
    isMixed: undefined,
  });
});
