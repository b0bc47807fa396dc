/**
 * Large calls on a server whose budget is 8 MiB. `npm run campaign -- memory-limit` has the full
 * sizes, under a limit of the kernel.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import * as grpc from "@grpc/grpc-js";
import {
  DeleteRangeRequest,
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
} from "../../src/base/proto/generated/etcdserverpb/kv.ts";
import { WatchRequest, WatchResponse } from "../../src/base/proto/generated/etcdserverpb/watch.ts";
import { until } from "../../src/base/test-support/until.ts";
import { Deframer, frameMessage } from "../../src/net/grpc/framing.ts";
import { walnut } from "../support/binaries.ts";
import {
  assertServed,
  atOnce,
  besideLease,
  call,
  fill,
  jsonListOf,
  listOf,
  open,
  outcomeOf,
  post,
  putOf,
  spanOf,
  watch,
} from "../support/heavy-loads.ts";
import { type Server, TestServers } from "../support/servers.ts";

const MB = 1_000_000;
const PUT = putOf("written", new Uint8Array(MB));

interface Line {
  readonly method: string;
  readonly outcome: string;
  readonly tookMs: number;
  readonly sentBytes: number;
}

/** A server with 20 MB below `pods/`, and a wait for a line of its request log. */
async function fixture(
  t: TestContext,
): Promise<{ server: Server; logged: (method: string, outcome: string) => Promise<Line> }> {
  const servers = TestServers.for(t);
  const log = join(servers.folder, "requests");
  const server = await servers.start(walnut(), await servers.memberConfig(), {
    flags: ["--memory-limit=256MiB", `--request-log=${log}`],
  });
  await fill(server, "pods", 1_000, 20_000);
  const lines = (): Line[] =>
    readFileSync(log, "utf8")
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line) as Line);
  const logged = (method: string, outcome: string): Promise<Line> =>
    until(
      () => lines().find((line) => line.method === method && line.outcome === outcome),
      `${method} is logged as ${outcome}`,
    );
  return { server, logged };
}

test("lists, writers and watchers that need twice the limit are all served", async (t) => {
  const { server } = await fixture(t);
  await besideLease(server, async () => {
    assertServed(await atOnce(25, () => call(server, "KV/Range", listOf("pods"))), 20 * MB);
    assertServed(await atOnce(40, () => call(server, "KV/Put", PUT)));
    const body = JSON.stringify({ key: btoa("written"), value: btoa("v".repeat(MB)) });
    assertServed(await atOnce(5, () => post(server, "kv/put", body)));
    assertServed(await atOnce(15, (i) => outcomeOf(watch(server, "pods", 2 + i), 2 * MB)), 2 * MB);
  });
  const peak =
    Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${server.pid}/status`, "utf8"))![1]) / 1024;
  assert.ok(peak < 320, `${peak} MiB were resident`);
});

test("Range, RangeStream and the gateway return the same pairs, also to a client that compresses", async (t) => {
  const { server } = await fixture(t);
  await fill(server, "few", 2, 300_000);
  const client = new grpc.Client(server.address, grpc.credentials.createInsecure(), {
    "grpc.default_compression_algorithm": grpc.compressionAlgorithms.gzip,
    "grpc.max_receive_message_length": -1,
  });
  t.after(() => client.close());
  const ask = (method: string, request: Uint8Array): Promise<Buffer[]> =>
    client
      .makeServerStreamRequest(
        `/etcdserverpb.KV/${method}`,
        (bytes: Uint8Array) => Buffer.from(bytes),
        (bytes) => bytes,
        request,
      )
      .toArray();
  const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
  assert.equal((await ask("Put", PUT)).length, 1);
  for (const [name, count] of [
    ["pods", 1_000],
    ["few", 2],
  ] as const) {
    const { kvs } = RangeResponse.decode((await ask("Range", listOf(name)))[0]!);
    assert.equal(kvs.length, count);
    assert.deepEqual(
      (await ask("RangeStream", listOf(name))).flatMap(
        (bytes) => RangeStreamResponse.decode(bytes).rangeResponse!.kvs,
      ),
      kvs,
    );
    const response = await fetch(`http://${server.address}/v3/kv/range`, {
      method: "POST",
      body: jsonListOf(name),
    });
    const json = (await response.json()) as { kvs: { key: string; value: string }[] };
    assert.deepEqual(
      json.kvs.map(({ key, value }) => key + value),
      kvs.map(({ key, value }) => base64(key) + base64(value)),
    );
  }
});

