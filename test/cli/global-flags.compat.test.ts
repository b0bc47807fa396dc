/**
 * Global flags, invalid flags and commands, unreachable endpoints, TLS and discovery: `walnut` and
 * `etcdctl` print the same.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { before } from "node:test";
import { reference, skipReason, underTest, walnut } from "../support/binaries.ts";
import { TestServers } from "../support/servers.ts";
import { run, skipWithout, type Output } from "../support/tools.ts";

const skip = skipReason();

let walnutCommand: readonly string[] = [];
let etcdctlCommand: readonly string[] = [];
before(() => {
  if (skip !== false) return;
  walnutCommand = walnut().command;
  etcdctlCommand = [reference().etcdctl];
});

async function runBoth(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<[Output, Output]> {
  const [program, ...first] = walnutCommand as [string, ...string[]];
  return Promise.all([
    run(etcdctlCommand[0]!, args, { env: { ETCDCTL_API: "3", ...env } }),
    run(program, [...first, ...args], { env }),
  ]);
}

/** The first error without etcdctl's log, and the output without its usage text. */
function normalized({ code, stdout, stderr }: Output): string {
  const [error = ""] = stderr
    .split("\n")
    .filter((line) => /^(Error|Failed|ignoring)|is unhealthy/.test(line));
  const output = /^(NAME|Usage):/.test(stdout) ? "usage" : stdout;
  // After an error, etcdctl prints its usage text.
  return `exit ${code}\n${error}\n${error.startsWith("Error") ? "" : output}`
    .replace(/\b[\d.]+(ns|µs|ms|s)\b/g, "TIME")
    .replaceAll("etcdctl", "walnut");
}

async function compare(line: string, env?: Readonly<Record<string, string>>): Promise<void> {
  const [expected, found] = await runBoth(line.split(" "), env);
  assert.equal(normalized(found), normalized(expected), line);
}

const INVALID = [
  "get a --nuts",
  "get a --nuts=3",
  "get a -x",
  "get a --limit=nuts",
  "get --limit",
  "get a -w",
  "get a --prefix=nuts",
  "get a --hex=nuts",
  "get a --command-timeout=nuts",
  "get a --cacert=nofile",
  "get a --cert=nofile",
  "get a --cert=nofile --key=nofile",
  "get a --cacert=",
  "gett a",
  "xxxxxxxx",
  "endpoint",
  "completion",
  "lease gran 5 6",
  "mem promote",
];

test("invalid flags and commands are rejected with etcdctl's messages", { skip }, async () => {
  for (const line of INVALID) await compare(line);
});

test(
  "commands can be abbreviated to a unique prefix, and --debug prints the effective flags",
  { skip },
  async (t) => {
    const testServers = TestServers.for(t);
    const { address } = await testServers.start(underTest(), await testServers.memberConfig());
    for (const line of ["pu a 1", "ge a", "end heal", "mem li -w simple", "lea li"]) {
      await compare(line, { ETCDCTL_ENDPOINTS: address });
    }
    const env = {
      ETCDCTL_ENDPOINTS: `${address}, 127.0.0.1:1`,
      ETCDCTL_HEX: "1",
      ETCDCTL_DIAL_TIMEOUT: "1m30s",
    };
    const [expected, found] = await runBoth(
      ["get", "a", "--debug", "--user", "x:y", "-w", "fields"],
      env,
    );
    const flags = ({ stderr }: Output): string[] =>
      stderr.split("\n").filter((line) => line.startsWith("ETCDCTL_"));
    assert.ok(flags(expected).length > 10);
    // Unlike etcdctl, Walnut does not repeat the password.
    assert.deepEqual(
      flags(found),
      flags(expected).map((line) => line.replace("USER=x:y", "USER=x:***")),
    );
    const [their, our] = await runBoth(["version"]);
    assert.deepEqual(our.stdout.split("\n").slice(0, 2), their.stdout.split("\n").slice(0, 2));
  },
);

test("endpoints and repeated flags are read as by etcdctl", { skip }, async (t) => {
  const testServers = TestServers.for(t);
  const { address } = await testServers.start(underTest(), await testServers.memberConfig());
  const port = address.split(":")[1]!;
  await compare(`put ab 1 --endpoints=${address}`);
  for (const line of [
    `get ab --endpoints=:${port}`,
    `get ab --endpoints=[::]:${port}`,
    `get ab --endpoints=HTTP://me:secret@:${port}/v3?a#b`,
    `get ab --endpoints="127.0.0.1:1","${address}"`,
    `get ab --endpoints=${address} --endpoints=127.0.0.1:1 --endpoints=`,
    "get ab --endpoints=",
    `get a --endpoints=${address} --prefix --prefix=false`,
    `get a --endpoints=${address} --prefix=false --prefix -w json -w simple`,
  ]) {
    await compare(line);
  }
  await compare("get ab", { ETCDCTL_ENDPOINTS: `":${port}"` });
});

