import assert from "node:assert/strict";
import test, { type TestContext } from "node:test";
import { AuthDefinition } from "../../../../base/proto/generated/etcdserverpb/auth.ts";
import { HANG_MS, until } from "../../../../base/test-support/until.ts";
import { Client } from "../../../../client/client.ts";
import { startEtcd } from "../../../../testing/start.ts";
import type { Unknown } from "../../../../readers/cluster/facts.ts";
import { EndpointProbe } from "../../../../readers/cluster/probe/endpoint-probe.ts";
import { ClusterAccess } from "../access.ts";
import { EndpointPoller } from "./endpoint-poller.ts";

/** Starts a member whose metrics hang until `failMetrics` is called, and a poller without a user. */
async function startPoller(t: TestContext) {
  const etcd = await startEtcd();
  const timeouts = { dialTimeoutMs: HANG_MS, callTimeoutMs: HANG_MS };
  const options = { endpoints: [etcd.url], proxyVariables: {}, ...timeouts };
  const access = new ClusterAccess(options);
  const poller = new EndpointPoller(etcd.url, access);
  const client = new Client(options);
  t.after(() => {
    for (const connection of [poller, access, client]) connection.close();
    return etcd.stop();
  });

  const metrics = Promise.withResolvers<Unknown>();
  const { mock } = t.mock.method(EndpointProbe.prototype, "metrics", () => metrics.promise);
  const failMetrics = (): void => metrics.resolve({ unknown: "/metrics: no response in time" });
  return { etcd, client, poller, metricsCalls: () => mock.callCount(), failMetrics };
}

test("the status and the members are read while the metrics hang", async (t) => {
  const { etcd, poller, metricsCalls, failMetrics } = await startPoller(t);
  const firstPoll = poller.poll(0);
  await until(() => poller.state.memberList !== undefined, "the member list");

  const { revision } = await etcd.client.put("a", "1");
  await poller.poll(0);
  assert.deepEqual([poller.state.sample?.revision, metricsCalls()], [revision, 1]);
  failMetrics();
  await firstPoll;
  assert.equal(poller.state.lastPoll.kind, "responded");
});

test("a member that denies its status is not down, although its metrics fail", async (t) => {
  const { client, poller, failMetrics } = await startPoller(t);
  const { userAdd, userGrantRole, authEnable } = AuthDefinition.methods;
  await client.auth(userAdd, {
    name: "root",
    password: "a",
    hashedPassword: "",
    options: undefined,
  });
  await client.auth(userGrantRole, { user: "root", role: "root" });
  await client.auth(authEnable, {});

  failMetrics();
  await poller.poll(0);
  assert.equal(poller.state.lastPoll.kind, "rejected");
});
