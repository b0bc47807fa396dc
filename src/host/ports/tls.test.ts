import assert from "node:assert/strict";
import { test } from "node:test";
import { checkClientPorts } from "./client-port-checks.ts";
import type { ClientPortsOptions } from "./client-port-plan.ts";
import { checkPeerPort } from "./peer-port.ts";
import type { PortTlsOptions } from "./tls.ts";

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
  "--peer-": (url: string, peerTls: PortTlsOptions) =>
    checkPeerPort({ listenPeerUrls: [url], peerTls }),
})) {
  test(`${prefix}client-cert-auth is rejected where it would admit strangers`, () => {
    const url = "https://127.0.0.1:1";
    const own = { certFile: "cert", keyFile: "key", clientCertAuth: true };
    const message = new RegExp(`${prefix}client-cert-auth .* ${prefix}trusted-ca-file`);
    for (const tls of [own, { auto: true, clientCertAuth: true, trustedCaFile: "ca" }]) {
      assert.throws(() => check(url, tls), { code: "OPTIONS_INVALID", message });
    }
    check(url, { ...own, trustedCaFile: "ca" });
    check(url, { ...own, allowedHostnames: ["app.example.com"] });
    check(url, { ...own, clientCertAuth: false });
  });

  test(`each option that limits who may connect is rejected where it has no effect: ${prefix}`, () => {
    const own = { certFile: "cert", keyFile: "key" };
    const limits = [
      { clientCertAuth: true },
      { allowedCommonNames: ["a"] },
      { allowedHostnames: ["a"] },
      { crlFile: "list" },
    ];
    for (const limit of limits) {
      const checked = { ...own, ...limit, trustedCaFile: "ca" };
      check("https://127.0.0.1:1", checked);
      assert.throws(
        () => check("http://127.0.0.1:1", checked),
        /has no effect on http:..127.0.0.1:1/,
      );
      assert.throws(() => check("https://127.0.0.1:1", { ...own, ...limit }), /name your own CA/);
    }
    assert.throws(
      () => check("https://127.0.0.1:1", { auto: true, trustedCaFile: "ca" }),
      /checks no certificate/,
    );
  });
}

test("beside an https URL, --client-cert-auth allows http only on loopback or on the same port", () => {
  const clientTls = { certFile: "cert", keyFile: "key", trustedCaFile: "ca", clientCertAuth: true };
  const secure = "https://10.0.0.1:1";
  const check = (ports: Partial<ClientPortsOptions>): void =>
    checkClientPorts({ ...NO_PORTS, listenClientUrls: [secure], clientTls, ...ports });
  for (const url of ["http://127.0.0.1:1", "unix://socket", "http://10.0.0.1:1"]) {
    check({ listenClientUrls: [secure, url] });
  }
  check({ listenMetricsUrls: ["http://0.0.0.0:2"] });
  const open = /has no effect on http:..0.0.0.0:2/;
  assert.throws(() => check({ listenClientUrls: [secure, "http://0.0.0.0:2"] }), open);
  assert.throws(() => check({ listenClientHttpUrls: ["http://0.0.0.0:2"] }), open);
  assert.throws(
    () => check({ listenClientUrls: ["http://0.0.0.0:2"], listenMetricsUrls: [secure] }),
    open,
  );
});

test("without https, a CA file is accepted only where it has another use", () => {
  const tls = { certFile: "cert", keyFile: "key", trustedCaFile: "ca" };
  const ports = { ...NO_PORTS, listenClientUrls: ["http://127.0.0.1:1"], clientTls: tls };
  assert.throws(() => checkClientPorts(ports), /--trusted-ca-file has no effect/);
  checkClientPorts({ ...ports, listenMetricsUrls: ["https://127.0.0.1:2"] });
  checkPeerPort({ listenPeerUrls: ["http://127.0.0.1:1"], peerTls: tls });
});
