/** The proxy and the size limits of the commands' connections. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { gunzipSync } from "node:zlib";
import { HANG_MS } from "../../src/base/test-support/until.ts";
import { proxyFor } from "../../src/net/channel/proxy.ts";
import { resolveGlobals } from "../../src/cli/connection/global-flags.ts";
import { processIo } from "../../src/cli/io/command-io.ts";
import { Walnut } from "../../src/embedding/exports.ts";
import { runInProcess } from "./command-lines.ts";
import { PROJECT } from "../support/binaries.ts";

test("commands choose the proxy by HTTPS_PROXY and NO_PROXY alone, as etcdctl does", async () => {
  const cases: readonly [Record<string, string>, string | undefined][] = [
    [{ HTTP_PROXY: "a:1", http_proxy: "a:1", grpc_proxy: "a:1", ALL_PROXY: "a:1" }, undefined],
    [{ https_proxy: "a:1" }, "a:1"],
    [{ HTTPS_PROXY: "http://a:1", https_proxy: "http://b:2" }, "a:1"],
    [{ HTTPS_PROXY: "https://a:1" }, "a:1"],
    [{ HTTPS_PROXY: "a:1", no_proxy: "etcd.test:2379" }, undefined],
    [{ HTTPS_PROXY: "a:1", NO_PROXY: "etcd.test:2380", no_proxy: "*", no_grpc_proxy: "*" }, "a:1"],
  ];
  for (const [env, expected] of cases) {
    const { client } = await resolveGlobals({}, { ...processIo(), env });
    const proxy = proxyFor({ host: "etcd.test", port: 2379 }, client.proxyVariables!);
    assert.equal(proxy && `${proxy.host}:${proxy.port}`, expected, JSON.stringify(env));
  }
});

test("errors name the proxy, without its password", { timeout: HANG_MS }, async (t) => {
  // It never answers.
  const proxy = createServer((socket) => socket.on("error", () => undefined).resume());
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close());
  const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const env = { HTTPS_PROXY: `http://me:hidden@${address}` };
  for (const line of [
    "get a",
    "get a --user=a:b",
    "endpoint health",
    "endpoint status",
    "defrag",
    "lease list",
  ]) {
    const args = [...line.split(" "), "--endpoints=etcd.invalid:2379", "--command-timeout=50ms"];
    const { stderr } = await runInProcess({ args, env });
    assert.ok(
      stderr.includes(`etcd.invalid:2379 through proxy ${address}: `),
      `${line}: ${stderr}`,
    );
    assert.doesNotMatch(stderr, /hidden/);
  }
});

test(
  "--max-recv-bytes and --max-request-bytes apply to streams",
  { timeout: HANG_MS },
  async (t) => {
    const dataDir = mkdtempSync(join(tmpdir(), "walnut-limits-"));
    const server = await Walnut.start({ dataDir, unsafeNoFsync: true });
    t.after(async () => {
      await server.stop();
      rmSync(dataDir, { recursive: true });
    });
    const client = (line: string): ReturnType<typeof runInProcess> =>
      runInProcess({ args: [`--endpoints=${server.clientUrls[0]}`, ...line.split(" ")] });
    await client("put key small");
    await client(`put key ${"x".repeat(500)}`);
    const lease = (await client("lease grant 600")).stdout.split(" ")[1]!;
    const received = /ResourceExhausted desc = grpc: received message larger than max/;
    const sent = /ResourceExhausted desc = trying to send message larger than max/;
    const cases: readonly [string, RegExp, number][] = [
      [`lease keep-alive --once ${lease} --max-recv-bytes=10`, received, 2],
      [`lease keep-alive ${lease} --max-request-bytes=3`, sent, 1],
      ["watch key --rev=1 --max-recv-bytes=100", received, 5],
      ["watch key --max-request-bytes=3", sent, 5],
    ];
    for (const [line, message, exitCode] of cases) {
      const { code, stderr } = await client(line);
      assert.match(stderr, message, line);
      assert.equal(code, exitCode, line);
    }
  },
);

test("commands that make no connection ignore the settings for one", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "walnut-offline-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const [snapshot, dataDir] = [
    join(folder, "snapshot.db"),
    `--data-dir=${join(folder, "restored")}`,
  ];
  writeFileSync(
    snapshot,
    gunzipSync(readFileSync(join(PROJECT, "src/storage/mvcc/test-support/golden/etcd.db.gz"))),
  );
  const env = {
    ETCDCTL_ENDPOINTS: "127.0.0.1:1",
    ETCDCTL_CACERT: join(folder, "none"),
    ETCDCTL_DIAL_TIMEOUT: "soon",
  };
  const flags = [
    "--endpoints=127.0.0.1:2",
    "--cert=",
    "--user=root",
    "--max-request-bytes=2",
    "--max-recv-bytes=1",
  ];
  for (const args of [
    ["snapshot", "restore", snapshot, "--skip-hash-check", dataDir],
    ["snapshot", "status", snapshot],
    ["hashkv", snapshot],
    ["defrag", dataDir],
    ["check", "v2store", dataDir],
    ["migrate", dataDir, "--target-version=3.5", "--force"],
    ["version"],
    ["options"],
  ]) {
    const { code, stderr } = await runInProcess({ args: [...args, ...flags], env });
    assert.equal(code, 0, `${args.join(" ")}: ${stderr}`);
  }
  for (const args of [["defrag"], ["version", "--cluster"], ["snapshot", "save", snapshot]]) {
    assert.match(
      (await runInProcess({ args: [...args, ...flags], env })).stderr,
      /conflicting environment variable/,
    );
  }
  const status = { args: ["snapshot", "status", snapshot], env: { ETCDCTL_WRITE_OUT: "json" } };
  assert.match((await runInProcess(status)).stdout, /^\{"hash"/);
  assert.match(
    (await runInProcess({ ...status, args: [...status.args, "-w", "fields"] })).stdout,
    /^"Hash" :/,
  );
});

test("a command warns once of a comment in a variable, without its value", async () => {
  let stderr = "";
  const env = { ETCDCTL_USER: "root:hunter2 # the administrator", ETCDCTL_PASSWORD: "a#b" };
  const io = {
    ...processIo(),
    env,
    err: (text: string) => {
      stderr += text;
    },
  };
  await resolveGlobals({}, io);
  await resolveGlobals({}, io);
  assert.match(stderr, /^walnut: ETCDCTL_USER seems to end with a comment.*\n$/);
  assert.doesNotMatch(stderr, /hunter2|administrator/);
});
