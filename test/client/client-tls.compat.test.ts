/**
 * TLS on the client port: Walnut and etcd start with the same flags and certificates, and must
 * accept and reject the same clients.
 */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import net from "node:net";
import { join } from "node:path";
import test from "node:test";
import * as grpc from "@grpc/grpc-js";
import { until } from "../../src/base/test-support/until.ts";
import { type CertificateFiles, TestAuthority } from "../../src/net/tls/test-support/authority.ts";
import { CHEAP_PASSWORDS } from "../support/auth.ts";
import {
  asReference,
  etcd,
  reference,
  skipReason,
  walnut,
  type ServerBinary,
} from "../support/binaries.ts";
import { all } from "../support/cluster.ts";
import { freePort } from "../support/ports.ts";
import {
  runToEnd,
  type MemberConfig,
  type Server,
  TestServers,
  type StartOptions,
} from "../support/servers.ts";
import { run } from "../support/tools.ts";
import { normalized, runInProcess } from "../cli/command-lines.ts";
import {
  openSocket,
  type TlsAddress,
  readAnswer,
  type ConnectOptions,
  connectTls,
  type Served,
} from "../support/tls-client.ts";

const skip = skipReason();

interface Pair {
  readonly walnut: Server;
  readonly etcd: Server;
}

/** Starts both servers, with flags that may depend on their ports and folders. */
async function startBoth(
  testServers: TestServers,
  flags: (memberConfig: MemberConfig) => readonly string[] | Promise<readonly string[]>,
  options: StartOptions = {},
): Promise<Pair> {
  const start = async (binary: ServerBinary): Promise<Server> => {
    const memberConfig = await testServers.memberConfig();
    return testServers.start(binary, memberConfig, {
      ...options,
      flags: await flags(memberConfig),
    });
  };
  const [ours, theirs] = await all([start(walnut()), start(etcd("newest"))]);
  return { walnut: ours, etcd: theirs };
}

const secureUrl = ({ clientPort }: MemberConfig): string => `https://127.0.0.1:${clientPort}`;

/** Flags for a client port that uses only TLS. */
function secure(
  files: CertificateFiles,
  ...more: readonly string[]
): (memberConfig: MemberConfig) => string[] {
  return (memberConfig) => [
    `--listen-client-urls=${secureUrl(memberConfig)}`,
    `--advertise-client-urls=${secureUrl(memberConfig)}`,
    `--cert-file=${files.certificate.path}`,
    `--key-file=${files.key.path}`,
    ...more,
  ];
}

const portOf = ({ memberConfig }: Server): TlsAddress => ({ port: memberConfig.clientPort });

/**
 * Connects to both servers in the same ways and compares the results. Returns which connections
 * were served.
 */
async function compare(
  { walnut: ours, etcd: theirs }: Pair,
  connections: Readonly<Record<string, ConnectOptions>>,
): Promise<Record<string, boolean>> {
  const outcomes: Record<string, boolean> = {};
  for (const [name, each] of Object.entries(connections)) {
    const [our, their] = await Promise.all([
      connectTls(portOf(ours), each),
      connectTls(portOf(theirs), each),
    ]);
    const compared = ({ version, cipher, names, status }: Served): object => ({
      version,
      cipher,
      names,
      status,
    });
    assert.deepEqual(our && compared(our), their && compared(their), name);
    outcomes[name] = our !== undefined;
  }
  return outcomes;
}

const HOUR_MS = 3_600_000;

test("versions, cipher suites and protocols: etcd's defaults", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  const authority = TestAuthority.for(t);
  const pair = await startBoth(
    testServers,
    secure(authority.issue({ hosts: ["127.0.0.1", "localhost"] })),
  );
  const outcomes = await compare(pair, {
    "the defaults": {},
    "TLS 1.0": { version: "TLSv1" },
    "TLS 1.1": { version: "TLSv1.1" },
    "TLS 1.2": { version: "TLSv1.2" },
    "TLS 1.3": { version: "TLSv1.3" },
    h2: { alpn: ["h2"] },
    "http/1.1": { alpn: ["http/1.1"] },
    "h2 after http/1.1": { alpn: ["http/1.1", "h2"] },
    "an unknown protocol": { alpn: ["spdy/3"] },
    "AES 128 GCM": { version: "TLSv1.2", ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256" },
    "AES 256 GCM": { version: "TLSv1.2", ciphers: "ECDHE-ECDSA-AES256-GCM-SHA384" },
    ChaCha20: { version: "TLSv1.2", ciphers: "ECDHE-ECDSA-CHACHA20-POLY1305" },
    "AES CBC": { version: "TLSv1.2", ciphers: "ECDHE-ECDSA-AES128-SHA" },
    "AES CBC with h2": { version: "TLSv1.2", ciphers: "ECDHE-ECDSA-AES128-SHA", alpn: ["h2"] },
    "AES GCM with h2": {
      version: "TLSv1.2",
      ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256",
      alpn: ["h2"],
    },
    "AES CBC with SHA256": { version: "TLSv1.2", ciphers: "ECDHE-ECDSA-AES128-SHA256" },
    "a suite for RSA": { version: "TLSv1.2", ciphers: "ECDHE-RSA-AES128-GCM-SHA256" },
    "TLS 1.3's AES 256": { version: "TLSv1.3", ciphers: "TLS_AES_256_GCM_SHA384" },
    "TLS 1.3's ChaCha20": { version: "TLSv1.3", ciphers: "TLS_CHACHA20_POLY1305_SHA256" },
  });
  assert.deepEqual(
    Object.entries(outcomes).flatMap(([name, served]) => (served ? [] : [name])),
    [
      "TLS 1.0",
      "TLS 1.1",
      "an unknown protocol",
      "AES CBC with h2",
      "AES CBC with SHA256",
      "a suite for RSA",
    ],
  );
  await t.test("a client without TLS gets no answer from a port with TLS", async () => {
    for (const text of [
      "GET /version HTTP/1.1\r\nHost: x\r\n\r\n",
      "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
      "nonsense\n",
    ]) {
      for (const server of [pair.walnut, pair.etcd]) {
        assert.equal(await readAnswer(portOf(server), text), "", text);
      }
    }
  });
});

