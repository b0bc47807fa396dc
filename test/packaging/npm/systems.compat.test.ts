/**
 * The package on imitations of other systems, and what package managers need of it. `npm run
 * campaign -- installs` uses the real programs.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import test, { after } from "node:test";
import { parse } from "yaml";
import { KOFFI_VERSION } from "../../../src/base/platform/node/koffi-version.ts";
import { HANG_MS } from "../../../src/base/test-support/until.ts";
import { TestAuthority } from "../../../src/net/tls/test-support/authority.ts";
import { Walnut } from "../../../src/embedding/exports.ts";
import { startEtcd } from "../../../src/testing/exports.ts";
import { PROJECT } from "../../support/binaries.ts";
import type { PackedPackage } from "../../support/packed.ts";
import type { System } from "./other-system.ts";
import { writeReadmeExample } from "./readme-example.ts";

const folder = mkdtempSync(join(tmpdir(), "walnut-systems-"));
after(() => rmSync(folder, { recursive: true, force: true }));
mkdirSync(join(folder, "node_modules"));
symlinkSync(PROJECT, join(folder, "node_modules/walnut"));
const manifest = JSON.parse(readFileSync(join(PROJECT, "package.json"), "utf8")) as Omit<
  PackedPackage,
  "archive"
>;
const command = join(PROJECT, manifest.bin["walnut"]!);
const etcd = await startEtcd();
after(() => etcd.stop());

const {
  NODE_TEST_CONTEXT: _context,
  SSL_CERT_FILE: _file,
  SSL_CERT_DIR: _folders,
  ...inherited
} = process.env;
const options = { cwd: folder, env: { ...inherited, ETCDCTL_ENDPOINTS: etcd.url } };

/**
 * Runs Node on an imitation. `input` is its standard input; without a reader, its standard output
 * is closed.
 */
async function nodeOn(
  system: System,
  args: readonly string[],
  { input = "", hasReader = true, variables = {} } = {},
): Promise<{ code: unknown; stdout: string; stderr: string }> {
  const NODE_OPTIONS = `--import=${new URL("other-system.ts", import.meta.url).href}`;
  const env = { ...options.env, NODE_OPTIONS, WALNUT_SYSTEM: system, ...variables };
  const child = spawn(process.execPath, args, { ...options, env, timeout: HANG_MS });
  child.stdin.end(input);
  if (!hasReader) child.stdout.destroy();
  const [stdout, stderr, [code]] = await Promise.all([
    hasReader ? text(child.stdout) : "",
    text(child.stderr),
    once(child, "close") as Promise<unknown[]>,
  ]);
  return { code, stdout, stderr };
}

