/**
 * Invalid input at the peer port, and invalid answers of other servers: each is rejected and
 * counted, the connection is closed, and nothing reaches the member.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import * as http from "node:http";
import type * as net from "node:net";
import test from "node:test";
import { until } from "../../base/test-support/until.ts";
import { concatBytes, uint64Bytes } from "../../base/binary/bytes.ts";
import { PEER_REMOTES_MAX } from "../../base/limits.ts";
import { mebibytes } from "../../base/units.ts";
import { LeaseKeepAliveRequest } from "../../base/proto/generated/etcdserverpb/lease.ts";
import * as leasepb from "../../base/proto/generated/leasepb/lease.ts";
import { encodeMessage, makeMessage, type Message, MessageType } from "../../base/proto/raft.ts";
import { identityHeaders, peerUrlsOf, senderOf, incompatibilityReason } from "./wire/headers.ts";
import { encodeSnapshotHead } from "./wire/snapshot-head.ts";
import { CLUSTER_ID, PeerFixture, type TestNode } from "./test-support/fixture.ts";
import { golden } from "./test-support/golden.ts";
import { headerLines, RawConnection } from "./test-support/raw.ts";

const SENDER = 0xbn;

const messageOf = (fields: Partial<Message> & Pick<Message, "type">): Uint8Array =>
  encodeMessage(makeMessage({ to: 0xan, from: SENDER, term: 2, ...fields }));

/** Returns everything that the port answers until it closes the connection. */
async function answerTo(
  node: TestNode,
  ...pieces: readonly (string | Uint8Array)[]
): Promise<string> {
  const raw = new RawConnection(node.url).send(...pieces);
  const text = await raw.toEnd();
  raw.close();
  return text;
}

const post = (
  path: string,
  body: Uint8Array,
  headers: Readonly<Record<string, string>> = {},
): [string, Uint8Array] => [
  `POST ${path} HTTP/1.1\r\n${headerLines(SENDER, { "Content-Length": String(body.length), ...headers })}\r\n`,
  body,
];

/** Starts a member that must not receive anything in the test. */
async function isolatedNode(
  t: { after(fn: () => unknown): void },
  options = {},
): Promise<{ fixture: PeerFixture; node: TestNode }> {
  const fixture = PeerFixture.for(t);
  const node = await fixture.startNode(0xan, { timeouts: { connectionMs: 300 }, ...options });
  fixture.onCleanup(() => {
    assert.deepEqual(node.member.received, [], "no message was received");
    assert.deepEqual(node.member.snapshots, [], "no snapshot was saved");
    assert.ok(
      fixture.counted("etcd_network_peer_received_failures_total") > 0,
      "the failure was counted",
    );
  });
  return { fixture, node };
}

for (const [what, bytes, status] of [
  ["bytes that are not HTTP", "\0\x01garbage\r\n\r\n", "400"],
  [
    "a head of 2 MB",
    `GET /version HTTP/1.1\r\nHost: x\r\nX: ${"x".repeat(mebibytes(2))}\r\n\r\n`,
    "431",
  ],
  [
    "too many headers",
    `GET /version HTTP/1.1\r\nHost: x\r\n${"X: y\r\n".repeat(20_000)}\r\n`,
    "431",
  ],
  ["an invalid length", "POST /raft HTTP/1.1\r\nHost: x\r\nContent-Length: -5\r\n\r\n", "400"],
  ["HTTP/2", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "505"],
] as const) {
  test(`${what}: ${status}, and the connection is closed`, async (t) => {
    const { node } = await isolatedNode(t, { timeouts: { connectionMs: 5_000 } });
    assert.match(await answerTo(node, bytes), new RegExp(`^HTTP/1.1 ${status} `));
  });
}

test("an unfinished request head is closed without a response, as in etcd", async (t) => {
  const { node } = await isolatedNode(t);
  assert.equal(await answerTo(node, "GET /version HTTP/1.1\r\nHost: x\r\n"), "");
});

test("an idle connection is closed, before its first request and after it", async (t) => {
  const fixture = PeerFixture.for(t);
  const node = await fixture.startNode(0xan, { timeouts: { connectionMs: 300 } });
  assert.equal(await answerTo(node), "");
  assert.match(
    await answerTo(node, "GET /version HTTP/1.1\r\nHost: x\r\n\r\n"),
    /^HTTP\/1\.1 200 /,
  );
  assert.equal(
    fixture.counted("etcd_network_peer_received_failures_total"),
    0,
    "no failure was counted",
  );
});