test("a client with TLS gets no answer from a port without TLS", { skip }, async (t) => {
  const pair = await startBoth(TestServers.for(t), () => []);
  assert.deepEqual(await compare(pair, { any: {}, h2: { alpn: ["h2"] } }), {
    any: false,
    h2: false,
  });
  // etcd waits for the end of a line, and every ClientHello contains one: 10 is the number of an
  // extension.
  const hello = Buffer.concat([Buffer.from([0x16, 3, 1, 2, 0]), Buffer.alloc(512, 10)]);
  for (const server of [pair.walnut, pair.etcd]) {
    assert.equal(await readAnswer(portOf(server), hello), "");
  }
});

test("the flags for TLS versions and cipher suites", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  const files = TestAuthority.for(t).issue();
  const ciphers = (name: string): ConnectOptions => ({ version: "TLSv1.2", ciphers: name });
  const settings: [flags: readonly string[], served: readonly string[]][] = [
    [["--tls-min-version=TLS1.3"], ["TLS 1.3"]],
    [["--tls-max-version=TLS1.2"], ["TLS 1.2", "AES 256", "ChaCha20", "CBC"]],
    [
      ["--tls-min-version=", "--tls-max-version="],
      ["TLS 1.2", "TLS 1.3", "AES 256", "ChaCha20", "CBC"],
    ],
    [
      [
        "--cipher-suites=TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
      ],
      ["TLS 1.2", "TLS 1.3", "ChaCha20"],
    ],
    [
      [
        "--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
      ],
      ["TLS 1.2", "TLS 1.3", "CBC with SHA256"],
    ],
  ];
  for (const [flags, expected] of settings) {
    const pair = await startBoth(testServers, secure(files, ...flags));
    const outcomes = await compare(pair, {
      "TLS 1.2": { version: "TLSv1.2" },
      "TLS 1.3": { version: "TLSv1.3" },
      "AES 256": ciphers("ECDHE-ECDSA-AES256-GCM-SHA384"),
      ChaCha20: ciphers("ECDHE-ECDSA-CHACHA20-POLY1305"),
      CBC: ciphers("ECDHE-ECDSA-AES128-SHA"),
      "CBC with SHA256": ciphers("ECDHE-ECDSA-AES128-SHA256"),
    });
    assert.deepEqual(
      Object.keys(outcomes).filter((name) => outcomes[name]),
      expected,
      flags.join(" "),
    );
    await all([pair.walnut.stop(), pair.etcd.stop()]);
  }
});

/** Connections by the client certificate that they present. */
function clients(
  authority: TestAuthority,
  stranger: TestAuthority,
): Record<string, ConnectOptions> {
  const now = Date.now();
  const certificates: Record<string, CertificateFiles> = {
    "of the trusted authority": authority.issue(),
    "of another authority": stranger.issue(),
    "for another address": authority.issue({ hosts: ["10.0.0.1"] }),
    "for no address": authority.issue({ hosts: [], commonName: "alice" }),
    "for an allowed name": authority.issue({ hosts: ["good.example.com"] }),
    "for an allowed wildcard": authority.issue({ hosts: ["*.example.com"] }),
    "for an allowed address": authority.issue({ hosts: ["10.0.0.2"] }),
    "with an allowed name only in the subject": authority.issue({
      hosts: [],
      commonName: "good.example.com",
    }),
    "only for clients": authority.issue({ uses: ["client"] }),
    "only for servers": authority.issue({ uses: ["server"] }),
    "without extended key usage": authority.issue({ uses: [] }),
    expired: authority.issue({ notAfter: now - 1_000 }),
    "not yet valid": authority.issue({ notBefore: now + HOUR_MS, notAfter: now + 2 * HOUR_MS }),
    "of an intermediate, with the chain": authority.issueBelow({ whole: true }),
    "of an intermediate, without the chain": authority.issueBelow({ whole: false }),
  };
  const connections = Object.entries(certificates).map(
    ([name, certificate]): [string, ConnectOptions] => [name, { certificate }],
  );
  return { none: {}, ...Object.fromEntries(connections) };
}

