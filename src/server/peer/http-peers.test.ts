/**
 * Walnut members connected to each other: delivery of messages and snapshots, reports to the
 * member, and broken connections.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import * as http from "node:http";
import * as net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { until } from "../../base/test-support/until.ts";
import { mebibytes } from "../../base/units.ts";
import { type Entry, makeMessage, type Message, MessageType } from "../../base/proto/raft.ts";
import { identityHeaders } from "./wire/headers.ts";
import { CLUSTER_ID, PeerFixture, type TestNode, wrongWallClock } from "./test-support/fixture.ts";
import { headerLines, RawConnection } from "./test-support/raw.ts";
import { ScriptedMember } from "./test-support/scripted-member.ts";
import { peerAddress } from "./urls.ts";

const vote = (from: { id: bigint }, to: { id: bigint }, term: number): Message =>
  makeMessage({ type: MessageType.voteResponse, from: from.id, to: to.id, term });

const append = (from: TestNode, to: TestNode, index: number, sizes: readonly number[]): Message => {
  const entries = sizes.map((size, at): Entry => ({
    type: 0,
    term: 2,
    index: index + at + 1,
    data: new Uint8Array(size),
  }));
  return makeMessage({
    type: MessageType.append,
    from: from.id,
    to: to.id,
    term: 2,
    logTerm: index === 0 ? 0 : 2,
    index,
    entries,
  });
};

/** A generated database, which records whether it was released. */
class Database {
  readonly totalBytes: number;
  readonly chunks: AsyncIterable<Uint8Array>;
  readBytes = 0;
  released = false;
  /** Called before each chunk. */
  onPiece: () => void | Promise<void> = () => undefined;

  constructor(totalBytes: number, { realBytes = totalBytes, pieceBytes = 65_536 } = {}) {
    this.totalBytes = totalBytes;
    this.chunks = this.#generate(realBytes, pieceBytes);
  }

  async *#generate(realBytes: number, pieceBytes: number): AsyncGenerator<Uint8Array> {
    try {
      while (this.readBytes < realBytes) {
        await this.onPiece();
        const piece = new Uint8Array(Math.min(pieceBytes, realBytes - this.readBytes)).fill(
          this.readBytes / pieceBytes,
        );
        this.readBytes += piece.length;
        yield piece;
      }
    } finally {
      this.released = true;
    }
  }
}

/** A TCP proxy between two members that can cut all connections. */
class CuttableProxy {
  readonly url: string;
  readonly #server: net.Server;
  readonly #sockets = new Set<net.Socket>();

  private constructor(server: net.Server) {
    this.#server = server;
    this.url = `http://127.0.0.1:${(server.address() as net.AddressInfo).port}`;
  }

  static async to(url: string): Promise<CuttableProxy> {
    const port = Number(new URL(url).port);
    const server = net.createServer((from) => {
      const to = net.connect({ host: "127.0.0.1", port });
      for (const [one, other] of [
        [from, to],
        [to, from],
      ] as const) {
        proxy.#sockets.add(one);
        one.on("error", () => undefined);
        one.on("close", () => {
          proxy.#sockets.delete(one);
          other.destroy();
        });
      }
      from.pipe(to).pipe(from);
    });
    await once(server.listen({ host: "127.0.0.1", port: 0 }), "listening");
    const proxy = new CuttableProxy(server);
    return proxy;
  }

  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  async close(): Promise<void> {
    this.#server.close();
    this.cut();
    await once(this.#server, "close");
  }
}

// ---- messages -----------------------------------------------------------------------------------------------------

test("messages arrive in order, appends and other messages each on their stream", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair();
  await fixture.connected(a, b);
  for (let term = 1; term <= 50; term++) {
    a.peers.send([vote(a, b, term), append(a, b, term - 1, [100])]);
  }
  await b.member.until(() => b.member.received.length === 100, "all messages");
  const of = (type: MessageType): Message[] =>
    b.member.received.filter((message) => message.type === type);
  assert.deepEqual(
    of(MessageType.voteResponse).map(({ term }) => term),
    Array.from({ length: 50 }, (_, at) => at + 1),
  );
  assert.deepEqual(
    b.member.entries.map(({ index }) => index),
    Array.from({ length: 50 }, (_, at) => at + 1),
  );
  await a.member.until(() => a.member.received.length === 50, "an answer to each append");
  assert.notEqual(a.peers.activeSince(b.id), undefined);
  assert.deepEqual(a.member.unreachable, []);
});