const refusedMessages: readonly [what: string, body: Uint8Array][] = [
  ["garbage", Uint8Array.of(1, 2, 3, 255)],
  [
    "a term of 2^64-1",
    concatBytes([
      messageOf({ type: MessageType.heartbeat }),
      Uint8Array.of(0x20, ...new Uint8Array(9).fill(255), 1),
    ]),
  ],
  ["a term of 2^53-1", messageOf({ type: MessageType.heartbeat, term: 2 ** 53 - 1 })],
  ["a message without a sender", messageOf({ type: MessageType.heartbeat, from: 0n })],
  ["an unknown type", Uint8Array.of(0x08, 99)],
  ["an empty proposal", messageOf({ type: MessageType.propose })],
  ["a read without its context", messageOf({ type: MessageType.readIndex })],
  ["a snapshot without a database", messageOf({ type: MessageType.snapshot })],
  [
    "an append with a gap",
    messageOf({
      type: MessageType.append,
      index: 4,
      entries: [{ type: 0, term: 1, index: 7, data: new Uint8Array(1) }],
    }),
  ],
  [
    "an append of a later term",
    messageOf({
      type: MessageType.append,
      index: 4,
      entries: [{ type: 0, term: 9, index: 5, data: new Uint8Array(1) }],
    }),
  ],
  ...(
    [
      "hup",
      "beat",
      "unreachable",
      "snapshotStatus",
      "checkQuorum",
      "storageAppend",
      "storageApply",
    ] as const
  ).map((name): [string, Uint8Array] => [
    `a message that is only valid inside a member: ${name}`,
    messageOf({ type: MessageType[name] }),
  ]),
];

for (const [what, body] of refusedMessages) {
  test(`POST /raft with ${what}: 400`, async (t) => {
    const { node } = await isolatedNode(t);
    assert.match(await answerTo(node, ...post("/raft", body)), /^HTTP\/1\.1 400 /);
  });
}

test("a message above the limit is rejected by its length header, or when its chunks exceed the limit", async (t) => {
  const { node } = await isolatedNode(t, { messageBytesMax: 100_000 });
  const announced = `POST /raft HTTP/1.1\r\n${headerLines(SENDER, { "Content-Length": String(mebibytes(512)) })}\r\n`;
  assert.match(await answerTo(node, announced), /^HTTP\/1\.1 413 /);
  const chunked = `POST /raft HTTP/1.1\r\n${headerLines(SENDER, { "Transfer-Encoding": "chunked" })}\r\n`;
  const chunk = `8000\r\n${"x".repeat(0x8000)}\r\n`;
  assert.match(await answerTo(node, chunked, chunk, chunk, chunk, chunk), /^HTTP\/1\.1 413 /);
});

test("an unfinished body is rejected after a timeout", async (t) => {
  const { node } = await isolatedNode(t);
  for (const [path, length] of [
    ["/raft", 1000],
    ["/members/hashkv", 100],
  ] as const) {
    const method = path === "/raft" ? "POST" : "GET";
    const head = `${method} ${path} HTTP/1.1\r\n${headerLines(SENDER, { "Content-Length": String(length) })}\r\n`;
    assert.match(await answerTo(node, head, "x"), /^HTTP\/1\.1 400 /);
  }
});

test("a removed sender, and messages for another or no member, are rejected as in etcd", async (t) => {
  const { node } = await isolatedNode(t);
  node.member.removed.add(SENDER);
  assert.match(
    await answerTo(node, ...post("/raft", messageOf({ type: MessageType.heartbeat }))),
    /^HTTP\/1\.1 500 /,
  );
  const stream = `GET /raft/stream/message/b HTTP/1.1\r\n${headerLines(SENDER, { "X-Raft-To": "a" })}\r\n`;
  assert.match(await answerTo(node, stream), /^HTTP\/1\.1 410 [^]*removed member\n$/);
  node.member.removed.clear();
  const elsewhere = messageOf({ type: MessageType.heartbeat, to: 0xccn });
  assert.match(await answerTo(node, ...post("/raft", elsewhere)), /^HTTP\/1\.1 500 /);
  assert.match(await answerTo(node, ...post("/raft", new Uint8Array(0))), /^HTTP\/1\.1 500 /);
});

test("requests for an unknown lease get 404 on both lease paths", async (t) => {
  const { node } = await isolatedNode(t);
  const renewal = LeaseKeepAliveRequest.encode({ ID: 7n }).finish();
  const question = leasepb.LeaseInternalRequest.encode({
    LeaseTimeToLiveRequest: { ID: 7n, keys: true },
  }).finish();
  assert.match(
    await answerTo(node, ...post("/leases", renewal)),
    /^HTTP\/1\.1 404 [^]*\nlease not found\n$/,
  );
  assert.match(
    await answerTo(node, ...post("/leases/internal", question)),
    /^HTTP\/1\.1 404 [^]*\nlease not found\n$/,
  );
  assert.match(await answerTo(node, ...post("/leases/internal", renewal)), /^HTTP\/1\.1 400 /);
});

