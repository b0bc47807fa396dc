/** A member that learns of a withdrawn permission from a snapshot, and never sees the entry. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Permission_Type } from "../../src/base/proto/generated/authpb/auth.ts";
import { bytesOf, putRequest } from "../../src/server/member/test-support/fixture.ts";
import type { Machine } from "./machine.ts";
import { codeOf, loadedCluster, memberOf, outcomeOf } from "./test-support/loaded-cluster.ts";

test("a snapshot ends the watchers that its users and roles deny, before they get its history", async () => {
  const options = { snapshotCount: 10, catchUpEntries: 2, clientCertAuth: true };
  const { leader, followers, network, pass, until, logged } = await loadedCluster(3, options);
  const [behind, other] = followers as [Machine, Machine];
  const done = async (call: Promise<unknown>): Promise<void> => {
    const outcome = outcomeOf(call);
    await until(() => outcome.value !== "pending");
    assert.equal(outcome.value, "ok");
  };
  const received: string[] = [];
  const stream = memberOf(behind).watches.open(
    {
      isReady: true,
      onEvents: ({ range }) => received.push(`event of ${range.key}`),
      onNotice: ({ canceled, watchId, rejection: refusal }) =>
        canceled && received.push(`${watchId} ${codeOf(refusal)}`),
      onEnd: (error) => received.push(codeOf(error)),
    },
    { requiresLeader: false },
    { commonName: "app" },
  );
  const filters = { withoutPuts: false, withoutDeletes: false, withPrevious: false };
  const request = {
    ...filters,
    startRevision: 0,
    inFragments: false,
    reportsProgress: false,
    watchId: 0,
  };
  for (const key of ["open", "secret"]) {
    stream.create({ ...request, span: { key, end: undefined } });
  }

  for (const { name } of [leader, other]) {
    network.cut(name, behind.name);
    network.cut(behind.name, name);
  }
  const { auth, writes } = memberOf(leader);
  const perm = { permType: Permission_Type.READ, key: bytesOf("open"), rangeEnd: bytesOf("") };
  await done(auth.call("authRoleAdd", { name: "app" }));
  await done(auth.call("authRoleGrantPermission", { name: "app", perm }));
  for (const name of ["root", "app"]) {
    await done(
      auth.call("authUserAdd", {
        name,
        password: "",
        hashedPassword: "",
        options: { noPassword: true },
      }),
    );
    await done(auth.call("authUserGrantRole", { user: name, role: name }));
  }
  await done(auth.call("authEnable", {}));
  for (const key of ["secret", "open"]) {
    await done(writes.put(putRequest(key, "1"), { commonName: "root" }));
  }
  await pass(3_000);
  network.mendAll();
  await pass(5_000);

  assert.ok(logged("applied snapshot", behind) > 0);
  assert.deepEqual(received.sort(), ["1 AUTH_PERMISSION_DENIED", "event of open"]);
});
