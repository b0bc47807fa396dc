import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { TestAuthority } from "../../src/net/tls/test-support/authority.ts";
import { fetchMetrics } from "../../src/cli/etcdctl/check/metrics-page.ts";

test("metrics are read only from servers that other calls trust, too", async (t) => {
  const authority = TestAuthority.for(t);
  const files = authority.issueBelow({ whole: true });
  const [cert, key] = [files.certificate, files.key].map(({ path }) => readFileSync(path));
  let requests = 0;
  const server = createServer({ cert, key }, (request, response) => {
    requests++;
    response.end(`${request.url} of ${request.headers.host}`);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;

  // An intermediate CA: by default OpenSSL would require the root CA, too.
  const between = cert!.subarray(cert!.lastIndexOf("-----BEGIN"));
  const endpoint = `https://127.0.0.1:${port}`;
  assert.equal(await fetchMetrics(endpoint, { ca: between }), `/metrics of 127.0.0.1:${port}`);
  assert.equal(await fetchMetrics(endpoint, { anyServer: true }), `/metrics of 127.0.0.1:${port}`);
  const stranger = readFileSync(TestAuthority.for(t).trustedAuthority.path);
  await assert.rejects(
    fetchMetrics(endpoint, { ca: stranger }),
    /^Error: fetch error: Get "https:.*x509: /,
  );
  const elsewhere = fetchMetrics(endpoint, { ca: between, serverName: "etcd.example" });
  await assert.rejects(elsewhere, /x509: certificate is .*etcd\.example/);
  assert.equal(requests, 2);
});
