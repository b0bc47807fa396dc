/**
 * Calls that need many times the kernel's limit of 512 MiB. No member may be killed, and no lease
 * may be lost. `test/config/memory-limit.long.test.ts` has small versions.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import {
  DeleteRangeRequest,
  RangeRequest,
} from "../../../src/base/proto/generated/etcdserverpb/kv.ts";
import { frameMessage } from "../../../src/net/grpc/framing.ts";
import { reference } from "../../support/binaries.ts";
import { Cluster } from "../../support/cluster.ts";
import {
  assertServed,
  atOnce,
  besideLease,
  call,
  fill,
  jsonListOf,
  listOf,
  open,
  type Outcome,
  outcomeOf,
  post,
  putOf,
  spanOf,
  watch,
} from "../../support/heavy-loads.ts";
import type { Server } from "../../support/servers.ts";
import { BINARY, fixture, peakOf } from "./limited-members.ts";

const MB = 1_000_000;
const VALUE = randomBytes(MB);
const PUT = frameMessage(putOf("written", VALUE));

async function member(t: TestContext): Promise<Server> {
  const { servers, groups } = fixture(t);
  return servers.start(BINARY, await servers.memberConfig(), { wrap: groups.wrap("m1") });
}

/** Makes the calls at once, and asserts that each is served with so many bytes. */
async function serve(
  t: TestContext,
  server: Server,
  title: string,
  count: number,
  bytes: number,
  run: (i: number) => Promise<Outcome>,
): Promise<void> {
  const began = performance.now();
  assertServed(await besideLease(server, () => atOnce(count, run)), bytes);
  t.diagnostic(
    `${count} x ${title} in ${((performance.now() - began) / 1000).toFixed(1)} s; ${peakOf(server)}`,
  );
}

const write = (server: Server): Promise<Outcome> => outcomeOf(open(server, "KV/Put").end(PUT));

test("500 lists of 20 MB at once are served", async (t) => {
  const server = await member(t);
  await fill(server, "pods", 10_000, 2_000);
  await serve(t, server, "Range", 500, 20 * MB, () => call(server, "KV/Range", listOf("pods")));
  await serve(t, server, "RangeStream", 100, 20 * MB, () =>
    call(server, "KV/RangeStream", listOf("pods")),
  );
  await serve(t, server, "the gateway", 50, 26 * MB, () =>
    post(server, "kv/range", jsonListOf("pods")),
  );
});

test("values of 1 GB are listed, read one by one, watched and deleted", async (t) => {
  const server = await member(t);
  await fill(server, "big", 1_000, MB);
  t.diagnostic(`written; ${peakOf(server)}`);
  await serve(t, server, "Range", 1, 1_000 * MB, () => call(server, "KV/Range", listOf("big")));
  await serve(t, server, "the gateway", 1, 1_333 * MB, () =>
    post(server, "kv/range", jsonListOf("big")),
  );
  const get = (i: number): Uint8Array =>
    RangeRequest.encode(RangeRequest.create({ key: Buffer.from(`big/${i}`) })).finish();
  await serve(t, server, "one key", 1_000, MB, (i) => call(server, "KV/Range", get(i)));
  const unread = Array.from({ length: 500 }, (_, i) => watch(server, "big", 2 + 2 * i));
  await serve(t, server, "Watch, beside 500 that are not read,", 300, 2 * MB, (i) =>
    outcomeOf(watch(server, "big", 2 + 3 * i), 2 * MB),
  );
  for (const stream of unread) stream.destroy();
  const deletion = DeleteRangeRequest.encode({ ...spanOf("big"), prevKv: true }).finish();
  await serve(t, server, "DeleteRange", 1, 1_000 * MB, () =>
    call(server, "KV/DeleteRange", deletion),
  );
});

test("1,000 writers of 1 MB are served by one member; those of the gateway may be told to try again", async (t) => {
  const server = await member(t);
  await serve(t, server, "Put", 1_000, 0, () => write(server));
  const body = Buffer.from(
    JSON.stringify({ key: btoa("written"), value: VALUE.toString("base64") }),
  );
  const outcomes = await besideLease(server, () =>
    atOnce(1_000, () => post(server, "kv/put", body)),
  );
  const accepted = outcomes.filter(({ status }) => status !== "503");
  assertServed(accepted);
  assert.ok(accepted.length >= 400, `only ${accepted.length} were served`);
  t.diagnostic(`the gateway has served ${accepted.length}; ${peakOf(server)}`);
});

test("1,000 writers of 1 MB are served by three members, and 500 more while a follower hardly runs", async (t) => {
  const { servers, groups } = fixture(t);
  const cluster = await Cluster.start(servers, [BINARY, BINARY, BINARY], {
    placement: ({ name }) => Promise.resolve({ wrap: groups.wrap(name) }),
  });
  await serve(t, cluster.members[0]!.server, "Put", 1_000, 0, (i) =>
    write(cluster.members[i % 3]!.server),
  );
  const leader = await cluster.leader();
  const slow = cluster.others(leader)[0]!;
  let ticks = 0;
  const brake = setInterval(
    () => process.kill(slow.server.pid, ++ticks % 10 === 0 ? "SIGCONT" : "SIGSTOP"),
    50,
  );
  await serve(t, leader.server, "Put", 500, 0, () => write(leader.server)).finally(() => {
    clearInterval(brake);
    process.kill(slow.server.pid, "SIGCONT");
  });
  await cluster.caughtUp(slow);
  for (const { server } of cluster.members) t.diagnostic(peakOf(server));
});

test("without a limit, 12 writers of 1 MB on each of three members are served, and no member falls behind", async (t) => {
  const cluster = await Cluster.start(fixture(t).servers, [BINARY, BINARY, BINARY]);
  const outcomes: Outcome[] = [];
  await besideLease((await cluster.leader()).server, () =>
    atOnce(36, async (i) => {
      while (outcomes.length < 600) outcomes.push(await write(cluster.members[i % 3]!.server));
    }),
  );
  assertServed(outcomes);
  for (const { server } of cluster.members) {
    assert.ok(
      !server.log.some((line) => line.includes("receiving database snapshot")),
      "a snapshot was needed",
    );
    t.diagnostic(peakOf(server));
  }
});

for (const hasDatabase of [true, false]) {
  test(`a member starts on 1 GB of etcd's log, ${hasDatabase ? "which db has" : "and applies all of it"}`, async (t) => {
    const { servers, groups } = fixture(t);
    const etcd = await servers.start(reference(), await servers.memberConfig());
    await fill(etcd, "big", 10_000, 100_000);
    const hash = await etcd.client.hashKV();
    await etcd.stop();
    if (!hasDatabase) rmSync(join(etcd.memberConfig.dataDir, "member/snap/db"));
    const server = await servers.start(BINARY, etcd.memberConfig, {
      wrap: groups.wrap("m1"),
      readyWithinMs: 120_000,
    });
    assert.deepEqual(await server.client.hashKV(), hash);
    await server.client.put("key", "value");
    t.diagnostic(`started in ${(server.startedInMs / 1000).toFixed(1)} s; ${peakOf(server)}`);
  });
}
