/**
 * Certificates that etcd and Walnut accept: the same ones are used as client certificates, as
 * server certificates, and as the server's own files in different encodings.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import type { AddressInfo, Socket } from "node:net";
import test, { after } from "node:test";
import tls from "node:tls";
import { Client } from "../../../src/client/exports.ts";
import { etcd, reference, type ServerBinary, skipReason, walnut } from "../../support/binaries.ts";
import { AUTHORITY, type Issued, Openssl } from "../../support/openssl.ts";
import { type Server, TestServers } from "../../support/servers.ts";
import { connectTls } from "../../support/tls-client.ts";

const skip = skipReason();

const LOCAL_NAMES = "subjectAltName = IP:127.0.0.1, DNS:localhost";

/** The trusted authorities, and certificates to present. */
interface Certificates {
  readonly trusted: { readonly path: string };
  readonly presented: Readonly<Record<string, Issued>>;
}

/** Certificates for clients and servers, and how more of them are issued. */
interface Common extends Certificates {
  /** Signed by the trusted authority. */
  readonly leaf: (...extensions: readonly string[]) => Issued;
  /** Signed by an intermediate authority, whose certificate follows in the file. */
  readonly below: (extensions: readonly string[]) => Issued;
}

const home = new TestServers();
after(() => home.clear());
let common: Common | undefined;

/**
 * Certificates of all kinds that common tools make. @param usage the extended key usage that is
 * required
 */
function certificatesFor(usage: "clientAuth" | "serverAuth"): Certificates {
  const other = usage === "clientAuth" ? "serverAuth" : "clientAuth";
  common ??= makeCertificates(new Openssl(home.folder));
  const { trusted, presented, leaf, below } = common;
  return {
    trusted,
    presented: {
      ...presented,
      "required usage": leaf(`extendedKeyUsage = ${usage}`),
      "other usage": leaf(`extendedKeyUsage = ${other}`),
      "intermediate with other usage": below([...AUTHORITY, `extendedKeyUsage = ${other}`]),
    },
  };
}

