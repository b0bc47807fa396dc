/**
 * Undoes the writes of `kubectl delete namespace`. `npm run campaign -- kubernetes` does the same
 * with real controllers.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { bytesOf, textOf } from "../../../server/member/test-support/fixture.ts";
import { storedObject } from "../../../readers/kubernetes/test-support/stored-object.ts";
import { BACKUP, UndoFixture, type Selection } from "../test-support/fixture.ts";

const NAMESPACE = "/registry/namespaces/shop";
const VOLUME = "/registry/persistentvolumes/data";
const SHOP = { namespace: "shop" };

function object(uid: string, owner?: string, others: object = {}): string {
  const ownerReferences = owner === undefined ? [] : [{ uid: owner }];
  return JSON.stringify({
    apiVersion: "v1",
    kind: "Thing",
    metadata: { uid, ownerReferences },
    ...others,
  });
}

const volume = (namespace: string, phase: string, policy = "Delete"): string =>
  object(`volume of ${namespace}`, undefined, {
    spec: { claimRef: { namespace, uid: "claim" }, policy },
    status: { phase },
  });

/** @param updates of the status since it was marked as terminating */
function namespace(isEncrypted: boolean, updates?: number): Uint8Array {
  if (isEncrypted) return bytesOf(`k8s:enc:aescbc:v1:key1:${updates}`);
  const deletion = updates === undefined ? [] : ([[9, [[1, 100 + updates]]]] as const);
  return storedObject("v1", "Namespace", [[1, [[1, "shop"], [5, "shop's"], ...deletion]]]); // prettier-ignore
}

/** In the order of their deletion, which is the wrong one for putting them back. */
const OBJECTS = {
  "/registry/secrets/shop/login": "k8s:enc:aescbc:v1:key1:secret",
  "/registry/persistentvolumeclaims/shop/data": object("claim"),
  "/registry/pods/shop/web-1": object("pod", "set"),
  "/registry/replicasets/shop/web": object("set", "deployment"),
  "/registry/deployments/shop/web": object("deployment", "widget"),
  "/registry/example.com/widgets/shop/blue": object("widget"),
  "/registry/services/specs/shop/web": object("service"),
  "/registry/serviceaccounts/shop/default": object("account"),
};
/** Keys that only look as if they were in the namespace. */
const OTHERS = [
  "/registry/pods/shop2/a",
  "/registry/pods/other/shop",
  "/registry/example.com/shop/a",
  "/tenant/pods/shop/a",
];

async function createShop(f: UndoFixture, isEncrypted = false): Promise<void> {
  await f.swap(NAMESPACE, namespace(isEncrypted, isEncrypted ? -1 : undefined));
  await f.swap("/registry/pods/shop/earlier", object("earlier"));
  await f.swap("/registry/pods/shop/earlier", undefined);
  await f.swap(NAMESPACE, namespace(isEncrypted));
  for (const [key, value] of Object.entries(OBJECTS)) await f.swap(key, value);
  for (const key of OTHERS) await f.swap(key, object(key));
  await f.swap(VOLUME, volume("shop", "Bound"));
  await f.swap("/registry/persistentvolumes/other", volume("other", "Bound"));
}

async function deleteShop(
  f: UndoFixture,
  { isEncrypted = false, isStuck = false } = {},
): Promise<void> {
  await f.swap(NAMESPACE, namespace(isEncrypted, 0));
  for (const key of [...Object.keys(OBJECTS), ...OTHERS]) await f.swap(key, undefined);
  await f.swap(NAMESPACE, namespace(isEncrypted, 1));
  if (!isStuck) await f.swap(NAMESPACE, undefined);
  await f.swap(VOLUME, volume("shop", "Released"));
  await f.swap("/registry/persistentvolumes/other", undefined);
}

async function stagesOf(f: UndoFixture, selection: Selection): Promise<string[][]> {
  return f.withPlan(selection, (plan) =>
    plan.stages().map((stage) => [...stage].map(({ key }) => textOf(key).split("/")[2]!)),
  );
}

const AGES = [
  "young",
  "young and encrypted",
  "aged",
  "older than the log",
  "deleted before the log",
];
for (const age of AGES) {
  test(`a deleted namespace comes back with its objects and its volume, and nothing else: ${age}`, async () => {
    const f = await UndoFixture.start();
    const isEncrypted = age.includes("encrypted");
    if (age === "aged") await f.purge();
    await createShop(f, isEncrypted);
    const expected = await f.values();
    for (const key of [...OTHERS, "/registry/persistentvolumes/other"]) delete expected[key];
    await f.backUp();
    if (age === "older than the log") await f.purge();
    await deleteShop(f, { isEncrypted });
    if (age === "deleted before the log") await f.purge();
    if (!age.includes("young")) await f.compact();
    const selection = age.includes("the log") ? { ...SHOP, base: BACKUP } : SHOP;
    assert.deepEqual(new Set(Object.values(await f.undo(selection))), new Set(["restored"]));
    assert.deepEqual(await f.values(), expected);
    assert.deepEqual(new Set(Object.values(await f.undo(selection))), new Set(["present"]));
  });
}

test("owners come before dependents, a claim before its volume, and the namespace last, before what it owns", async () => {
  const f = await UndoFixture.start();
  await createShop(f);
  await f.swap("/registry/clusterroles/shop", object("role", "shop's"));
  await deleteShop(f);
  await f.swap("/registry/clusterroles/shop", undefined);
  assert.deepEqual(await stagesOf(f, SHOP), [
    ["example.com", "services", "serviceaccounts", "persistentvolumeclaims", "persistentvolumes"],
    ...["deployments", "replicasets", "pods", "secrets", "namespaces", "clusterroles"].map(
      (resource) => [resource],
    ),
  ]);
});

test("a namespace that is still terminating is put back first", async () => {
  const f = await UndoFixture.start();
  await createShop(f);
  await deleteShop(f, { isStuck: true });
  const [first, ...others] = await stagesOf(f, SHOP);
  assert.deepEqual([first![0], others], ["namespaces", []]);
  assert.equal((await f.undo(SHOP))[NAMESPACE], "restored");
  assert.equal((await f.undo(SHOP))[NAMESPACE], "present");
});

test("a volume whose spec was changed since is left alone; a deleted one and a terminating namespace get a warning", async () => {
  const f = await UndoFixture.start();
  await createShop(f);
  await f.swap("/registry/persistentvolumes/second", volume("shop", "Bound"));
  await deleteShop(f);
  const removal = { revision: f.revision - 2 };
  await f.swap(VOLUME, volume("shop", "Released", "Retain"));
  await f.swap("/registry/persistentvolumes/second", undefined);
  const warningsOf = (selection: Selection): Promise<string[]> =>
    f.withPlan(selection, ({ warnings }) => warnings.map(({ kind }) => kind));
  assert.deepEqual(await warningsOf({ points: { from: removal, to: removal } }), ["terminating"]);
  assert.deepEqual(await warningsOf(SHOP), ["deleted-volume"]);
  const outcomes = await f.undo(SHOP);
  assert.deepEqual(
    [outcomes[VOLUME], outcomes["/registry/persistentvolumes/second"]],
    ["newer", "restored"],
  );
});

test("a namespace that was not deleted is an error", async () => {
  const f = await UndoFixture.start();
  await createShop(f);
  await assert.rejects(f.changes(SHOP), /no deletion of the namespace "shop" was found.*--base/s);
});
