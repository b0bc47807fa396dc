/** Walnut's answers to KV, lease and other requests are the same as etcd's, byte for byte. */
import assert from "node:assert/strict";
import test from "node:test";
import {
  asReference,
  type ServerBinary,
  reference,
  skipReason,
  underTest,
} from "../../support/binaries.ts";
import { METHODS } from "../../support/client.ts";
import { decode, describeMessage, encode, type Message } from "../../support/messages.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { chooseSeed } from "../../support/random.ts";
import { TestServers, type Server } from "../../support/servers.ts";
import { compareFresh } from "../../campaigns/api/differential.ts";

const REQUESTS = Number(process.env["WALNUT_REQUESTS"] ?? 2_000);

test(
  "2,000 random requests, invalid ones included, get the same answers as from etcd",
  { skip: skipReason() },
  async (t) => {
    const seed = chooseSeed(process.env["WALNUT_SEED"]);
    const result = await compareFresh(
      { seed, requests: REQUESTS },
      reference(),
      asReference(underTest()),
    );
    t.diagnostic(
      `seed ${seed}: ${result.requests} requests, ${result.rejected} rejected with ${result.errors.size} different errors, revision ${result.revision}`,
    );
    assert.ok(result.revision > REQUESTS / 5, "some requests changed the store");
    assert.ok(result.rejected > REQUESTS / 20, "some requests were invalid");
  },
);

test(
  "an unknown sort target, which terminates etcd, is rejected, and the member keeps running",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const server = await testServers.start(underTest(), await testServers.memberConfig());
    await server.client.put("a", "1");
    const request = encode("RangeRequest", {
      key: Buffer.from("a"),
      range_end: Buffer.from("c"),
      sort_target: 9,
    });
    const answer = await server.client.send(METHODS.Range.path, request);
    if (server.binary.family === "etcd") {
      assert.equal(answer.kind === "error" && answer.code, 14, "etcd's process exits");
      await server.exited;
      return;
    }
    assert.deepEqual(answer, { kind: "error", code: 3, text: "etcdserver: invalid sort option" });
    assert.equal(await server.client.put("a", "2"), 3);
  },
);

test(
  "an unknown alarm, which terminates etcd, is rejected, and the member keeps running",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const server = await testServers.start(underTest(), await testServers.memberConfig());
    const answer = await server.client.send(
      METHODS.Alarm.path,
      encode("AlarmRequest", { action: 1, alarm: 7 }),
    );
    if (server.binary.family === "etcd") {
      assert.equal(answer.kind === "error" && answer.code, 14, "etcd's process exits");
      await server.exited;
      return;
    }
    assert.deepEqual(answer, { kind: "error", code: 3, text: "etcdserver: unknown alarm" });
    assert.equal(await server.client.put("a", "1"), 2);
  },
);

test(
  "a put with ignore_value of a key that its transaction deletes is rejected, and nothing is deleted",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const server = await testServers.start(underTest(), await testServers.memberConfig());
    await server.client.put("k", "1");
    const request = encode("TxnRequest", {
      success: [
        { request_delete_range: { key: Buffer.from("a"), range_end: Buffer.from("\0") } },
        { request_put: { key: Buffer.from("k"), ignore_value: true } },
      ],
    });
    const answer = await server.client.send(METHODS.Txn.path, request);
    if (server.binary.family === "etcd") {
      assert.equal(answer.kind === "error" && answer.code, 14, "etcd's process exits");
      await server.exited;
      return;
    }
    assert.deepEqual(answer, { kind: "error", code: 3, text: "etcdserver: key not found" });
    const { kvs } = await server.client.call("Range", { key: Buffer.from("k") });
    assert.equal(describeMessage((kvs as readonly Message[])[0]!["value"]), '"1"');
    assert.equal(await server.client.put("k", "2"), 3);
  },
);

test(
  "a key that a transaction deletes and puts again survives a compaction at that revision, which terminates etcd",
  { skip: skipReason() },
  async (t) => {
    const servers = await TestServers.for(t).startPair(reference(), underTest());
    const key = Buffer.from("k");
    const success = [
      { request_delete_range: { key: Buffer.from("a"), range_end: Buffer.from("\0") } },
      { request_put: { key, value: Buffer.from("2") } },
    ];
    const pairs = async ({ client }: Server): Promise<string> =>
      describeMessage((await client.call("Range", { key }))["kvs"]);
    for (const { client } of servers) {
      await client.put("k", "1");
      await client.call("Txn", { success });
    }
    const expected = await pairs(servers[0]);
    assert.equal(await pairs(servers[1]), expected);
    for (const server of servers) {
      await server.client.call("Compact", { revision: 3, physical: true });
      if (server.binary.family === "walnut") assert.equal(await pairs(server), expected);
      else {
        await assert.rejects(pairs(server), { code: 14 }, "etcd's process exits");
        await server.exited;
      }
    }
  },
);