/** The same for a run that must succeed; returns its output. */
async function outputOn(system: System, args: readonly string[], input = ""): Promise<string> {
  const { code, stdout, stderr } = await nodeOn(system, args, { input });
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

test("the first line of the command names only Node: launchers for Windows are made from it", () => {
  assert.equal(readFileSync(command, "utf8").split("\n")[0], "#!/usr/bin/env node");
});

test("the registry had every optional dependency when the lock file was made: Yarn fails without one", () => {
  const { packages } = JSON.parse(readFileSync(join(PROJECT, "package-lock.json"), "utf8")) as {
    readonly packages: Readonly<
      Record<string, { readonly version: string; readonly integrity?: string }>
    >;
  };
  for (const [name, version] of Object.entries(manifest.optionalDependencies)) {
    assert.equal(packages[`node_modules/${name}`]?.version, version, name);
    assert.match(
      packages[`node_modules/${name}`]?.integrity ?? "",
      /^sha512-/,
      `${name} ${version} has no checksum`,
    );
  }
});

test("koffi has one version for all platforms, since only that one is loaded", () => {
  const ofKoffi = Object.entries(manifest.optionalDependencies).filter(([name]) =>
    name.startsWith("@koromix/"),
  );
  assert.deepEqual([...new Set(ofKoffi.map(([, version]) => version))], [KOFFI_VERSION]);
});

test("Dependabot can update the tools, and an install from a git URL does not bring them", () => {
  const read = (path: string): string => readFileSync(join(PROJECT, path), "utf8");
  const { updates } = parse(read(".github/dependabot.yml")) as {
    updates: { directories?: string[] }[];
  };
  assert.ok(updates.some(({ directories }) => directories?.includes("/toolchain")));
  const tools = Object.keys(
    (JSON.parse(read("toolchain/package.json")) as { devDependencies: object }).devDependencies,
  );
  const lockedIn = (path: string): string[] =>
    tools.filter((name) => read(path).includes(`"node_modules/${name}":`));
  assert.deepEqual(lockedIn("toolchain/package-lock.json"), tools);
  assert.deepEqual(lockedIn("package-lock.json"), []);
});

test("the names of files are valid and distinct on Windows and macOS", () => {
  const names = ["dist/package", "docs", "examples", "src", "test"]
    .flatMap((top) =>
      readdirSync(join(PROJECT, top), { recursive: true, encoding: "utf8" }).map(
        (name) => `${top}/${name}`,
      ),
    )
    .map((name) => name.toLowerCase());
  const isInvalid = (name: string): boolean =>
    /[:*?"<>|\\]|(?:^|\/)(?:aux|con|nul|prn)(?:[./]|$)/.test(name);
  assert.deepEqual(
    names.filter((name, i) => isInvalid(name) || names.indexOf(name) !== i),
    [],
  );
});

for (const system of ["windows", "macos"] as const) {
  test(`${system}: the README's test passes, and commands write, read and save`, async () => {
    assert.match(await outputOn(system, [writeReadmeExample(folder)]), /\bpass 1$/m);
    await outputOn(system, [command, "txn"], `\r\nput ${system} hello\r\n\r\n\r\n`);
    assert.equal(await outputOn(system, [command, "get", system]), `${system}\nhello\n`);
    await outputOn(system, [command, "snapshot", "save", `${system}.db`]);
    assert.ok(existsSync(join(folder, `${system}.db`)));
  });
}

test("windows: a cluster in memory serves", async () => {
  const program = `
    const cluster = await require("walnut/testing").startCluster();
    await cluster.client.put("a", "1");
    console.log(await cluster.client.get("a"));
    await cluster.stop();`;
  assert.equal(await outputOn("windows", ["-e", `(async () => {${program}})()`]), "1\n");
});

test("windows: a snapshot is read, but no data directory is made", async () => {
  await outputOn("windows", [command, "snapshot", "save", "read.db"]);
  assert.match(
    await outputOn("windows", [command, "snapshot", "status", "read.db", "-w", "json"]),
    /"revision":\d+,/,
  );
  const server = [
    "--listen-client-urls=http://127.0.0.1:0",
    "--advertise-client-urls=http://127.0.0.1:0",
    "--listen-peer-urls=http://127.0.0.1:0",
  ];
  for (const args of [server, ["snapshot", "restore", "read.db"]]) {
    const { code, stderr } = await nodeOn("windows", [command, ...args, "--data-dir=data"]);
    assert.equal(code, 1, stderr);
    assert.match(stderr, /DISK_UNSUPPORTED: cannot write C:.*Run it in WSL/);
    assert.ok(!existsSync(join(folder, "data")));
  }
});

test("windows: a command ends silently when its reader has gone, and says how to run a batch file", async () => {
  assert.deepEqual(await nodeOn("windows", [command, "version"], { hasReader: false }), {
    code: 1,
    stdout: "",
    stderr: "",
  });
  const { code, stderr } = await nodeOn("windows", [command, "lock", "job", "build.cmd"]);
  assert.equal(code, 1);
  assert.match(stderr, /put `cmd \/c` before a batch file/);
});

test("windows: a command trusts the authorities of the system's store", async (t) => {
  const authority = TestAuthority.for(t);
  const { certificate, key } = authority.issue();
  const clientTls = { certFile: certificate.path, keyFile: key.path };
  const walnut = await Walnut.start({
    dataDir: join(folder, "tls"),
    listenClientUrls: ["https://127.0.0.1:0"],
    clientTls,
  });
  t.after(() => walnut.stop());
  const variables = {
    ETCDCTL_ENDPOINTS: walnut.clientUrls[0],
    WALNUT_STORED_AUTHORITY: readFileSync(authority.trustedAuthority.path, "utf8"),
  };
  const put = await nodeOn("windows", [command, "put", "a", "1"], { variables });
  assert.deepEqual(put, { code: 0, stdout: "OK\n", stderr: "" });
});

test("bun: the command needs nothing of V8", async () => {
  assert.match(await outputOn("bun", [command, "--version"]), /^etcd Version: /m);
});

test("deno: a member starts on the disk", async () => {
  writeFileSync(
    join(folder, "embed.mjs"),
    'import { Walnut } from "walnut"; await (await Walnut.start({ dataDir: "deno" })).stop();',
  );
  await outputOn("deno", ["embed.mjs"]);
  assert.ok(existsSync(join(folder, "deno/member/snap/db")));
});

test("linux: the command gives Node its flags, and keeps its ID, its descriptors and the signals that it ignores", async (t) => {
  await etcd.client.put("watched", "1");
  const script = 'trap "" HUP INT QUIT; exec "$0" watch watched --rev 1 7<"$0"';
  const child = spawn("sh", ["-c", script, command], {
    ...options,
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.after(() => child.kill("SIGKILL"));
  const exited = once(child, "exit");
  await Promise.race([once(child.stdout, "data"), exited]);
  assert.equal(
    readFileSync(`/proc/${child.pid}/cmdline`, "utf8").split("\0")[1],
    "--max-semi-space-size=8",
  );
  assert.equal(readlinkSync(`/proc/${child.pid}/fd/7`), command);
  if (process.arch === "x64") {
    for (const signal of ["SIGHUP", "SIGINT"] as const) child.kill(signal);
  }
  child.kill("SIGTERM");
  assert.deepEqual(await exited, [null, "SIGTERM"]);
});

test("macOS: a command without a terminal survives SIGHUP, since nohup cannot be seen there", async (t) => {
  await etcd.client.put("watched", "1");
  const NODE_OPTIONS = `--import=${new URL("other-system.ts", import.meta.url).href}`;
  const env = { ...options.env, NODE_OPTIONS, WALNUT_SYSTEM: "macos" };
  const child = spawn(process.execPath, [command, "watch", "watched", "--rev", "1"], {
    ...options,
    env,
  });
  t.after(() => child.kill("SIGKILL"));
  const exited = once(child, "exit");
  await Promise.race([once(child.stdout, "data"), exited]);
  for (const signal of ["SIGHUP", "SIGTERM"] as const) child.kill(signal);
  assert.deepEqual(await exited, [null, "SIGTERM"]);
});
