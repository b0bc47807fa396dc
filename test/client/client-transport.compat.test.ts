/**
 * The client in a process of its own, against Walnut and real etcd: with all global timers and
 * clocks replaced by ones that stand still, as fake timers do; and whether the process can end.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import test from "node:test";
import { PROJECT, reference, skipReason, walnut } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";

const MODULE = pathToFileURL(join(PROJECT, "src/client/exports.ts")).href;

const COMMON = `
  import { Client, Mutex, PutRequest, RangeRequest, Session, WatchCreateRequest } from ${JSON.stringify(MODULE)};
  const client = new Client({ endpoints: [process.argv[1]], dialTimeoutMs: 5_000, callTimeoutMs: 30_000 });
  const key = new TextEncoder().encode("a");
`;

const WITH_FAKE_TIMERS = `${COMMON}
  const never = () => ({ ref: never, unref: never });
  const timers = ["setTimeout", "setInterval", "setImmediate", "clearTimeout", "clearInterval", "clearImmediate"];
  for (const name of [...timers, "queueMicrotask"]) globalThis[name] = never;
  process.nextTick = never;
  process.hrtime = () => [0, 0];
  Object.defineProperty(globalThis, "performance", { value: { now: () => 0 } });
  globalThis.Date = class extends Date { constructor() { super(0); } static now() { return 0; } };

  const value = new Uint8Array(1_000_000).fill(1);
  const { header } = await client.put(PutRequest.create({ key, value }));
  const { kvs } = await client.range(RangeRequest.create({ key }));
  console.log("read", kvs[0].value.length);
  for await (const { events } of client.watch(WatchCreateRequest.create({ key, startRevision: header.revision })).answers()) {
    console.log("watched", events.length);
    break;
  }
  const session = await Session.open(client, { ttlSeconds: 30 });
  const mutex = new Mutex(session, "lock");
  await mutex.lock();
  await mutex.unlock();
  await session.close();
  client.close();
  console.log("closed");
`;

const IDLE = `${COMMON}
  await client.range(RangeRequest.create({ key }));
  console.log("not closed");
`;

const CLOSED_WHILE_BUSY = `${COMMON}
  const session = await Session.open(client, { ttlSeconds: 30 });
  const watching = (async () => { for await (const _ of client.watch(WatchCreateRequest.create({ key })).answers()); })();
  await client.range(RangeRequest.create({ key }));
  const last = client.range(RangeRequest.create({ key })).catch((error) => error.message);
  client.close();
  await Promise.all([watching, session.ended]);
  console.log(await last);
`;

test(
  "the client works under fake timers, and lets its process end",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    for (const binary of [walnut(), reference()]) {
      const server = await testServers.start(binary, await testServers.memberConfig());
      const outcomes = await Promise.all(
        [WITH_FAKE_TIMERS, IDLE, CLOSED_WHILE_BUSY].map((script) =>
          run(process.execPath, ["--input-type=module", "--eval", script, server.address]),
        ),
      );
      assert.deepEqual(
        outcomes.map(({ code, stdout, stderr }) => `${code} ${stdout}${stderr}`),
        [
          "0 read 1000000\nwatched 1\nclosed\n",
          "0 not closed\n",
          "0 rpc error: code = Canceled desc = grpc: the client connection is closing\n",
        ],
        binary.name,
      );
    }
  },
);
