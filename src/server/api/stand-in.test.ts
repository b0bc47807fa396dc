import assert from "node:assert/strict";
import { once } from "node:events";
import { test, type TestContext } from "node:test";
import * as grpc from "@grpc/grpc-js";
import { NodeClock } from "../../base/platform/node/clock.ts";
import { BoundPort } from "../../net/grpc/port.ts";
import { NO_CONNECTION_TEXT } from "../../net/grpc/status.ts";
import { serveStandIn } from "./stand-in.ts";
import { same } from "./test-support/fixture.ts";

async function clientOfStandIn(t: TestContext): Promise<grpc.Client> {
  const bound = await BoundPort.bind({ kind: "tcp", host: "127.0.0.1", port: 0 });
  const dependencies = {
    clock: new NodeClock(),
    reason: () => "the member waits for its peers",
    metricsPage: () => assert.fail("no test asks for the metrics"),
    monitoringEndpoints: new Map(),
  };
  const port = serveStandIn(bound, dependencies, {});
  assert.ok(port.address.kind === "tcp");
  const client = new grpc.Client(
    `127.0.0.1:${port.address.port}`,
    grpc.credentials.createInsecure(),
  );
  t.after(async () => {
    client.close();
    await port.stop(5000);
  });
  return client;
}

// Clients go on to another member only after UNAVAILABLE. Any other status ends a watch for good.
for (const [path, text] of [
  ["/etcdserverpb.KV/Range", "walnut: the member waits for its peers"],
  ["/etcdserverpb.KV/Put", NO_CONNECTION_TEXT],
  ["/etcdserverpb.Watch/Watch", NO_CONNECTION_TEXT],
  ["/etcdserverpb.Lease/LeaseKeepAlive", NO_CONNECTION_TEXT],
] as const) {
  test(`without a member, ${path} is unavailable`, async (t) => {
    const client = await clientOfStandIn(t);
    const call = client.makeBidiStreamRequest(path, same, same);
    call.resume();
    const [error] = (await once(call, "error")) as [grpc.ServiceError];
    assert.deepEqual([error.code, error.details], [grpc.status.UNAVAILABLE, text]);
  });
}
