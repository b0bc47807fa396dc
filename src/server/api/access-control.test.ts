/**
 * Access control of HTTP requests. Origins and hosts are compared with real etcd in
 * `test/server/api/gateway.core.test.ts`.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { HttpHead } from "../../net/http/messages.ts";
import {
  ACCESS_CONTROL_DEFAULTS,
  type AccessControl,
  createGate,
  createMetricsGate,
} from "./access-control.ts";

function head(
  parts: Partial<Omit<HttpHead, "header">> & {
    readonly headers?: Readonly<Record<string, string>>;
  },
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
  const text =
    "CommonName of client sending a request against gateway will be ignored and not used as expected\n";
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
    const status = (
      method: string,
      path: string,
      headers: Record<string, string>,
    ): number | undefined => gate(head({ method, path, headers, security })).answer?.status;
    const browser = {
      "user-agent": "Mozilla/5.0 (X11; Linux x86_64; rv:60.0) Gecko/20100101 Firefox/60.0",
    };
    assert.equal(status("POST", "/v3/kv/put", {}), undefined);
    assert.equal(
      status("POST", "/v3/kv/put", { "sec-fetch-mode": "cors" }),
      undefined,
      "Node's fetch",
    );
    assert.equal(
      status("GET", "/health", { ...browser, "sec-fetch-site": "none" }),
      undefined,
      "a typed address",
    );
    assert.equal(status("POST", "/v3/kv/put", { origin: "null" }), 403);
    assert.equal(status("OPTIONS", "/etcdserverpb.KV/Put", { origin: "https://a.example" }), 403);
    assert.equal(status("POST", "/v3/auth/disable", browser), 403, "a form in an old browser");
    assert.equal(
      status("GET", "/walnut/security", { "sec-fetch-site": "same-origin" }),
      403,
      "DNS rebinding",
    );
  }
});

test("the host whitelist does not apply over TLS", () => {
  const gate = createGate({ cors: ["*"], hostWhitelist: ["a.example"] }, () => false);
  const headers = { host: "b.example:2379" };
  assert.equal(gate(head({ headers })).answer, undefined);
  assert.equal(gate(head({ headers, security: undefined })).answer?.status, 421);
});

const CHROME = {
  "user-agent":
    "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36",
};
/** `test/server/transport/web-clients.compat.test.ts` runs the real Node and Chromium. */
const NODE_FETCH = { "user-agent": "node", "accept-language": "*" };
const WEBSOCKET = { upgrade: "websocket" };
const REBOUND = { host: "site.example:2379" };

/** A request without TLS, by default to 127.0.0.1. */
const plain = (method: string, path: string, headers: Record<string, string>): HttpHead =>
  head({ method, path, security: undefined, headers: { host: "127.0.0.1:2379", ...headers } });

const gateWith = (rules: Partial<AccessControl> = {}) =>
  createGate({ ...ACCESS_CONTROL_DEFAULTS, ...rules }, () => false);

const OF_PAGES = {
  "a post": plain("POST", "/v3/kv/put", { ...CHROME, origin: "https://site.example" }),
  "a preflight": plain("OPTIONS", "/v3/kv/put", { ...CHROME, origin: "https://site.example" }),
  "a websocket": plain("GET", "/v3/watch", {
    ...CHROME,
    ...WEBSOCKET,
    origin: "https://site.example",
  }),
  "a sandboxed frame": plain("POST", "/v3/kv/put", { ...CHROME, origin: "null" }),
  "another port of this machine": plain("POST", "/v3/kv/put", {
    ...CHROME,
    origin: "http://127.0.0.1:8080",
  }),
  "a post of a renamed browser": plain("POST", "/v3/kv/put", {
    "sec-fetch-site": "cross-site",
    origin: "https://site.example",
  }),
  "a websocket of a renamed browser": plain("GET", "/v3/watch", {
    ...WEBSOCKET,
    "accept-language": "en",
    origin: "https://site.example",
  }),
  "a rebound post with forged headers": plain("POST", "/v3/kv/range", {
    ...REBOUND,
    origin: "http://site.example:2379",
  }),
  "the same with a hidden origin": plain("POST", "/v3/kv/put", { ...REBOUND, origin: "null" }),
  "a rebound websocket": plain("GET", "/v3/watch", {
    ...CHROME,
    ...WEBSOCKET,
    ...REBOUND,
    origin: "http://site.example:2379",
  }),
  "a rebound GET": plain("GET", "/metrics", { ...CHROME, ...REBOUND }),
  "a rebound GET in Firefox with the headers of Node": plain("GET", "/metrics", {
    ...NODE_FETCH,
    ...REBOUND,
  }),
};

