/**
 * Records what etcd sends to another member: its two streams, and the request with a snapshot.
 *
 *     node test/server/cluster/record-peer.ts
 *         [--etcd newest|3.5.16]      writes src/server/peer/test-support/golden/
 *
 * The other member is a `ScriptedMember`. This program opens the streams itself, so that it can
 * record their bytes (without the chunk headers of HTTP). The scripted member answers with separate
 * requests.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import * as http from "node:http";
import * as net from "node:net";
import { join } from "node:path";
import { parseArgs } from "node:util";
import {
  computeClusterId,
  computeMemberId,
  memberIdText,
} from "../../../src/storage/membership/member.ts";
import { HttpPeers } from "../../../src/server/peer/http-peers.ts";
import { AppendDecoder } from "../../../src/server/peer/wire/append-stream.ts";
import {
  isLinkHeartbeat,
  MessageDecoder,
  type StreamDecoder,
} from "../../../src/server/peer/wire/message-stream.ts";
import { ScriptedMember } from "../../../src/server/peer/test-support/scripted-member.ts";
import { silentLog } from "../../../src/base/platform/exports.ts";
import { NodeClock } from "../../../src/base/platform/node/exports.ts";
import { etcd, type EtcdName, PROJECT } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";

const TOKEN = "etcd-cluster";
const BYTES_MAX = 2 ** 24;

/** Opens a stream and records its bytes. */
function record(
  url: string,
  path: string,
  headers: http.OutgoingHttpHeaders,
  decoder: StreamDecoder,
  to: ScriptedMember,
) {
  const parts: Buffer[] = [];
  const request = http.get(`${url}${path}`, { headers, agent: false }, (response) => {
    response.on("data", (chunk: Buffer) => {
      parts.push(chunk);
      decoder.push(chunk, (message) => {
        if (!isLinkHeartbeat(message)) to.receive(message);
      });
    });
    response.on("error", () => undefined); // etcd is killed at the end
  });
  request.on("error", () => undefined);
  return (): Buffer => Buffer.concat(parts);
}

/** Forwards connections to a port and records the bytes that clients send. */
async function recordingProxy(
  port: number,
): Promise<{ port: number; snapshot(): Buffer; close(): void }> {
  const connections: Buffer[][] = [];
  const server = net.createServer((from) => {
    const parts: Buffer[] = [];
    connections.push(parts);
    const to = net.connect({ host: "127.0.0.1", port });
    from.on("data", (chunk: Buffer) => parts.push(chunk));
    from.pipe(to).pipe(from);
    for (const [one, other] of [
      [from, to],
      [to, from],
    ] as const) {
      one.on("error", () => other.destroy());
      one.on("close", () => other.destroy());
    }
  });
  await new Promise<void>((resolve) => {
    server.listen({ host: "127.0.0.1", port: 0 }, resolve);
  });
  return {
    port: (server.address() as net.AddressInfo).port,
    snapshot: () =>
      connections
        .map((parts) => Buffer.concat(parts))
        .find((bytes) => bytes.includes("POST /raft/snapshot "))!,
    close: () => server.close(),
  };
}

/**
 * Finds a request with a chunked body among those of a connection. Returns its headers and the
 * decoded body.
 */
function requestOf(bytes: Buffer, line: string): { readonly head: string; readonly body: Buffer } {
  const begin = bytes.indexOf(line);
  const end = bytes.indexOf("\r\n\r\n", begin);
  const chunks: Buffer[] = [];
  for (let at = end + 4; ;) {
    const lineEnd = bytes.indexOf("\r\n", at);
    const size = Number.parseInt(bytes.toString("latin1", at, lineEnd), 16);
    if (size === 0) {
      return { head: bytes.toString("latin1", begin, end + 2), body: Buffer.concat(chunks) };
    }
    chunks.push(bytes.subarray(lineEnd + 2, lineEnd + 2 + size));
    at = lineEnd + 2 + size + 2;
  }
}

