/**
 * Walnut embedded in a program: the published package, the examples of the manual, and members in
 * this process.
 */
import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { spawnSync } from "node:child_process";
import test, { after, type TestContext } from "node:test";
import { HANG_MS } from "../../src/base/test-support/until.ts";
import { type ClientTls, Walnut, type WalnutOptions } from "../../src/embedding/exports.ts";
import { nodePlatform } from "../../src/base/platform/node/exports.ts";
import { silentLog } from "../../src/base/platform/log.ts";
import { TestAuthority } from "../../src/net/tls/test-support/authority.ts";
import { PROJECT } from "../support/binaries.ts";
import { EtcdClient } from "../support/client.ts";
import { installPacked } from "../support/packed.ts";
import { readAnswer, connectTls } from "../support/tls-client.ts";
import { fingerprint } from "../support/tree.ts";

// The hooks of a test run in their order, so its folder would be removed while its member still
// writes.
const root = mkdtempSync(join(tmpdir(), "walnut-embed-"));
after(() => rmSync(root, { recursive: true, force: true }));
const newFolder = (): string => mkdtempSync(join(root, "test-"));

async function started(t: TestContext, options: WalnutOptions): Promise<Walnut> {
  const walnut = await Walnut.start(options);
  t.after(() => walnut.stop());
  return walnut;
}

const clientOf = (walnut: Walnut): EtcdClient =>
  new EtcdClient(walnut.clientUrls[0]!.replace("http://", ""));

// ---- the package --------------------------------------------------------------------------------------------------

interface Example {
  readonly title: string;
  readonly code: string;
  readonly output: string;
}

const EXAMPLE_PAGES = ["docs/develop/embedding.md", "docs/reference/libraries.md"];

/** Returns each `js` block of the pages, with the `text` block that must follow it. */
function examples(): Example[] {
  return EXAMPLE_PAGES.flatMap((path) => {
    const page = readFileSync(join(PROJECT, path), "utf8");
    const blocks = [...page.matchAll(/^```js\n([^]*?)^```(?:\n\n```text\n([^]*?)^```)?/gm)];
    assert.ok(blocks.length > 0, `${path} has no example`);
    return blocks.map(({ index, 1: code, 2: output }) => {
      const title = `${path}:${page.slice(0, index).split("\n").length}`;
      assert.ok(output !== undefined, `${title} does not show its output`);
      return { title, code: code!, output };
    });
  });
}

test("the package as it is published has every export, its types and its command; the examples run on it", async (t) => {
  const folder = newFolder();
  const { exports, bin } = installPacked(folder, ["@grpc/grpc-js", "@types"]);
  for (const [name, { types, default: code }] of Object.entries(exports)) {
    for (const file of [types, code]) {
      assert.ok(existsSync(join(folder, "node_modules/walnut", file)), `${name}: ${file}`);
    }
  }
  const files = readdirSync(join(folder, "node_modules/walnut"), {
    recursive: true,
    encoding: "utf8",
  });
  assert.deepEqual(
    files.filter((file) => !file.startsWith("examples/") && /\.test\.|\.map$/.test(file)),
    [],
    "the package must not contain tests",
  );
  const version = spawnSync(
    process.execPath,
    [join(folder, "node_modules/walnut", bin["walnut"]!), "--version"],
    {
      encoding: "utf8",
    },
  );
  assert.match(version.stdout, /^etcd Version: 3\.6\.14\n/);

  await t.test("the first example compiles with strict types, and runs", () => {
    const { code, output } = examples()[0]!;
    writeFileSync(join(folder, "first.mts"), code);
    const settings = ["--strict", "--module", "nodenext", "--types", "node"];
    const tsc = [join(PROJECT, "node_modules/typescript/bin/tsc"), ...settings, "first.mts"];
    for (const args of [tsc, ["first.mjs"]]) {
      const run = spawnSync(process.execPath, args, {
        cwd: folder,
        encoding: "utf8",
        timeout: HANG_MS,
      });
      assert.deepEqual([run.status, run.stderr], [0, ""], run.stdout);
      assert.equal(run.stdout, args === tsc ? "" : output);
    }
  });

  const all = examples();
  // These have pages of their own, whose examples other tests run.
  const pages = ["testing-with-etcd.md", "etcd3.md"].map((page) =>
    readFileSync(join(PROJECT, "docs/develop", page), "utf8"),
  );
  const code = [...all.map((example) => example.code), ...pages].join("\n");
  for (const name of Object.keys(exports)) {
    const path = name.replace(/^\./, "walnut");
    assert.ok(code.includes(`from "${path}"`), `the documentation has no example of ${path}`);
  }
  for (const [i, example] of all.entries()) {
    await t.test(example.title, () => {
      const cwd = join(folder, `example-${i}`);
      mkdirSync(cwd);
      const file = join(folder, `example-${i}.mjs`);
      writeFileSync(file, example.code);
      // A process that does not exit has left a handle open.
      const run = spawnSync(process.execPath, [file], { cwd, encoding: "utf8", timeout: HANG_MS });
      assert.deepEqual(
        [run.status, run.stdout, run.stderr],
        [0, example.output, ""],
        example.title,
      );
    });
  }
});

