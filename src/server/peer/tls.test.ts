/** TLS between members: which certificates are accepted, and how they are reloaded. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import test from "node:test";
import * as tls from "node:tls";
import { silentLog } from "../../base/platform/log.ts";
import { SimClock } from "../../../sim/clock.ts";
import { SimDisk } from "../../../sim/disk.ts";
import { autoTls } from "../../net/tls/auto-tls.ts";
import { loadTls } from "../../net/tls/load-tls.ts";
import type { TlsSettings } from "../../net/tls/settings.ts";
import { TestAuthority } from "../../net/tls/test-support/authority.ts";
import { PeerFixture } from "./test-support/fixture.ts";

const SECURE = ["https://127.0.0.1:0"];
const refusal = (detail: RegExp) => (error: unknown) =>
  (error as { code?: string }).code === "PEER_TLS_INVALID" && detail.test((error as Error).message);

/** Whether a client with these settings gets an answer from a server with those. */
async function answers(server: TlsSettings, client: TlsSettings): Promise<boolean> {
  const fixture = new PeerFixture();
  try {
    const listening = await fixture.startNode(1n, {
      listenUrls: SECURE,
      tls: loadTls(server, silentLog),
    });
    const dialing = await fixture.openPort({ listenUrls: [], tls: loadTls(client, silentLog) });
    return (await dialing.fetchVersions([listening.url])) !== undefined;
  } finally {
    await fixture.clear();
  }
}

test("members with certificates of the same authority connect and send a snapshot", async (t) => {
  const authority = TestAuthority.for(t);
  const { trustedAuthority } = authority;
  const settings = { ...authority.issue(), trustedAuthority, clientCertificateRequired: true };
  const options = { listenUrls: SECURE, tls: loadTls(settings, silentLog) };
  const fixture = PeerFixture.for(t);
  const [a, b] = await fixture.startPair(options);
  await fixture.connected(a, b);
  async function* database(): AsyncGenerator<Uint8Array> {
    for (let count = 0; count < 64; count++) yield new Uint8Array(65_536).fill(count);
  }
  a.peers.sendSnapshot(fixture.snapshotMessage(a, b, 5), {
    totalBytes: 64 * 65_536,
    chunks: database(),
  });
  await a.member.until(() => a.member.snapshotsSent.length > 0, "the end of the snapshot");
  assert.deepEqual(a.member.snapshotsSent, [{ id: b.id, delivered: true }]);
  assert.equal(b.member.snapshots[0]?.bytes, 64 * 65_536);
});

test("a client needs a certificate of the trusted authority", async (t) => {
  const authority = TestAuthority.for(t);
  const otherAuthority = TestAuthority.for(t);
  const { trustedAuthority } = authority;
  const server = { ...authority.issue(), trustedAuthority };
  assert.ok(await answers(server, { ...authority.issue(), trustedAuthority }));
  assert.ok(!(await answers(server, { ...otherAuthority.issue(), trustedAuthority })));
});

test("a server needs a certificate of the trusted authority that is valid for its host", async (t) => {
  const authority = TestAuthority.for(t);
  const otherAuthority = TestAuthority.for(t);
  const { trustedAuthority } = authority;
  const client = { ...authority.issue(), trustedAuthority };
  const open = { ...otherAuthority.issue() }; // requests no client certificate
  assert.ok(!(await answers(open, client)));
  assert.ok(!(await answers(authority.issue({ hosts: ["10.0.0.1"] }), client)));
  assert.ok(!(await answers(authority.issue({ hosts: [], commonName: "127.0.0.1" }), client)));
  assert.ok(await answers(authority.issue(), client));
});

test("certificates with another common name or hostname than allowed are rejected by both sides", async (t) => {
  const authority = TestAuthority.for(t);
  const { trustedAuthority } = authority;
  const good = authority.issue({ commonName: "member", hosts: ["127.0.0.1", "localhost"] });
  const bad = authority.issue({ commonName: "guest" });
  const byName = { trustedAuthority, allowedNames: ["member", "other"] };
  const byHost = { trustedAuthority, allowedHostnames: ["localhost"] };
  for (const rule of [byName, byHost]) {
    assert.ok(await answers({ ...good, ...rule }, { ...good, trustedAuthority }));
    assert.ok(!(await answers({ ...good, ...rule }, { ...bad, trustedAuthority })));
    assert.ok(!(await answers({ ...bad, trustedAuthority }, { ...good, ...rule })));
  }
});

