/** Access control of HTTP requests. Origins and hosts are compared with real etcd in `test/compat/gateway.test.ts`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { HttpHead } from "../../net/grpc/index.js";
import { ACCESS_CONTROL_DEFAULTS, createGate } from "./access-control.js";

function head(
  parts: Partial<Omit<HttpHead, "header">> & { readonly headers?: Readonly<Record<string, string>> },
): HttpHead {
  const { headers = {}, ...rest } = parts;
  return {
    method: "POST",
    path: "/v3/kv/range",
    query: new URLSearchParams(),
    peer: "127.0.0.1:1",
    security: { commonName: "alice" },
    header: (name) => headers[name],
    ...rest,
  };
}

test("the gateway rejects certificates with a common name while users are identified by it; other paths accept them", () => {
  let usesCommonNames = true;
  const gate = createGate(ACCESS_CONTROL_DEFAULTS, () => usesCommonNames);
  const text = "CommonName of client sending a request against gateway will be ignored and not used as expected\n";
  for (const path of ["/v3/kv/range", "/v3/", "/v3beta/watch"]) {
    const { answer } = gate(head({ path }));
    assert.equal(answer?.status, 400);
    assert.equal(answer.body, text);
  }
  assert.equal(gate(head({ path: "/version" })).answer, undefined);
  assert.equal(gate(head({ security: { commonName: undefined } })).answer, undefined);
  assert.equal(gate(head({ security: { commonName: "" } })).answer, undefined);
  usesCommonNames = false;
  assert.equal(gate(head({})).answer, undefined);
});

test("with --gateway-cert-auth, programs may use a certificate on all paths, and web pages on none", () => {
  const security = { commonName: "alice", gatewayCertAuth: true };
  for (const isAuthEnabled of [true, false]) {
    const gate = createGate(ACCESS_CONTROL_DEFAULTS, () => isAuthEnabled);
    const status = (method: string, path: string, headers: Record<string, string>): number | undefined =>
      gate(head({ method, path, headers, security })).answer?.status;
    const browser = { "user-agent": "Mozilla/5.0 (X11; Linux x86_64; rv:60.0) Gecko/20100101 Firefox/60.0" };
    assert.equal(status("POST", "/v3/kv/put", {}), undefined);
    assert.equal(status("POST", "/v3/kv/put", { "sec-fetch-mode": "cors" }), undefined, "Node's fetch");
    assert.equal(status("GET", "/health", { ...browser, "sec-fetch-site": "none" }), undefined, "a typed address");
    assert.equal(status("POST", "/v3/kv/put", { origin: "null" }), 403);
    assert.equal(status("OPTIONS", "/etcdserverpb.KV/Put", { origin: "https://a.example" }), 403);
    assert.equal(status("POST", "/v3/auth/disable", browser), 403, "a form in an old browser");
    assert.equal(status("GET", "/walnut/security", { "sec-fetch-site": "same-origin" }), 403, "DNS rebinding");
  }
});

test("the host whitelist does not apply over TLS", () => {
  const gate = createGate({ cors: ["*"], hostWhitelist: ["a.example"] }, () => false);
  const headers = { host: "b.example:2379" };
  assert.equal(gate(head({ headers })).answer, undefined);
  assert.equal(gate(head({ headers, security: undefined })).answer?.status, 421);
});