// ---- members in this process --------------------------------------------------------------------------------------

test("two members in one process are independent, and can be restarted", async (t) => {
  const folder = newFolder();
  const options = (name: string): WalnutOptions => ({
    dataDir: join(folder, name),
    member: { name },
  });
  for (const round of [1, 2]) {
    const both = [await started(t, options("one")), await started(t, options("two"))] as const;
    assert.notEqual(both[0].clientUrls[0], both[1].clientUrls[0]);
    for (const walnut of both) {
      const client = clientOf(walnut);
      const { name } = walnut;
      assert.equal(await client.put("name", `${name} in round ${round}`), 1 + round);
      const values: string[] = [];
      for await (const { value } of client.keys()) values.push(Buffer.from(value).toString());
      assert.deepEqual(values, [`${name} in round ${round}`]);
      const [member] = (await walnut.client.client.memberList(false)).members;
      assert.deepEqual(member!.clientURLs, walnut.clientUrls, "the chosen URL must be advertised");
      client.close();
    }
    await Promise.all(both.map((walnut) => walnut.stop()));
    await both[0].stop(); // a second call has no effect
  }
});

test("a process exits after its member was stopped, and keeps running while a member runs", () => {
  const folder = newFolder();
  const main = JSON.stringify(join(PROJECT, "src/embedding/exports.ts"));
  const program = (end: string): string =>
    `import { Walnut } from ${main}; const walnut = await Walnut.start({ dataDir: ${JSON.stringify(folder)} }); ${end}`;
  const run = (end: string, timeout: number): ReturnType<typeof spawnSync> =>
    spawnSync(process.execPath, ["--input-type=module", "-e", program(end)], {
      timeout,
      encoding: "utf8",
    });
  const stopped = run(
    "await walnut.stop(); console.log(process.getActiveResourcesInfo().join())",
    60_000,
  );
  assert.deepEqual([stopped.status, stopped.stderr], [0, ""]);
  const running = run("setTimeout(() => process.exit(7), 500).unref()", 60_000);
  assert.equal(
    running.status,
    7,
    "the running member must keep the process alive until the unreferenced timer fires",
  );
});

test("a rejected start leaves no open handles and no files", async (t) => {
  const folder = newFolder();
  const first = await started(t, { dataDir: join(folder, "one") });
  const port = {
    dataDir: join(folder, "two"),
    listenClientUrls: ["http://127.0.0.1:0", first.clientUrls[0]!],
  };
  await assert.rejects(Walnut.start(port), { code: "PORT_IN_USE" });
  assert.equal(existsSync(join(folder, "two")), false);
  await assert.rejects(Walnut.start({ dataDir: join(folder, "one") }), { code: "DATA_DIR_LOCKED" });
  await assert.rejects(
    Walnut.start({ dataDir: join(folder, "three"), member: { heartbeatMs: 0 } }),
    {
      code: "OPTIONS_INVALID",
    },
  );
  await assert.rejects(
    Walnut.start({ dataDir: join(folder, "four"), listenClientUrls: ["https://127.0.0.1:0"] }),
    {
      code: "OPTIONS_INVALID",
    },
  );
  assert.equal(await clientOf(first).put("still", "served"), 2);
  await first.stop();
  const before = fingerprint(join(folder, "one"));
  const again = { dataDir: join(folder, "one"), listenClientUrls: ["http://127.0.0.1:1"] };
  if (process.getuid?.() !== 0) {
    await assert.rejects(Walnut.start(again), { code: "PORT_UNUSABLE" });
  }
  assert.deepEqual(fingerprint(join(folder, "one")), before);
});