test("messages above the connection's buffer size arrive completely and in order", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair();
  await fixture.connected(a, b);
  a.peers.send(Array.from({ length: 60 }, (_, at) => append(a, b, at, [mebibytes(0.5)])));
  await b.member.until(() => b.member.lastIndex === 60, "30 MB of appends");
  assert.ok(b.member.entries.every(({ data }) => data.length === mebibytes(0.5)));
  assert.deepEqual(a.member.unreachable, []);
});

test("messages without a receiver, to unknown members, and snapshots without a database are dropped", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair();
  await fixture.connected(a, b);
  a.peers.send([
    vote(a, { id: 0n }, 1),
    vote(a, { id: 77n }, 1),
    fixture.snapshotMessage(a, b, 5),
    vote(a, b, 9),
  ]);
  await b.member.until(() => b.member.received.length > 0, "the valid message");
  assert.deepEqual(
    b.member.received.map(({ term }) => term),
    [9],
  );
});

test("all messages of one call are sent in one write", async (t) => {
  const fixture = PeerFixture.for(t);
  const a = await fixture.startNode(0xan);
  a.peers.add(0xbn, ["http://127.0.0.1:1"]);
  const raw = new RawConnection(a.url);
  fixture.onCleanup(() => raw.close());
  raw.send(`GET /raft/stream/message/b HTTP/1.1\r\n${headerLines(0xbn, { "X-Raft-To": "a" })}\r\n`);
  await until(() => a.httpPeers.describe(0xbn).startsWith("message out"), "the stream");
  const head = raw.text().length;
  a.peers.send(Array.from({ length: 100 }, (_, at) => vote(a, { id: 0xbn }, at)));
  a.peers.send([vote(a, { id: 0xbn }, 100)]);
  await until(() => raw.text().length > head + 101 * 30, "the messages");
  // HTTP chunks: one for each of the two calls, whatever the number of messages; newer versions of
  // Node join the two.
  const chunks = raw.text().match(/\r\n[0-9a-f]+\r\n/g)?.length;
  assert.ok(chunks === 1 || chunks === 2, `${chunks} chunks`);
});

test("without a stream, each message is sent as a separate request", async (t) => {
  const fixture = PeerFixture.for(t);
  const a = await fixture.startNode(0xan);
  const b = await fixture.startNode(0xbn);
  a.peers.add(b.id, [b.url]);
  a.peers.send([vote(a, b, 1), vote(a, b, 2), append(a, b, 0, [10])]);
  await b.member.until(() => b.member.received.length === 3, "all of them");
  assert.equal(b.httpPeers.describe(a.id), "not a member yet");
});

test("a new member that knows no one can respond to its leader, at the URLs in the leader's headers", async (t) => {
  const fixture = PeerFixture.for(t);
  const leader = await fixture.startNode(0xan);
  const joining = await fixture.startNode(0xbn);
  leader.peers.add(joining.id, [joining.url]);
  leader.peers.send([append(leader, joining, 0, [10])]);
  await leader.member.until(() => leader.member.received.length > 0, "the answer");
  assert.equal(leader.member.received[0]?.type, MessageType.appendResponse);
  joining.peers.add(leader.id, [leader.url]); // as after applying the entry that adds the leader
  await fixture.connected(leader, joining);
});

test("if the first URL does not respond, the second is tried; new URLs replace old ones", async (t) => {
  const fixture = PeerFixture.for(t);
  const a = await fixture.startNode(0xan);
  const b = await fixture.startNode(0xbn);
  a.peers.add(b.id, ["http://127.0.0.1:1", b.url]);
  b.peers.add(a.id, ["http://127.0.0.1:1"]);
  b.peers.add(a.id, [a.url]);
  await fixture.connected(a, b);
});

// ---- broken connections -------------------------------------------------------------------------------------------

