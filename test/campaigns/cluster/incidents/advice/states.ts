/**
 * Lasting states, and how a pair of them is set up. Each leaves every acknowledged write on a disk
 * or in the backup, so no loss is needed.
 */
import assert from "node:assert/strict";
import { renameSync, rmSync } from "node:fs";
import type { SeededRandom } from "../../../../../src/base/test-support/seeded-random.ts";
import { runWalnut } from "../../../../support/recovered.ts";
import { restoreMembers } from "../../../../support/restore-members.ts";
import { sh } from "../shell.ts";
import { type Machine, type Machines, QUOTA_BYTES } from "./machines.ts";

const OF_MEMBER = ["dead", "empty", "old"] as const;
const STATES = [...OF_MEMBER, "left-over", "full", "store-away"] as const;
type State = (typeof STATES)[number];

/** The prefix of the keys that fill the database. Nobody needs them. */
export const FILLER = "filler/";

export interface Pair {
  readonly size: 1 | 3;
  readonly states: readonly State[];
}

const isOfMember = (state: State): boolean => OF_MEMBER.some((each) => each === state);

/** Two members may have the same state. A single member has only one, and cannot be left over. */
export const PAIRS: readonly Pair[] = STATES.flatMap((first, i) =>
  STATES.slice(isOfMember(first) ? i : i + 1).flatMap((second): Pair[] => {
    const states = [first, second];
    const fitsOne = !isOfMember(second) && !states.includes("left-over");
    return fitsOne
      ? [
          { size: 3, states },
          { size: 1, states },
        ]
      : [{ size: 3, states }];
  }),
);

/** @returns which member has which state */
export async function setUp(
  site: Machines,
  { size, states }: Pair,
  random: SeededRandom,
): Promise<string> {
  const free = [...site.all];
  const draw = (): Machine => free.splice(random.below(free.length), 1)[0]!;
  const leftOver = states.includes("left-over") ? draw() : undefined;
  const members = [...free];
  const victims = states.filter(isOfMember).map((state) => ({ state, machine: draw() }));
  await Promise.all(site.all.map((machine) => machine.start()));
  await site.level(site.all, false);
  await site.write(members[0]!);
  await site.level(site.all, true);
  if (leftOver !== undefined) await restore(site, members);
  for (const { machine } of victims.filter(({ state }) => state === "old")) {
    await takeImage(machine);
  }
  await site.write(members[0]!);
  if (states.includes("full")) await fill(random.pick(members));
  await site.level(members, leftOver === undefined);
  if (states.includes("store-away")) {
    site.mountStore(false);
    if (size > 1 && !states.includes("full")) await site.write(members[0]!);
    await site.level(members, false);
  }
  await Promise.all(victims.map(({ machine }) => machine.stop()));
  for (const { state, machine } of victims.filter((each) => each.state !== "dead")) {
    rmSync(machine.dataDir, { recursive: true });
    if (state === "old") renameSync(`${machine.dataDir}.image`, machine.dataDir);
    await machine.start();
  }
  return [...victims.map(({ machine }) => machine), ...(leftOver ? [leftOver] : [])]
    .map(({ name }) => name)
    .join();
}

async function restore(site: Machines, members: readonly Machine[]): Promise<void> {
  await Promise.all(members.map((machine) => machine.stop()));
  for (const { dataDir } of members) rmSync(dataDir, { recursive: true });
  await restoreMembers(
    members.map(
      ({ identity }) =>
        (flags) =>
          runWalnut("snapshot", "restore", site.backupUrl, ...identity, ...flags),
    ),
  );
  await Promise.all(members.map((machine) => machine.start()));
  await site.level(members, false);
}

async function takeImage(machine: Machine): Promise<void> {
  machine.signal("SIGSTOP");
  await sh('cp -a "$1" "$1.image"', machine.dataDir);
  machine.signal("SIGCONT");
}

async function fill(through: Machine): Promise<void> {
  const putTwiceTheQuota = through.ask(async (client) => {
    for (let i = 0; i < 40; i++) await client.put(FILLER + i, new Uint8Array(QUOTA_BYTES / 20));
  });
  await assert.rejects(putTwiceTheQuota, /space exceeded/);
}
