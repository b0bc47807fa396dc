/**
 * Power loss while a complete member runs: at recorded disk operations, in every loss mode, and
 * again while the member boots from the remaining data. WALNUT_CRASH_STEP=1 tests every operation;
 * by default only every 23rd is tested, to keep the suite fast.
 */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { SeededRandom } from "../../base/test-support/seeded-random.ts";
import { CRASH_MODES, type CrashMode } from "../../../sim/disk-state.ts";
import { SimDisk } from "../../../sim/disk.ts";
import type { ResponseHeader } from "../../base/proto/generated/etcdserverpb/header.ts";
import type { MemberOptions } from "./options.ts";
import {
  bytesOf,
  contentOf,
  deleteRequest,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  machineOf,
  type RunningMember,
} from "./test-support/fixture.ts";

const STEP = Number(process.env["WALNUT_CRASH_STEP"] ?? 23);
/** Each range deletion is applied over several turns of the event loop. */
const OPTIONS: Partial<MemberOptions> = {
  segmentsKept: 2,
  snapshotsKept: 2,
  batchIntervalMs: 20,
  appliedKeysPerTurnMax: 0,
};
const PUTS = 90;
const KEYS = 12;
/** A key that is put after the recovery. */
const AFTER = "after";

interface Acknowledged {
  /** Journal position when the answer was received. */
  readonly at: number;
  readonly key: string;
  /** Undefined for a deletion, which covers the keys from `key` up to `end`. */
  readonly value: string | undefined;
  readonly end: string;
  readonly revision: number;
}

/**
 * Runs puts and deletes one after the other, with restarts in between, and records every
 * acknowledged request.
 */
async function record(): Promise<{ disk: SimDisk; acknowledged: Acknowledged[] }> {
  const disk = new SimDisk();
  const acknowledged: Acknowledged[] = [];
  let running: RunningMember = await startMember(machineOf(disk), OPTIONS);
  for (let i = 0; i < PUTS; i++) {
    const key = `key-${i % KEYS}`;
    const value = i % 7 === 6 ? undefined : `value-${i}-${"y".repeat(60)}`;
    const end = i % 2 === 0 ? `${key}\0` : "key-9";
    const answer =
      value === undefined
        ? running.member.writes.deleteRange(deleteRequest(key, { rangeEnd: bytesOf(end) }))
        : running.member.writes.put(putRequest(key, value));
    const { header } = await timePassesUntil<{ header: ResponseHeader | undefined }>(
      running,
      answer,
    );
    acknowledged.push({ at: disk.journal.length, key, value, end, revision: header!.revision });
    if (i % 5 === 0) await running.clock.run(25); // time for commits to db
    if (i === 60) await running.clock.run(31_000); // and once for a purge
    if (i === 40) {
      await stopMember(running);
      running = await startMember(machineOf(disk), OPTIONS);
    }
  }
  await stopMember(running);
  return { disk, acknowledged };
}

async function checkAfterPowerLoss(
  disk: SimDisk,
  acknowledged: readonly Acknowledged[],
  at: number,
  where: string,
): Promise<void> {
  const running = await startMember(machineOf(disk), OPTIONS);
  const before = acknowledged.filter((one) => one.at <= at);
  const next = acknowledged[before.length];
  await checkContent(running, before, next, where);
  const revision = running.member.requests.header().revision;
  const floor = before.at(-1)?.revision ?? 1;
  assert.ok(revision >= floor, `${where}: revision ${revision}, ${floor} was acknowledged`);
  assert.ok(
    revision <= (next?.revision ?? floor),
    `${where}: revision ${revision} was never reached`,
  );
  // The member keeps working, and a request acknowledged now survives a restart.
  const { header } = await timePassesUntil(
    running,
    running.member.writes.put(putRequest(AFTER, "power loss")),
  );
  assert.equal(header?.revision, revision + 1, where);
  await stopMember(running);
}

/** Every acknowledged request is present; the request in flight may be; nothing else is. */
async function checkContent(
  { member }: RunningMember,
  before: readonly Acknowledged[],
  next: Acknowledged | undefined,
  where: string,
): Promise<void> {
  const found = new Map([...(await contentOf(member))].map(([key, { value }]) => [key, value]));
  found.delete(AFTER);
  const certain = contentAfter(before);
  const possible = next === undefined ? certain : contentAfter([...before, next]);
  const asText = (content: Map<string, string>): string =>
    JSON.stringify([...content].sort(([a], [b]) => (a < b ? -1 : 1)));
  const message = `${where}: found ${asText(found)}, expected ${asText(certain)} or ${asText(possible)}`;
  assert.ok([asText(certain), asText(possible)].includes(asText(found)), message);
}

function contentAfter(acknowledged: readonly Acknowledged[]): Map<string, string> {
  const content = new Map<string, string>();
  for (const { key, value, end } of acknowledged) {
    if (value !== undefined) content.set(key, value);
    else for (const other of content.keys()) if (other >= key && other < end) content.delete(other);
  }
  return content;
}

test(
  "after a power loss at any disk operation, a member has all acknowledged requests and no others",
  failEverywhere,
);

async function failEverywhere(t: TestContext): Promise<void> {
  const { disk, acknowledged } = await record();
  let states = 0;
  let again = 0;
  for (let at = 0; at <= disk.journal.length; at += STEP) {
    for (const mode of CRASH_MODES) {
      const where = `power lost at ${at} (${at < disk.journal.length ? disk.label(at) : "the end"}), ${mode}`;
      const random = new SeededRandom(at * 3 + CRASH_MODES.indexOf(mode));
      const left = disk.platterAt(at, mode, random);
      states++;
      await checkAfterPowerLoss(left, acknowledged, at, where);
      again += await failAgainWhileBooting(left, acknowledged, at, mode, where);
    }
  }
  t.diagnostic(
    `${disk.journal.length} disk operations, ${states} states after a power loss, ${again} after a second one`,
  );
  assert.ok(states > 50, `only ${states} states were tried`);
}

/** `left` has the boot's own operations in its journal by then: power is cut at some of them, too. */
async function failAgainWhileBooting(
  left: SimDisk,
  acknowledged: readonly Acknowledged[],
  at: number,
  mode: CrashMode,
  where: string,
): Promise<number> {
  const { length } = left.journal;
  let tried = 0;
  for (
    let second = 1 + (at % 5);
    second < length;
    second += Math.max(STEP, Math.ceil(length / 3))
  ) {
    const random = new SeededRandom(at * 7 + second);
    const state = left.platterAt(second, mode, random);
    const rebooted = await startMember(machineOf(state), OPTIONS);
    const before = acknowledged.filter((one) => one.at <= at);
    await checkContent(
      rebooted,
      before,
      acknowledged[before.length],
      `${where}, and again at ${second}`,
    );
    await stopMember(rebooted);
    tried++;
  }
  return tried;
}
