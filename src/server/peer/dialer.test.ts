import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { test } from "node:test";
import { silentLog } from "../../base/platform/index.js";
import { NodeClock } from "../../base/platform/node/clock.js";
import { loadClientTls } from "../../net/tls/index.js";
import { Dialer } from "./dialer.js";
import { peerTimeouts } from "./timeouts.js";

test("connections come from the local address that is set", async (t) => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  const tls = loadClientTls({}, silentLog);
  const dialer = new Dialer({
    clock: new NodeClock(),
    timeouts: peerTimeouts(),
    tls,
    hasCertificate: false,
    localAddress: "127.0.0.2",
  });
  t.after(() => dialer.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  dialer
    .request(url, { method: "GET", path: "/version" })
    .on("error", () => undefined)
    .end();
  const [socket] = (await once(server, "connection")) as [Socket];
  t.after(() => socket.destroy());
  assert.equal(socket.remoteAddress, "127.0.0.2");
});

test("a name that had an address is not unresolved while it is looked up again", async (t) => {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  const tls = loadClientTls({}, silentLog);
  const dialer = new Dialer({ clock: new NodeClock(), timeouts: peerTimeouts(), tls, hasCertificate: false });
  t.after(() => dialer.close());
  const url = `http://localhost:${(server.address() as AddressInfo).port}`;
  for (const isFirst of [true, false]) {
    const request = dialer.request(url, { method: "GET", path: "/version" }).end();
    assert.equal(dialer.isUnresolved(url), isFirst);
    await once(request, "error");
  }
});