test("a program's member serves clients over TLS, with given certificates or a self-signed one", async (t) => {
  const folder = newFolder();
  const authority = TestAuthority.for(t);
  const { certificate, key } = authority.issue({ hosts: ["localhost", "127.0.0.1"] });
  const walnut = await started(t, {
    dataDir: join(folder, "given"),
    listenClientUrls: ["https://localhost:0", `unixs://${join(folder, "s")}`, "http://127.0.0.1:0"],
    listenMetricsUrls: ["https://127.0.0.1:0"],
    clientTls: {
      certFile: certificate.path,
      keyFile: key.path,
      trustedCaFile: authority.trustedAuthority.path,
      clientCertAuth: true,
      allowedHostnames: ["127.0.0.1"],
      minVersion: "TLS1.3",
    },
    clientLimits: { maxConcurrentStreams: 3, keepAliveMinMs: 0 },
  });
  const [secure = "", unix, plain = ""] = walnut.clientUrls;
  assert.match(secure, /^https:\/\/127\.0\.0\.1:\d+$/);
  assert.equal(unix, `unixs://${join(folder, "s")}`);
  assert.match(plain, /^http:\/\/127\.0\.0\.1:\d+$/);
  assert.deepEqual(walnut.clientHttpUrls, []);
  const show = { certificate: { certificate, key } };
  const portOf = (url: string): { port: number } => ({ port: Number(new URL(url).port) });
  assert.equal((await connectTls(portOf(secure), show))?.version, "TLSv1.3");
  assert.equal((await connectTls({ path: join(folder, "s") }, show))?.status, 200);
  assert.equal(
    (await connectTls(portOf(walnut.metricsUrls[0]!), show))?.status,
    404,
    "this port must not serve /version",
  );
  assert.equal(await connectTls(portOf(secure), { ...show, version: "TLSv1.2" }), undefined);
  assert.equal(
    await connectTls(portOf(secure)),
    undefined,
    "a client without a certificate must be rejected",
  );
  assert.match(
    await readAnswer(portOf(plain), "GET /health HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"),
    /"health":"true"/,
  );
  const own = await started(t, {
    dataDir: join(folder, "own"),
    listenClientUrls: ["https://127.0.0.1:0"],
    clientTls: { auto: true },
  });
  assert.equal((await connectTls(portOf(own.clientUrls[0]!)))?.names, "IP Address:127.0.0.1");
});