test("a client certificate for other addresses is rejected, unless any address is allowed", async (t) => {
  const authority = TestAuthority.for(t);
  const { trustedAuthority } = authority;
  const server = { ...authority.issue(), trustedAuthority };
  const client = (hosts: readonly string[]): TlsSettings => {
    const { certificate, key } = authority.issue({ hosts });
    return {
      ...authority.issue(),
      trustedAuthority,
      clientCertificate: certificate,
      clientKey: key,
    };
  };
  assert.ok(!(await answers(server, client(["10.0.0.1"]))));
  assert.ok(await answers({ ...server, anyClientAddress: true }, client(["10.0.0.1"])));
  assert.ok(await answers(server, client(["10.0.0.1", "127.0.0.1"])));
  assert.ok(await answers(server, client(["localhost"])));
  assert.ok(!(await answers(server, client(["walnut.invalid"]))));
  assert.ok(await answers(server, client([])));
});

/** Returns everything that a client with this certificate receives until the connection is closed. */
async function receivedBy(
  to: { readonly port: number } | { readonly path: string },
  { certificate, key }: { readonly certificate: { path: string }; readonly key: { path: string } },
  words: string,
): Promise<string> {
  const shown = { cert: readFileSync(certificate.path), key: readFileSync(key.path) };
  const socket = tls.connect({ ...to, ...shown, rejectUnauthorized: false });
  let text = "";
  socket.on("data", (bytes: Buffer) => {
    text += bytes.toString();
  });
  socket.on("error", () => undefined); // a reset if it is rejected
  socket.write(words);
  await new Promise((resolve) => socket.once("close", resolve));
  return text;
}

test("no request is served before the hosts of the client's certificate were checked", async (t) => {
  const authority = TestAuthority.for(t);
  const settings = { ...authority.issue(), trustedAuthority: authority.trustedAuthority };
  const fixture = PeerFixture.for(t);
  const { url } = await fixture.startNode(1n, {
    listenUrls: SECURE,
    tls: loadTls(settings, silentLog),
  });
  const port = Number(new URL(url).port);
  const [otherAuthority, friend] = [
    authority.issue({ hosts: ["walnut.invalid"] }),
    authority.issue({ hosts: ["localhost"] }),
  ];
  const long = `GET /version HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 200000\r\n\r\n${"x".repeat(200_000)}`;
  assert.match(await receivedBy({ port }, friend, long), /^HTTP\/1\.1 200 /);
  const expecting =
    "POST /raft HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\n";
  assert.equal(await receivedBy({ port }, otherAuthority, expecting), "");
  assert.equal(await receivedBy({ port }, otherAuthority, "no HTTP\r\n\r\n"), "");
});

test("over a unix socket, a client certificate that contains an address is rejected", async (t) => {
  const authority = TestAuthority.for(t);
  const settings = { ...authority.issue(), trustedAuthority: authority.trustedAuthority };
  const path = join(authority.folder, "peer.sock");
  const fixture = PeerFixture.for(t);
  await fixture.startNode(1n, {
    listenUrls: [`unixs://${path}`],
    tls: loadTls(settings, silentLog),
  });
  const words = "GET /version HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
  assert.equal(await receivedBy({ path }, authority.issue({ hosts: ["127.0.0.1"] }), words), "");
  assert.match(
    await receivedBy({ path }, authority.issue({ hosts: [] }), words),
    /^HTTP\/1\.1 200 /,
  );
});

/** Requests a renegotiation on an open TLS 1.2 connection. Returns the error code. */
async function renegotiation(
  asking: "client" | "server",
  listening: tls.TlsOptions,
  dialing: tls.ConnectionOptions,
): Promise<string | undefined> {
  const listener = tls.createServer({ ...listening, maxVersion: "TLSv1.2" }).listen(0, "127.0.0.1");
  await once(listener, "listening");
  const accepted = once(listener, "secureConnection") as Promise<[tls.TLSSocket]>;
  const { port } = listener.address() as AddressInfo;
  const dialed = tls.connect({ ...dialing, port, host: "127.0.0.1" });
  await once(dialed, "secureConnect");
  const [socket] = await accepted;
  const [one, other] = asking === "client" ? [dialed, socket] : [socket, dialed];
  other.on("error", () => undefined);
  for (const each of [one, other]) each.resume();
  const answer = await new Promise<string | undefined>((resolve) => {
    one.once("error", ({ code }: NodeJS.ErrnoException) => resolve(code));
    one.renegotiate({ rejectUnauthorized: false }, () => resolve(undefined));
  });
  for (const each of [one, other]) each.destroy();
  listener.close();
  return answer;
}

