/**
 * The everyday situations need no person: nobody gives a command here, and the cluster must serve
 * all its writes and be backed up again.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import type { Host } from "../autopilot/host.ts";
import { World } from "../backup/world.ts";
import { Operator } from "./operator.ts";
import { carelessPlanOf } from "./plan.ts";
import { addressOfName } from "./site.ts";
import { Store } from "./store.ts";
import { writesInBackup } from "./traces.ts";

/** @param machines of which the first `members` are listed */
async function found(members: number, machines = members) {
  const [world, random] = [new World(), new SeededRandom(1)];
  const store = new Store(world, random.stream("store"), 1_000);
  const plan = { ...carelessPlanOf(1), members: machines, hasMembersFile: true };
  const operator = new Operator({ plan, world, store, sites: [], note: () => undefined }, random);
  const { site, clients, oracle } = operator;
  let writes = 0;

  const list = (hosts: readonly Host[]): void => {
    for (const host of site.hosts) host.configure({ list: hosts.map(({ name }) => name) });
  };
  const recovers = async (hosts: readonly Host[]): Promise<void> => {
    const voters = (): string[] =>
      site.leader
        ?.member!.steering.members()
        .flatMap(({ name, isLearner }) => (isLearner ? [] : name)) ?? [];
    const isWhole = (): boolean =>
      voters().length === hosts.length &&
      hosts.every(({ name, isServing }) => isServing && voters().includes(name));
    await world.until("the listed members serve", () => isWhole() && hosts.includes(site.leader!));
    assert.ok(await world.ends("a write", clients.call(site.leader!, true)));
    assert.equal(oracle.keys.size, ++writes);
    await world.until(
      "all is backed up",
      () => writesInBackup(store).size === writes && operator.isBackedUp,
    );
    await world.pass(2_000);
    for (const { journal } of hosts) {
      assert.ok(journal!.content().waits.every(({ needsPerson }) => !needsPerson));
    }
  };

  const listed = site.hosts.slice(0, members);
  for (const host of site.hosts) site.addresses.set(host, [addressOfName(host.name)]);
  list(listed);
  site.start(listed);
  await recovers(listed);
  return { operator, site, list, recovers };
}

test("a power cut of all members needs no person", async () => {
  const { site, recovers } = await found(3);
  for (const host of site.hosts) host.end("lost");
  site.start();
  await recovers(site.hosts);
});

test("a restart of a single member needs no person, alone or as one of three", async () => {
  for (const members of [1, 3]) {
    const { site, recovers } = await found(members);
    site.restart([site.leader!]);
    await recovers(site.hosts);
  }
});

test("a restart of a single member whose address comes late needs no person", async () => {
  const { operator, site, recovers } = await found(1);
  const host = site.leader!;
  site.addresses.set(host, ["127.0.0.1"]);
  site.restart([host]);
  await operator.wait(30_000);
  assert.ok(host.isServing);
  assert.match(
    site.backups.get(host)!.state.problems[0]!.reason,
    /this machine lacks 10\.0\.0\.1 \(m1\)/,
  );
  site.addresses.set(host, ["127.0.0.1", addressOfName(host.name)]);
  await recovers(site.hosts);
});

test("machines that are replaced one at a time, by others at new addresses, need no person", async () => {
  const { site, list, recovers } = await found(3, 6);
  for (const [at, old] of site.hosts.slice(0, 3).entries()) {
    const listed = site.hosts.slice(at + 1, at + 4);
    site.stop([old]);
    list(listed);
    site.start(listed);
    await recovers(listed);
  }
  site.restart(site.hosts.slice(3));
  await recovers(site.hosts.slice(3));
});

test("a total loss with empty members at the same addresses needs no person", async () => {
  for (const members of [1, 3]) {
    const { operator, site, recovers } = await found(members);
    operator.mount(site.hosts);
    site.start();
    await recovers(site.hosts);
  }
});
