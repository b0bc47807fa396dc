/**
 * Members with rejected certificates: they get no request, are dialed at most once a second, and
 * log the reason.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import test from "node:test";
import tls from "node:tls";
import { until } from "../../../base/test-support/until.ts";
import { SimClock } from "../../../../sim/clock.ts";
import { type Log, silentLog } from "../../../base/platform/log.ts";
import { loadClientTls, loadTls } from "../../../net/tls/load-tls.ts";
import { TestAuthority } from "../../../net/tls/test-support/authority.ts";
import { Dialer } from "./dialer.ts";
import { HttpPeers } from "../http-peers.ts";
import { FAILURES_BEFORE_PAUSE } from "./certificate-failures.ts";
import { peerTimeouts } from "../timeouts.ts";
import { PeerFixture } from "../test-support/fixture.ts";

/** The error of a request. */
async function failureOf(dialer: Dialer, url: string): Promise<string> {
  try {
    const request = dialer.request(url, { method: "GET", path: "/version" });
    request.end();
    const [error] = (await once(request, "error")) as [Error];
    return error.message;
  } catch (error) {
    return (error as Error).message;
  }
}

test("a host with a rejected certificate gets no request, and after several attempts is dialed once a second", async (t) => {
  const authority = TestAuthority.for(t);
  const { certificate, key } = authority.issue({ hosts: ["10.0.0.1"] });
  const received = { connections: 0, bytes: 0 };
  const server = tls.createServer({
    cert: readFileSync(certificate.path),
    key: readFileSync(key.path),
  });
  server.on("connection", () => received.connections++);
  server.on("secureConnection", (socket) => {
    socket.on("data", (bytes: Buffer) => {
      received.bytes += bytes.length;
    });
    socket.on("error", () => undefined);
  });
  server.on("tlsClientError", () => undefined);
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  const clock = new SimClock(0);
  const { trustedAuthority } = authority;
  const dialing = loadClientTls({ trustedAuthority }, silentLog);
  const dialer = new Dialer({
    clock,
    timeouts: peerTimeouts(),
    tls: dialing,
    hasCertificate: false,
  });
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const why =
    /_REFUSED: tls: failed to verify certificate: x509: certificate is valid for 10\.0\.0\.1, not 127\.0\.0\.1$/;
  for (let count = 0; count < 2 * FAILURES_BEFORE_PAUSE; count++) {
    assert.match(await failureOf(dialer, url), why);
  }
  assert.equal(received.connections, FAILURES_BEFORE_PAUSE);
  clock.advance(1_000);
  assert.match(await failureOf(dialer, url), why);
  await dialer.close();
  assert.deepEqual(received, { connections: FAILURES_BEFORE_PAUSE + 1, bytes: 0 });
});

test("a member whose certificate is rejected by others logs the reason", async (t) => {
  const authority = TestAuthority.for(t);
  const fixture = PeerFixture.for(t);
  const logged: unknown[] = [];
  const log: Log = {
    ...silentLog,
    warn: (_message, fields) => logged.push(fields?.["error"]),
    with: () => log,
  };
  const settings = authority.issue({ hosts: ["10.0.0.1"] });
  const refused = await HttpPeers.open(
    { listenUrls: ["https://127.0.0.1:0"], tls: loadTls(settings, log) },
    { clock: fixture.clock, log },
  );
  fixture.onCleanup(() => refused.close());
  const other = await fixture.openPort({ tls: { client: loadClientTls(authority, silentLog) } });
  for (let count = 0; count < FAILURES_BEFORE_PAUSE; count++) {
    assert.equal(await other.fetchVersions(refused.listenUrls), undefined);
  }
  await until(() => logged.length > 0, "a line in the log");
  assert.match(String(logged[0]), /bad certificate/);
});
