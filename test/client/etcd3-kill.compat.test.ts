/**
 * Three services on npm `etcd3` and on `walnut/etcd3` while the server is killed and comes back:
 * their outcome must be the same, on etcd and on Walnut. All services of a server go through the
 * same outage.
 */
import assert from "node:assert/strict";
import test from "node:test";
import * as npm from "etcd3";
import * as adapter from "../../src/client/etcd3/exports.ts";
import { reference, type ServerBinary, skipReason, underTest } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import type { Library } from "./etcd3-programs.ts";
import { type Mortal, SERVICES } from "./etcd3-services.ts";

const LIBRARIES: Readonly<Record<string, Library>> = {
  etcd3: npm,
  adapter: adapter as unknown as Library,
};

const EXPECTED = {
  leader: { hasSuccessor: true, everyCountOnce: true },
  configuration: {
    limits: ["1", "2", "3", "4", "5", "6", "7", "8", "9"],
    settings: [["limit", "9"]],
  },
  jobs: { left: 0, doneOnce: true },
};

/**
 * A closed client of `etcd3` reopens its watches for ever. @returns a function after which timers,
 * also those that were started before, do not keep the process alive
 */
function trackTimers(): () => void {
  const start = globalThis.setTimeout;
  const timers = new Set<NodeJS.Timeout>();
  let isOver = false;
  const tracked = (...args: Parameters<typeof start>): NodeJS.Timeout => {
    const timer = start(...args);
    if (isOver) timer.unref();
    else timers.add(timer);
    return timer;
  };
  globalThis.setTimeout = Object.assign(tracked, start);
  return () => {
    isOver = true;
    for (const timer of timers) timer.unref();
  };
}

async function outcomesOn(binary: ServerBinary, testServers: TestServers): Promise<unknown> {
  const memberConfig = await testServers.memberConfig();
  const server = await testServers.start(binary, memberConfig);
  const runs = Object.entries(LIBRARIES).flatMap(([library, lib]) =>
    Object.entries(SERVICES).map(([service, run]) => ({ library, lib, service, run })),
  );
  // The outage begins when every service has got that far.
  let waiting = 0;
  const { promise: back, resolve: end } = Promise.withResolvers<void>();
  const killAndRestart = async (): Promise<void> => {
    await server.kill();
    await testServers.start(binary, memberConfig);
  };
  const outage = (): Promise<void> => {
    if (++waiting === runs.length) end(killAndRestart());
    return back;
  };

  const clients: npm.Etcd3[] = [];
  const wires: TcpProxy[] = [];
  const stop = new AbortController();
  try {
    return Object.fromEntries(
      await Promise.all(
        runs.map(async ({ library, lib, service, run }) => {
          const connect = (address = server.address): npm.Etcd3 => {
            const client = new lib.Etcd3({ hosts: `http://${address}` });
            clients.push(client);
            return client;
          };
          const connectThroughWire = async (): Promise<Mortal> => {
            const wire = await TcpProxy.listen(
              { host: "127.0.0.1", port: 0 },
              { host: "127.0.0.1", port: memberConfig.clientPort },
            );
            wires.push(wire);
            return { client: connect(`127.0.0.1:${wire.port}`), cut: () => wire.cut() };
          };
          const name = `${service} on ${library}`;
          return [
            name,
            await run({
              connect,
              connectThroughWire,
              over: stop.signal,
              prefix: `${name}/`,
              outage,
            }),
          ] as const;
        }),
      ),
    );
  } finally {
    stop.abort();
    for (const client of clients) client.close();
    for (const wire of wires) await wire.close();
  }
}

test(
  "services have the same outcome on both clients while the server is killed",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    t.after(trackTimers());
    const expected = Object.fromEntries(
      Object.keys(LIBRARIES).flatMap((library) =>
        Object.entries(EXPECTED).map(([service, outcome]) => [`${service} on ${library}`, outcome]),
      ),
    );
    const servers = [reference(), underTest()];
    const outcomes = await Promise.all(servers.map((binary) => outcomesOn(binary, testServers)));
    for (const [at, { name }] of servers.entries()) assert.deepEqual(outcomes[at], expected, name);
  },
);