const snapshotHead = encodeSnapshotHead(
  makeMessage({
    type: MessageType.snapshot,
    to: 0xan,
    from: SENDER,
    term: 2,
    snapshot: {
      data: new Uint8Array(3),
      metadata: {
        index: 9,
        term: 2,
        confState: {
          voters: [],
          learners: [],
          votersOutgoing: [],
          learnersNext: [],
          autoLeave: false,
        },
      },
    },
  }),
);

for (const [what, body] of [
  ["a length of 512 MB", uint64Bytes(mebibytes(512))],
  ["a length of 2^64-1", new Uint8Array(8).fill(255)],
  [
    "another message",
    concatBytes([
      uint64Bytes(messageOf({ type: MessageType.vote }).length),
      messageOf({ type: MessageType.vote }),
    ]),
  ],
  [
    "no snapshot inside",
    concatBytes([
      uint64Bytes(messageOf({ type: MessageType.snapshot }).length),
      messageOf({ type: MessageType.snapshot }),
    ]),
  ],
  ["garbage", concatBytes([uint64Bytes(4), Uint8Array.of(255, 255, 255, 255)])],
  ["half a head", snapshotHead.subarray(0, 20)],
  ["nothing", new Uint8Array(0)],
] as const) {
  test(`POST /raft/snapshot with ${what}: 400`, async (t) => {
    const { node } = await isolatedNode(t);
    assert.match(await answerTo(node, ...post("/raft/snapshot", body)), /^HTTP\/1\.1 400 /);
    assert.deepEqual(node.member.snapshotsBroken, [], "the member was not involved");
  });
}

for (const [what, headers, frame] of [
  [
    "with a length",
    { "Content-Length": String(snapshotHead.length + 1000) },
    (bytes: Uint8Array) => bytes,
  ],
  [
    "in chunks",
    { "Transfer-Encoding": "chunked" },
    (bytes: Uint8Array) =>
      concatBytes([Buffer.from(`${bytes.length.toString(16)}\r\n`), bytes, Buffer.from("\r\n")]),
  ],
] as const) {
  test(`a snapshot ${what} that is cut or stalls is not saved`, async (t) => {
    const { node } = await isolatedNode(t);
    const head = `POST /raft/snapshot HTTP/1.1\r\n${headerLines(SENDER, headers)}\r\n`;
    const cut = new RawConnection(node.url).send(
      head,
      frame(snapshotHead),
      frame(new Uint8Array(500)),
    );
    await node.member.until(() => node.member.snapshotsBegun === 1, "the start of the snapshot");
    cut.socket.end();
    await node.member.until(() => node.member.snapshotsBroken.length === 1, "the cut connection");
    const resting = new RawConnection(node.url).send(
      head,
      frame(snapshotHead),
      frame(new Uint8Array(500)),
    );
    await node.member.until(() => node.member.snapshotsBroken.length === 2, "the timeout");
    const codes = node.member.snapshotsBroken.map((error) => (error as { code?: string }).code);
    assert.deepEqual(codes, ["PEER_CUT", "PEER_TIMEOUT"]);
    cut.close();
    resting.close();
  });
}

test("connections above the limit are closed immediately", async (t) => {
  const { fixture, node } = await isolatedNode(t, {
    connectionsMax: 3,
    timeouts: { connectionMs: 5_000 },
  });
  const held = Array.from({ length: 3 }, () => new RawConnection(node.url).send("GET /ver"));
  await Promise.all(held.map(({ socket }) => once(socket, "connect")));
  assert.equal(await answerTo(node, "GET /version HTTP/1.1\r\nHost: x\r\n\r\n"), "");
  await until(
    () => fixture.counted("etcd_network_peer_received_failures_total") > 0,
    "the counted failure",
  );
  for (const connection of held) connection.close();
});

