/**
 * Walnut's peer port with etcd, without Walnut's raft: an etcd server and a scripted member form a
 * cluster of two. So etcd leads only if the scripted member grants its votes, and serves clients
 * only if the scripted member appends its entries.
 */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import * as http from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import {
  computeClusterId,
  computeMemberId,
  memberIdText,
} from "../../../src/storage/membership/member.ts";
import { HttpPeers } from "../../../src/server/peer/http-peers.ts";
import type {
  LocalIdentity,
  Peers,
  PeerTransport,
} from "../../../src/storage/membership/peer-transport.ts";
import { NodeClock, nodePlatform } from "../../../src/base/platform/node/exports.ts";
import { silentLog } from "../../../src/base/platform/exports.ts";
import {
  encodeMessage,
  makeMessage,
  type Message,
  MessageType,
} from "../../../src/base/proto/raft.ts";
import { etcd, type EtcdName, skipReason } from "../../support/binaries.ts";
import { ScriptedMember } from "../../../src/server/peer/test-support/scripted-member.ts";
import { autoTls } from "../../../src/net/tls/auto-tls.ts";
import { loadTls } from "../../../src/net/tls/load-tls.ts";
import type { TlsSettings } from "../../../src/net/tls/settings.ts";
import { TestAuthority } from "../../../src/net/tls/test-support/authority.ts";
import { type MemberConfig, type Server, TestServers } from "../../support/servers.ts";

/** A request that both servers must answer equally. */
type PeerRequest = readonly [
  method: string,
  path: string,
  body?: string | undefined,
  headers?: Readonly<Record<string, string>>,
];

function requestsTo(local: LocalIdentity, etcdId: bigint, to: bigint): PeerRequest[] {
  const cluster = memberIdText(local.clusterId);
  const sender = {
    "X-Etcd-Cluster-ID": cluster,
    "X-Server-From": "77",
    "X-Server-Version": "3.5.9",
    "X-Min-Cluster-Version": "3.0.0",
  };
  const stream = (path: string, headers: Readonly<Record<string, string>> = {}): PeerRequest => [
    "GET",
    path,
    undefined,
    { ...sender, "X-Raft-To": memberIdText(to), ...headers },
  ];
  const post = (
    path: string,
    body: string,
    headers: Readonly<Record<string, string>> = {},
  ): PeerRequest => ["POST", path, body, { ...sender, ...headers }];
  const message = (fields: Partial<Message>): string =>
    Buffer.from(
      encodeMessage(makeMessage({ type: MessageType.heartbeatResponse, from: 0x77n, ...fields })),
    ).toString("latin1");
  const paths = [
    "/members",
    "/members/promote/1",
    "/members/hashkv",
    "/version",
    "/downgrade/enabled",
    "/leases",
    "/raft",
  ];
  const posted = [
    "/raft/snapshot",
    "/raft/probing",
    "/raft/stream/message/1",
    "/raft/stream/msgapp/1",
  ];
  return [
    ...[...paths, ...posted].flatMap((path): PeerRequest[] =>
      ["GET", "POST", "PUT", "DELETE"].map((method) => [method, path]),
    ),
    ...[
      "/",
      "/raft/",
      "/raft/foo",
      "/members/",
      "/members/foo",
      "/leases/foo",
      "/health",
      "/metrics",
    ].map((path): PeerRequest => ["GET", path]),
    ["POST", "/members/promote/xyz"],
    ["POST", "/members/promote/99999999999999999999999"],
    ["GET", "/members/hashkv", "{}", { "X-Etcd-Cluster-ID": "12" }],
    ["GET", "/members/hashkv", "{"],
    ["GET", "/members/hashkv", '{"revision":"5"}'],
    ["GET", "/members/hashkv", '{"revision":1000}'],
    ["POST", "/leases", "xyz"],
    stream("/raft/stream/message/1", { "X-Etcd-Cluster-ID": "1" }),
    stream("/raft/stream/message/1", { "X-Server-Version": "2.3.0" }),
    stream("/raft/stream/message/1", { "X-Server-Version": "4.0.0" }),
    stream("/raft/stream/message/1", { "X-Min-Cluster-Version": "3.6.0" }),
    stream("/raft/stream/message/1", { "X-Min-Cluster-Version": "3.5.9" }),
    stream("/raft/stream/message/xyz"),
    stream("/raft/stream/msgapp/77"),
    stream("/raft/stream/snapshots/77"),
    stream(`/raft/stream/msgapp/${memberIdText(etcdId)}`, { "X-Raft-To": "1" }),
    post("/raft", "not a message"),
    post("/raft", message({ to: 1n })),
    post("/raft", message({ to }), { "X-Etcd-Cluster-ID": "2" }),
    post("/raft/snapshot", ""),
    post("/raft/snapshot", "\0\0\0\0\0\0\0\x03abc"),
    post(
      "/raft/snapshot",
      `\0\0\0\0\0\0\0${String.fromCharCode(message({ to }).length)}${message({ to })}`,
    ),
  ];
}

