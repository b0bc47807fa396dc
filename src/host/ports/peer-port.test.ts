import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLog } from "../../base/platform/log.ts";
import { checksPeerCertificates, checkPeerPort, chooseLocalAddress } from "./peer-port.ts";
import type { PeerTls } from "./tls.ts";

const check = (url: string, peerTls?: PeerTls) => (): void =>
  checkPeerPort({ listenPeerUrls: [url], peerTls });
const pair: PeerTls = { certFile: "/c", keyFile: "/k" };

test("a peer port uses http, or https with a certificate and its key", () => {
  for (const fits of [
    check("http://127.0.0.1:1"),
    check("http://127.0.0.1:1", pair),
    check("https://127.0.0.1:1", pair),
    check("https://127.0.0.1:1", { auto: true }),
    check("https://127.0.0.1:1", {
      ...pair,
      clientCertFile: "/cc",
      clientKeyFile: "/ck",
      trustedCaFile: "/ca",
      allowedHostnames: ["a"],
    }),
  ]) {
    assert.doesNotThrow(fits);
  }
});

test("certificates without their keys and conflicting rules are rejected; the error names the flags", () => {
  const rejected: [run: () => void, sentence: RegExp][] = [
    [check("ftp://x:1"), /OPTIONS_INVALID: --listen-peer-urls: "ftp:\/\/x:1" is not supported/],
    [
      check("https://127.0.0.1:1"),
      /--listen-peer-urls: .* needs --peer-cert-file and --peer-key-file/,
    ],
    [
      check("http://127.0.0.1:1", { certFile: "/c" }),
      /--peer-cert-file and --peer-key-file must be set together/,
    ],
    [
      check("http://127.0.0.1:1", { keyFile: "/k" }),
      /--peer-cert-file and --peer-key-file must be set together/,
    ],
    [
      check("http://127.0.0.1:1", { ...pair, clientKeyFile: "/k" }),
      /--peer-client-key-file must be set together/,
    ],
    [
      check("https://127.0.0.1:1", {
        ...pair,
        trustedCaFile: "/ca",
        allowedCommonNames: ["a"],
        allowedHostnames: ["b"],
      }),
      /exclude each other/,
    ],
  ];
  for (const [run, sentence] of rejected) assert.throws(run, sentence);
});

test("the source address is the first advertised IP address that other hosts can reach", () => {
  const chosen = (...hosts: string[]): string | undefined =>
    chooseLocalAddress(
      hosts.map((host) => `http://${host}:2380`),
      silentLog,
    );
  const unusable = ["etcd-1", "127.0.0.2", "0.0.0.0", "[::1]", "[::]"];
  assert.equal(chosen(...unusable), undefined);
  assert.equal(chosen(...unusable, "192.0.2.1", "192.0.2.2"), "192.0.2.1");
  assert.equal(chosen("[2001:db8::1]"), "2001:db8::1");
});

test("peer certificates count as checked only if every listener demands one that not anybody can get", () => {
  const own = { certFile: "cert", keyFile: "key" };
  const trusting = { ...own, trustedCaFile: "ca" };
  const checks = (peerTls: PeerTls, ...listenPeerUrls: string[]): boolean =>
    checksPeerCertificates({ listenPeerUrls, peerTls });
  assert.equal(checks(trusting, "https://a:1", "unixs://b:1"), true);
  assert.equal(
    checks({ ...own, clientCertAuth: true, allowedHostnames: ["a"] }, "https://a:1"),
    true,
  );
  assert.equal(checks(trusting), false);
  assert.equal(checks(trusting, "https://a:1", "http://a:2"), false);
  assert.equal(checks({ ...own, clientCertAuth: true }, "https://a:1"), false);
  assert.equal(checks({ ...own, allowedHostnames: ["a"] }, "https://a:1"), false);
  assert.equal(
    checks({ auto: true, trustedCaFile: "ca", clientCertAuth: true }, "https://a:1"),
    false,
  );
});