test("senders that are not members are remembered up to a limit, and only with valid URLs", async (t) => {
  const { node } = await isolatedNode(t);
  const garbage = Uint8Array.of(255);
  const announce = async (id: bigint, urls: string): Promise<void> => {
    const head = headerLines(id, {
      "X-PeerURLs": urls,
      "Content-Length": "1",
      Connection: "close",
    });
    await answerTo(node, `POST /raft HTTP/1.1\r\n${head}\r\n`, garbage);
  };
  await announce(7n, "ftp://x,http://");
  assert.equal(node.httpPeers.describe(7n), "unknown");
  for (let id = 100; id < 101 + PEER_REMOTES_MAX; id++) {
    await announce(BigInt(id), "http://127.0.0.1:1");
  }
  assert.equal(node.httpPeers.describe(100n), "unknown", "the oldest is removed");
  assert.equal(node.httpPeers.describe(101n), "not a member yet");
  assert.equal(node.httpPeers.describe(0xan), "unknown", "the member's own ID is ignored");
});

// ---- invalid streams ----------------------------------------------------------------------------------------------

for (const [what, bytes] of [
  ["garbage", new Uint8Array(100).fill(255)],
  ["a huge length", concatBytes([Uint8Array.of(2), uint64Bytes(2 ** 50)])],
  ["a message for another member", framed(messageOf({ type: MessageType.vote, to: 0xccn }))],
  ["a message that is only valid inside a member", framed(messageOf({ type: MessageType.hup }))],
  ["a snapshot without its database", framed(encodeMessage(snapshotMessage()))],
] as const) {
  test(`${what} on an outgoing stream: it is closed and reopened`, async (t) => {
    const { fixture, node } = await isolatedNode(t, { timeouts: { connectionMs: 5_000 } });
    let requests = 0;
    const server = http.createServer((_request, response) => {
      requests++;
      response.writeHead(200, { "X-Server-Version": "3.5.30" });
      response.write(bytes);
      response.on("error", () => undefined);
    });
    await once(server.listen({ host: "127.0.0.1", port: 0 }), "listening");
    fixture.onCleanup(() => server.closeAllConnections());
    fixture.onCleanup(() => server.close());
    node.peers.add(SENDER, [`http://127.0.0.1:${(server.address() as net.AddressInfo).port}`]);
    await until(() => requests >= 4, "further attempts");
    assert.ok(fixture.counted("etcd_network_peer_received_failures_total", "b") >= 2);
  });
}

test("a rejected stream is requested again on the same connection, and one that has ended is reopened", async (t) => {
  const fixture = PeerFixture.for(t);
  const node = await fixture.startNode(0xan, { timeouts: { connectionMs: 5_000 } });
  const sockets: net.Socket[] = [];
  const server = http.createServer(({ url, socket }, response) => {
    const count = url!.includes("/msgapp/") ? sockets.push(socket) : 0;
    response.writeHead(count === 3 ? 200 : 503, { "X-Server-Version": "3.5.30" }).end();
  });
  await once(server.listen({ host: "127.0.0.1", port: 0 }), "listening");
  fixture.onCleanup(() => server.closeAllConnections());
  fixture.onCleanup(() => server.close());
  node.peers.add(SENDER, [`http://127.0.0.1:${(server.address() as net.AddressInfo).port}`]);
  await until(() => sockets.length >= 5, "further attempts");
  assert.equal(new Set(sockets).size, 1);
});

function framed(message: Uint8Array): Uint8Array {
  return concatBytes([uint64Bytes(message.length), message]);
}