test("a member that does not respond is reported as unreachable", async (t) => {
  const fixture = PeerFixture.for(t);
  const a = await fixture.startNode(0xan);
  a.peers.add(0xbn, ["http://127.0.0.1:1"]);
  a.peers.send([vote(a, { id: 0xbn }, 1)]);
  assert.deepEqual(a.member.unreachable, [], "not reported during the call");
  await a.member.until(() => a.member.unreachable.length > 0, "the report");
  assert.equal(a.peers.activeSince(0xbn), undefined);
});

test("a stream that is rejected again and again dials anew, because the name may have moved", async (t) => {
  const fixture = PeerFixture.for(t);
  const sockets = new Set<net.Socket>();
  const server = http.createServer(({ url, socket }, response) => {
    if (url!.startsWith("/raft/stream/message/")) sockets.add(socket);
    response.writeHead(404, { "X-Server-Version": "3.5.30" }).end("error sender not found");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  fixture.onCleanup(() => server.close().closeAllConnections());
  (await fixture.startNode(0xan)).peers.add(0xbn, [
    `http://127.0.0.1:${(server.address() as net.AddressInfo).port}`,
  ]);
  assert.ok(await until(() => sockets.size > 1, "a second connection"));
});

test("interrupted streams are reopened", async (t) => {
  const fixture = PeerFixture.for(t);
  const a = await fixture.startNode(0xan);
  const b = await fixture.startNode(0xbn);
  const proxies = [await CuttableProxy.to(a.url), await CuttableProxy.to(b.url)] as const;
  fixture.onCleanup(async () => {
    for (const proxy of proxies) await proxy.close();
  });
  a.peers.add(b.id, [proxies[1].url]);
  b.peers.add(a.id, [proxies[0].url]);
  for (let round = 1; round <= 3; round++) {
    await fixture.connected(a, b);
    a.peers.send([vote(a, b, round)]);
    await b.member.until(
      () => b.member.received.some(({ term }) => term === round),
      "the message of this round",
    );
    for (const proxy of proxies) proxy.cut();
    await until(
      () => a.httpPeers.describe(b.id) !== "append+message out, append+message in",
      "the interrupted streams",
    );
  }
  await fixture.connected(a, b);
});

test("a member that restarts on the same port is connected again", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair();
  await fixture.connected(a, b);
  const since = a.peers.activeSince(b.id);
  await b.peers.stop();
  await until(() => a.peers.activeSince(b.id) === undefined, "the disconnection");
  const again = await fixture.startNode(b.id, { listenUrls: [b.url] });
  again.peers.add(a.id, [a.url]);
  await fixture.connected(a, again);
  assert.ok(a.peers.activeSince(b.id)! > since!);
});

test("the log warns once of each patch of etcd that applies entries differently", async (t) => {
  const fixture = PeerFixture.for(t);
  const a = await fixture.startNode(0xan);
  a.peers.add(0xbn, ["http://127.0.0.1:1"]);
  for (const release of ["3.5.16", "3.5.30", "3.5.33", "3.5.33", "3.6.14"]) {
    const raw = new RawConnection(a.url);
    fixture.onCleanup(() => raw.close());
    const headers = headerLines(0xbn, { "X-Raft-To": "a", "X-Server-Version": release });
    raw.send(`GET /raft/stream/message/b HTTP/1.1\r\n${headers}\r\n`);
    await until(() => raw.text().includes("200 OK"), "the stream");
  }
  const causes = fixture.logged.flatMap(
    (line) => /older etcd|nested transactions/.exec(line)?.[0] ?? [],
  );
  assert.deepEqual(causes, ["older etcd", "nested transactions"]);
});

test("a newer stream replaces an older one", async (t) => {
  const fixture = PeerFixture.for(t);
  const a = await fixture.startNode(0xan);
  a.peers.add(0xbn, ["http://127.0.0.1:1"]);
  const open = (): RawConnection => {
    const raw = new RawConnection(a.url);
    fixture.onCleanup(() => raw.close());
    return raw.send(
      `GET /raft/stream/message/b HTTP/1.1\r\n${headerLines(0xbn, { "X-Raft-To": "a" })}\r\n`,
    );
  };
  const older = open();
  await until(() => older.text().includes("200 OK"), "the older stream");
  const newer = open();
  assert.ok((await older.toEnd()).startsWith("HTTP/1.1 200 OK"));
  const head = newer.text().length;
  a.peers.send([vote(a, { id: 0xbn }, 1)]);
  await until(() => newer.text().length > head, "a message on the newer one");
});

test("link heartbeats keep an idle stream open", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair({ timeouts: { connectionMs: 300 } });
  await fixture.connected(a, b);
  const since = [a.peers.activeSince(b.id), b.peers.activeSince(a.id)];
  const received = (): number => fixture.counted("etcd_network_peer_received_bytes_total");
  const before = received();
  await until(() => received() > before + 500, "heartbeats for several times the timeout");
  assert.deepEqual([a.peers.activeSince(b.id), b.peers.activeSince(a.id)], since);
  assert.deepEqual(a.member.received, [], "raft does not receive them");
});