test("whether a client needs a certificate, and which ones are accepted", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  const authority = TestAuthority.for(t);
  const files = authority.issue({ uses: ["server"] });
  const connections = clients(authority, TestAuthority.for(t));
  const trusted = `--trusted-ca-file=${authority.trustedAuthority.path}`;
  const revoked = authority.issue({ hosts: [] });
  const crl = join(authority.folder, "crl.pem");
  authority.revoke(crl, [revoked]);
  const invalid = [
    "of another authority",
    "only for servers",
    "expired",
    "not yet valid",
    "of an intermediate, without the chain",
  ];
  const valid = Object.keys(connections).filter(
    (name) => name !== "none" && !invalid.includes(name),
  );
  const settings: [flags: readonly string[], served: readonly string[]][] = [
    [[], Object.keys(connections)],
    [[trusted], valid],
    [[trusted, "--client-cert-auth"], valid],
    [
      [trusted, "--client-cert-auth", "--client-cert-allowed-hostname=good.example.com,10.0.0.2"],
      ["for an allowed name", "for an allowed wildcard", "for an allowed address"],
    ],
    [[trusted, "--client-cert-auth", `--client-crl-file=${crl}`], valid],
    [[trusted, "--client-cert-auth", `--client-crl-file=${join(authority.folder, "nowhere")}`], []],
    [[trusted, "--client-cert-auth", `--client-crl-file=${authority.trustedAuthority.path}`], []],
  ];
  for (const [flags, expected] of settings) {
    const pair = await startBoth(testServers, secure(files, ...flags));
    const more = flags.some((flag) => flag.startsWith("--client-crl"))
      ? { revoked: { certificate: revoked } }
      : {};
    const outcomes = await compare(pair, { ...connections, ...more });
    assert.deepEqual(
      Object.keys(outcomes).filter((name) => outcomes[name]),
      expected,
      flags.join(" "),
    );
    await all([pair.walnut.stop(), pair.etcd.stop()]);
  }
});

test(
  "--trusted-ca-file may contain an intermediate authority or the client's own certificate",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const authority = TestAuthority.for(t);
    const below = authority.issueBelow({ whole: true });
    const [leaf, intermediate] = readFileSync(below.certificate.path, "utf8").split(
      /(?<=-----END CERTIFICATE-----\n)/,
    );
    const path = join(authority.folder, "ca-intermediate.pem");
    const own = authority.issue();
    for (const [text, certificate] of [
      [intermediate!, below],
      [leaf!, below],
      [readFileSync(own.certificate.path, "utf8"), own],
    ] as const) {
      writeFileSync(path, text);
      const pair = await startBoth(
        testServers,
        secure(authority.issue(), `--trusted-ca-file=${path}`),
      );
      const outcomes = await compare(pair, {
        trusted: { certificate },
        "of the root authority": { certificate: authority.issue() },
      });
      assert.deepEqual(outcomes, { trusted: true, "of the root authority": false });
      await all([pair.walnut.stop(), pair.etcd.stop()]);
    }
  },
);

