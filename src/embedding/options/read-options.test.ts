/** The forms of options that `Walnut.start` takes, and its errors. */
import assert from "node:assert/strict";
import test from "node:test";
import { defaultOptions } from "../../server/member/options.ts";
import { readOptions, type ParsedOptions } from "./read-options.ts";
import type { InitialCluster, WalnutOptions } from "./types.ts";

const A = "http://10.0.0.1:2380";
const B = "http://10.0.0.2:2380";

const read = (options: object): ParsedOptions => readOptions({ dataDir: "data", ...options });

test("every form of initialCluster, at the top level or in member, gives the same cluster and peer URLs", () => {
  const forms: InitialCluster[] = [
    `a=${A}, b = ${B},`,
    [`a=${A}`, `b=${B}`],
    { a: A, b: [new URL(B)] },
    new Map([
      ["a", [A]],
      ["b", [B]],
    ]),
  ];
  const member = {
    name: "a",
    initialCluster: new Map([
      ["a", [A]],
      ["b", [B]],
    ]),
    initialAdvertisePeerUrls: [A],
  };
  for (const initialCluster of forms) {
    for (const options of [
      { name: "a", initialCluster },
      { member: { name: "a", initialCluster } },
    ]) {
      const { server } = read(options satisfies Partial<WalnutOptions>);
      assert.deepEqual(server, { dataDir: "data", listenPeerUrls: [A], member });
    }
  }
});

test("given peer URLs stay, and a member that is alone opens no peer port", () => {
  const listenPeerUrls = ["http://0.0.0.0:2380"];
  const { server } = read({ name: "a", initialCluster: { a: A, b: B }, listenPeerUrls });
  assert.deepEqual(
    [server.listenPeerUrls, server.member?.initialAdvertisePeerUrls],
    [listenPeerUrls, [A]],
  );
  assert.equal(read({ name: "a", initialCluster: { a: A } }).server.listenPeerUrls, undefined);
});

test("single URLs, numbers from variables, levels and unset values are converted", () => {
  const { server, worker } = read({
    dataDir: new URL("file:///var/lib/my%20app"),
    listenClientUrls: `${A},${B}`,
    advertiseClientUrls: new URL("https://example.test"),
    listenMetricsUrls: null,
    member: { electionMs: "2000", heartbeatMs: undefined },
    log: "warn",
    worker: true,
  });
  assert.deepEqual(server, {
    dataDir: "/var/lib/my app",
    listenClientUrls: [A, B],
    advertiseClientUrls: ["https://example.test:443"],
    member: { electionMs: 2000 },
    log: { level: "warn" },
  });
  assert.deepEqual(worker, { blockedMsMax: 30_000 });
});

test("every option of a member is passed on, and so are inherited ones", () => {
  const { advertiseClientUrls: _urls, dataDir: _dataDir, ...member } = defaultOptions("/other");
  const { server } = read({ member });
  assert.deepEqual({ ...member, ...server.member }, member);
  for (const [name, value] of Object.entries(member)) {
    assert.equal(name in server.member!, value !== undefined, name);
  }
  const inherited = Object.create({ dataDir: "inherited" }) as WalnutOptions;
  assert.equal(readOptions(inherited).server.dataDir, "inherited");
});

test("an unknown name is an error that names the nearest option", () => {
  const cases: [options: object, found: string, meant: string][] = [
    [{ clientTLS: {} }, "clientTLS", "clientTls"],
    [{ "initial-cluster": "" }, "initial-cluster", "initialCluster"],
    [{ listenClientUrl: A }, "listenClientUrl", "listenClientUrls"],
    [{ quotaBytes: 1 }, "quotaBytes", "member.quotaBytes"],
    [{ certFile: "x" }, "certFile", "clientTls.certFile"],
    [{ member: { listenPeerUrls: [A] } }, "member.listenPeerUrls", "listenPeerUrls"],
    [{ member: { dataDir: "other" } }, "member.dataDir", "dataDir"],
    [{ peerTls: { cert: "x" } }, "peerTls.cert", "peerTls.certFile"],
    [{ log: { rotation: { byteMax: 1 } } }, "log.rotation.byteMax", "log.rotation.bytesMax"],
    [{ backup: { url: A, identityfile: undefined } }, "backup.identityfile", "backup.identityFile"],
    [{ client: { pasword: "x" } }, "client.pasword", "client.password"],
    [{ client: { tls: { servername: "x" } } }, "client.tls.servername", "client.tls.serverName"],
  ];
  for (const [options, found, meant] of cases) {
    const detail = `unknown option "${found}"; did you mean "${meant}"?`;
    assert.throws(() => read(options), { code: "OPTIONS_INVALID", detail });
  }
  assert.throws(
    () => read({ toString: 1 }),
    /unknown option "toString"; its type lists the options/,
  );
});

test("the options of the client are passed on", () => {
  const client = {
    user: "a",
    password: "b",
    tls: { ca: Buffer.from("c"), key: "d" },
    proxyVariables: { X: "y" },
  };
  assert.deepEqual(read({ client }).client, client);
});

test("a value that cannot be used is an error that names the option", () => {
  const cases: [options: object, message: RegExp][] = [
    [{ dataDir: undefined }, /"dataDir" must be the path of the data directory, found undefined/],
    [
      { initialCluster: `${A},${B}` },
      /"initialCluster" must be .*NAME=URL.*found "http:\/\/10.0.0.1:2380"/,
    ],
    [{ initialCluster: [{ name: "a" }] }, /"initialCluster" must be .*found a list with an object/],
    [
      { member: { initialCluster: { a: 2380 } } },
      /"member.initialCluster.a" must be a string or a list/,
    ],
    [
      { listenClientUrls: [undefined] },
      /"listenClientUrls" must be a string or a list of strings, found undefined/,
    ],
    [
      { clientTls: { clientCertAuth: "true" } },
      /"clientTls.clientCertAuth" must be a boolean, found a string/,
    ],
    [{ name: "a", member: { name: "b" } }, /"name" and "member.name" are both set/],
    [{ log: console }, /write log: \{ custom: logger \}/],
    [{ log: "verbose" }, /"log" must be "silent", a level/],
    [{ signal: new AbortController() }, /"signal" must be an AbortSignal/],
    [{ worker: "yes" }, /"worker" must be true, false or an object/],
    [{ worker: { blockedMsMax: -1 } }, /"worker.blockedMsMax" must be a number/],
  ];
  for (const [options, message] of cases) {
    assert.throws(() => read(options), { code: "OPTIONS_INVALID", message });
  }
  assert.throws(() => readOptions("data" as never), { code: "OPTIONS_INVALID" });
});