test("a stream without heartbeats is closed and reopened", async (t) => {
  const fixture = PeerFixture.for(t);
  let requests = 0;
  const silent = http.createServer((_request, response) => {
    requests++;
    response.writeHead(200, { "X-Server-Version": "3.5.30" });
    response.flushHeaders();
  });
  await once(silent.listen({ host: "127.0.0.1", port: 0 }), "listening");
  fixture.onCleanup(() => silent.closeAllConnections());
  fixture.onCleanup(() => silent.close());
  const a = await fixture.startNode(0xan, { timeouts: { connectionMs: 150 } });
  a.peers.add(0xbn, [`http://127.0.0.1:${(silent.address() as net.AddressInfo).port}`]);
  const timeouts = (): number => fixture.counted("etcd_network_peer_received_failures_total", "b");
  await until(
    () => timeouts() >= 4 && requests >= 6,
    "two timeouts of each stream, and new requests",
  );
});

test("a receiver that does not read fills a bounded queue and loses its stream", async (t) => {
  const fixture = PeerFixture.for(t);
  const a = await fixture.startNode(0xan, { timeouts: { connectionMs: 500 } });
  a.peers.add(0xbn, ["http://127.0.0.1:1"]);
  const raw = new RawConnection(a.url);
  fixture.onCleanup(() => raw.close());
  raw.send(`GET /raft/stream/msgapp/b HTTP/1.1\r\n${headerLines(0xbn, { "X-Raft-To": "a" })}\r\n`);
  await until(() => a.httpPeers.describe(0xbn).startsWith("append out"), "the stream");
  raw.socket.pause();
  const big = append(a, { ...a, id: 0xbn }, 0, [mebibytes(1)]);
  for (let count = 0; a.member.unreachable.length === 0; count++) {
    assert.ok(count < 200, "the queue is not bounded");
    a.peers.send([big]);
    await Promise.resolve();
  }
  const failures = fixture.counted("etcd_network_peer_sent_failures_total");
  await until(() => a.httpPeers.describe(0xbn).startsWith(" out"), "the end of the stream");
  assert.ok(fixture.counted("etcd_network_peer_sent_failures_total") > failures);
});

test("a removed member is notified and reports it", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair();
  await fixture.connected(a, b);
  a.member.removed.add(b.id);
  a.peers.remove(b.id);
  await b.member.until(() => b.member.removedByOthers > 0, "the report");
  assert.equal(a.httpPeers.describe(b.id), "unknown");
});

test("members probe each other: round-trip times are measured, unreachable members and clock differences are logged", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair({ timeouts: { connectionMs: 200, requestMs: 200 } });
  const observed = (id: string): number =>
    fixture.counted("etcd_network_peer_round_trip_time_seconds", id);
  await until(() => observed("a") > 1 && observed("b") > 1, "two probes in each direction");
  assert.equal(fixture.logCount("prober found high clock drift"), 0);
  const late = await fixture.startNode(0xcn, {}, wrongWallClock(fixture.clock, -60_000));
  a.peers.add(late.id, [late.url]);
  await until(() => fixture.logCount("prober found high clock drift") > 0, "the clock difference");
  await b.peers.stop();
  await until(() => fixture.logCount("prober detected unhealthy status") > 0, "the failed probe");
  assert.equal(a.peers.activeSince(b.id), undefined);
});

// ---- snapshots ----------------------------------------------------------------------------------------------------