test(
  "renewed certificates and revocation lists apply from the next handshake on",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const authority = TestAuthority.for(t);
    const files = authority.issue();
    const [one, two] = [authority.issue({ hosts: [] }), authority.issue({ hosts: [] })];
    const crl = join(authority.folder, "crl.pem");
    authority.revoke(crl, [one]);
    const flags = [
      `--trusted-ca-file=${authority.trustedAuthority.path}`,
      `--client-crl-file=${crl}`,
    ];
    const { walnut: ours, etcd: theirs } = await startBoth(testServers, secure(files, ...flags));
    const serials = async (): Promise<object[]> => {
      const found: object[] = [];
      for (const server of [ours, theirs]) {
        const [first, second] = [
          await connectTls(portOf(server), { certificate: one }),
          await connectTls(portOf(server), { certificate: two }),
        ];
        found.push({ one: first?.serial, two: second?.serial });
      }
      assert.deepEqual(found[0], found[1]);
      return found;
    };
    const [before] = (await serials()) as [{ one?: string; two?: string }];
    assert.equal(before.one, undefined);
    for (let count = 0; count < 3; count++) {
      authority.reissue(files);
      authority.revoke(crl, [count % 2 === 0 ? two : one], count === 1 ? "der" : "pem");
      const [after] = (await serials()) as [{ one?: string; two?: string }];
      const serial = count % 2 === 0 ? after.one : after.two;
      assert.ok(serial !== undefined && serial !== before.two, "a new certificate");
      assert.equal(count % 2 === 0 ? after.two : after.one, undefined, "the other one is revoked");
    }
    await t.test(
      "they also apply to a connection that was open before, if its handshake follows",
      async () => {
        const found: (string | undefined)[] = [];
        const opened = [ours, theirs].map(({ memberConfig }) =>
          net.connect(memberConfig.clientPort, "127.0.0.1"),
        );
        // A server that answers a later connection has accepted this one.
        for (const server of [ours, theirs]) await connectTls(portOf(server), { certificate: two });
        authority.revoke(crl, []);
        authority.reissue(files);
        for (const [i, server] of [ours, theirs].entries()) {
          found.push(
            (await connectTls(portOf(server), { certificate: one, over: opened[i]! }))?.serial,
          );
        }
        const newest = new X509Certificate(readFileSync(files.certificate.path)).serialNumber;
        assert.deepEqual(found, [newest, newest]);
      },
    );
    await t.test(
      "while the files do not match, Walnut continues with the previous certificate; etcd refuses connections",
      async () => {
        const serial = (await connectTls(portOf(ours), { certificate: one }))!.serial;
        const key = readFileSync(files.key.path);
        writeFileSync(files.key.path, "no key");
        assert.equal((await connectTls(portOf(ours), { certificate: one }))?.serial, serial);
        assert.equal(await connectTls(portOf(theirs), { certificate: one }), undefined);
        rmSync(files.key.path);
        assert.equal((await connectTls(portOf(ours), { certificate: one }))?.serial, serial);
        writeFileSync(files.key.path, key);
        for (const server of [ours, theirs]) {
          assert.ok(await connectTls(portOf(server), { certificate: one }));
        }
        const warnings = ours.log.filter((line) => line.includes("failed to renew certificates"));
        assert.equal(warnings.length, 2, "each of the two errors is logged once");
      },
    );
  },
);

test(
  "HTTP and HTTPS URLs, unix sockets, separate ports for HTTP and metrics",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const authority = TestAuthority.for(t);
    const files = authority.issue({ hosts: ["127.0.0.1", "localhost"] });
    const pairs = [`--cert-file=${files.certificate.path}`, `--key-file=${files.key.path}`];
    const get = "GET /version HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
    const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\u0004\0\0\0\0\0";
    const protocolOf = (name: string, served: Served | undefined): string[] =>
      served === undefined ? [] : [served.status === 200 ? name : `${name} ${served.status}`];
    /** What a port serves: plain HTTP, plain HTTP/2, and HTTP over TLS with either protocol. */
    const protocols = async (address: TlsAddress, path = "/version"): Promise<string[]> => {
      const request = get.replace("/version", path);
      const plain = (await readAnswer(address, request)).startsWith("HTTP/1.1 200");
      const http2 = await answersHttp2(address, preface);
      const secure = await connectTls(address);
      const secureHttp2 = await connectTls(address, { alpn: ["h2"] });
      return [
        ...(plain ? ["http"] : []),
        ...(http2 ? ["http2"] : []),
        ...protocolOf("https", secure),
        ...protocolOf("https2", secureHttp2),
      ];
    };
    await t.test(
      "an address with an http and an https URL serves both; the first byte decides",
      async () => {
        const pair = await startBoth(testServers, (memberConfig) => [
          `--listen-client-urls=http://127.0.0.1:${memberConfig.clientPort},${secureUrl(memberConfig)}`,
          `--advertise-client-urls=${secureUrl(memberConfig)}`,
          ...pairs,
        ]);
        for (const server of [pair.walnut, pair.etcd]) {
          assert.deepEqual(
            await protocols(portOf(server)),
            ["http", "http2", "https", "https2"],
            server.binary.name,
          );
          const messages = server.log
            .filter((line) => line.includes("serving client traffic"))
            .map((line) => JSON.parse(line) as Record<string, string>);
          assert.deepEqual(
            messages.map(({ msg, traffic, address }) => [msg, traffic, address]),
            [
              [
                "serving client traffic insecurely; this is strongly discouraged!",
                "grpc+http",
                server.address,
              ],
              ["serving client traffic securely", "grpc+http", server.address],
            ],
          );
        }
      },
    );
    await t.test("unix sockets with TLS and without", async () => {
      const paths = (memberConfig: MemberConfig): { plain: string; secure: string } => ({
        plain: join(testServers.folder, `${memberConfig.clientPort}.plain`),
        secure: join(testServers.folder, `localhost:${memberConfig.clientPort}`),
      });
      const pair = await startBoth(testServers, (memberConfig) => [
        `--listen-client-urls=unix://${paths(memberConfig).plain},unixs://${paths(memberConfig).secure}`,
        `--advertise-client-urls=unix://localhost:1`,
        ...pairs,
      ]);
      for (const server of [pair.walnut, pair.etcd]) {
        const { plain, secure: encrypted } = paths(server.memberConfig);
        assert.deepEqual(await protocols({ path: plain }), ["http", "http2"], server.binary.name);
        assert.deepEqual(
          await protocols({ path: encrypted }),
          ["https", "https2"],
          server.binary.name,
        );
      }
    });
    await t.test("separate ports for HTTP and for metrics", async () => {
      const ports = new Map<MemberConfig, readonly number[]>();
      const pair = await startBoth(testServers, async (memberConfig) => {
        const [http, https, metrics, secureMetrics] = [
          await freePort(),
          await freePort(),
          await freePort(),
          await freePort(),
        ];
        ports.set(memberConfig, [http, https, metrics, secureMetrics]);
        return [
          `--listen-client-http-urls=http://127.0.0.1:${http},https://127.0.0.1:${https}`,
          `--listen-metrics-urls=http://127.0.0.1:${metrics},https://127.0.0.1:${secureMetrics}`,
          ...pairs,
        ];
      });
      for (const server of [pair.walnut, pair.etcd]) {
        const addresses = ports.get(server.memberConfig)!.map((port) => ({ port }));
        // etcd may log that it is ready before it listens on these ports; Walnut must not.
        if (server.binary.family === "walnut") {
          for (const each of addresses) (await openSocket(each)).destroy();
        }
        await until(
          () => server.log.filter((line) => line.includes('"serving metrics"')).length === 2,
        );
        const [http, https, metrics, secureMetrics] = addresses as [
          TlsAddress,
          TlsAddress,
          TlsAddress,
          TlsAddress,
        ];
        const { name } = server.binary;
        assert.deepEqual(await protocols(portOf(server)), ["http2"], name);
        assert.deepEqual(await protocols(http), ["http"], name);
        assert.deepEqual(await protocols(https), ["https", "https2"], name);
        for (const path of ["/metrics", "/health", "/livez", "/readyz"]) {
          assert.deepEqual(await protocols(metrics, path), ["http"], `${name} ${path}`);
        }
        assert.deepEqual(await protocols(secureMetrics), ["https 404", "https2 404"], name);
        assert.match(await readAnswer(metrics, get), /^HTTP\/1\.1 404/, name);
        assert.doesNotMatch(
          await readAnswer(metrics, get.replace("/version", "/health")),
          /access-control/i,
          name,
        );
      }
    });
  },
);

