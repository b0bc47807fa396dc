/**
 * Tests of the reports to the raft invariants, and of the detection of situations: from log
 * messages, disks and messages.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EntryType, makeMessage, MessageType } from "../../src/base/proto/raft.ts";
import { SERVERS } from "../../src/base/versions/server.ts";
import { Counts } from "./counts.ts";
import type { ClusterEnvironment } from "./cluster.ts";
import type { EntryMark } from "./durable-log.ts";
import type { Machine } from "./machine.ts";
import { RaftWitness } from "./raft-witness.ts";
import type { FaultTrigger } from "./fault-triggers.ts";
import { countOf, missedSituations, Situations, SITUATIONS } from "./situations.ts";
import type { ViolationError } from "./violation.ts";

/** A machine whose disk has a state of term 2, and entries with these terms from index 1 on. */
function machineWith(terms: readonly number[], vote = 0n): Machine {
  const marks = terms.map((term): EntryMark => ({
    term,
    hash: term,
    type: EntryType.normal,
    data: new Uint8Array(0),
  }));
  return {
    name: "m1",
    damaged: undefined,
    process: undefined,
    durableLog: {
      state: { term: 2, vote, commit: 0 },
      lastIndex: terms.length,
      snapshotIndex: 0,
      snapshotInUse: { index: 0, term: 0 },
      changeIndex: 0,
      entryAt: (index: number) => marks[index - 1],
    },
  } as unknown as Machine;
}

function witness(): { readonly witness: RaftWitness; readonly violations: ViolationError[] } {
  const violations: ViolationError[] = [];
  return { witness: new RaftWitness((violation) => violations.push(violation)), violations };
}

const begins = (last: number, lastTerm: number, term = 2): string =>
  `newRaft a1 [peers: [a1,b2], term: ${term}, commit: 0, applied: 0, lastindex: ${last}, lastterm: ${lastTerm}]`;

test("a raft start that matches the disk is accepted; one with other entries or another term is reported", () => {
  const right = witness();
  right.witness.onRaftBegins(machineWith([1, 2]), begins(2, 2));
  assert.deepEqual(right.violations, []);
  for (const line of [begins(3, 2), begins(1, 1), begins(2, 1), begins(2, 2, 3)]) {
    const wrong = witness();
    wrong.witness.onRaftBegins(machineWith([1, 2]), line);
    assert.deepEqual(
      wrong.violations.map(({ rule }) => rule),
      ["I5-durable-state-never-goes-back"],
      line,
    );
  }
});

test("a durable vote may be sent, another one is reported", () => {
  const vote = makeMessage({ type: MessageType.voteResponse, from: 0xa1n, to: 0xb2n, term: 2 });
  const given = witness();
  const machine = machineWith([1], 0xb2n);
  given.witness.onRaftBegins(machine, begins(1, 1));
  given.witness.onSend(machine, vote);
  assert.deepEqual(given.violations, []);
  const early = witness();
  const forgetful = machineWith([1]);
  early.witness.onRaftBegins(forgetful, begins(1, 1));
  early.witness.onSend(forgetful, vote);
  assert.match(early.violations[0]!.message, /^I6-sync-before-promise/);
});

test("an entry that is missing after a restart is reported, unless a write was replacing it", () => {
  const lost = witness();
  lost.witness.onRaftBegins(machineWith([1, 1]), begins(2, 1));
  lost.witness.onRaftBegins(machineWith([1]), begins(1, 1));
  assert.match(lost.violations[0]!.message, /starts without entry 2 of term 1, which was durable/);
  const replaced = witness();
  replaced.witness.onRaftBegins(machineWith([1, 1, 1]), begins(3, 1));
  replaced.witness.onRaftBegins(machineWith([1, 2]), begins(2, 2));
  assert.deepEqual(replaced.violations, []);
});

test("a crash during a snapshot is counted and one after it is not; the nemesis is notified of each moment", () => {
  const counts = new Counts();
  const triggers: FaultTrigger[] = [];
  const machine = machineWith([1]);
  const environment = { counts, scheduler: { now: 0 } } as unknown as ClusterEnvironment;
  const situations = new Situations(
    environment,
    [machine],
    () => false,
    (trigger) => triggers.push(trigger),
  );
  const taken = countOf("a member crashed while it created a snapshot");
  situations.onLogLine(machine, "triggering snapshot", undefined);
  situations.onLogLine(machine, "saved snapshot", undefined);
  situations.onCrashing(machine, false);
  assert.equal(counts.get(taken), 0);
  situations.onGone(machine);
  situations.onLogLine(machine, "triggering snapshot", undefined);
  situations.onCrashing(machine, false);
  assert.equal(counts.get(taken), 1);
  assert.deepEqual(triggers, ["snapshot begun", "snapshot taken", "snapshot begun"]);
  for (const { release, snapshotSavedMessage } of Object.values(SERVERS)) {
    situations.onLogLine(machine, "triggering snapshot", undefined);
    situations.onLogLine(machine, snapshotSavedMessage, undefined);
    assert.equal(triggers.at(-1), "snapshot taken", release);
  }
});

test("a large campaign must reach every situation, a small one none", () => {
  const counts = new Counts();
  assert.deepEqual(missedSituations(999, counts), []);
  assert.deepEqual(missedSituations(1_000, counts), [...SITUATIONS]);
  for (const situation of SITUATIONS.slice(1)) counts.add(countOf(situation));
  assert.deepEqual(missedSituations(1_000, counts), [SITUATIONS[0]]);
});
