/** With a threshold of 1 ns every request is slow: etcd and Walnut log the same for each. */
import assert from "node:assert/strict";
import test from "node:test";
import { etcd, skipReason, underTest } from "../../support/binaries.ts";
import type { Method } from "../../support/client.ts";
import type { Message } from "../../support/messages.ts";
import { TestServers } from "../../support/servers.ts";

const bytes = (text: string): Uint8Array => Buffer.from(text);
const put = (key: string, value: string): Message => ({ key: bytes(key), value: bytes(value) });

/** Sent one after the other, so that each is applied in its own batch. */
const REQUESTS: readonly (readonly [Method, Message])[] = [
  ["Put", put("a", "some value")],
  ["Put", { ...put('q"uote\n', "é"), prev_kv: true }],
  ["LeaseGrant", { TTL: 100, ID: 77 }],
  ["Put", { ...put("leased", "x"), lease: 77 }],
  ["Range", { key: bytes("a") }],
  ["Range", { key: bytes("a"), range_end: bytes("z"), limit: 1 }],
  [
    "Range",
    { key: bytes("a"), range_end: bytes("z"), sort_order: 2, sort_target: 4, count_only: true },
  ],
  ["Range", { key: bytes("a"), revision: 2, serializable: true }],
  ["Txn", { success: [{ request_range: { key: bytes("a") } }] }],
  [
    "Txn",
    {
      compare: [
        { key: bytes("a"), target: 0, result: 1, version: 3 },
        { key: bytes("a"), target: 3, result: 0, value: bytes("secret") },
        { key: bytes("a"), target: 1, result: 2, create_revision: 9, range_end: bytes("b") },
      ],
      success: [{ request_put: put("a", "b") }],
      failure: [
        { request_delete_range: { key: bytes("b"), prev_kv: true } },
        { request_txn: { success: [{ request_put: put("c", "d") }] } },
      ],
    },
  ],
  ["DeleteRange", { key: bytes("a"), range_end: bytes("b") }],
  ["LeaseRevoke", { ID: 77 }],
  ["Compact", { revision: 2 }],
];

interface SlowRequest {
  readonly prefix: unknown;
  readonly request: string;
}

/**
 * The logged requests with masked IDs, without those that the member itself makes: in etcd 3.5
 * these are v2 requests.
 */
function slowRequestsIn(log: readonly string[]): SlowRequest[] {
  return log
    .filter((line) => line.startsWith("{") && line.includes('"apply request took too long"'))
    .map((line) => JSON.parse(line) as { readonly prefix: unknown; readonly request: string })
    .filter(({ request }) => /^(header:(?!.*> cluster_\w+_set:)|key:|compare:)/.test(request))
    .map(({ prefix, request }) => ({ prefix, request: request.replace(/ID:\d{6,}/, "ID:…") }));
}

test(
  "slow requests are logged with the same text and fields as by etcd",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const logged: SlowRequest[][] = [];
    for (const binary of [etcd("newest"), underTest()]) {
      const server = await testServers.start(binary, await testServers.memberConfig(), {
        flags: ["--experimental-warning-apply-duration=1ns"],
      });
      for (const [method, request] of REQUESTS) await server.client.call(method, request);
      const metrics = await (await fetch(`http://${server.address}/metrics`)).text();
      const counted = Number(/^etcd_server_slow_apply_total (\d+)/m.exec(metrics)?.[1]);
      await server.stop();
      assert.ok(counted >= REQUESTS.length, `${binary.name} counted ${counted}`);
      logged.push(slowRequestsIn(server.log));
    }
    assert.deepEqual(logged[1], logged[0]);
  },
);