test(
  "--auto-tls generates the same certificate as etcd: files, names and validity",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const secondPort = await freePort();
    const flags = (memberConfig: MemberConfig): string[] => [
      `--listen-client-urls=${secureUrl(memberConfig)},https://localhost:${secondPort}`,
      `--advertise-client-urls=${secureUrl(memberConfig)}`,
      "--auto-tls",
      "--self-signed-cert-validity=3",
    ];
    const memberConfigs = [
      await testServers.memberConfig(),
      await testServers.memberConfig(),
    ] as const;
    const serials: string[] = [];
    // Each server generates a certificate, then uses the one of the other.
    for (const binaries of [
      [asReference(walnut()), etcd("newest")] as const,
      [etcd("newest"), walnut()] as const,
    ]) {
      for (const [i, binary] of binaries.entries()) {
        const memberConfig = memberConfigs[i]!;
        const server = await testServers.start(binary, memberConfig, {
          flags: flags(memberConfig),
        });
        const served = (await connectTls(portOf(server)))!;
        assert.equal(served.names, "DNS:localhost, IP Address:127.0.0.1");
        const file = (name: string): string =>
          join(memberConfig.dataDir, "fixtures", "client", name);
        const certificate = new X509Certificate(readFileSync(file("cert.pem")));
        assert.equal(served.serial, certificate.serialNumber);
        assert.equal(certificate.subject, "O=etcd");
        assert.deepEqual(certificate.keyUsage, ["1.3.6.1.5.5.7.3.1"]);
        const lifeMs = Date.parse(certificate.validTo) - Date.parse(certificate.validFrom);
        assert.equal(lifeMs, 3 * 365 * 24 * HOUR_MS);
        assert.equal(statSync(file("key.pem")).mode & 0o777, 0o600);
        serials.push(served.serial);
        await server.stop();
      }
    }
    assert.deepEqual(serials.slice(2), serials.slice(0, 2));
  },
);

test("the TLS settings of a configuration file", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  const authority = TestAuthority.for(t);
  const files = authority.issue();
  const pair = await startBoth(testServers, (memberConfig) => {
    const path = join(testServers.folder, `${memberConfig.clientPort}.yml`);
    const peer = `http://127.0.0.1:${memberConfig.peerPort}`;
    const text = [
      `name: ${memberConfig.name}`,
      `data-dir: ${memberConfig.dataDir}`,
      `listen-client-urls: ${secureUrl(memberConfig)}`,
      `advertise-client-urls: ${secureUrl(memberConfig)}`,
      `listen-peer-urls: ${peer}`,
      `initial-advertise-peer-urls: ${peer}`,
      `initial-cluster: ${memberConfig.name}=${peer}`,
      "tls-min-version: TLS1.3",
      "client-transport-security:",
      `  cert-file: ${files.certificate.path}`,
      `  key-file: ${files.key.path}`,
      `  trusted-ca-file: ${authority.trustedAuthority.path}`,
      "  client-cert-auth: true",
      "  allowed-hostname: [good.example.com]",
    ];
    writeFileSync(path, text.join("\n"));
    return [`--config-file=${path}`];
  });
  const good = authority.issue({ hosts: ["good.example.com"] });
  const outcomes = await compare(pair, {
    none: {},
    good: { certificate: good },
    "good with TLS 1.2": { certificate: good, version: "TLSv1.2" },
    other: { certificate: authority.issue() },
  });
  assert.deepEqual(outcomes, { none: false, good: true, "good with TLS 1.2": false, other: false });
});