test("by default, and with --cors for another origin, every request of a web page is rejected; * allows them", () => {
  const gates = [
    gateWith(),
    gateWith({ cors: ["https://admin.example:443"] }),
    createMetricsGate(ACCESS_CONTROL_DEFAULTS),
  ];
  for (const [what, request] of Object.entries(OF_PAGES)) {
    for (const gate of gates) {
      assert.deepEqual([gate(request).answer?.status, gate(request).headers], [403, {}], what);
    }
    assert.notEqual(gateWith({ cors: ["*"] })(request).answer?.status, 403, what);
  }
});

test("the flag that a refusal names, and that is logged, lets that page in", () => {
  for (const origin of [
    "https://site.example",
    "http://site.example",
    "http://[::1]:8080",
    "null",
  ]) {
    const request = plain("POST", "/v3/kv/put", { ...CHROME, origin });
    const logged: unknown[] = [];
    const log = {
      warn: (_: string, fields?: Record<string, unknown>) => void logged.push(fields?.["error"]),
    };
    const body = createGate(ACCESS_CONTROL_DEFAULTS, () => false, log)(request).answer
      ?.body as string;
    assert.deepEqual(logged, [body.trim()]);
    const { answer, headers } = gateWith({
      cors: [/--cors='?(\*|http.*:\d+)'?\n/.exec(body)![1]!],
    })(request);
    assert.equal(answer, undefined);
    assert.equal(headers["access-control-allow-origin"], origin === "null" ? "*" : origin);
  }
  const listed = gateWith({ hostWhitelist: ["*", "site.example"] });
  assert.equal(listed(OF_PAGES["a rebound GET"]).answer, undefined);
});

test("programs that are no browser are served under any host name, and so is an address that a person has typed", () => {
  const named = { host: "etcd.example:2379" };
  const requests = {
    curl: plain("POST", "/v3/kv/put", named),
    "curl with an origin": plain("POST", "/v3/kv/put", { ...named, origin: "http://example.com" }),
    "Node's fetch": {
      ...plain("GET", "/metrics", { ...named, ...NODE_FETCH }),
      hasLowerCaseHost: true,
    },
    "a websocket library with the server's origin": plain("GET", "/v3/watch", {
      ...named,
      ...WEBSOCKET,
      origin: "http://etcd.example:2379",
    }),
    "a websocket library with any origin": plain("GET", "/v3/watch", {
      ...named,
      ...WEBSOCKET,
      origin: "http://localhost/",
    }),
    "a program that calls itself a browser": plain("POST", "/v3/kv/put", { ...named, ...CHROME }),
    "a monitor that does so": plain("GET", "/health", { ...named, ...CHROME }),
    "a typed address": plain("GET", "/metrics", CHROME),
    "a typed IPv6 address": plain("GET", "/metrics", { ...CHROME, host: "[::1]" }),
    localhost: plain("GET", "/metrics", { ...CHROME, host: "localhost:2379" }),
    "a typed name with TLS": head({
      method: "GET",
      path: "/metrics",
      headers: { ...named, ...CHROME },
    }),
  };
  for (const [what, request] of Object.entries(requests)) {
    assert.deepEqual(gateWith()(request), { headers: {} }, what);
  }
});
