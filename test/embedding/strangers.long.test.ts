/**
 * What the ports for monitoring show to somebody without the certificate that the client port asks
 * for.
 */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { createRequire } from "node:module";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import test, { type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { until } from "../../src/base/test-support/until.ts";
import type * as source from "../../src/embedding/exports.ts";
import { TestAuthority } from "../../src/net/tls/test-support/authority.ts";
import { freePort } from "../support/ports.ts";

const { Walnut } = createRequire(import.meta.url)("walnut") as typeof source;

const freeUrl = async (scheme = "http"): Promise<string> =>
  `${scheme}://127.0.0.1:${await freePort()}`;
const page = async (url: string): Promise<string> => (await fetch(url)).text();

async function setUp(t: TestContext) {
  t.mock.method(process, "emitWarning", () => undefined); // of waits and plain ports
  const authority = TestAuthority.for(t);
  const { certificate, key } = authority.issue();
  const clientTls = {
    certFile: certificate.path,
    keyFile: key.path,
    trustedCaFile: authority.trustedAuthority.path,
  };
  const [metrics, secureMetrics, http] = [await freeUrl(), await freeUrl("https"), await freeUrl()];
  const options = {
    dataDir: join(authority.folder, "data"),
    unsafeNoFsync: true,
    member: { heartbeatMs: 20, electionMs: 200 },
    autopilot: true,
    clientTls,
    listenClientUrls: await freeUrl("https"),
    listenMetricsUrls: [metrics, secureMetrics],
    listenClientHttpUrls: http,
    http: { gateway: false },
  };
  const tls = {
    cert: readFileSync(certificate.path),
    key: readFileSync(key.path),
    ca: readFileSync(clientTls.trustedCaFile),
  };
  const withCertificate = async (path: string): Promise<string> =>
    text(
      await new Promise<IncomingMessage>((resolve, reject) =>
        get(secureMetrics + path, tls, resolve).on("error", reject),
      ),
    );
  return { folder: authority.folder, options, metrics, http, withCertificate };
}

test("the backup's URL, autopilot's reasons and the usage need a certificate", async (t) => {
  const { folder, options, metrics, http, withCertificate } = await setUp(t);
  const store = join(folder, "private-store");
  mkdirSync(store);
  await using _walnut = await Walnut.start({
    ...options,
    backup: { url: pathToFileURL(store).href, recipients: ["none"] },
  });
  assert.match(await withCertificate("/walnut/backup"), /private-store/);
  assert.match(await withCertificate("/walnut/autopilot"), /"reason":/);
  for (const base of [metrics, http]) {
    assert.match(await page(`${base}/walnut/backup`), /^\{"duty"/);
    for (const path of ["/walnut/backup", "/walnut/autopilot", "/metrics"]) {
      assert.doesNotMatch(await page(base + path), /private-store|"reason":/);
    }
  }
  for (const path of ["/walnut/usage", "/walnut/security"]) {
    assert.match(await page(http + path), /needs a client certificate/);
  }
});

test("the reason why a member waits needs a certificate", async (t) => {
  const { options, metrics, http, withCertificate } = await setUp(t);
  const cancel = new AbortController();
  const initialCluster = { a: await freeUrl(), absent: await freeUrl() };
  const ended = assert.rejects(
    Walnut.start({ ...options, name: "a", initialCluster, signal: cancel.signal }),
    /enough/,
  );
  try {
    await until(
      async () => (await withCertificate("/readyz").catch(String)).includes("from absent"),
      "it waits",
    );
    for (const base of [metrics, http]) {
      for (const path of ["/readyz", "/health", "/walnut/autopilot", "/walnut/backup"]) {
        assert.match(await page(base + path), /^(?!.*absent).*no-answer/s);
      }
    }
  } finally {
    cancel.abort(new Error("enough"));
    await ended;
  }
});