test(
  "with --client-cert-auth the common name of a certificate is the user, except with a token or through the gateway",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const authority = TestAuthority.for(t);
    const issue = (commonName?: string): CertificateFiles =>
      authority.issue({ hosts: [], ...(commonName === undefined ? {} : { commonName }) });
    const users = {
      root: issue("root"),
      alice: issue("alice"),
      bob: issue("bob"),
      nobody: issue(),
    };
    const trusted = `--trusted-ca-file=${authority.trustedAuthority.path}`;
    const etcdctl = reference().etcdctl;
    const runAs = async (
      server: Server,
      user: keyof typeof users,
      text: string,
    ): Promise<string> => {
      const { certificate, key } = users[user];
      const access = [
        `--endpoints=127.0.0.1:${server.memberConfig.clientPort}`,
        `--cacert=${authority.trustedAuthority.path}`,
        `--cert=${certificate.path}`,
        `--key=${key.path}`,
      ];
      return normalized(await run(etcdctl, [...access, ...text.split(" ")]));
    };
    const setup = [
      "user add root:secret",
      "user grant-role root root",
      "user add alice --no-password",
      "user add carol:secret",
      "role add reader",
      "role grant-permission reader read a",
      "role grant-permission reader readwrite b c",
      "user grant-role alice reader",
      "user grant-role carol reader",
      "put a 1",
      "auth enable",
    ];
    const commands: [user: keyof typeof users, text: string][] = [
      ["root", "user list"],
      ["root", "put x 1"],
      ["root", "auth status"],
      ["alice", "get a"],
      ["alice", "put a 2"],
      ["alice", "put b1 2"],
      ["alice", "get b c"],
      ["alice", "get x"],
      ["alice", "del b1"],
      ["alice", "user list"],
      ["alice", "user get alice"],
      ["alice", "lease grant 1000"],
      ["alice", "compaction 2"],
      ["alice", "--user root:secret put x 2"],
      ["alice", "--user carol:secret put x 2"],
      ["alice", "--user carol:wrong get a"],
      ["root", "--user carol:secret put x 3"],
      ["bob", "get a"],
      ["bob", "put a 3"],
      ["bob", "user list"],
      ["nobody", "get a"],
      ["nobody", "put a 3"],
      ["root", "get ~ --prefix".replace("~", "a")],
      ["root", "role revoke-permission reader a"],
      ["alice", "get a"],
      ["root", "auth disable"],
      ["bob", "get a"],
    ];
    for (const flags of [["--client-cert-auth"], []]) {
      const lines =
        flags.length > 0 ? commands : commands.filter(([user]) => user === "root").slice(0, 2);
      const pair = await startBoth(
        testServers,
        secure(authority.issue(), trusted, ...flags, ...CHEAP_PASSWORDS),
      );
      for (const text of setup) {
        const answers = await Promise.all(
          [pair.walnut, pair.etcd].map((server) => runAs(server, "root", text)),
        );
        for (const answer of answers) assert.match(answer, /^exit 0\n/, text);
      }
      const results: string[] = [];
      for (const [user, text] of lines) {
        const [ours, theirs] = await Promise.all([
          runAs(pair.walnut, user, text),
          runAs(pair.etcd, user, text),
        ]);
        assert.equal(ours, theirs, `${user}: ${text} ${flags.join(" ")}`);
        results.push(`${user}: ${text}: ${ours}`);
      }
      const text = results.join("\n");
      if (flags.length > 0) {
        assert.match(text, /alice: put b1 2: exit 0/);
        assert.match(text, /alice: put a 2: exit 1[^]*permission denied/);
      } else assert.match(text, /root: put x 1: exit 1[^]*user name is empty/);
      const [ours, theirs] = [
        await callAsGateway(pair.walnut, users.root),
        await callAsGateway(pair.etcd, users.root),
      ];
      assert.deepEqual(ours, theirs);
      await all([pair.walnut.stop(), pair.etcd.stop()]);
    }
  },
);

/**
 * Calls over a connection with the certificate of the user root, without and with the metadata of
 * the JSON gateway.
 */