test(
  "a command fails as in etcdctl if no endpoint is reachable, and otherwise uses another endpoint",
  { skip },
  async (t) => {
    const down = "--endpoints=127.0.0.1:1 --command-timeout=400ms --dial-timeout=400ms";
    for (const line of [
      "put a b",
      "get a",
      "del a",
      "txn",
      "member list",
      "endpoint status",
      "endpoint health",
      "endpoint hashkv",
      "endpoint health --cluster",
      "lease grant 5",
      "compaction 3",
      "alarm list",
      "defrag",
      "auth enable",
      "move-leader 7",
      `snapshot save ${join(TestServers.for(t).folder, "x.db")}`,
    ]) {
      await compare(`${line} ${down}`);
    }
    const testServers = TestServers.for(t);
    const { address } = await testServers.start(underTest(), await testServers.memberConfig());
    for (const line of [
      "put a b",
      "get a",
      "lease revoke 7",
      "endpoint status --command-timeout=1s -w nuts",
      "endpoint health -w nuts",
    ]) {
      await compare(`${line} --endpoints=127.0.0.1:1,${address},127.0.0.1:2`);
    }
  },
);

test(
  "TLS: with https, without a scheme, with a client certificate, and connections that are rejected",
  { skip: skip || skipWithout("openssl", "openssl") },
  async (t) => {
    const testServers = TestServers.for(t);
    const file = (name: string): string => join(testServers.folder, name);
    const openssl = (...args: string[]): void => {
      const { status, stderr } = spawnSync("openssl", args, { encoding: "utf8" });
      assert.equal(status, 0, stderr);
    };
    const issue = (name: string, usage: string): void => {
      writeFileSync(
        file("ext"),
        `subjectAltName=IP:127.0.0.1,DNS:localhost\nextendedKeyUsage=${usage}\n`,
      );
      openssl(
        "req",
        "-newkey",
        "rsa:2048",
        "-nodes",
        "-subj",
        `/CN=${name}`,
        "-keyout",
        file(`${name}.key`),
        "-out",
        file("csr"),
      );
      const signed = [
        "-CA",
        file("ca.pem"),
        "-CAkey",
        file("ca.key"),
        "-CAcreateserial",
        "-extfile",
        file("ext"),
      ];
      openssl(
        "x509",
        "-req",
        "-in",
        file("csr"),
        ...signed,
        "-days",
        "2",
        "-out",
        file(`${name}.pem`),
      );
    };
    for (const name of ["ca", "stranger"]) {
      openssl(
        "req",
        "-x509",
        "-newkey",
        "rsa:2048",
        "-nodes",
        "-days",
        "2",
        "-subj",
        `/CN=${name}`,
        "-keyout",
        file(`${name}.key`),
        "-out",
        file(`${name}.pem`),
      );
    }
    issue("server", "serverAuth");
    issue("client", "clientAuth");
    // The server is etcd, because only the command is tested.
    const memberConfig = await testServers.memberConfig();
    const url = `https://127.0.0.1:${memberConfig.clientPort}`;
    await testServers.start(reference(), memberConfig, {
      flags: [
        `--listen-client-urls=${url}`,
        `--advertise-client-urls=${url}`,
        "--client-cert-auth",
        `--cert-file=${file("server.pem")}`,
        `--key-file=${file("server.key")}`,
        `--trusted-ca-file=${file("ca.pem")}`,
      ],
    });
    const certificate = `--cert=${file("client.pem")} --key=${file("client.key")}`;
    const authority = `--cacert=${file("ca.pem")}`;
    const bare = `127.0.0.1:${memberConfig.clientPort}`;
    const timeouts = "--command-timeout=1500ms --dial-timeout=1500ms";
    for (const line of [
      `put a 1 --endpoints=${url} ${authority} ${certificate}`,
      `get a --endpoints=${bare} ${authority} ${certificate}`,
      `get a --endpoints=localhost:${memberConfig.clientPort} ${authority} ${certificate}`,
      `get a --endpoints=${bare} ${certificate} --insecure-skip-tls-verify`,
      `endpoint health --cluster --endpoints=${bare} ${authority} ${certificate}`,
      `get a --endpoints=http://${bare} ${authority} ${certificate} ${timeouts}`,
      `get a --endpoints=${bare} ${timeouts}`,
      `get a --endpoints=${url} ${authority} ${timeouts}`,
      `get a --endpoints=${url} ${certificate} --cacert=${file("stranger.pem")} ${timeouts}`,
      `get a --endpoints=${url} --cert=${file("client.pem")} --key=nofile`,
      `put b 1 --endpoints=${url} --insecure-transport=false ${certificate} ${authority}`,
    ]) {
      await compare(line);
    }
  },
);

/** Priorities and ports by the name of the service. */
type Services = ReadonlyMap<string, readonly (readonly [priority: number, port: number])[]>;