test("clients that neither read nor send lose their room to others, and the request log says so", async (t) => {
  const { server, logged } = await fixture(t);
  const get = RangeRequest.encode(
    RangeRequest.create({ key: Buffer.from("none"), serializable: true }),
  ).finish();
  assertServed([await call(server, "KV/Range", get)]);
  assert.notEqual(
    (await logged("Range", "OK")).tookMs,
    0,
    "a call that is answered at once is timed, too",
  );
  await post(server, "kv/put", "{");
  await logged("Put", "InvalidArgument");

  const unfinished = Array.from({ length: 3 }, () => open(server, "KV/Put"));
  for (const stream of unfinished) stream.write(frameMessage(PUT).subarray(0, MB / 2));
  // About 18 calls have room, and they lose it only while others wait. In a mixed crowd, one method
  // could be spared.
  for (const method of ["Range", "RangeStream"]) {
    const unread = Array.from({ length: 25 }, () =>
      open(server, `KV/${method}`).end(frameMessage(listOf("pods"))),
    );
    assert.ok((await logged(method, "ResourceExhausted")).sentBytes < MB);
    await logged("Put", "Unavailable");
    assertServed(
      await Promise.all([call(server, "KV/Range", listOf("pods")), call(server, "KV/Put", PUT)]),
    );
    for (const stream of unread) stream.destroy();
  }
  assert.match(server.log.join("\n"), /neither sends nor reads/);
  for (const stream of unfinished) stream.destroy();
});

test("a deletion returns its pairs, and cancels only the watcher whose events do not fit into memory", async (t) => {
  const { server } = await fixture(t);
  const responses: WatchResponse[] = [];
  const deframer = new Deframer(Infinity, (message) =>
    responses.push(WatchResponse.decode(message)),
  );
  const stream = open(server, "Watch/Watch").on("data", (bytes: Buffer) => deframer.push(bytes));
  for (const from of ["pods/", "pods/5", "pods/7"]) {
    const value = { ...spanOf("pods"), key: Buffer.from(from), prevKv: true };
    stream.write(
      frameMessage(
        WatchRequest.encode(
          WatchRequest.create({ requestUnion: { $case: "createRequest", value } }),
        ).finish(),
      ),
    );
  }
  await until(() => responses.length === 3);
  const deletion = DeleteRangeRequest.encode({ ...spanOf("pods"), prevKv: true }).finish();
  assertServed([await call(server, "KV/DeleteRange", deletion)], 20 * MB);
  await until(() => responses.length === 6);
  const seen = responses
    .slice(3)
    .sort((a, b) => a.watchId - b.watchId)
    .map(({ events, compactRevision }) => [events.length, compactRevision]);
  assert.deepEqual(seen, [
    [0, (await server.client.revision()) + 1],
    [555, 0],
    [333, 0],
  ]);
  stream.destroy();
});

test("a response whose pairs are compacted while its client pauses is reset, and the member goes on", async (t) => {
  const { server, logged } = await fixture(t);
  const paused = open(server, "KV/Range").end(frameMessage(listOf("pods")));
  await once(paused, "response");
  await server.client.call("DeleteRange", { key: "pods/", range_end: "pods0" });
  await server.client.call("Compact", { revision: await server.client.revision(), physical: true });
  assert.equal((await outcomeOf(paused)).status, "reset 2");
  await logged("Range", "Internal");
  assertServed([await call(server, "KV/Range", listOf("pods"))]);
});