test("certificates cannot be changed on an open connection", async (t) => {
  const authority = TestAuthority.for(t);
  const { certificate, key } = authority.issue();
  const { server, client } = loadTls(
    { certificate, key, trustedAuthority: authority.trustedAuthority },
    silentLog,
  );
  const shown = {
    cert: readFileSync(certificate.path),
    key: readFileSync(key.path),
    rejectUnauthorized: false,
  };
  assert.equal(await renegotiation("client", server.options(), shown), "ERR_SSL_NO_RENEGOTIATION");
  assert.equal(await renegotiation("server", shown, client.options()), "ERR_SSL_NO_RENEGOTIATION");
});

test("revoked certificates are rejected, and the revocation list is reloaded", async (t) => {
  const authority = TestAuthority.for(t);
  const { trustedAuthority } = authority;
  const path = join(authority.folder, "crl.pem");
  const [one, two] = [authority.issue(), authority.issue()];
  const server = { ...authority.issue(), trustedAuthority, revocationList: { path } };
  const asked = async (): Promise<boolean[]> => [
    await answers(server, { ...one, trustedAuthority }),
    await answers(server, { ...two, trustedAuthority }),
  ];
  assert.deepEqual(await asked(), [false, false], "all are rejected without a list");
  authority.revoke(path, [one]);
  assert.deepEqual(await asked(), [false, true]);
  authority.revoke(path, [two]);
  assert.deepEqual(await asked(), [true, false]);
});

test("new connections use renewed files, but not invalid ones", async (t) => {
  const authority = TestAuthority.for(t);
  const files = authority.issue();
  const fixture = PeerFixture.for(t);
  const { url } = await fixture.startNode(1n, {
    listenUrls: SECURE,
    tls: loadTls(files, silentLog),
  });
  const before = await serialShownBy(url);
  assert.equal(await serialShownBy(url), before);
  authority.reissue(files);
  const after = await serialShownBy(url);
  assert.notEqual(after, before);
  writeFileSync(files.certificate.path, "no certificate");
  assert.equal(await serialShownBy(url), after);
});

function serialShownBy(url: string): Promise<string> {
  const { hostname, port } = new URL(url);
  return new Promise((resolve, reject) => {
    const socket = tls.connect(
      { host: hostname, port: Number(port), rejectUnauthorized: false },
      () => {
        resolve(socket.getPeerCertificate().serialNumber);
        socket.destroy();
      },
    );
    socket.on("error", reject);
  });
}

test("members with self-signed certificates connect, and reuse the certificates after a restart", async () => {
  const clock = new SimClock(Date.now() - 1000);
  const disk = new SimDisk();
  await disk.makeFolder("/data");
  const made = await autoTls(
    { dataDir: "/data", port: "peer", hosts: ["127.0.0.1"] },
    { disk, clock },
  );
  const again = await autoTls(
    { dataDir: "/data", port: "peer", hosts: ["127.0.0.1"] },
    { disk, clock },
  );
  assert.deepEqual(again, made);
  const pem = (name: string): { pem: string } => ({
    pem: new TextDecoder().decode(disk.readAll(`/data/fixtures/peer/${name}.pem`)),
  });
  const settings = { certificate: pem("cert"), key: pem("key"), unverified: true };
  const certificate = new X509Certificate(settings.certificate.pem);
  assert.equal(certificate.subject, "O=etcd");
  assert.equal(certificate.subjectAltName, "IP Address:127.0.0.1");
  assert.ok(certificate.verify(certificate.publicKey));
  assert.ok(await answers(settings, settings));
});

test("https without certificates is rejected", async (t) => {
  const fixture = PeerFixture.for(t);
  await assert.rejects(fixture.openPort({ listenUrls: SECURE }), refusal(/--peer-cert-file/));
});