test("a snapshot of 50 MB arrives completely and does not delay other messages", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair();
  await fixture.connected(a, b);
  const database = new Database(mebibytes(50));
  let sent = 0;
  database.onPiece = () => a.peers.send([vote(a, b, ++sent)]);
  a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 9), database);
  await b.member.until(() => b.member.received.length > 0, "a message");
  assert.ok(!database.released, "the message arrived before the end of the snapshot");
  await a.member.until(() => a.member.snapshotsSent.length > 0, "the end of the snapshot");
  assert.deepEqual(a.member.snapshotsSent, [{ id: b.id, delivered: true }]);
  assert.equal(b.member.snapshots.length, 1);
  assert.equal(b.member.snapshots[0]!.bytes, mebibytes(50));
  assert.equal(b.member.snapshots[0]!.message.snapshot?.metadata.index, 9);
  assert.ok(database.released);
  await b.member.until(() => b.member.received.length === sent, "every message");
});

test("members whose histories have different names exchange nothing, and one without a name is let in", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = [await fixture.startNode(0xan), await fixture.startNode(0xbn)];
  [a.local.historyName, b.local.historyName] = ["1", "2"];
  a.peers.add(b.id, [b.url]);
  b.peers.add(a.id, [a.url]);
  a.peers.send([vote(a, b, 1)]);
  await a.member.until(() => a.member.unreachable.length > 0, "the rejection of the message");
  a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 9), new Database(100));
  await a.member.until(() => a.member.snapshotsSent.length > 0, "the end of the snapshot");
  assert.equal(await a.httpPeers.fetchHashKv([b.url], 0, a.local), undefined);
  const stream = await fetch(`${b.url}/raft/stream/message/a`, {
    headers: {
      ...identityHeaders(a.local, { server: "3.5.30", minCluster: "3.0.0" }, [a.url]),
      "X-Raft-To": "b",
    },
  });
  assert.deepEqual([stream.status, await stream.text()], [412, "history mismatch\n"]);
  assert.deepEqual([b.member.received, b.member.snapshotsBegun], [[], 0]);
  b.local.historyName = undefined;
  assert.notEqual(await a.httpPeers.fetchHashKv([b.url], 0, a.local), undefined);
  await fixture.connected(a, b);
  a.peers.send([vote(a, b, 2)]);
  await b.member.until(() => b.member.received.length > 0, "a message");
});

test("the gauges of snapshots in flight count the snapshots of each peer", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair();
  const c = await fixture.startNode(0xcn);
  c.peers.add(b.id, [b.url]);
  const sending = (): number => fixture.counted("etcd_network_snapshot_send_inflights_total", "b");
  const receiving = (): number[] =>
    ["a", "c"].map((id) => fixture.counted("etcd_network_snapshot_receive_inflights_total", id));
  const { promise: held, resolve: resume } = Promise.withResolvers<void>();
  b.member.beforeReading = () => held;

  a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 9), new Database(1_000));
  c.peers.sendSnapshot(fixture.snapshotMessage(c, b, 9), new Database(1_000));
  await b.member.until(() => b.member.snapshotsBegun === 2, "the start of both snapshots");
  const inFlight = { sending: sending(), receiving: receiving() };

  resume();
  for (const { member } of [a, c]) {
    await member.until(() => member.snapshotsSent.length > 0, "the end of the snapshot");
  }
  assert.deepEqual(inFlight, { sending: 1, receiving: [1, 1] });
  assert.deepEqual(
    { sending: sending(), receiving: receiving() },
    { sending: 0, receiving: [0, 0] },
  );
});

test("the sender's gauge returns to 0 when two snapshots fail together", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair();
  const sending = (): number => fixture.counted("etcd_network_snapshot_send_inflights_total", "b");

  a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 9), new Database(1_000));
  a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 10), new Database(1_000));
  assert.equal(sending(), 2);

  a.peers.remove(b.id);
  await a.member.until(() => a.member.snapshotsSent.length === 2, "the end of both snapshots");
  assert.equal(sending(), 0);
});

