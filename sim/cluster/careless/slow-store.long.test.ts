/**
 * `continue` on an old disk, while the backup's owner runs, and the store is slow or fails for the
 * old disk's machine.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { giveOrder } from "../../../src/autopilot/orders/order-files.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import type { Request } from "../backup/bucket.ts";
import { World } from "../backup/world.ts";
import { Operator } from "./operator.ts";
import { carelessPlanOf } from "./plan.ts";
import { Site } from "./site.ts";
import { Store } from "./store.ts";

async function oldDiskBesideOwner() {
  const [world, random] = [new World(), new SeededRandom(1)];
  const store = new Store(world, random.stream("store"), 1_000);
  const stage = {
    plan: { ...carelessPlanOf(1), members: 1 },
    world,
    store,
    sites: [],
    note: () => undefined,
  };
  const operator = new Operator(stage, random);
  operator.site.start();
  await operator.settle();
  const site = new Site(stage, "old", random.stream("old"));
  const host = site.hosts[0]!;
  host.machine.disk = operator.site.hosts[0]!.machine.disk.copy();
  await operator.settle(); // it writes
  site.start();

  const isQuestion = (request: Request): boolean =>
    request.host === host && request.key.includes("owner-");
  /** @returns why the order was dropped, or `serves` */
  const orderToContinue = async (): Promise<string> => {
    const offered = () =>
      host.journal?.content().waits[0]?.choices?.find(({ kind }) => kind === "continue");
    const drops = () => host.journal!.content().actions.filter(({ name }) => name === "drop-order");
    await world.until("the old disk offers to continue", () => offered() !== undefined);
    const before = drops().length;
    await world.ends("the order", giveOrder(host.machine.disk, host.machine.dataDir, offered()!));
    await world.until(
      "the order has an effect",
      () => host.isServing || drops().length > before,
      300_000,
    );
    return host.isServing ? "serves" : drops().at(-1)!.reason;
  };
  return { world, store, isQuestion, orderToContinue };
}

test("continue waits for the owner's answer, however slow the store is", async () => {
  const { world, store, isQuestion, orderToContinue } = await oldDiskBesideOwner();
  const send = store.send.bind(store);
  store.send = async (request, process, effect) => {
    if (isQuestion(request)) {
      await new Promise<void>((resolve) => world.scheduler.after(32_000, process, resolve));
    }
    return send(request, process, effect);
  };
  assert.match(await orderToContinue(), /its cluster has a leader, which has responded/);
});

test("a request that times out is no silence, and only a repeated order goes on without an answer", async () => {
  const { store, isQuestion, orderToContinue } = await oldDiskBesideOwner();
  store.onRequest.add((request) => (isQuestion(request) ? "without a response" : undefined));
  assert.match(await orderToContinue(), /could not hear whether the backup's cluster still runs/);
  assert.equal(await orderToContinue(), "serves");
});
