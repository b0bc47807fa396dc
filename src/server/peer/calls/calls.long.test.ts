/** Small requests between members reuse their connections, and do not fail because of it. */
import assert from "node:assert/strict";
import { once } from "node:events";
import * as http from "node:http";
import type { AddressInfo, Socket } from "node:net";
import test from "node:test";
import { until } from "../../../base/test-support/until.ts";
import { PEER_CALL_CONNECTIONS_MAX } from "../../../base/limits.ts";
import { CodedError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import { silentLog } from "../../../base/platform/log.ts";
import {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
} from "../../../base/proto/generated/etcdserverpb/lease.ts";
import { makeMessage, MessageType } from "../../../base/proto/raft.ts";
import { loadTls } from "../../../net/tls/load-tls.ts";
import type { ServerTls } from "../../../net/tls/server-tls.ts";
import { TestAuthority } from "../../../net/tls/test-support/authority.ts";
import { PeerFixture, wrongWallClock } from "../test-support/fixture.ts";

const VERSIONS = { server: "3.5.30", cluster: "3.5.0" };

/** A server that answers the first request of each connection, and passes further ones to `onLater`. */
async function answeringOnce(
  fixture: PeerFixture,
  onLater: (socket: Socket) => void,
): Promise<string> {
  const used = new WeakSet<Socket>();
  const server = http.createServer(({ socket }, response) => {
    if (used.has(socket)) onLater(socket);
    else {
      response.end(JSON.stringify({ etcdserver: VERSIONS.server, etcdcluster: VERSIONS.cluster }));
    }
    used.add(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  fixture.onCleanup(() => server.closeAllConnections());
  fixture.onCleanup(() => server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function countHandshakes(server: ServerTls): ServerTls & { handshakes: number } {
  return {
    handshakes: 0,
    options: () => server.options(),
    refresh(listening) {
      this.handshakes++;
      server.refresh(listening);
    },
    rejectionReason: (socket) => server.rejectionReason(socket),
    commonName: (socket) => server.commonName(socket),
  };
}

test("calls share one TLS connection, even if the response is that a lease does not exist", async (t) => {
  const authority = TestAuthority.for(t);
  const { server, client } = loadTls(
    { ...authority.issue(), trustedAuthority: authority.trustedAuthority },
    silentLog,
  );
  const counting = countHandshakes(server);
  const fixture = PeerFixture.for(t);
  const timeouts = { dialMs: 60_000, connectionMs: 60_000, consensusMs: 60_000, requestMs: 60_000 };
  const leader = await fixture.startNode(1n, {
    listenUrls: ["https://127.0.0.1:0"],
    tls: { server: counting },
    timeouts,
  });
  leader.member.leases.set(7n, 60);
  const follower = await fixture.openPort({ tls: { client }, timeouts });
  for (let round = 0; round < 3; round++) {
    assert.equal(await follower.renewLease([leader.url], 7n), 60);
    await assert.rejects(follower.renewLease([leader.url], 8n), { code: "LEASE_NOT_FOUND" });
    assert.equal((await follower.leaseTimeToLive([leader.url], { ID: 7n, keys: false }))?.TTL, 59);
    assert.deepEqual(await follower.fetchVersions([leader.url]), VERSIONS);
  }
  assert.equal(counting.handshakes, 1);
  assert.equal(fixture.logCount("rejected request on peer endpoint"), 0);

  const burst = Array.from({ length: 3 * PEER_CALL_CONNECTIONS_MAX }, () =>
    follower.renewLease([leader.url], 7n),
  );
  assert.deepEqual(new Set(await Promise.all(burst)), new Set([60]));
  assert.ok(
    counting.handshakes <= PEER_CALL_CONNECTIONS_MAX,
    `${counting.handshakes} connections for a burst`,
  );
});

test("a member that is starting is not dialed again for each rejected stream and message", async (t) => {
  const authority = TestAuthority.for(t);
  const { server, client } = loadTls(
    { ...authority.issue(), trustedAuthority: authority.trustedAuthority },
    silentLog,
  );
  const counting = countHandshakes(server);
  const fixture = PeerFixture.for(t);
  const timeouts = { dialMs: 60_000, connectionMs: 60_000, consensusMs: 60_000, requestMs: 60_000 };
  // A request for a stream waits for half of `connectionMs` before it is refused. Only that wait is
  // cut short.
  const clock: Clock = {
    ...wrongWallClock(fixture.clock, 0),
    after: (delayMs, run) =>
      fixture.clock.after(delayMs === timeouts.connectionMs / 2 ? 0 : delayMs, run),
  };
  const starting = await fixture.openPort(
    { listenUrls: ["https://127.0.0.1:0"], tls: { server: counting }, timeouts },
    clock,
  );
  const leader = await fixture.startNode(1n, { tls: { client }, timeouts });
  leader.peers.add(2n, starting.listenUrls);
  for (let count = 1; count <= 5; count++) {
    leader.peers.send([makeMessage({ type: MessageType.heartbeat, from: 1n, to: 2n, term: 1 })]);
    await leader.member.until(() => leader.member.unreachable.length === count, "the refusal");
  }
  await until(
    () => fixture.logCount("peer deactivated again") > 10,
    "several attempts of the streams",
  );
  assert.equal(counting.handshakes, 3, "one for each stream, and one for the messages");
});

for (const responsesMax of [Infinity, 7]) {
  test(`1,000 renewals arrive before the first response, at a server with ${responsesMax} responses for a connection`, async (t) => {
    const fixture = PeerFixture.for(t);
    const ttls = Array.from({ length: 1_000 }, (_, at) => at + 1);
    let arrived = 0;
    const allArrived = until(() => arrived >= ttls.length, "all renewals");
    const counts = new WeakMap<Socket, number>();
    const server = http.createServer((request, response) => {
      arrived++;
      counts.set(request.socket, (counts.get(request.socket) ?? 0) + 1);
      if (counts.get(request.socket)! > 1) {
        assert.equal(request.headers["x-padding"]?.length, 4_096);
      }
      if (counts.get(request.socket) === responsesMax) response.setHeader("Connection", "close");
      request.once("data", (body: Buffer) => {
        const { ID } = LeaseKeepAliveRequest.decode(body);
        response.write(
          LeaseKeepAliveResponse.encode({ header: undefined, ID, TTL: Number(ID) }).finish(),
        );
        void allArrived.then(() => response.end());
      });
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    fixture.onCleanup(() => server.close().closeAllConnections());
    const urls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
    const follower = await fixture.openPort({ timeouts: { dialMs: 60_000, consensusMs: 60_000 } });
    assert.deepEqual(
      await Promise.all(ttls.map((ttl) => follower.renewLease(urls, BigInt(ttl)))),
      ttls,
    );
  });
}

const STALE: Readonly<Record<string, (socket: Socket) => void>> = {
  closed: (socket) => socket.end(),
  reset: (socket) => socket.resetAndDestroy(),
  silent: () => undefined,
};

for (const [how, onLater] of Object.entries(STALE)) {
  test(`a call is repeated on a new connection if the kept one is ${how}`, async (t) => {
    const fixture = PeerFixture.for(t);
    let stale = 0;
    const url = await answeringOnce(fixture, (socket) => {
      stale++;
      onLater(socket);
    });
    const peers = await fixture.openPort();
    assert.deepEqual(await peers.fetchVersions([url]), VERSIONS);
    assert.deepEqual(await peers.fetchVersions([url]), VERSIONS);
    assert.equal(stale, 1);
  });
}

test("a follower learns why the leader rejects the user of a promotion", async (t) => {
  const fixture = PeerFixture.for(t);
  const leader = await fixture.startNode(1n);
  leader.member.promote = () =>
    Promise.reject(new (class extends CodedError<string> {})("AUTH_TOKEN_INVALID", "expired"));
  await assert.rejects((await fixture.openPort()).promote([leader.url], 2n), {
    code: "AUTH_TOKEN_INVALID",
  });
});

test("a renewal does not wait behind 150 that an etcd leader holds back", async (t) => {
  const fixture = PeerFixture.for(t);
  let requests = 0;
  const server = http.createServer((_, response) => {
    if (++requests === 1 || requests > 151) {
      response.end(LeaseKeepAliveResponse.encode({ header: undefined, ID: 7n, TTL: 60 }).finish());
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const urls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const follower = await fixture.openPort({
    timeouts: { dialMs: 60_000, connectionMs: 60_000, consensusMs: 60_000 },
  });
  assert.equal(await follower.renewLease(urls, 7n), 60);
  const held = Array.from({ length: 150 }, () => follower.renewLease(urls, 8n));
  await until(() => requests === 151);
  const renewed = await follower.renewLease(urls, 7n);
  server.close().closeAllConnections();
  await Promise.all(held);
  assert.equal(renewed, 60);
});