test("a tag or a size over 32 bits is read as by etcd", { skip: skipReason() }, async (t) => {
  const servers = await TestServers.for(t).startPair(reference(), underTest());
  // After the key "k": `count_only` with bit 32, 34 or 35 set in its tag, and a range end of 2^32 +
  // 1 bytes.
  for (const field of ["c88080801001", "c88080804001", "c8808080800101", "1281808080107a"]) {
    const outcomes = servers.map(async ({ client }) => {
      await client.put("k", "1");
      const answer = await client.send(METHODS.Range.path, Buffer.from(`0a016b${field}`, "hex"));
      return answer.kind === "error"
        ? answer.code
        : describeMessage(decode("RangeResponse", answer.bytes)["kvs"]);
    });
    const [expected, found] = await Promise.all(outcomes);
    assert.equal(found, expected, field);
  }
});

test(
  "an unknown method is rejected with the same error as by etcd",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const [etcdServer, testedServer] = await testServers.startPair(
      reference(),
      asReference(underTest()),
    );
    for (const path of ["/etcdserverpb.KV/Nut", "/etcdserverpb.Nut/Range"]) {
      const [expected, found] = await Promise.all([
        etcdServer.client.send(path, new Uint8Array()),
        testedServer.client.send(path, new Uint8Array()),
      ]);
      assert.deepEqual(found, expected, path);
    }
  },
);

test(
  "a sort target with a limit but no order gives the keys that etcd gives in ascending order",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const firstKeys = async (binary: ServerBinary, sort_order: number): Promise<string[][]> => {
      const server = await testServers.start(binary, await testServers.memberConfig());
      for (const [at, name] of ["e", "d", "c", "b", "a"].entries()) {
        await server.client.put(`s/${name}`, `v${at}`);
      }
      for (const name of ["a", "a", "a", "b", "b", "c"]) await server.client.put(`s/${name}`, "v9");
      const results = [];
      for (const sort_target of [1, 2, 3, 4]) {
        const request = {
          key: Buffer.from("s/"),
          range_end: Buffer.from("s0"),
          sort_target,
          sort_order,
          limit: 2,
        };
        const kvs = (await server.client.call("Range", request))["kvs"] as readonly Message[];
        results.push(kvs.map((kv) => describeMessage(kv["key"])));
      }
      return results;
    };
    assert.deepEqual(await firstKeys(underTest(), 0), await firstKeys(reference(), 1));
  },
);

test(
  "many keys are sorted by every target in both directions; equal ones may be in any order",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const random = new SeededRandom(7);
    const values = Array.from({ length: 300 }, (_, i) => ({
      key: `s/${random.between(0, 60)}`,
      value: `v${i % 20}`,
    }));
    const results = [];
    for (const binary of [reference(), underTest()]) {
      const server = await testServers.start(binary, await testServers.memberConfig());
      for (const { key, value } of values) await server.client.put(key, value);
      const orders = [];
      for (const [sort_target, field] of [
        "key",
        "version",
        "create_revision",
        "mod_revision",
        "value",
      ].entries()) {
        for (const sort_order of [0, 1, 2]) {
          const request = {
            key: Buffer.from("s/"),
            range_end: Buffer.from("s0"),
            sort_target,
            sort_order,
          };
          const kvs = (await server.client.call("Range", request))["kvs"] as readonly Message[];
          const keys = kvs.map((kv) => describeMessage(kv["key"])).sort();
          orders.push({
            sort_target,
            sort_order,
            by: kvs.map((kv) => describeMessage(kv[field])),
            keys,
          });
        }
      }
      results.push(orders);
    }
    assert.deepEqual(results[1], results[0]);
  },
);

test(
  "above the quota puts are rejected with etcd's error, and deletes are not",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const flags = ["--quota-backend-bytes", String(1_000_000)];
    const outcomes = [];
    for (const binary of [reference(), underTest()]) {
      const server = await testServers.start(binary, await testServers.memberConfig(), { flags });
      const value = new Uint8Array(50_000).fill(0x71);
      let error;
      for (let i = 0; i < 200 && error === undefined; i++) {
        const answer = await server.client.send(
          METHODS.Put.path,
          encode("PutRequest", { key: Buffer.from(`q${i}`), value }),
        );
        if (answer.kind === "error") error = answer;
      }
      const remove = await server.client.call("DeleteRange", { key: Buffer.from("q0") });
      const txnPut = { success: [{ request_put: { key: Buffer.from("q"), value } }] };
      const txn = await server.client.send(METHODS.Txn.path, encode("TxnRequest", txnPut));
      const alarms = ((await server.client.call("Alarm", {}))["alarms"] ??
        []) as readonly Message[];
      // After the alarm is deactivated, the next put above the quota would activate it again.
      const [alarm] = alarms;
      await server.client.call("Alarm", { action: 2, memberID: alarm!["memberID"], alarm: 1 });
      const remaining = (await server.client.call("Alarm", {}))["alarms"] ?? [];
      outcomes.push({
        error,
        deleted: remove["deleted"],
        txn,
        alarms: alarms.map((active) => active["alarm"]),
        remaining,
      });
    }
    assert.equal(outcomes[0]!.error?.text, "etcdserver: mvcc: database space exceeded");
    assert.deepEqual(outcomes[1], outcomes[0]);
  },
);