test("a slow receiver slows the sender down", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair();
  const { promise: held, resolve: resume } = Promise.withResolvers<void>();
  b.member.beforeReading = () => held;
  const database = new Database(mebibytes(50));
  a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 9), database);
  let before = -1;
  // It has stopped when nothing is read between two checks.
  await until(() => {
    const isSame = before === database.readBytes;
    before = database.readBytes;
    return isSame;
  }, "the sender's pause");
  assert.ok(
    database.readBytes < mebibytes(50),
    `${database.readBytes} bytes were read from the database`,
  );
  resume();
  await a.member.until(() => a.member.snapshotsSent.length > 0, "the end of the snapshot");
  assert.deepEqual(a.member.snapshotsSent, [{ id: b.id, delivered: true }]);
});

test("a snapshot that is interrupted is not saved, and reported as failed once", async (t) => {
  const fixture = PeerFixture.for(t);
  const a = await fixture.startNode(0xan);
  const b = await fixture.startNode(0xbn);
  const proxy = await CuttableProxy.to(b.url);
  fixture.onCleanup(() => proxy.close());
  a.peers.add(b.id, [proxy.url]);
  const database = new Database(mebibytes(50));
  database.onPiece = () => {
    if (database.readBytes >= mebibytes(20)) proxy.cut();
  };
  a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 9), database);
  await a.member.until(() => a.member.snapshotsSent.length > 0, "the end of the snapshot");
  await b.member.until(() => b.member.snapshotsBroken.length > 0, "the receiver's failure");
  assert.match(
    String(b.member.snapshotsBroken[0]),
    /PEER_CUT: the connection ended after \d+ bytes of 524/,
  );
  assert.deepEqual(a.member.snapshotsSent, [{ id: b.id, delivered: false }]);
  assert.deepEqual(b.member.snapshots, []);
  assert.ok(database.released);
});

for (const [what, realBytes] of [
  ["fewer", mebibytes(3)],
  ["more", mebibytes(5)],
] as const) {
  test(`a database of ${what} bytes than announced is not saved`, async (t) => {
    const fixture = PeerFixture.for(t);
    const [a, b] = await fixture.startPair();
    const database = new Database(mebibytes(4), { realBytes });
    a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 9), database);
    await a.member.until(() => a.member.snapshotsSent.length > 0, "the end of the snapshot");
    await b.member.until(() => b.member.snapshotsBroken.length > 0, "the receiver's failure");
    assert.deepEqual(a.member.snapshotsSent, [{ id: b.id, delivered: false }]);
    assert.deepEqual(b.member.snapshots, []);
    assert.ok(database.released);
  });
}

test("a snapshot that cannot be saved, or whose database cannot be read, is reported as failed", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair();
  await fixture.connected(a, b);
  const since = a.peers.activeSince(b.id);
  b.member.beforeReading = () => Promise.reject(new Error("no space is left"));
  a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 9), new Database(1000));
  await a.member.until(() => a.member.snapshotsSent.length === 1, "the end of the first snapshot");
  b.member.beforeReading = () => Promise.resolve();
  const failing = new Database(mebibytes(4));
  failing.onPiece = () => {
    if (failing.readBytes > 1000) throw new Error("disk error");
  };
  a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 10), failing);
  await a.member.until(() => a.member.snapshotsSent.length === 2, "the end of the second snapshot");
  assert.deepEqual(
    a.member.snapshotsSent.map(({ delivered }) => delivered),
    [false, false],
  );
  assert.equal(a.peers.activeSince(b.id), since, "a member whose streams work stays active");
  assert.deepEqual(b.member.snapshots, []);
});

test("the sender learns that its snapshot was rejected as damaged, and not for another reason", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair();
  await fixture.connected(a, b);
  for (const [damaged, reason] of [
    "no space is left",
    "SNAPSHOT_DAMAGED: it has a wrong sum",
  ].entries()) {
    b.member.beforeReading = () => Promise.reject(new Error(reason));
    a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 9), new Database(1000));
    await a.member.until(() => a.member.snapshotsSent.length > damaged, "the end of the snapshot");
    assert.equal(a.member.snapshotsDamaged, damaged);
  }
});