const TYPE = { a: 1, srv: 33 } as const;
/** The only host name of the name server, in the format of a DNS record. */
const HOST = Buffer.concat([
  Buffer.from([6]),
  Buffer.from("member"),
  Buffer.from([4]),
  Buffer.from("test"),
  Buffer.from([0]),
]);

/** A name server with the features that `walnut` and `etcdctl` need. */
async function nameServer(address: string, services: Services) {
  const socket = createSocket("udp4");
  socket.on("message", (query, { port, address: from }) => {
    let at = 12;
    const labels: string[] = [];
    for (let length = query[at]!; length !== 0; length = query[at]!) {
      labels.push(query.subarray(at + 1, at + 1 + length).toString());
      at += 1 + length;
    }
    const name = labels.join(".").toLowerCase();
    const type = query.readUInt16BE(at + 1);
    const isHost = name === "member.test";
    const answers = type === TYPE.a && isHost ? [record(type, Buffer.from([127, 0, 0, 1]))] : [];
    for (const numbers of (type === TYPE.srv ? services.get(name) : undefined) ?? []) {
      const [priority, servicePort] = numbers;
      const head = Buffer.alloc(6);
      head.writeUInt16BE(priority, 0);
      head.writeUInt16BE(servicePort, 4);
      answers.push(record(type, Buffer.concat([head, HOST])));
    }
    const header = Buffer.from(query.subarray(0, 12));
    header.writeUInt16BE(answers.length > 0 || isHost ? 0x8580 : 0x8583, 2);
    header.writeUInt16BE(1, 4);
    header.writeUInt16BE(answers.length, 6);
    header.writeUInt32BE(0, 8);
    socket.send(Buffer.concat([header, query.subarray(12, at + 5), ...answers]), port, from);
  });
  socket.bind(53, address);
  await once(socket, "listening");
  return socket;
}

/** A resource record that answers the question. */
function record(type: number, data: Buffer): Buffer {
  const head = Buffer.alloc(12);
  head.writeUInt16BE(0xc00c, 0); // pointer to the name in the question
  head.writeUInt16BE(type, 2);
  head.writeUInt16BE(1, 4);
  head.writeUInt32BE(60, 6);
  head.writeUInt16BE(data.length, 10);
  return Buffer.concat([head, data]);
}

/** The test mounts its own /etc/resolv.conf, which needs root and a mount namespace. */
function skipMounts(): string | false {
  if (process.getuid?.() !== 0) {
    return "the test of discovery starts a name server, which needs root: run the tests as root";
  }
  return spawnSync("unshare", ["-m", "true"]).status === 0
    ? false
    : "mount namespaces are not allowed here";
}

test(
  "endpoints are found by SRV records, as etcdctl finds them",
  { skip: skip || skipMounts() },
  async (t) => {
    const testServers = TestServers.for(t);
    const { memberConfig } = await testServers.start(underTest(), await testServers.memberConfig());
    const names = await nameServer(
      "127.0.53.53",
      new Map([
        [
          "_etcd-client._tcp.example.test",
          [
            [2, 1],
            [1, memberConfig.clientPort],
          ],
        ],
        ["_etcd-client-west._tcp.example.test", [[1, memberConfig.clientPort]]],
      ]),
    );
    t.after(() => names.close());
    const file = join(testServers.folder, "resolv.conf");
    writeFileSync(file, "nameserver 127.0.53.53\noptions timeout:1 attempts:1\n");
    const runWithDns = async (
      command: readonly string[],
      args: readonly string[],
    ): Promise<Output> =>
      run("unshare", [
        "-m",
        "sh",
        "-c",
        `mount --bind ${file} /etc/resolv.conf && exec "$@"`,
        "sh",
        ...command,
        ...args,
      ]);
    for (const line of [
      "put a 1 --discovery-srv=example.test",
      "get a -d example.test --discovery-srv-name=west",
      "lease revoke 7 --discovery-srv=example.test --discovery-srv-name=west",
      "endpoint health --cluster -d example.test",
      "get a --discovery-srv=none.test",
      "get a --discovery-srv=example.test --discovery-srv-name=nuts",
      `get a -d example.test --insecure-discovery=false --endpoints=http://127.0.0.1:${memberConfig.clientPort}`,
    ]) {
      const args = line.split(" ");
      const [expected, found] = [
        await runWithDns(etcdctlCommand, args),
        await runWithDns(walnutCommand, args),
      ];
      assert.equal(normalized(found), normalized(expected), line);
    }
    // etcdctl's endpoint commands ignore discovered endpoints without --cluster.
    const { stdout } = await runWithDns(walnutCommand, [
      "endpoint",
      "health",
      "-d",
      "example.test",
      "--discovery-srv-name=west",
    ]);
    assert.match(
      stdout,
      new RegExp(`^http://member\\.test\\.:${memberConfig.clientPort} is healthy`),
    );
  },
);