interface PeerAnswer {
  readonly status: number;
  readonly body: string;
  readonly headers: Readonly<Record<string, unknown>>;
}

function send(url: string, [method, path, body, headers]: PeerRequest): Promise<PeerAnswer> {
  return new Promise((resolve, reject) => {
    const sent = { ...headers, "Content-Length": String(body?.length ?? 0) };
    const request = http.request(
      `${url}${path}`,
      { method, headers: sent, agent: false },
      (response) => {
        const parts: Buffer[] = [];
        response.on("data", (chunk: Buffer) => parts.push(chunk));
        response.on("error", () => undefined); // etcd closes the connection after some answers
        response.on("close", () => {
          const kept = [
            "content-type",
            "allow",
            "x-etcd-cluster-id",
            "x-content-type-options",
            "x-server-version",
          ];
          resolve({
            status: response.statusCode!,
            body: Buffer.concat(parts)
              .toString()
              .replace(/"Now":"[^"]*"/, "")
              // The servers give different reasons.
              .replace(/^failed to decode raft message \(.*\)/, "failed to decode raft message"),
            headers: Object.fromEntries(kept.map((name) => [name, response.headers[name]])),
          });
        });
      },
    );
    request.on("error", reject);
    request.end(Buffer.from(body ?? "", "latin1"));
  });
}

const TOKEN = "etcd-cluster";

/** A cluster of an etcd server and a scripted member. */
interface MixedCluster {
  readonly testServers: TestServers;
  readonly memberConfig: MemberConfig;
  readonly etcd: Promise<Server>;
  readonly scripted: ScriptedMember;
  readonly peerServer: HttpPeers;
  readonly peers: Peers;
  readonly local: LocalIdentity;
  readonly etcdId: bigint;
  readonly etcdUrl: string;
}

interface ClusterOptions {
  readonly release?: EtcdName;
  readonly flags?: readonly string[];
  /** Makes both peer ports use TLS. */
  readonly tls?: TlsSettings;
}

async function startCluster(
  t: TestContext,
  { release = "newest", flags = [], tls }: ClusterOptions = {},
): Promise<MixedCluster> {
  const scheme = tls === undefined ? "http" : "https";
  const options = {
    listenUrls: [`${scheme}://127.0.0.1:0`],
    ...(tls && { tls: loadTls(tls, silentLog) }),
  };
  const peerServer = await HttpPeers.open(options, { clock: new NodeClock(), log: silentLog });
  const testServers = new TestServers();
  const memberConfig = await testServers.memberConfig("real");
  const etcdUrl = `${scheme}://127.0.0.1:${memberConfig.peerPort}`;
  const ownUrl = peerServer.listenUrls[0]!;
  const etcdId = computeMemberId([etcdUrl], TOKEN);
  const memberId = computeMemberId([ownUrl], TOKEN);
  const local = { memberId, clusterId: computeClusterId([etcdId, memberId]) };
  const scripted = new ScriptedMember(local);
  // `server/member/` and `peer/` declare this interface independently; the compiler checks here
  // that both match.
  const transport: PeerTransport = peerServer;
  const peers = transport.connect(local, scripted);
  scripted.peers = peers;
  peers.add(etcdId, [etcdUrl]);
  const urls = ["--listen-peer-urls", etcdUrl, "--initial-advertise-peer-urls", etcdUrl];
  const cluster = ["--initial-cluster", `real=${etcdUrl},scripted=${ownUrl}`];
  const server = testServers.start(etcd(release), memberConfig, {
    flags: [...urls, ...cluster, ...flags],
  });
  server.catch(() => undefined); // a test that waits for the server gets the error
  t.after(async () => {
    await server.then((started) => started.kill()).catch(() => undefined);
    await peers.stop();
    await peerServer.close();
    await testServers.clear();
  });
  return {
    testServers,
    memberConfig,
    etcd: server,
    scripted,
    peerServer,
    peers,
    local,
    etcdId,
    etcdUrl,
  };
}