test("snapshots to unknown and removed members, and at shutdown, are reported as failed", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair();
  const databases = [
    new Database(1000),
    new Database(mebibytes(50)),
    new Database(mebibytes(50)),
    new Database(1000),
  ];
  const [unknown, removed, last, late] = databases as [Database, Database, Database, Database];
  a.peers.sendSnapshot({ ...fixture.snapshotMessage(a, b, 9), to: 77n }, unknown);
  await a.member.until(() => a.member.snapshotsSent.length === 1, "the first end");
  removed.onPiece = () => {
    if (removed.readBytes > mebibytes(1)) a.peers.remove(b.id);
  };
  a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 9), removed);
  await a.member.until(() => a.member.snapshotsSent.length === 2, "the second end");
  a.peers.add(b.id, [b.url]);
  const { promise: begun, resolve: onPiece } = Promise.withResolvers<void>();
  last.onPiece = onPiece;
  a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 9), last);
  await begun;
  await a.peers.stop();
  assert.equal(a.member.snapshotsSent.length, 3, "reported before the end");
  a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 9), late);
  await a.member.until(() => a.member.snapshotsSent.length === 4, "the fourth end");
  assert.ok(a.member.snapshotsSent.every(({ delivered }) => !delivered));
  assert.deepEqual(b.member.snapshots, []);
  for (const [at, { released }] of databases.entries()) {
    assert.ok(released, `database ${at} is released`);
  }
});

// ---- small requests -----------------------------------------------------------------------------------------------

test("members request the cluster, versions, hashes and promotions from each other", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair();
  const local = { memberId: a.id, clusterId: 0xc1c1_c1c1_c1c1_c1c1n };
  const member = {
    id: 2n ** 64n - 1n,
    name: 'a "b" "id":5',
    peerUrls: [b.url],
    clientUrls: [],
    isLearner: true,
  };
  b.member.memberList = [member];
  assert.deepEqual(await a.httpPeers.fetchCluster([b.url]), {
    clusterId: local.clusterId,
    members: [member],
  });
  assert.deepEqual(await a.httpPeers.fetchVersions([b.url]), {
    server: "3.5.30",
    cluster: "3.5.0",
  });
  assert.equal((await a.httpPeers.fetchHashKv([b.url], 3, local))?.hash, 17);
  const refusal = (code: string) => (error: unknown) => (error as { code?: string }).code === code;
  await assert.rejects(a.httpPeers.fetchHashKv([b.url], 1, local), refusal("MVCC_COMPACTED"));
  await assert.rejects(a.httpPeers.fetchHashKv([b.url], 9, local), refusal("MVCC_FUTURE_REVISION"));
  assert.deepEqual(await a.httpPeers.promote([b.url], member.id), [
    { ...member, isLearner: false },
  ]);
  assert.equal(b.member.promotedFor, undefined);
  await a.httpPeers.promote([b.url], member.id, local, "token.7");
  assert.equal(
    b.member.promotedFor,
    "token.7",
    "the leader gets the user's token (since etcd 3.5.28)",
  );
  b.member.learnersReady = false;
  await assert.rejects(
    a.httpPeers.promote([b.url], member.id),
    refusal("SERVER_LEARNER_NOT_READY"),
  );
  await assert.rejects(a.httpPeers.promote([b.url], 5n), refusal("MEMBER_NOT_FOUND"));
});

test("a member renews and reads leases at the leader", async (t) => {
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair();
  b.member.leases.set(-7n, 60);
  assert.equal(await a.httpPeers.renewLease([b.url], -7n), 60);
  assert.deepEqual(await a.httpPeers.leaseTimeToLive([b.url], { ID: -7n, keys: true }), {
    header: { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 },
    ID: -7n,
    TTL: 59,
    grantedTTL: 60,
    keys: [Uint8Array.of(1), Uint8Array.of(0xff, 2)],
  });
  assert.deepEqual(
    (await a.httpPeers.leaseTimeToLive([b.url], { ID: -7n, keys: false }))?.keys,
    [],
  );
  await assert.rejects(a.httpPeers.renewLease([b.url], 8n), { code: "LEASE_NOT_FOUND" });
  await assert.rejects(a.httpPeers.leaseTimeToLive([b.url], { ID: 8n, keys: true }), {
    code: "LEASE_NOT_FOUND",
  });
  await b.peers.stop();
  assert.equal(await a.httpPeers.renewLease([b.url], -7n), undefined);
});