function makeCertificates(tool: Openssl): Common {
  const root = tool.issue({ extensions: AUTHORITY, subject: "/CN=root" });
  const oldRoot = tool.issue({ extensions: AUTHORITY, subject: "/CN=old root", days: -1 });
  const plainRoot = tool.issue({ extensions: [], subject: "/CN=no extensions" });
  const leaf = (...extensions: readonly string[]): Issued =>
    tool.issue({ issuer: root, extensions: [LOCAL_NAMES, ...extensions] });
  const keyed = (keyKind: string): Issued =>
    tool.issue({ issuer: root, keyKind, extensions: [LOCAL_NAMES] });
  const below = (extensions: readonly string[], days = 30, names = LOCAL_NAMES): Issued => {
    const intermediate = tool.issue({ issuer: root, extensions, days });
    const last = tool.issue({ issuer: intermediate, extensions: [names] });
    return { ...last, certificate: tool.bundle(last, intermediate) };
  };
  const [first, signing] = AUTHORITY as [string, string];
  const one = tool.issue({ issuer: root, extensions: AUTHORITY });
  const two = tool.issue({ issuer: one, extensions: AUTHORITY });
  const deep = tool.issue({ issuer: two, extensions: [LOCAL_NAMES] });
  const constrained = (constraint: string): Issued =>
    below([...AUTHORITY, `nameConstraints = critical, ${constraint}`]);
  const local = tool.issue({
    issuer: root,
    extensions: [...AUTHORITY, "nameConstraints = critical, permitted;DNS:localhost"],
  });
  const named = tool.issue({
    issuer: local,
    extensions: [...AUTHORITY, "subjectAltName = DNS:example.com"],
  });
  const last = tool.issue({ issuer: named, extensions: [LOCAL_NAMES] });
  const curved = tool.issue({ issuer: root, keyKind: "ec:secp256k1", extensions: AUTHORITY });
  const odd = tool.issue({ issuer: curved, extensions: [LOCAL_NAMES] });
  return {
    leaf,
    below,
    trusted: tool.bundle(root, oldRoot, plainRoot),
    presented: {
      "no usage": leaf(),
      "digital signature": leaf("keyUsage = critical, digitalSignature"),
      "key encipherment": leaf("keyUsage = keyEncipherment"),
      "key and data encipherment": leaf("keyUsage = critical, keyEncipherment, dataEncipherment"),
      "data encipherment": leaf("keyUsage = dataEncipherment"),
      "signs certificates without being an authority": leaf(
        "keyUsage = keyCertSign",
        "basicConstraints = CA:FALSE",
      ),
      "any usage": leaf("extendedKeyUsage = anyExtendedKeyUsage"),
      "any usage, with key encipherment": leaf(
        "keyUsage = keyEncipherment",
        "extendedKeyUsage = anyExtendedKeyUsage",
      ),
      "only e-mail": leaf("extendedKeyUsage = emailProtection"),
      "an authority itself": leaf(...AUTHORITY),
      "unknown critical extension": leaf("1.2.3.4 = critical, ASN1:NULL"),
      "unknown extension": leaf("1.2.3.4 = ASN1:NULL"),
      "RSA 2048": keyed("rsa:2048"),
      "RSA 1024": keyed("rsa:1024"),
      "P-384": keyed("ec:P-384"),
      "P-521": keyed("ec:P-521"),
      Ed25519: keyed("ed25519"),
      "no names": tool.issue({ issuer: root, subject: "/CN=127.0.0.1" }),
      "an e-mail address": tool.issue({
        issuer: root,
        extensions: ["subjectAltName = email:a@example.com"],
      }),
      "self-signed": tool.issue({ extensions: [LOCAL_NAMES] }),
      "signed with SHA-1": tool.issue({ issuer: root, extensions: [LOCAL_NAMES], digest: "sha1" }),
      "signed with SHA-512": tool.issue({
        issuer: root,
        extensions: [LOCAL_NAMES],
        digest: "sha512",
      }),
      expired: tool.issue({ issuer: root, extensions: [LOCAL_NAMES], days: -1 }),
      "intermediate authority": below(AUTHORITY),
      "expired intermediate": below(AUTHORITY, -1),
      "intermediate without keyCertSign": below([first, "keyUsage = digitalSignature"]),
      "intermediate that is not an authority": below(["basicConstraints = CA:FALSE", signing]),
      "intermediate without basic constraints": below([signing]),
      "intermediate with any usage": below([
        ...AUTHORITY,
        "extendedKeyUsage = anyExtendedKeyUsage",
      ]),
      "expired root": tool.issue({ issuer: oldRoot, extensions: [LOCAL_NAMES] }),
      "root without extensions": tool.issue({ issuer: plainRoot, extensions: [LOCAL_NAMES] }),
      "two intermediates, in order": { ...deep, certificate: tool.bundle(deep, two, one) },
      "two intermediates, in another order": {
        ...deep,
        certificate: tool.bundle(deep, root, one, two),
      },
      "two intermediates, one missing": { ...deep, certificate: tool.bundle(deep, two) },
      "path length": below(["basicConstraints = critical, CA:true, pathlen:0", signing]),
      "names permitted": constrained("permitted;IP:127.0.0.0/255.0.0.0, permitted;DNS:localhost"),
      "an address not permitted": constrained("permitted;IP:10.0.0.0/255.0.0.0"),
      "a name not permitted": constrained("permitted;DNS:example.com"),
      "a name excluded": constrained("excluded;DNS:localhost"),
      "an intermediate whose own name is not permitted": {
        ...last,
        certificate: tool.bundle(last, named, local),
      },
      "intermediate with a curve that Go does not have": {
        ...odd,
        certificate: tool.bundle(odd, curved),
      },
      "another name excluded": constrained("excluded;DNS:example.com"),
    },
  };
}

const REJECTED = [
  "other usage",
  "only e-mail",
  "unknown critical extension",
  "self-signed",
  "signed with SHA-1",
  "expired",
  "expired intermediate",
  "intermediate without keyCertSign",
  "intermediate that is not an authority",
  "intermediate without basic constraints",
  "intermediate with other usage",
  "expired root",
  "two intermediates, one missing",
  "an address not permitted",
  "a name not permitted",
  "a name excluded",
  "an intermediate whose own name is not permitted",
  "intermediate with a curve that Go does not have",
];

async function startBoth(
  testServers: TestServers,
  files: Issued,
  ...more: readonly string[]
): Promise<[ours: Server, theirs: Server]> {
  const start = async (binary: ServerBinary): Promise<Server> => {
    const memberConfig = await testServers.memberConfig();
    const url = `https://127.0.0.1:${memberConfig.clientPort}`;
    const pair = [`--cert-file=${files.certificate.path}`, `--key-file=${files.key.path}`];
    const flags = [
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      ...pair,
      ...more,
    ];
    return testServers.start(binary, memberConfig, { flags });
  };
  return [await start(walnut()), await start(etcd("newest"))];
}

const portOf = ({ memberConfig }: Server): { port: number } => ({ port: memberConfig.clientPort });