test("invalid TLS options are rejected before anything is opened or created", async (t) => {
  const folder = newFolder();
  const { certificate, key } = TestAuthority.for(t).issue();
  const pair: ClientTls = { certFile: certificate.path, keyFile: key.path };
  const start = (clientTls: ClientTls, options: Partial<WalnutOptions> = {}): Promise<Walnut> =>
    Walnut.start({
      dataDir: join(folder, "never"),
      listenClientUrls: ["https://127.0.0.1:0"],
      clientTls,
      ...options,
    });
  const refused: [start: () => Promise<Walnut>, code: string, detail: RegExp][] = [
    [
      () => start({}),
      "OPTIONS_INVALID",
      /--cert-file, --key-file\) must be provided for client url https:/,
    ],
    [
      () =>
        start(
          {},
          { listenClientUrls: ["http://127.0.0.1:0"], listenMetricsUrls: ["https://127.0.0.1:0"] },
        ),
      "OPTIONS_INVALID",
      /client TLS key\/cert \(--cert-file, --key-file\) must be provided for metrics secure url$/,
    ],
    [
      () => start({ certFile: certificate.path }),
      "OPTIONS_INVALID",
      /--cert-file and --key-file must be set together/,
    ],
    [
      () => start({ ...pair, clientKeyFile: key.path }),
      "OPTIONS_INVALID",
      /--client-cert-file and --client-key-file/,
    ],
    [
      () => start({ ...pair, cipherSuites: ["TLS_AES_128_GCM_SHA256"] }),
      "OPTIONS_INVALID",
      /HTTP\/2-required/,
    ],
    [
      () => start({ ...pair, minVersion: "TLS1.3", maxVersion: "TLS1.2" }),
      "OPTIONS_INVALID",
      /greater than max version/,
    ],
    [
      () => start({ ...pair, cipherSuites: ["x"] }),
      "TLS_INVALID",
      /unexpected TLS cipher suite "x"/,
    ],
    [() => start({ ...pair, certFile: key.path }), "TLS_INVALID", /not a certificate and its key/],
    [
      () => start({ ...pair, trustedCaFile: join(folder, "ca") }),
      "TLS_INVALID",
      /ca cannot be read/,
    ],
    [
      () => start({ auto: true, selfSignedValidityYears: 0 }),
      "OPTIONS_INVALID",
      /must be greater than 0/,
    ],
    [
      () => start(pair, { listenClientHttpUrls: ["ftp://x"] }),
      "OPTIONS_INVALID",
      /--listen-client-http-urls: "ftp:/,
    ],
    [
      () =>
        start(pair, {
          listenClientUrls: ["http://127.0.0.1:1"],
          listenClientHttpUrls: ["https://127.0.0.1:1"],
        }),
      "OPTIONS_INVALID",
      /cannot bind both --listen-client-urls and --listen-client-http-urls/,
    ],
    [
      () => start({}, { listenClientUrls: [], listenMetricsUrls: ["https://127.0.0.1:0"] }),
      "OPTIONS_INVALID",
      /metrics/,
    ],
  ];
  for (const [starting, code, detail] of refused) {
    await assert.rejects(starting(), (error: { code?: string; message?: string }) => {
      assert.equal(error.code, code, error.message);
      assert.match(error.message!, detail);
      return true;
    });
  }
  assert.equal(existsSync(join(folder, "never")), false);
});

test("a disk failure is reported once, and the member acknowledges nothing more", async (t) => {
  const folder = newFolder();
  const real = nodePlatform();
  const state = { broken: false };
  const disk: typeof real.disk = Object.create(real.disk, {
    open: {
      value: async (...args: Parameters<typeof real.disk.open>) => {
        const file = await real.disk.open(...args);
        return new Proxy(file, {
          get: (target, name) => {
            const found: unknown = Reflect.get(target, name, target);
            if (typeof found !== "function") return found;
            if (
              state.broken &&
              (name === "writeDurably" || name === "datasync" || name === "write")
            ) {
              return () => Promise.reject(new Error("the disk has failed"));
            }
            return found.bind(target) as unknown;
          },
        });
      },
    },
  }) as typeof real.disk;
  const failures: unknown[] = [];
  const walnut = await started(t, {
    dataDir: join(folder, "data"),
    platform: { ...real, disk, log: silentLog },
    onFailure: (error) => failures.push(error),
  });
  const client = clientOf(walnut);
  assert.equal(await client.put("a", "1"), 2);
  state.broken = true;
  await assert.rejects(client.put("a", "2"));
  await assert.rejects(client.put("a", "3"));
  assert.equal(failures.length, 1);
  assert.match(String(failures[0]), /the disk has failed/);
  client.close();
  await walnut.stop().catch(() => undefined);
  state.broken = false;
  const again = await started(t, { dataDir: join(folder, "data") });
  const reader = clientOf(again);
  const values: string[] = [];
  for await (const { value } of reader.keys()) values.push(Buffer.from(value).toString());
  assert.ok(values[0] === "1" || values[0] === "2", "the acknowledged value must exist");
  reader.close();
});