test("a port that is not serving yet, or silent, is treated as unreachable", async (t) => {
  const fixture = PeerFixture.for(t);
  const early = await fixture.openPort();
  const httpPeers = await fixture.openPort({ timeouts: { requestMs: 100 } });
  const silent = net.createServer(() => undefined);
  const sockets = new Set<net.Socket>();
  silent.on("connection", (socket) => sockets.add(socket));
  await once(silent.listen({ host: "127.0.0.1", port: 0 }), "listening");
  fixture.onCleanup(() => {
    for (const socket of sockets) socket.destroy();
    silent.close();
  });
  const silentUrl = `http://127.0.0.1:${(silent.address() as net.AddressInfo).port}`;
  assert.equal(
    await httpPeers.fetchVersions([...early.listenUrls, silentUrl, "http://127.0.0.1:1", "no url"]),
    undefined,
  );
  assert.equal(await httpPeers.fetchCluster([]), undefined);
});

test("a request for a stream waits for a member that is starting, but not for as long as its sender would", async (t) => {
  const fixture = PeerFixture.for(t);
  const request = `GET /raft/stream/message/b HTTP/1.1\r\n${headerLines(0xbn, { "X-Raft-To": "a" })}\r\n`;
  const ask = (url: string): RawConnection => {
    const connection = new RawConnection(url).send(request);
    fixture.onCleanup(() => connection.close());
    return connection;
  };
  const starting = await fixture.openPort({ timeouts: { connectionMs: 600_000 } });
  const waiting = ask(starting.listenUrls[0]!);
  const slow = ask((await fixture.openPort({ timeouts: { connectionMs: 1000 } })).listenUrls[0]!);
  await until(
    () => slow.text().startsWith("HTTP/1.1 503 "),
    "a member that takes too long refuses",
  );
  assert.equal(waiting.text(), "");

  const local = { memberId: 0xan, clusterId: CLUSTER_ID };
  starting.connect(local, new ScriptedMember(local)).add(0xbn, [starting.listenUrls[0]!]);
  await until(() => waiting.text().startsWith("HTTP/1.1 200 "), "the stream begins");
});

test("a unix socket replaces one that a killed member left behind, but no other file", async (t) => {
  const fixture = PeerFixture.for(t);
  const folder = mkdtempSync(join(tmpdir(), "walnut-peer-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "peer.sock");
  const url = `unix://${path}`;
  // A socket whose file was renamed before closing remains, like that of a killed process.
  const killed = net.createServer().listen(join(folder, "first"));
  await once(killed, "listening");
  renameSync(join(folder, "first"), path);
  killed.close();
  const httpPeers = await fixture.openPort({ listenUrls: [url] });
  assert.deepEqual(httpPeers.listenUrls, [url]);
  const request = http.get({ socketPath: path, path: "/version" });
  const [response] = (await once(request, "response")) as [http.IncomingMessage];
  response.resume();
  assert.notEqual(response.statusCode, undefined);
  writeFileSync(join(folder, "text"), "not a socket");
  await assert.rejects(fixture.openPort({ listenUrls: [`unix://${folder}/text`] }), {
    code: "PEER_LISTEN_FAILED",
    message: /or choose another --listen-peer-urls$/,
  });
  assert.equal(readFileSync(join(folder, "text"), "utf8"), "not a socket");
  assert.deepEqual(peerAddress("unixs://m1:2380/x"), {
    secure: true,
    host: "m1",
    port: 0,
    socketPath: "m1:2380",
  });
});

test("a port in use and invalid URLs are rejected, and no port stays open", async (t) => {
  const fixture = PeerFixture.for(t);
  const httpPeers = await fixture.openPort();
  const refusal = (code: string) => (error: unknown) => (error as { code?: string }).code === code;
  const urls = ["http://127.0.0.1:0", ...httpPeers.listenUrls];
  await assert.rejects(fixture.openPort({ listenUrls: urls }), refusal("PEER_LISTEN_FAILED"));
  await assert.rejects(
    fixture.openPort({ listenUrls: ["http://127.0.0.1:0/path"] }),
    refusal("PEER_URL_INVALID"),
  );
  await assert.rejects(
    fixture.openPort({ advertiseUrls: ["ftp://x:1"] }),
    refusal("PEER_URL_INVALID"),
  );
});
