import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as createHttpsServer } from "node:https";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { until } from "../../../base/test-support/until.ts";
import { TestAuthority } from "../../../net/tls/test-support/authority.ts";
import { silentLog } from "../../../base/platform/log.ts";
import { NodeClock } from "../../../base/platform/node/clock.ts";
import { loadClientTls } from "../../../net/tls/load-tls.ts";
import { Dialer } from "./dialer.ts";
import { peerTimeouts } from "../timeouts.ts";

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
  const dialer = new Dialer({
    clock: new NodeClock(),
    timeouts: peerTimeouts(),
    tls,
    hasCertificate: false,
  });
  t.after(() => dialer.close());
  const url = `http://localhost:${(server.address() as AddressInfo).port}`;
  for (const isFirst of [true, false]) {
    const request = dialer.request(url, { method: "GET", path: "/version" }).end();
    assert.equal(dialer.isUnresolved(url), isFirst);
    await once(request, "error");
  }
});

test("a damaged TLS record closes the connection, and an invalid path only fails its attempt", async (t) => {
  const authority = TestAuthority.for(t);
  const { certificate, key } = authority.issue();
  const server = createTlsServer(
    { cert: readFileSync(certificate.path), key: readFileSync(key.path) },
    (socket) => socket.on("error", () => undefined).pipe(socket),
  );
  // It passes neither an alert nor the end of the connection on to the dialer.
  let inject!: (bytes: Buffer) => void;
  const relay = createServer((near) => {
    const far = connect((server.address() as AddressInfo).port, "127.0.0.1");
    near
      .on("error", () => undefined)
      .pipe(far)
      .pipe(near, { end: false });
    inject = (bytes) => {
      far.destroy();
      near.write(bytes);
    };
    t.after(() => near.destroy());
  });
  for (const each of [server, relay]) {
    await once(each.listen(0, "127.0.0.1"), "listening");
    t.after(() => each.close());
  }
  const tls = loadClientTls({ trustedAuthority: authority.trustedAuthority }, silentLog);
  const dialer = new Dialer({
    clock: new NodeClock(),
    timeouts: peerTimeouts(),
    tls,
    hasCertificate: true,
  });
  t.after(() => dialer.close());
  const { signal } = new AbortController();

  const socket = await dialer.connect(
    `https://127.0.0.1:${(relay.address() as AddressInfo).port}`,
    signal,
  );
  socket.write("echo");
  await once(socket, "data");
  inject(Buffer.concat([Buffer.from("1703030020", "hex"), Buffer.alloc(32)]));
  await until(() => socket.closed, "the end of the connection");
  assert.match(socket.errored!.message, /bad record mac/);

  await assert.rejects(dialer.connect(`unixs://${"a".repeat(120)}:2380`, signal), {
    code: /^(EINVAL|ENOENT)$/,
  });
});

test("requests over TLS on a unix socket get a response in whichever phase of the event loop they begin", async (t) => {
  const authority = TestAuthority.for(t);
  const { certificate, key } = authority.issue();
  const path = join(authority.folder, "s");
  const server = createHttpsServer(
    { cert: readFileSync(certificate.path), key: readFileSync(key.path) },
    (_, response) => response.end(),
  );
  await once(server.listen(path), "listening");
  t.after(() => server.close());
  const tls = {
    ...loadClientTls({}, silentLog),
    options: () => ({ rejectUnauthorized: false }),
    verify: () => undefined,
  };
  const dialer = new Dialer({
    clock: new NodeClock(),
    timeouts: peerTimeouts(),
    tls,
    hasCertificate: true,
  });
  t.after(() => dialer.close());
  // The second request begins after input, so immediates run before its socket has connected.
  for (let i = 0; i < 2; i++) {
    const request = dialer.request(`unixs://${path}`, { method: "GET", path: "/" }).end();
    const [response] = await once(request, "response");
    assert.equal(response.resume().statusCode, 200);
  }
});