for (const release of ["newest", "3.5.16"] as const) {
  test(
    `etcd ${release} is elected with the vote of the scripted member, replicates to it and serves clients`,
    { skip: skipReason() },
    async (t) => {
      const { etcd: starting, scripted, peers, etcdId } = await startCluster(t, { release });
      const received = (type: MessageType): boolean =>
        scripted.received.some((message) => message.type === type);
      await scripted.until(() => received(MessageType.preVote), "a pre-vote");
      await scripted.until(() => received(MessageType.vote), "a vote");
      await scripted.until(() => received(MessageType.append), "an append");
      const server = await starting; // it leads, and the scripted member has its entries
      assert.notEqual(peers.activeSince(etcdId), undefined);
      await server.client.put("greeting", "hello over the wire");
      const carries = (text: string): boolean =>
        scripted.entries.some(({ data }) => Buffer.from(data).includes(text));
      await scripted.until(() => carries("hello over the wire"), "the entry of a put");
      await scripted.until(() => received(MessageType.heartbeat), "a heartbeat");
      for (const message of scripted.received) assert.equal(message.from, etcdId);
      scripted.entries.forEach((entry, at) => assert.equal(entry.index, at + 1));
    },
  );
}

/**
 * The versions that etcd reports once its cluster has one, which it decides shortly after it begins
 * to serve.
 */
async function decidedVersions(
  peerServer: HttpPeers,
  etcdUrl: string,
): ReturnType<HttpPeers["fetchVersions"]> {
  for (;;) {
    const versions = await peerServer.fetchVersions([etcdUrl]);
    if (versions?.cluster !== "not_decided") return versions;
  }
}

test(
  "requests to every path of the peer port get the same answers as from etcd",
  { skip: skipReason() },
  async (t) => {
    const { etcd: starting, scripted, peerServer, local, etcdId, etcdUrl } = await startCluster(t);
    await starting;
    await decidedVersions(peerServer, etcdUrl);
    const cluster = await peerServer.fetchCluster([etcdUrl]);
    assert.equal(cluster?.clusterId, local.clusterId);
    scripted.memberList = cluster.members;
    const etcdList = requestsTo(local, local.memberId, etcdId);
    const ownList = requestsTo(local, etcdId, local.memberId);
    for (let at = 0; at < ownList.length; at++) {
      const [theirs, ours] = [
        await send(etcdUrl, etcdList[at]!),
        await send(peerServer.listenUrls[0]!, ownList[at]!),
      ];
      assert.deepEqual(ours, theirs, `${ownList[at]![0]} ${ownList[at]![1]}`);
    }
  },
);

test(
  "versions, members and hashes can be fetched from etcd, and etcd's errors are recognized",
  { skip: skipReason() },
  async (t) => {
    const { etcd: starting, peerServer, local, etcdId, etcdUrl } = await startCluster(t);
    const server = await starting;
    const unreachable = "http://127.0.0.1:1";
    await decidedVersions(peerServer, etcdUrl);
    assert.deepEqual(await peerServer.fetchVersions([unreachable, etcdUrl]), {
      server: etcd("newest").version,
      cluster: "3.5.0",
    });
    assert.equal(await peerServer.fetchVersions([unreachable]), undefined);
    const cluster = await peerServer.fetchCluster([etcdUrl]);
    assert.deepEqual(
      cluster?.members.map(({ id, name }) => ({ id, name })).find(({ id }) => id === etcdId),
      { id: etcdId, name: "real" },
    );
    const revision = await server.client.put("key", "value");
    const hash = await peerServer.fetchHashKv([etcdUrl], revision, local);
    const { hash: expected } = await server.client.hashKV(revision);
    assert.equal(hash?.hash, expected);
    const hasCode = (code: string) => (error: unknown) =>
      (error as { code?: string }).code === code;
    await assert.rejects(
      peerServer.fetchHashKv([etcdUrl], 1000, local),
      hasCode("MVCC_FUTURE_REVISION"),
    );
    await assert.rejects(
      peerServer.fetchHashKv([etcdUrl], 1, { ...local, clusterId: 5n }),
      hasCode("CLUSTER_MISMATCH"),
    );
    await assert.rejects(peerServer.promote([etcdUrl], 5n), hasCode("MEMBER_NOT_FOUND"));
    await assert.rejects(
      peerServer.promote([etcdUrl], local.memberId),
      hasCode("MEMBER_NOT_LEARNER"),
    );
  },
);

