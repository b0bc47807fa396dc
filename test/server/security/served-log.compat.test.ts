/**
 * A browser and a proxy show a certificate on behalf of somebody else, so neither gets the log. A
 * member knows them only by their headers, so the real programs call it here.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import test, { type TestContext } from "node:test";
import { chromium } from "playwright-core";
import { LogDefinition } from "../../../src/base/proto/generated/walnutpb/log.ts";
import { freePort } from "../../support/ports.ts";
import { Running } from "../../support/running.ts";
import { SecureSite } from "../../support/secure-site.ts";
import { run, skipWithout } from "../../support/tools.ts";

/** Starts a member that trusts all web pages, and the certificate `shop` without authentication. */
async function startSite(t: TestContext): Promise<SecureSite> {
  const site = new SecureSite(t);
  await site.init("", ["m1"]);
  await site.start("m1", ["--cluster-dir=prod", "--cors=*", "--gateway-cert-auth=false"]);
  await site.must("walnut certificate shop --cluster-dir prod --readwrite /shop/");
  await site.must("walnut auth disable --cluster-dir prod");
  return site;
}

test(
  "a web page that imitates gRPC with its user's certificate gets no log",
  { skip: skipWithout("chromium", "chromium") },
  async (t) => {
    const site = await startSite(t);
    const origin = site.urls[0]!;
    const executablePath = (await run("which", ["chromium"])).stdout.trim();
    const args = ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"];
    await using browser = await chromium.launch({ executablePath, args });
    const { cert, key } = site.tls("shop");
    const context = await browser.newContext({
      ignoreHTTPSErrors: true,
      clientCertificates: [{ origin, cert, key }],
    });
    const page = await context.newPage();
    await page.goto(`${origin}/version`);

    const post = (path: string): Promise<{ message: string | null; bytes: number }> =>
      page.evaluate(async (url) => {
        const headers = { "content-type": "application/grpc" };
        const response = await fetch(url, { method: "POST", headers, body: new Uint8Array(5) });
        const { length } = await response.bytes();
        return { message: response.headers.get("grpc-message"), bytes: length };
      }, origin + path);
    assert.ok((await post("/etcdserverpb.Maintenance/Status")).bytes > 0, "the page speaks gRPC");
    for (const path of ["/walnutpb.Log/List", "/walnutpb.Log/Read"]) {
      const message = "walnut: the log is not served to a web page";
      assert.deepEqual(await post(path), { message, bytes: 0 });
    }
  },
);

test(
  "a client of a proxy gets no log by the proxy's certificate",
  { skip: skipWithout("/usr/sbin/haproxy", "haproxy") },
  async (t) => {
    const site = await startSite(t);
    const address = `127.0.0.1:${await freePort()}`;
    await site.must("cat shop/cert.pem shop/key.pem > proxy.pem");
    const lines = [
      "listen walnut",
      "mode http",
      "option forwardfor",
      `bind ${address} proto h2`,
      `server m1 ${site.addresses[0]} ssl alpn h2 ca-file shop/ca.pem crt proxy.pem`,
    ];
    writeFileSync(site.path("haproxy.cfg"), `${lines.join("\n")}\n`);
    const proxy = new Running(["/usr/sbin/haproxy", "-f", "haproxy.cfg"], {}, site.folder);
    t.after(() => proxy.end());

    const anybody = site.client(undefined, [address]);
    await anybody.put("/shop/color", "green");
    await assert.rejects(
      anybody.client.call(LogDefinition, LogDefinition.methods.list, { awaitedIndex: 0 }),
      /the certificate of a proxy gives no access to the log/,
    );
  },
);
