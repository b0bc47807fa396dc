/**
 * One connection to a member with many watch streams, of which some are not read. Real etcd passes
 * these tests too, but for its memory.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from "node:http2";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { Deframer, frameMessage } from "../../../src/net/grpc/framing.ts";
import { underTest } from "../../support/binaries.ts";
import { memoryInUse, withMemoryProbe } from "../../support/memory-in-use.ts";
import { decode, encode, type Message } from "../../support/messages.ts";
import { type Server, TestServers } from "../../support/servers.ts";

const MEGABYTE = 1_000_000;
const isWalnut = underTest().family === "walnut";

interface Setup {
  readonly server: Server;
  readonly session: ClientHttp2Session;
  readonly inUse: () => Promise<number>;
}

async function start(t: TestContext, flags: readonly string[] = []): Promise<Setup> {
  const servers = TestServers.for(t);
  const probe = join(servers.folder, "memory.sock");
  const options = { flags, env: { WALNUT_MEMORY_PROBE: probe } };
  const server = await servers.start(
    withMemoryProbe(underTest()),
    await servers.memberConfig(),
    options,
  );
  const session = connect(`http://${server.address}`, { maxSessionMemory: 1_000 });
  session.on("error", () => undefined);
  await once(session, "remoteSettings");
  session.setLocalWindowSize(1 << 30);
  return { server, session, inUse: () => memoryInUse(probe) };
}

/** Runs a test, and closes its connection before the member stops. */
function testWith(
  title: string,
  flags: readonly string[],
  run: (setup: Setup) => Promise<void>,
): void {
  test(title, async (t) => {
    const setup = await start(t, flags);
    await run(setup).finally(() => setup.session.destroy());
  });
}

const call = (session: ClientHttp2Session, path: string): ClientHttp2Stream =>
  session
    .request({
      ":method": "POST",
      ":path": `/etcdserverpb.${path}`,
      "content-type": "application/grpc",
      te: "trailers",
    })
    .on("error", () => undefined);

async function put(session: ClientHttp2Session, key: string, value: Uint8Array): Promise<void> {
  const stream = call(session, "KV/Put");
  let status: unknown;
  stream.on("trailers", (trailers) => {
    status = trailers["grpc-status"];
  });
  stream.resume().end(frameMessage(encode("PutRequest", { key: Buffer.from(key), value })));
  await until(() => status !== undefined, `no answer to the put of ${key}`);
  assert.equal(status, "0");
}

class Watch {
  readonly stream: ClientHttp2Stream;
  readonly events: Message[] = [];
  isCreated = false;

  constructor(session: ClientHttp2Session, key: string, options: Message = {}) {
    const deframer = new Deframer(1 << 30, (message) => {
      this.isCreated = true;
      this.events.push(...((decode("WatchResponse", message)["events"] ?? []) as Message[]));
    });
    this.stream = call(session, "Watch/Watch").on("data", (bytes: Uint8Array) =>
      deframer.push(bytes),
    );
    this.stream.write(
      frameMessage(
        encode("WatchRequest", { create_request: { key: Buffer.from(key), ...options } }),
      ),
    );
  }

  /** Reads on, and compares the values of all events. */
  async expect(field: "kv" | "prev_kv", values: readonly Uint8Array[]): Promise<void> {
    this.stream.resume();
    await until(
      () => this.events.length >= values.length || this.stream.closed,
      "events are missing",
    );
    assert.equal(this.events.length, values.length);
    for (const [i, event] of this.events.splice(0).entries()) {
      assert.equal(
        Buffer.compare((event[field] as Message)["value"] as Uint8Array, values[i]!),
        0,
        `event ${i}`,
      );
    }
  }
}

async function unread(watches: readonly Watch[]): Promise<readonly Watch[]> {
  await until(() => watches.every(({ isCreated }) => isCreated), "not all watchers were created");
  for (const { stream } of watches) stream.pause();
  return watches;
}

const valueOf = (seed: number): Uint8Array => Buffer.alloc(MEGABYTE, `value ${seed} `);

/** A new watcher on the connection gets its event. */
async function checkServed(session: ClientHttp2Session, value: Uint8Array): Promise<void> {
  const [watch] = await unread([new Watch(session, "read")]);
  await put(session, "read", value);
  await watch!.expect("kv", [value]);
  watch!.stream.close(constants.NGHTTP2_CANCEL);
}

