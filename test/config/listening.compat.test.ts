/**
 * The addresses that a member listens on, and the lifetime of a dead connection, compared with real
 * etcd.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { once } from "node:events";
import test from "node:test";
import { connect as connectTls } from "node:tls";
import { etcd, type ServerBinary, skipReason, walnut } from "../support/binaries.ts";
import { freePort } from "../support/ports.ts";
import { type Server, TestServers } from "../support/servers.ts";
import { run, skipWithout } from "../support/tools.ts";

const skip = skipReason();

/** All ports of a member: clients, members, metrics. */
interface Listening {
  readonly server: Server;
  readonly ports: readonly number[];
}

async function listenOn(
  testServers: TestServers,
  binary: ServerBinary,
  host: string,
): Promise<Listening> {
  const memberConfig = await testServers.memberConfig();
  const ports = [memberConfig.clientPort, memberConfig.peerPort, await freePort()];
  const names = ["--listen-client-urls", "--listen-peer-urls", "--listen-metrics-urls"];
  const flags = names.flatMap((name, i) => [name, `http://${host}:${ports[i]}`]);
  return { server: await testServers.start(binary, memberConfig, { flags }), ports };
}

/** The local addresses of the listening sockets on each port, as the kernel shows them. */
function localAddresses(ports: readonly number[]): string[][] {
  const rows = ["/proc/net/tcp", "/proc/net/tcp6"].flatMap((file) =>
    readFileSync(file, "latin1").split("\n"),
  );
  return ports.map((port) => {
    const end = `:${port.toString(16).toUpperCase().padStart(4, "0")}`;
    const listening = rows
      .map((row) => row.trim().split(/\s+/))
      .filter(([, local, , state]) => state === "0A" && local!.endsWith(end));
    return listening.map(([, local]) => local!.slice(0, -end.length));
  });
}

test(
  "0.0.0.0 and [::] select both address families, localhost selects IPv4, on every port as in etcd",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    for (const host of ["0.0.0.0", "[::]", "localhost"]) {
      const theirs = await listenOn(testServers, etcd("newest"), host);
      const expected = localAddresses(theirs.ports);
      await theirs.server.stop();
      const ours = await listenOn(testServers, walnut(), host);
      assert.deepEqual(localAddresses(ours.ports), expected, host);
      assert.ok(
        expected.every((addresses) => addresses.length === 1),
        host,
      );
      assert.equal(await ours.server.client.put("a", "1"), 2); // over IPv4
      await ours.server.stop();
    }
  },
);

test(
  "TCP keepalive starts after 30 seconds, on every port as in etcd",
  { skip: skip || skipWithout("ss", "iproute2") },
  async (t) => {
    const testServers = TestServers.for(t);
    for (const binary of [etcd("newest"), walnut()]) {
      const { server, ports } = await listenOn(testServers, binary, "127.0.0.1");
      for (const port of ports) {
        const socket: Socket = connect(port, "127.0.0.1");
        await once(socket, "connect");
        const own = `( sport = :${port} and dport = :${socket.localPort} )`;
        // The connection exists before the server has accepted it and set its timer.
        let shown = "";
        for (let look = 0; look < 100 && !shown.includes("timer:"); look++) {
          shown = (await run("ss", ["-Htno", own])).stdout;
        }
        assert.match(
          shown,
          /timer:\(keepalive,(30|2\d|1\d)(\.\d+)?sec,0\)/,
          `${binary.name}, port ${port}`,
        );
        socket.destroy();
      }
      await server.stop();
    }
  },
);

test(
  "with overlapping URLs the most specific one gets a connection, as in etcd",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    for (const binary of [etcd("newest"), walnut()]) {
      const memberConfig = await testServers.memberConfig();
      const ports = [memberConfig.clientPort, memberConfig.peerPort];
      const flags = ["--listen-client-urls", "--listen-peer-urls"].map(
        (name, i) =>
          `${name}=http://127.0.0.1:${ports[i]},https://0.0.0.0:${ports[i]},https://[::]:${ports[i]}`,
      );
      const server = await testServers.start(binary, memberConfig, {
        flags: [...flags, "--socket-reuse-port", "--auto-tls", "--peer-auto-tls"],
      });
      const servesPlainly = (host: string, port: number): Promise<boolean> =>
        fetch(`http://${host}:${port}/version`).then(
          async (response) => (await response.text()).includes("etcdserver"),
          () => false,
        );
      for (const port of ports) {
        const plain = [
          await servesPlainly("127.0.0.1", port),
          await servesPlainly("127.0.0.2", port),
        ];
        assert.deepEqual(plain, [true, false], binary.name);
        const secure = connectTls({ host: "127.0.0.2", port, rejectUnauthorized: false });
        await once(secure, "secureConnect");
        secure.destroy();
      }
      await server.stop();
    }
  },
);
