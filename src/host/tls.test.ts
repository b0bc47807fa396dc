import assert from "node:assert/strict";
import { test } from "node:test";
import { checkClientPorts } from "./client-ports.js";
import { checkPeerPort } from "./peer-port.js";
import type { PortTlsOptions } from "./tls.js";

const NO_PORTS = {
  listenClientHttpUrls: [],
  listenMetricsUrls: [],
  advertiseClientUrls: undefined,
  clientLimits: undefined,
  http: undefined,
  servesPeers: false,
};

for (const [prefix, check] of Object.entries({
  "--": (url: string, clientTls: PortTlsOptions) =>
    checkClientPorts({ ...NO_PORTS, listenClientUrls: [url], clientTls }),
  "--peer-": (url: string, peerTls: PortTlsOptions) => checkPeerPort({ listenPeerUrls: [url], peerTls }),
})) {
  test(`${prefix}client-cert-auth is rejected where it would admit strangers`, () => {
    const url = "https://127.0.0.1:1";
    const own = { certFile: "cert", keyFile: "key", clientCertAuth: true };
    const message = new RegExp(`${prefix}client-cert-auth .* ${prefix}trusted-ca-file`);
    for (const tls of [own, { auto: true, clientCertAuth: true, trustedCaFile: "ca" }])
      assert.throws(() => check(url, tls), { code: "OPTIONS_INVALID", message });
    check(url, { ...own, trustedCaFile: "ca" });
    check(url, { ...own, allowedHostnames: ["app.example.com"] });
    check(url, { ...own, clientCertAuth: false });
    check("http://127.0.0.1:1", own);
  });
}
