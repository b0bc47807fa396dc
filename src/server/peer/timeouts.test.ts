import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import test from "node:test";
import { silentLog } from "../../base/platform/log.ts";
import { loadTls } from "../../net/tls/load-tls.ts";
import { TestAuthority } from "../../net/tls/test-support/authority.ts";
import { PeerFixture } from "./test-support/fixture.ts";
import { peerTimeouts } from "./timeouts.ts";

/** Connects to the member at once, but forwards nothing for some time. */
async function holdingRelay(fixture: PeerFixture, to: string, holdMs: number): Promise<string> {
  const sockets: Socket[] = [];
  const relay = createServer((from) => {
    const onward = connect(Number(new URL(to).port), "127.0.0.1");
    for (const socket of [from, onward]) sockets.push(socket.on("error", () => undefined));
    const timer = setTimeout(() => from.pipe(onward).pipe(from), holdMs);
    from.once("close", () => clearTimeout(timer));
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  fixture.onCleanup(() => {
    for (const socket of sockets) socket.destroy();
    relay.close();
  });
  return `https://127.0.0.1:${(relay.address() as AddressInfo).port}`;
}

test("members connect if a TLS handshake takes longer than the timeouts for dialing and reading", async (t) => {
  const authority = TestAuthority.for(t);
  const tls = loadTls(
    { ...authority.issue(), trustedAuthority: authority.trustedAuthority },
    silentLog,
  );
  const timeouts = { dialMs: 500, connectionMs: 750, handshakeMs: 30_000 };
  const options = { listenUrls: ["https://127.0.0.1:0"], tls, timeouts };
  const fixture = PeerFixture.for(t);
  const [a, b] = [await fixture.startNode(0xan, options), await fixture.startNode(0xbn, options)];
  const toB = await holdingRelay(fixture, b.url, 1_200);
  a.peers.add(b.id, [toB]);
  b.peers.add(a.id, [await holdingRelay(fixture, a.url, 1_200)]);
  const [versions] = await Promise.all([a.httpPeers.fetchVersions([toB]), fixture.connected(a, b)]);
  assert.equal(versions?.server, "3.5.30");
});

test("a handshake that gets no response ends", async (t) => {
  const fixture = PeerFixture.for(t);
  const relay = await holdingRelay(fixture, (await fixture.startNode(1n)).url, 600_000);
  const peers = await fixture.openPort({ timeouts: { handshakeMs: 50, requestMs: 600_000 } });
  assert.equal(await peers.fetchVersions([relay]), undefined);
});

test("a connection that was established while this member did not run is used", async (t) => {
  const fixture = PeerFixture.for(t);
  const { url } = await fixture.startNode(1n);
  const peers = await fixture.openPort({ timeouts: { dialMs: 50 } });
  await new Promise(setImmediate); // timers come next in the event loop, before input
  const versions = peers.fetchVersions([url]);
  process.nextTick(() =>
    process.nextTick(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100)),
  );
  assert.equal((await versions)?.server, "3.5.30");
});

test("the timeouts are etcd's, and grow with the election timeout", () => {
  const fixed = { handshakeMs: 10_000, connectionMs: 5_000 };
  assert.deepEqual(peerTimeouts(), {
    ...fixed,
    dialMs: 2_000,
    requestMs: 10_000,
    consensusMs: 7_000,
  });
  assert.deepEqual(peerTimeouts(5_000), {
    ...fixed,
    dialMs: 6_000,
    requestMs: 15_000,
    consensusMs: 15_000,
  });
});