test("Walnut accepts the same client certificates as etcd", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  const tool = new Openssl(testServers.folder);
  const { trusted, presented } = certificatesFor("clientAuth");
  const [ours, theirs] = await startBoth(
    testServers,
    tool.issue({ extensions: [LOCAL_NAMES] }),
    `--trusted-ca-file=${trusted.path}`,
  );
  const rejected: string[] = [];
  for (const [name, certificate] of Object.entries(presented)) {
    const [our, their] = [
      await connectTls(portOf(ours), { certificate }),
      await connectTls(portOf(theirs), { certificate }),
    ];
    assert.equal(our?.status, their?.status, name);
    if (their === undefined) rejected.push(name);
  }
  assert.deepEqual(new Set(rejected), new Set(REJECTED));
});

/** A client that tries to connect. */
interface Dialing {
  /** Resolves when the client gives up or is stopped. */
  readonly ended: Promise<unknown>;
  readonly stop: () => unknown;
}

/** So long that a client does not give up before the end of the handshake, also on a busy machine. */
const DIAL_MS = 60_000;

/** Whether a client accepts this certificate: it then sends the HTTP/2 preface. */
async function isAccepted(server: Issued, dial: (url: string) => Dialing): Promise<boolean> {
  const listener = tls.createServer({
    cert: readFileSync(server.certificate.path),
    key: readFileSync(server.key.path),
    ALPNProtocols: ["h2"],
    ciphers: `${tls.DEFAULT_CIPHERS}:@SECLEVEL=0`,
  });
  const sockets = new Set<Socket>();
  listener.on("connection", (socket: Socket) => sockets.add(socket));
  const seen = new Promise<boolean>((resolve) => {
    listener.on("tlsClientError", () => resolve(false));
    listener.on("secureConnection", (socket) => {
      socket.on("error", () => resolve(false));
      socket.on("close", () => resolve(false));
      socket.on("data", () => resolve(true));
    });
  });
  listener.listen(0, "127.0.0.1");
  await once(listener, "listening");
  const url = `https://127.0.0.1:${(listener.address() as AddressInfo).port}`;
  const dialing = dial(url);
  try {
    await Promise.race([seen, dialing.ended]);
    assert.ok(sockets.size > 0, "the client has ended without connecting");
    return await seen;
  } finally {
    await dialing.stop();
    listener.close();
    // A client that waits for an answer to its preface would keep the server open.
    for (const socket of sockets) socket.destroy();
  }
}

test("Walnut's client accepts the same server certificates as etcdctl", { skip }, async () => {
  const { trusted, presented } = certificatesFor("serverAuth");
  const ca = readFileSync(trusted.path);
  const walnutClient = (url: string): Dialing => {
    const client = new Client({
      endpoints: [url],
      dialTimeoutMs: DIAL_MS,
      callTimeoutMs: DIAL_MS,
      tls: { ca },
    });
    return { ended: client.status(url).catch(() => undefined), stop: () => client.close() };
  };
  const etcdctl = (url: string): Dialing => {
    const timeouts = [`--dial-timeout=${DIAL_MS}ms`, `--command-timeout=${DIAL_MS}ms`];
    const child = spawn(reference().etcdctl, [
      `--endpoints=${url}`,
      `--cacert=${trusted.path}`,
      ...timeouts,
      "get",
      "a",
    ]);
    const ended = once(child, "close");
    const stop = (): Promise<unknown> => {
      child.kill("SIGKILL");
      return ended;
    };
    return { ended, stop };
  };
  const rejected: string[] = [];
  for (const [name, certificate] of Object.entries(presented)) {
    const [our, their] = [
      await isAccepted(certificate, walnutClient),
      await isAccepted(certificate, etcdctl),
    ];
    assert.equal(our, their, name);
    if (!their) rejected.push(name);
  }
  const nameless = ["no names", "an e-mail address"];
  assert.deepEqual(new Set(rejected), new Set([...REJECTED, ...nameless]));
});