async function callAsGateway(
  server: Server,
  { certificate, key }: CertificateFiles,
): Promise<object> {
  const client = new grpc.Client(
    server.address,
    grpc.credentials.createSsl(null, readFileSync(key.path), readFileSync(certificate.path), {
      rejectUnauthorized: false,
    }),
  );
  const same = (bytes: Buffer): Buffer => bytes;
  const call = (metadata: grpc.Metadata): Promise<object> =>
    new Promise((resolve) => {
      client.makeUnaryRequest(
        "/etcdserverpb.Auth/UserList",
        same,
        same,
        Buffer.alloc(0),
        metadata,
        {},
        (error) => resolve({ code: error?.code, text: error?.details }),
      );
    });
  try {
    const gateway = new grpc.Metadata();
    gateway.set("grpcgateway-accept", "*/*");
    return { plain: await call(new grpc.Metadata()), gateway: await call(gateway) };
  } finally {
    client.close();
  }
}

test(
  "the commands of walnut accept etcdctl's TLS flags, with the same output and errors",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const authority = TestAuthority.for(t);
    const stranger = TestAuthority.for(t);
    const files = authority.issue({ hosts: ["127.0.0.1", "localhost"] });
    const elsewhere = authority.issue({ hosts: ["10.0.0.1"], commonName: "127.0.0.1" });
    const [alice, bob] = [authority.issue({ hosts: [] }), authority.issue({ hosts: [] })];
    const paths = (memberConfig: MemberConfig): string =>
      join(testServers.folder, `localhost:${memberConfig.clientPort}`);
    const start = async (pair: CertificateFiles, ...more: readonly string[]): Promise<Server> => {
      const memberConfig = await testServers.memberConfig();
      const urls = `${secureUrl(memberConfig)},unixs://${paths(memberConfig)}`;
      const flags = [...secure(pair, ...more)(memberConfig), `--listen-client-urls=${urls}`];
      return testServers.start(etcd("newest"), memberConfig, { flags });
    };
    const trusted = `--trusted-ca-file=${authority.trustedAuthority.path}`;
    const servers = {
      open: await start(files),
      trusting: await start(files, trusted),
      elsewhere: await start(elsewhere),
    };
    const ca = `--cacert=${authority.trustedAuthority.path}`;
    const present = (pair: CertificateFiles, key = pair): string[] => [
      `--cert=${pair.certificate.path}`,
      `--key=${key.key.path}`,
    ];
    const at = (server: Server, scheme = ""): string => `--endpoints=${scheme}${server.address}`;
    const missing = `--cert=${join(authority.folder, "nowhere")}`;
    const environment = (...flags: readonly string[]): Record<string, string> =>
      Object.fromEntries(
        flags.map((flag) => {
          const [name, value] = flag.slice(2).split(/=(.*)/s) as [string, string];
          return [`ETCDCTL_${name.toUpperCase().replaceAll("-", "_")}`, value];
        }),
      );
    const cases: { readonly flags: readonly string[]; readonly env?: Record<string, string> }[] = [
      { flags: [at(servers.open, "https://"), ca] },
      { flags: [at(servers.open), ca] },
      { flags: [at(servers.open, "http://"), ca] },
      { flags: [at(servers.open, "https://")] },
      { flags: [at(servers.open)] },
      { flags: [at(servers.open, "https://"), "--insecure-skip-tls-verify"] },
      { flags: [at(servers.open), "--insecure-skip-tls-verify"] },
      { flags: [at(servers.open), "--insecure-skip-tls-verify", "--insecure-transport=false"] },
      { flags: [at(servers.open), "--insecure-transport=false"] },
      { flags: [at(servers.open, "https://"), `--cacert=${stranger.trustedAuthority.path}`] },
      {
        flags: [
          at(servers.open, "https://"),
          `--cacert=${stranger.trustedAuthority.path}`,
          "--insecure-skip-tls-verify",
        ],
      },
      { flags: [at(servers.open, "https://"), ca, ...present(alice)] },
      { flags: [`--endpoints=https://localhost:${servers.open.memberConfig.clientPort}`, ca] },
      { flags: [`--endpoints=unixs://${paths(servers.open.memberConfig)}`, ca] },
      { flags: [`--endpoints=unix://${paths(servers.open.memberConfig)}`, ca] },
      { flags: [at(servers.trusting, "https://"), ca, ...present(alice)] },
      { flags: [at(servers.trusting, "https://"), ca] },
      { flags: [at(servers.trusting, "https://"), ca, ...present(stranger.issue())] },
      { flags: [at(servers.elsewhere, "https://"), ca] },
      { flags: [at(servers.elsewhere, "https://"), ca, "--insecure-skip-tls-verify"] },
      { flags: [at(servers.open), "--cacert=/nowhere"] },
      { flags: [at(servers.open, "http://"), "--cacert=/nowhere"] },
      { flags: [at(servers.open), "--cacert="] },
      { flags: [at(servers.open), ...present(alice).slice(0, 1)] },
      { flags: [at(servers.open), ...present(alice).slice(1)] },
      { flags: [at(servers.open), ...present(alice, bob)] },
      { flags: [at(servers.open), missing, ...present(bob).slice(1)] },
      { flags: [at(servers.open), "--cert="] },
      { flags: [at(servers.open)], env: environment(ca) },
      { flags: [], env: environment(at(servers.trusting, "https://"), ca, ...present(alice)) },
    ];
    const timeouts = ["--command-timeout=1500ms", "--dial-timeout=1s"];
    let served = 0;
    for (const { flags, env = {} } of cases) {
      const args = [...timeouts, ...flags, "put", "a", "1"];
      const both = await Promise.all([
        runInProcess({ args, env }),
        run(reference().etcdctl, args, { env }),
      ]);
      const [ours, theirs] = both.map(normalized) as [string, string];
      assert.equal(ours, theirs, flags.join(" "));
      if (theirs.startsWith("exit 0")) served++;
    }
    assert.equal(served, 12, "number of commands that succeed");
  },
);