test(
  "etcd and Walnut's peer port accept each other's certificates from one authority, with an allowed common name",
  { skip: skipReason() },
  async (t) => {
    const authority = TestAuthority.for(t);
    const { trustedAuthority } = authority;
    const theirs = authority.issue({ commonName: "member", hosts: ["127.0.0.1"] });
    const ours = authority.issue({ commonName: "member", hosts: ["127.0.0.1"] });
    const certificate = [
      "--peer-cert-file",
      theirs.certificate.path,
      "--peer-key-file",
      theirs.key.path,
    ];
    const checks = ["--peer-client-cert-auth", "--peer-cert-allowed-cn", "member"];
    const flags = [...certificate, "--peer-trusted-ca-file", trustedAuthority.path, ...checks];
    const settings = {
      ...ours,
      trustedAuthority,
      clientCertificateRequired: true,
      allowedNames: ["member"],
    };
    const {
      etcd: starting,
      scripted,
      peerServer,
      etcdUrl,
    } = await startCluster(t, { flags, tls: settings });
    const server = await starting;
    await server.client.put("greeting", "hello over TLS");
    const carries = (text: string): boolean =>
      scripted.entries.some(({ data }) => Buffer.from(data).includes(text));
    await scripted.until(() => carries("hello over TLS"), "the entry of a put");
    assert.equal((await peerServer.fetchVersions([etcdUrl]))?.server, etcd("newest").version);
  },
);

test(
  "etcd and Walnut's peer port accept each other's self-signed certificates",
  { skip: skipReason() },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "walnut-tls-"));
    t.after(() => rmSync(folder, { recursive: true }));
    const { disk, clock } = nodePlatform();
    const tls = await autoTls(
      { dataDir: folder, port: "peer", hosts: ["127.0.0.1"] },
      { disk, clock },
    );
    const { etcd: starting, scripted } = await startCluster(t, { flags: ["--peer-auto-tls"], tls });
    const server = await starting;
    await server.client.put("greeting", "hello over TLS");
    const carries = (text: string): boolean =>
      scripted.entries.some(({ data }) => Buffer.from(data).includes(text));
    await scripted.until(() => carries("hello over TLS"), "the entry of a put");
  },
);

test(
  "etcd sends a snapshot with its database to a member that has lost its log",
  { skip: skipReason() },
  async (t) => {
    const smallLog = ["--snapshot-count", "10", "--experimental-snapshot-catchup-entries", "5"];
    const {
      etcd: starting,
      testServers,
      memberConfig,
      scripted,
      etcdUrl,
    } = await startCluster(t, { flags: smallLog });
    const server = await starting;
    for (let count = 0; count < 30; count++) await server.client.put("key", String(count));
    await server.kill();
    scripted.entries.length = 0;
    const flags = [
      ...smallLog,
      "--listen-peer-urls",
      etcdUrl,
      "--initial-advertise-peer-urls",
      etcdUrl,
    ];
    const again = testServers.start(etcd("newest"), memberConfig, { flags });
    again.catch(() => undefined); // the wait below fails then
    await scripted.until(() => scripted.snapshots.length > 0, "a snapshot");
    const { message, bytes } = scripted.snapshots[0]!;
    assert.ok(message.snapshot!.metadata.index >= 10);
    assert.ok(bytes >= 16_384, `${bytes} bytes`);
    assert.equal(bytes % 4096, 0);
    await (await again).client.put("key", "after the snapshot");
  },
);

test(
  "etcd stores a complete snapshot from Walnut, and discards an incomplete one",
  { skip: skipReason() },
  async (t) => {
    const { etcd: starting, memberConfig, scripted, peers, local, etcdId } = await startCluster(t);
    await starting;
    const pieces = Array.from({ length: 80 }, (_, at) => new Uint8Array(65_536).fill(at));
    const totalBytes = pieces.length * 65_536;
    async function* database(count: number): AsyncGenerator<Uint8Array> {
      yield* pieces.slice(0, count);
    }
    // With an old term: etcd stores the file but does not apply it.
    const message = (index: number): Message =>
      makeMessage({
        type: MessageType.snapshot,
        from: local.memberId,
        to: etcdId,
        term: 1,
        snapshot: {
          data: new Uint8Array(0),
          metadata: {
            index,
            term: 1,
            confState: {
              voters: [],
              learners: [],
              votersOutgoing: [],
              learnersNext: [],
              autoLeave: false,
            },
          },
        },
      });
    peers.sendSnapshot(message(0x77), { totalBytes, chunks: database(80) });
    await scripted.until(() => scripted.snapshotsSent.length === 1, "the end of the snapshot");
    peers.sendSnapshot(message(0x78), { totalBytes, chunks: database(79) });
    await scripted.until(
      () => scripted.snapshotsSent.length === 2,
      "the end of the incomplete snapshot",
    );
    assert.deepEqual(
      scripted.snapshotsSent.map(({ delivered }) => delivered),
      [true, false],
    );
    const folder = join(memberConfig.dataDir, "member", "snap");
    const kept = readdirSync(folder).filter((name) => name.endsWith(".snap.db"));
    assert.deepEqual(kept, ["0000000000000077.snap.db"]);
    assert.deepEqual(readFileSync(join(folder, kept[0]!)), Buffer.concat(pieces));
  },
);