testWith(
  "watch streams that are not read do not stop the others, and lose nothing",
  [],
  async ({ session }) => {
    const watches = await unread(Array.from({ length: 30 }, () => new Watch(session, "large")));
    const values = [valueOf(1), valueOf(2)];
    for (const value of values) await put(session, "large", value);
    await checkServed(session, Buffer.from("small"));
    await checkServed(session, valueOf(3));
    for (const watch of watches) await watch.expect("kv", values);
  },
);

testWith(
  "unread events of 18 MB take little memory, and are read from the history again",
  [],
  async (setup) => {
    const { server, session, inUse } = setup;
    const keys = Array.from({ length: 18 }, (_, i) => `p/${String(i).padStart(2, "0")}`);
    for (const [i, key] of keys.entries()) await put(session, key, valueOf(i));
    // Different ranges, so that the watchers share no response.
    const ends = ["q", "r1", "r2", "r3", "r4", "r5", "r6", "r7"].map((end) => Buffer.from(end));
    const watches = await unread(
      ends.map(
        (end, i) =>
          new Watch(session, "p/", { range_end: end, prev_kv: true, fragment: i % 2 === 1 }),
      ),
    );
    const before = isWalnut ? await inUse() : 0;
    await server.client.call("DeleteRange", {
      key: Buffer.from("p/"),
      range_end: Buffer.from("p0"),
    });
    await until(
      () => watches.every(({ stream }) => stream.readableLength > 0),
      "not all responses have begun",
    );
    await checkServed(session, valueOf(99));
    if (isWalnut) {
      const more = (await inUse()) - before;
      assert.ok(more < 64 * MEGABYTE, `${more} bytes more are in use`);
    }
    const values = keys.map((_, i) => valueOf(i));
    await Promise.all(watches.map((watch) => watch.expect("prev_kv", values)));
  },
);

testWith(
  "unread events that differ for each stream arrive in the end, unless they were compacted",
  [],
  async (setup) => {
    const { server, session } = setup;
    const watches = await unread(Array.from({ length: 40 }, (_, i) => new Watch(session, `k${i}`)));
    for (const i of watches.keys()) await put(session, `k${i}`, valueOf(i));
    // The first four events fit the connection's queue, and the last 33 its memory. The fifth is
    // dropped, and now compacted.
    await server.client.call("Compact", { revision: 7, physical: true });
    for (const [i, watch] of watches.entries()) {
      if (i !== 4 || !isWalnut) await watch.expect("kv", [valueOf(i)]);
    }
    if (!isWalnut) return;
    const { stream } = watches[4]!;
    stream.resume();
    await until(() => stream.closed, "the stream of the compacted event is open");
    assert.equal(stream.rstCode, constants.NGHTTP2_INTERNAL_ERROR);
  },
);

testWith(
  "a connection has 1,200 watch streams, and can cancel them at once",
  [],
  async ({ server, session }) => {
    const watches = await unread(Array.from({ length: 1_200 }, () => new Watch(session, "k")));
    await put(session, "k", Buffer.from("v"));
    await Promise.all(watches.map((watch) => watch.expect("kv", [Buffer.from("v")])));
    for (const { stream } of watches) stream.close(constants.NGHTTP2_CANCEL);
    await checkServed(session, Buffer.from("w"));
    assert.deepEqual(
      server.log.filter((line) => line.includes("concurrent streams")),
      [],
    );
  },
);

testWith(
  "a limit of streams above the default is announced",
  ["--max-concurrent-streams=4000000"],
  ({ session }) => {
    assert.equal(session.remoteSettings.maxConcurrentStreams, 4_000_000);
    return Promise.resolve();
  },
);

test(
  "a client that reaches --max-concurrent-streams is logged",
  { skip: !isWalnut && "etcd logs nothing" },
  async (t) => {
    const { server, session } = await start(t, ["--max-concurrent-streams=2"]);
    await unread([new Watch(session, "a"), new Watch(session, "b")]);
    const named = `"remote-addr":"127.0.0.1:${session.socket.localPort}","limit":2,"flag":"--max-concurrent-streams"`;
    session.destroy();
    await until(() => server.log.some((line) => line.includes(named)), "no warning");
  },
);