test("rejected connections are logged with etcd's messages", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  const authority = TestAuthority.for(t);
  const stranger = TestAuthority.for(t);
  const revoked = authority.issue({ hosts: ["good.example.com", "10.0.0.1"] });
  const crl = join(authority.folder, "crl.pem");
  authority.revoke(crl, [revoked]);
  const pair = await startBoth(
    testServers,
    secure(
      authority.issue(),
      `--trusted-ca-file=${authority.trustedAuthority.path}`,
      `--client-crl-file=${crl}`,
      "--client-cert-allowed-hostname=good.example.com",
    ),
  );
  const connections: Record<string, ConnectOptions | string> = {
    "no TLS": "GET / HTTP/1.1\r\n\r\n",
    "an old version": { version: "TLSv1.1" },
    "an unknown protocol": { alpn: ["spdy/3"] },
    "no common cipher suite": { version: "TLSv1.2", ciphers: "AES128-SHA" },
    "no certificate": {},
    "a certificate of another authority": { certificate: stranger.issue() },
    "an expired certificate": {
      certificate: authority.issue({ commonName: "shop", notAfter: Date.now() - 1_000 }),
    },
    "a certificate for servers": { certificate: authority.issue({ uses: ["server"] }) },
    "a revoked certificate": { certificate: revoked },
    "a certificate for another name": { certificate: authority.issue({ hosts: ["a.b"] }) },
  };
  for (const [name, connection] of Object.entries(connections)) {
    const logged = async (server: Server): Promise<Record<string, unknown>> => {
      const over = await openSocket(portOf(server));
      // Found by its port: etcd's own gateway also tries to connect, with the server's certificate,
      // and is rejected.
      const from = `"remote-addr":"127.0.0.1:${over.localPort}"`;
      await (typeof connection === "string"
        ? readAnswer(over, connection)
        : connectTls(portOf(server), { ...connection, over }));
      const line = await until(() =>
        server.log.find((text) => text.includes("rejected connection") && text.includes(from)),
      );
      return JSON.parse(line) as Record<string, unknown>;
    };
    const [ours, theirs] = [await logged(pair.walnut), await logged(pair.etcd)];
    assert.equal(ours["msg"], "rejected connection on client endpoint");
    assert.equal(ours["msg"], theirs["msg"]);
    assert.equal(ours["level"], theirs["level"], name);
    assert.equal(ours["server-name"], theirs["server-name"], name);
    // Go appends what it found or what it offers; Walnut appends the unknown authority.
    const [our, their] = [ours, theirs].map((line) =>
      String(line["error"]).replace(/current time \S+/, "current time"),
    ) as [string, string];
    assert.ok(their.startsWith(our) || our.startsWith(`${their}: `), `${name}: ${our} / ${their}`);
    if (typeof connection !== "string" && connection.certificate !== undefined) {
      assert.match(String(ours["serial"]), /^[0-9a-f]+$/, name);
    }
    if (name === "an expired certificate") assert.equal(ours["subject"], "CN=shop");
    if (name === "a revoked certificate") {
      for (const field of ["ip-addresses", "dns-names"]) {
        assert.deepEqual(ours[field], theirs[field], field);
      }
    }
  }
});

test(
  "a metrics URL with https but without a certificate prevents the start, with etcd's message",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const flags = [`--listen-metrics-urls=https://127.0.0.1:${await freePort()}`];
    for (const binary of [walnut(), etcd("newest")]) {
      const { exit, log } = await runToEnd(binary, await testServers.memberConfig(), { flags });
      assert.ok(exit !== "still running" && exit.code === 1, binary.name);
      const message =
        "client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url";
      assert.ok(log.join("\n").includes(message), binary.name);
    }
  },
);

async function answersHttp2(address: TlsAddress, preface: string): Promise<boolean> {
  const socket = net.connect("port" in address ? { ...address, host: "127.0.0.1" } : address);
  socket.write(preface, "latin1");
  const answer = await new Promise<Buffer>((resolve) => {
    socket.once("data", resolve);
    socket.once("close", () => resolve(Buffer.alloc(0)));
    socket.on("error", () => resolve(Buffer.alloc(0)));
  });
  socket.destroy();
  return answer[3] === 4; // SETTINGS
}