test(
  "Walnut reads certificate and key files in the same encodings as etcd",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const tool = new Openssl(testServers.folder);
    const files = tool.issue({ extensions: [LOCAL_NAMES] });
    const [ours, theirs] = await startBoth(testServers, files);
    const read = (source: { readonly path: string }): string => readFileSync(source.path, "latin1");
    const root = tool.issue({ extensions: AUTHORITY });
    /** A new certificate each time, so that its serial number shows whether the server uses it. */
    const fresh = (keyKind?: string): [certificate: string, key: string] => {
      const issued = tool.issue({
        issuer: root,
        extensions: [LOCAL_NAMES],
        ...(keyKind === undefined ? {} : { keyKind }),
      });
      return [read(issued.certificate), read(issued.key)];
    };
    const converted = (keyKind: string, ...command: readonly string[]): [string, string] => {
      const [certificate, key] = fresh(keyKind);
      const [from, to] = [tool.path("from.key"), tool.path("to.key")];
      writeFileSync(from, key);
      tool.run(...command, "-in", from, "-out", to);
      return [certificate, read({ path: to })];
    };
    const changed = (
      change: (text: string) => string,
      which: "certificate" | "key" | "both" = "both",
    ): [string, string] => {
      const [certificate, key] = fresh();
      return [
        which === "key" ? certificate : change(certificate),
        which === "certificate" ? key : change(key),
      ];
    };
    const forms: Record<string, readonly [certificate: string, key: string]> = {
      "PKCS#8": fresh(),
      "PKCS#1": converted("rsa:2048", "rsa", "-traditional"),
      SEC1: converted("ec:P-256", "ec"),
      "SEC1 after its parameters": changed(
        (text) =>
          `-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n${text}`,
        "key",
      ),
      Ed25519: fresh("ed25519"),
      "RSA 1024": fresh("rsa:1024"),
      encrypted: converted("rsa:2048", "rsa", "-traditional", "-aes128", "-passout", "pass:secret"),
      "CRLF line ends": changed((text) => text.replaceAll("\n", "\r\n")),
      "text before": changed((text) => `Certificate:\n    Data:\n        Version: 3\n${text}`),
      "text after": changed((text) => `${text}that was all\n`),
      "no final newline": changed((text) => text.trimEnd()),
      "a NUL after the last line": changed((text) => `${text}\0`),
      "a NUL in the last line": changed((text) => `${text.trimEnd()}\0`),
      "spaces after each line": changed((text) => text.replaceAll("\n", " \t\n")),
      "spaces before each line": changed((text) => text.replaceAll(/^/gm, "  ")),
      "a byte order mark": changed((text) => `\xEF\xBB\xBF${text}`),
      "one long line": changed((text) => text.replaceAll(/(?<=[A-Za-z0-9+/=]{64})\n/g, "")),
      "empty lines": changed((text) => text.replaceAll("\n", "\n\n")),
      "both in one file": ((pair) => [pair.join(""), pair.join("")] as const)(fresh()),
      "both in one file, the key first": ((pair) =>
        [pair.toReversed().join(""), pair.toReversed().join("")] as const)(fresh()),
      "an additional BEGIN line": changed((text) => `-----BEGIN CERTIFICATE-----\n${text}`),
      "a damaged block before": changed((text) => `-----BEGIN X-----\n!\n-----END X-----\n${text}`),
      "a line missing": changed(
        (text) => text.replace(/\n[^\n]+\n-----END/, "\n-----END"),
        "certificate",
      ),
      "the authority after it": changed((text) => text + read(root.certificate), "certificate"),
      "the authority before it": changed((text) => read(root.certificate) + text, "certificate"),
      "OpenSSL's own label": changed(
        (text) => text.replaceAll("CERTIFICATE", "TRUSTED CERTIFICATE"),
        "certificate",
      ),
      "an old label": changed(
        (text) => text.replaceAll("CERTIFICATE", "X509 CERTIFICATE"),
        "certificate",
      ),
      "the files swapped": ((pair) => [pair[1], pair[0]] as const)(fresh()),
      "the key of another certificate": [fresh()[0], fresh()[1]],
      empty: ["", ""],
    };
    const rejected: string[] = [];
    let previous = "";
    for (const [name, [certificate, key]] of Object.entries(forms)) {
      writeFileSync(files.key.path, key, "latin1");
      writeFileSync(files.certificate.path, certificate, "latin1");
      const [our, their] = [await connectTls(portOf(ours)), await connectTls(portOf(theirs))];
      if (their === undefined) rejected.push(name);
      if (name === "a byte order mark") {
        assert.ok(
          our !== undefined && our.serial !== previous,
          "unlike etcd, Walnut reads a file from Windows",
        );
        previous = our.serial;
      } else if (their === undefined) {
        assert.equal(our?.serial, previous, `${name}: Walnut continues with the previous files`);
      } else {
        assert.equal(our?.serial, their.serial, name);
        previous = their.serial;
      }
    }
    assert.deepEqual(rejected, [
      "encrypted",
      "a NUL in the last line",
      "spaces before each line",
      "a byte order mark",
      "a line missing",
      "the authority before it",
      "OpenSSL's own label",
      "an old label",
      "the files swapped",
      "the key of another certificate",
      "empty",
    ]);
  },
);
