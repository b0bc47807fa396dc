/**
 * Members are wiped, added and removed under load, and nobody gives another command. All with peer
 * TLS and authentication.
 */
import assert from "node:assert/strict";
import { SeededRandom } from "../../../../src/base/test-support/seeded-random.ts";
import { until } from "../../../../src/base/test-support/until.ts";
import { reference } from "../../../support/binaries.ts";
import { listOf, type Fleet, type Machine } from "./fleet.ts";
import {
  commonFlags,
  pilotFlags,
  startAll,
  underLoad,
  wipeAndRejoin,
  withFleet,
  type Scenario,
  type ScenarioOptions,
} from "./scenario.ts";

/** @param beforeRound gets the number of the round, from 1 */
async function wipeInTurns(
  fleet: Fleet,
  options: ScenarioOptions,
  beforeRound?: (round: number) => Promise<void>,
): Promise<readonly Machine[]> {
  const { machines } = fleet;
  const random = new SeededRandom(options.seed);
  const times: number[] = [];
  for (let round = 1; round <= options.rounds; round++) {
    await beforeRound?.(round);
    const leader = await fleet.leader();
    const machine = random.pick(machines.filter(({ binary }) => binary.family === "walnut"));
    const began = Date.now();
    times.push(await wipeAndRejoin(fleet, machine, machines));
    options.print(
      `round ${round}: ${leader.name} (${leader.binary.name}) led; ${machine.name} votes again after ${times.at(-1)!.toFixed(1)} s (${fleet.actionTimes(began)})`,
    );
  }
  times.sort((a, b) => a - b);
  const [median, longest] = [times[times.length >> 1]!, times.at(-1)!].map((seconds) =>
    seconds.toFixed(1),
  );
  options.print(
    `voting again at ${options.megabytes} MB: median ${median} s, at most ${longest} s (the aim is 15 s at 100 MB)`,
  );
  return machines;
}

export const wipe: Scenario = (options) =>
  withFleet(true, async (fleet) => {
    const machines = await fleet.add("m1", "m2", "m3");
    startAll(machines, pilotFlags(options, machines));
    await fleet.untilVoters(machines);
    await underLoad(fleet, options, () => wipeInTurns(fleet, options));
  });

/**
 * Real etcd founds the cluster, and two of its members become Walnuts with autopilot, one after the
 * other. The third leads in every second round.
 */
export const besideEtcd: Scenario = (options) =>
  withFleet(true, async (fleet) => {
    const machines = await fleet.add("m1", "m2", "m3");
    const { binary: walnut } = machines[0]!;
    const etcd = machines[2]!;
    for (const machine of machines) machine.binary = reference();
    startAll(machines, [...commonFlags(options), `--initial-cluster=${listOf(machines)}`]);
    const founders = await fleet.untilVoters(machines);
    const letEtcdLead = async (): Promise<boolean> => {
      const leader = await fleet.leader();
      if (leader === etcd) return true;
      const { ID } = founders.find(({ name }) => name === etcd.name)!;
      await fleet
        .client(leader)
        .moveLeader(leader.url, ID)
        .catch((error: unknown) => options.print(String(error)));
      return false;
    };
    await underLoad(fleet, options, async () => {
      for (const machine of machines.slice(0, 2)) {
        await machine.end("SIGTERM");
        machine.binary = walnut;
        startAll([machine], pilotFlags(options, machines));
        const ids = (await fleet.untilVoters(machines)).map(({ ID }) => ID);
        assert.deepEqual(
          new Set(ids),
          new Set(founders.map(({ ID }) => ID)),
          "turning autopilot on changes no member",
        );
      }
      return wipeInTurns(fleet, options, async (round) => {
        if (round % 2 === 1) await until(letEtcdLead);
      });
    });
  });

/** 1 → 3 → 5 → 3 by the members file. The founder is among those that leave. */
export const resize: Scenario = (options) =>
  withFleet(true, async (fleet) => {
    const machines = await fleet.add("m1", "m2", "m3", "m4", "m5");
    const change = async (wanted: readonly Machine[]): Promise<void> => {
      const began = performance.now();
      fleet.writeList(wanted);
      const flags = [
        ...commonFlags(options),
        "--autopilot",
        `--autopilot-members-file=${fleet.membersFile}`,
      ];
      startAll(
        wanted.filter(({ isRunning }) => !isRunning),
        flags,
      );
      await fleet.untilVoters(wanted);
      options.print(
        `${wanted.map(({ name }) => name).join(", ")} after ${((performance.now() - began) / 1000).toFixed(1)} s`,
      );
    };
    await change(machines.slice(0, 1));
    await underLoad(fleet, options, async () => {
      for (const wanted of [machines.slice(0, 3), machines, machines.slice(2)]) {
        await change(wanted);
      }
      for (const machine of machines.slice(0, 2)) {
        await until(
          () => !machine.isRunning,
          () => `an exit\n${machine.describe()}`,
        );
        assert.equal((await machine.process!.exited).code, 0, machine.describe());
      }
      return machines.slice(2);
    });
  });