async function main(): Promise<void> {
  const { values } = parseArgs({ options: { etcd: { type: "string", default: "newest" } } });
  const release = etcd(values.etcd as EtcdName);
  const folder = join(PROJECT, "src", "server", "peer", "test-support", "golden");
  mkdirSync(folder, { recursive: true });
  await TestServers.with(async (testServers) => {
    const peerServer = await HttpPeers.open(
      { listenUrls: ["http://127.0.0.1:0"] },
      { clock: new NodeClock(), log: silentLog },
    );
    const memberConfig = await testServers.memberConfig("real");
    const etcdUrl = `http://127.0.0.1:${memberConfig.peerPort}`;
    const proxy = await recordingProxy(Number(new URL(peerServer.listenUrls[0]!).port));
    const ownUrl = `http://127.0.0.1:${proxy.port}`;
    const etcdId = computeMemberId([etcdUrl], TOKEN);
    const memberId = computeMemberId([ownUrl], TOKEN);
    const clusterId = computeClusterId([etcdId, memberId]);
    const scripted = new ScriptedMember({ memberId, clusterId });
    scripted.peers = peerServer.connect({ memberId, clusterId }, scripted);
    const flags = ["--initial-cluster", `real=${etcdUrl},scripted=${ownUrl}`];
    const smallLog = ["--snapshot-count", "10", "--experimental-snapshot-catchup-entries", "5"];
    const starting = testServers.start(release, memberConfig, { flags: [...flags, ...smallLog] });
    const headers = {
      "X-Server-From": memberIdText(memberId),
      "X-Server-Version": "3.5.30",
      "X-Min-Cluster-Version": "3.0.0",
      "X-Etcd-Cluster-ID": memberIdText(clusterId),
      "X-Raft-To": memberIdText(etcdId),
      "X-PeerURLs": ownUrl,
    };
    const id = memberIdText(memberId);
    const open = () => ({
      message: record(
        etcdUrl,
        `/raft/stream/message/${id}`,
        headers,
        new MessageDecoder(BYTES_MAX),
        scripted,
      ),
      append: record(
        etcdUrl,
        `/raft/stream/msgapp/${id}`,
        headers,
        new AppendDecoder({ local: memberId, remote: etcdId }, BYTES_MAX),
        scripted,
      ),
    });
    await listening(memberConfig.peerPort);
    const streams = open();
    const server = await starting;
    await server.client.put("first", "value");
    await server.client.put("second", "x".repeat(2000));
    for (let count = 0; count < 5; count++) await server.client.put("again", String(count));
    await new Promise((resolve) => setTimeout(resolve, 4_000)); // two heartbeats on each stream
    writeFileSync(join(folder, `message-${release.version}.stream`), streams.message());
    writeFileSync(join(folder, `append-${release.version}.stream`), streams.append());
    // The scripted member has lost its log when etcd restarts, so the leader sends a snapshot.
    for (let count = 0; count < 30; count++) await server.client.put("more", String(count));
    await server.kill();
    scripted.entries.length = 0;
    const restarting = testServers.start(release, memberConfig, { flags: smallLog });
    restarting.catch(() => undefined); // the wait below fails then
    await listening(memberConfig.peerPort);
    open();
    await scripted.until(() => scripted.snapshots.length > 0, "a snapshot");
    const { head, body } = requestOf(proxy.snapshot(), "POST /raft/snapshot ");
    const headBytes = 8 + Number(body.readBigUInt64BE(0));
    writeFileSync(
      join(folder, `snapshot-head-${release.version}.bin`),
      body.subarray(0, headBytes),
    );
    writeFileSync(
      join(folder, `snapshot-request-${release.version}.txt`),
      head.replaceAll("\r", ""),
    );
    console.log(
      `${folder}: streams of ${release.name}, and the headers of a snapshot with ${body.length - headBytes} bytes of db`,
    );
    proxy.close();
    await (await restarting).kill();
    await scripted.peers.stop();
  });
}

async function listening(port: number): Promise<void> {
  for (;;) {
    const up = await new Promise<boolean>((resolve) => {
      const request = http.get(
        { host: "127.0.0.1", port, path: "/version", agent: false },
        (response) => {
          response.resume();
          resolve(true);
        },
      );
      request.on("error", () => resolve(false));
    });
    if (up) return;
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

if (process.argv[1] === import.meta.filename) await main();