function snapshotMessage(): Message {
  return makeMessage({
    type: MessageType.snapshot,
    to: 0xan,
    from: SENDER,
    term: 2,
    snapshot: {
      data: new Uint8Array(3),
      metadata: {
        index: 9,
        term: 2,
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
}

test("invalid responses to small requests are handled like missing ones", async (t) => {
  const fixture = PeerFixture.for(t);
  const httpPeers = await fixture.openPort();
  const answers = [
    "",
    "[]",
    "{}",
    "null",
    "[5]",
    '[{"id":"x"}]',
    "x".repeat(5_000_000),
    '{"etcdserver":5}',
  ];
  let next = 0;
  const server = http.createServer((_request, response) => {
    response.setHeader("X-Etcd-Cluster-Id", "c1");
    response.end(answers[next]);
  });
  await once(server.listen({ host: "127.0.0.1", port: 0 }), "listening");
  fixture.onCleanup(() => server.closeAllConnections());
  fixture.onCleanup(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as net.AddressInfo).port}`;
  const local = { memberId: 1n, clusterId: CLUSTER_ID };
  for (next = 0; next < answers.length; next++) {
    assert.equal(await httpPeers.fetchCluster([url]), undefined);
    assert.equal(await httpPeers.fetchVersions([url]), undefined);
    if (answers[next] !== "[]") assert.equal(await httpPeers.promote([url], 5n), undefined);
    if (answers[next] !== "{}" && !answers[next]!.startsWith('{"')) {
      assert.equal(await httpPeers.fetchHashKv([url], 1, local), undefined);
    }
  }
});

/** A request with these headers. */
const withHeaders = (
  headers: Readonly<Record<string, string>>,
): { readonly header: (name: string) => string | undefined } => ({
  header: (name) => headers[name],
});

// ---- headers ------------------------------------------------------------------------------------------------------

test("incompatible versions and other clusters are rejected with different texts", () => {
  const own = { server: "3.5.30", minCluster: "3.0.0" };
  const headers = (
    server: string | undefined,
    minCluster: string | undefined,
    cluster = "c1",
  ): Record<string, string> => ({
    "x-etcd-cluster-id": cluster,
    ...(server === undefined ? {} : { "x-server-version": server }),
    ...(minCluster === undefined ? {} : { "x-min-cluster-version": minCluster }),
  });
  const why = (...args: Parameters<typeof headers>): string | undefined =>
    incompatibilityReason(withHeaders(headers(...args)), 0xc1n, own);
  for (const server of ["3.0.0", "3.4.9", "3.5.30", "3.6.0-rc.1", "4.0.0"]) {
    assert.equal(why(server, "3.0.0"), undefined, server);
  }
  for (const server of ["2.3.8", "", "x", "3.5", "99999999999.0.0", undefined]) {
    assert.equal(why(server, "3.0.0"), "incompatible version", server);
  }
  for (const minCluster of ["3.6.0", "4.0.0", "x"]) {
    assert.equal(why("3.5.0", minCluster), "incompatible version", minCluster);
  }
  assert.equal(why("3.5.0", undefined), undefined, "a missing version means 2.0.0");
  assert.equal(why("3.5.0", "3.0.0", "c2"), "cluster ID mismatch");
  assert.equal(why("3.5.0", "3.0.0", ""), "cluster ID mismatch");
});

test("a sender's URLs are accepted if all are valid and there are not too many", () => {
  const urls = (value: string): readonly string[] =>
    peerUrlsOf(withHeaders({ "x-peerurls": value }));
  assert.deepEqual(urls("http://a:1,https://[::1]:2380"), ["http://a:1", "https://[::1]:2380"]);
  for (const value of [
    "",
    ",",
    "http://a",
    "http://a:1/x",
    "http://a:99999",
    "http://u@a:1",
    "unix://a",
    "http://a:1,x",
  ]) {
    assert.deepEqual(urls(value), [], value);
  }
  assert.deepEqual(urls(Array(17).fill("http://a:1").join(",")), []);
  assert.equal(
    senderOf(withHeaders({ "x-server-from": "0", "x-peerurls": "http://a:1" })),
    undefined,
  );
  assert.equal(
    senderOf(withHeaders({ "x-server-from": "11112222333344445", "x-peerurls": "http://a:1" })),
    undefined,
  );
  assert.deepEqual(senderOf(withHeaders({ "x-server-from": "FF", "x-peerurls": "http://a:1" })), {
    id: 255n,
    urls: ["http://a:1"],
  });
});

test("the identity headers are the same as etcd's", () => {
  const lines = new TextDecoder()
    .decode(golden("snapshot-request-3.5.30.txt"))
    .trimEnd()
    .split("\n")
    .slice(1);
  const theirs = new Map(
    lines.map((line) => [line.split(": ")[0]!.toLowerCase(), line.split(": ")[1]!]),
  );
  const id = (name: string): bigint => BigInt(`0x${theirs.get(name)}`);
  const ours = identityHeaders(
    { memberId: id("x-server-from"), clusterId: id("x-etcd-cluster-id") },
    { server: "3.5.30", minCluster: "3.0.0" },
    [theirs.get("x-peerurls")!],
  );
  for (const [name, value] of Object.entries(ours)) {
    assert.equal(theirs.get(name.toLowerCase()), value, name);
  }
  const theirNames = [...theirs.keys()].filter((name) => name.startsWith("x-"));
  assert.equal(Object.keys(ours).length, theirNames.length, "the same number of headers");
});

test("a web page cannot act as a member", async (t) => {
  const node = await PeerFixture.for(t).startNode(0xan);
  const heartbeat = messageOf({ type: MessageType.heartbeat });
  const posted = post("/raft", heartbeat, {
    Origin: "http://site.example:2380",
    Connection: "close",
  });
  assert.match(await answerTo(node, ...posted), /^HTTP\/1.1 403 /);
  const browser = headerLines(SENDER, { "User-Agent": "like Gecko", Connection: "close" });
  assert.match(await answerTo(node, `GET /members HTTP/1.1\r\n${browser}\r\n`), /^HTTP\/1.1 403 /);
  assert.deepEqual(node.member.received, []);
});
