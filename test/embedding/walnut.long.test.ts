/** `Walnut` as a program sees it, with the member in the program's thread and in a worker thread. */
import assert from "node:assert/strict";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import type { Worker } from "node:worker_threads";
import { type Log, silentLog } from "../../src/base/platform/log.ts";
import { nodePlatform } from "../../src/base/platform/node/exports.ts";
import { HANG_MS, until } from "../../src/base/test-support/until.ts";
import * as source from "../../src/embedding/exports.ts";
import { TestAuthority } from "../../src/net/tls/test-support/authority.ts";
import { freePort } from "../support/ports.ts";

// The bundle, in which the thread's code and the client are loaded in a way of their own.
const { Walnut } = createRequire(import.meta.url)("walnut") as typeof source;
type Walnut = source.Walnut;
type WalnutOptions = source.WalnutOptions;

const QUICK = { unsafeNoFsync: true, auth: { bcryptCost: 4 } };

function folderFor(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "walnut-embed-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** The warnings of the process, which are not printed meanwhile. */
function warningsFor(t: TestContext): string[] {
  const texts: string[] = [];
  t.mock.method(
    process,
    "emitWarning",
    (text: string, type: string) => void texts.push(`${type}: ${text}`),
  );
  return texts;
}

function eventsOf(walnut: Walnut): string[] {
  const events: string[] = [];
  walnut.on("leader", (leader) => events.push(`leader ${leader?.name}`));
  walnut.on("elected", () => events.push("elected"));
  walnut.on("deposed", () => events.push("deposed"));
  return events;
}

async function clusterOf(...names: readonly string[]): Promise<Record<string, string>> {
  const urls: Record<string, string> = {};
  for (const name of names) urls[name] = `http://127.0.0.1:${await freePort()}`;
  return urls;
}

/** Starts a member, runs `use`, and disposes of it. */
async function using(
  options: WalnutOptions,
  use: (walnut: Walnut) => Promise<void>,
): Promise<void> {
  await using walnut = await Walnut.start({ ...QUICK, ...options });
  await use(walnut);
}

for (const worker of [false, true]) {
  const where = worker ? "in a worker thread" : "in this thread";

  test(`${where}: the client, the events and the log work; a stop releases leases and the directory`, async (t) => {
    const dataDir = folderFor(t);
    const lines: string[] = [];
    const custom: Log = {
      ...silentLog,
      info: (message) => void lines.push(message),
      with: () => custom,
    };
    let events: string[] = [];
    await using({ dataDir, worker, name: "one", log: { custom } }, async (walnut) => {
      events = eventsOf(walnut);
      assert.deepEqual(
        [walnut.isLeader, walnut.leader],
        [true, { id: walnut.memberId, name: "one" }],
      );
      await walnut.client.put("kept", "1");
      await walnut.client.put("leased", "2", { lease: await walnut.client.lease() });
      await walnut.stop();
      assert.equal(walnut.isLeader, false);
      await assert.rejects(walnut.client.get("kept"), { code: "CLIENT_CLOSED" });
    });
    assert.deepEqual(events, ["leader one", "elected", "deposed", "leader undefined"]);
    assert.ok(lines.includes("starting etcd server"), lines.join("\n"));
    await using({ dataDir }, async ({ client }) => {
      assert.deepEqual(await client.keys({ prefix: "" }).toArray(), ["kept"]);
    });
  });

  test(`${where}: the log's file is closed after a stop, and after a failed start`, async (t) => {
    const folder = folderFor(t);
    const [dataDir, path] = [join(folder, "data"), join(folder, "member.log")];
    const isOpen = (): boolean =>
      readdirSync("/proc/self/fd")
        .map((fd) => `/proc/self/fd/${fd}`)
        .some((link) => existsSync(link) && readlinkSync(link) === path);
    const notADirectory = join(folder, "file");
    writeFileSync(notADirectory, "");

    const rotation = {
      bytesMax: 1e6,
      backupsMax: 1,
      ageMsMax: 0,
      localTime: false,
      compress: false,
    };
    for (const log of [{ outputs: [path] }, { outputs: [path], rotation }]) {
      await using({ dataDir, worker, log }, async () => assert.equal(isOpen(), true));
      assert.equal(isOpen(), false);
      await assert.rejects(Walnut.start({ dataDir: notADirectory, worker, log }));
      assert.equal(isOpen(), false);
    }
    const outputs = [path, join(notADirectory, "second.log")];
    await assert.rejects(Walnut.start({ dataDir, worker, log: { outputs } }));
    assert.equal(isOpen(), false);
    assert.match(readFileSync(path, "utf8"), /starting etcd server/);
  });

  test(`${where}: a backup that fails is a warning, even in a short run; a stop is no failure`, async (t) => {
    const [folder, warnings] = [folderFor(t), warningsFor(t)];
    const write = (name: string): Promise<void> => {
      const backup = { url: `file://${folder}/${name}`, recipients: ["none"] };
      return using({ dataDir: join(folder, "data"), worker, backup }, async ({ client }) => {
        await client.put("a", "1");
      });
    };
    mkdirSync(join(folder, "store"));
    await write("store");
    // The stop may come before the first snapshot, and then says so.
    assert.doesNotMatch(warnings.join("\n"), /failed/);
    await write("missing");
    assert.match(warnings.join("\n"), /^WalnutWarning: the backup failed.*missing/m);
  });

  test(`${where}: a start without a majority says whom it waits for, and can be cancelled`, async (t) => {
    const warnings = warningsFor(t);
    const initialCluster = await clusterOf("a", "b");
    const options = {
      dataDir: folderFor(t),
      name: "a",
      initialCluster,
      member: { heartbeatMs: 5, electionMs: 25 },
    };
    const cancel = new AbortController();
    const starting = Walnut.start({ ...QUICK, ...options, worker, signal: cancel.signal });
    t.after(() => cancel.abort());
    const warning = await until(() => warnings.find((text) => text.includes("no connection")));
    const reason = new Error("enough");
    cancel.abort(reason);
    await assert.rejects(starting, (error) => error === reason);
    assert.equal(new Set(warnings).size, warnings.length, "no warning is repeated");
    assert.match(
      warning,
      /^WalnutWarning: the member "a" still waits for its cluster: it needs a majority/,
    );
    assert.ok(warning.includes(`no connection to "b" at ${initialCluster["b"]}`), warning);
    // The peer port and the directory are free.
    await using({ ...options, member: { forceNewCluster: true } }, async ({ client }) => {
      await client.put("a", "1");
    });
  });
}

test("a signal that is aborted before the start creates nothing, and one aborted after it has no effect", async (t) => {
  const dataDir = join(folderFor(t), "data");
  await assert.rejects(Walnut.start({ dataDir, signal: AbortSignal.abort() }), {
    name: "AbortError",
  });
  assert.equal(existsSync(dataDir), false);
  const cancel = new AbortController();
  await using({ dataDir, signal: cancel.signal }, async ({ client }) => {
    cancel.abort();
    assert.equal((await client.put("a", "1")).revision, 2);
  });
});

test("a misspelt option is an error, and an initialCluster that comes too late is a warning", async (t) => {
  const dataDir = folderFor(t);
  const warnings = warningsFor(t);
  await assert.rejects(Walnut.start({ dataDir, backupUrl: "s3://bucket" } as WalnutOptions), {
    code: "OPTIONS_INVALID",
  });
  await using({ dataDir, name: "a" }, () => Promise.resolve());
  await using({ dataDir, name: "a", initialCluster: await clusterOf("a", "b") }, () =>
    Promise.resolve(),
  );
  assert.equal(warnings.length, 1);
  assert.match(
    warnings[0]!,
    /"initialCluster" lists 2 members, but .* already holds a cluster of this member alone/,
  );
});

test("both members of a cluster report that the leadership has moved", async (t) => {
  const folder = folderFor(t);
  const initialCluster = await clusterOf("a", "b");
  const start = (name: string): Promise<Walnut> =>
    Walnut.start({
      ...QUICK,
      dataDir: join(folder, name),
      name,
      initialCluster,
      member: { heartbeatMs: 50 },
    });
  const both = await Promise.all([start("a"), start("b")]);
  try {
    const [first, second] = both[0].isLeader ? both : [both[1], both[0]];
    await first.client.get("after the first events");
    const moved = [once(first, "deposed"), once(second, "elected")];
    await first.client.client.moveLeader(first.clientUrls[0]!, second.memberId);
    await Promise.all(moved);
    await until(() => first.leader);
    assert.deepEqual(
      [first.isLeader, first.leader],
      [false, { id: second.memberId, name: second.name }],
    );
  } finally {
    for (const walnut of both.toSorted(
      (one, other) => Number(other.isLeader) - Number(one.isLeader),
    )) {
      await walnut.stop();
    }
  }
});

test("a member without the certificate that its peers expect says why it waits", async (t) => {
  const [own, other] = [await freePort(), await freePort()];
  warningsFor(t);
  const cancellation = new AbortController();
  const custom: Log = {
    ...silentLog,
    warn: (message) => {
      if (message.includes("start it with its --cluster-dir")) {
        cancellation.abort(new Error("told"));
      }
    },
    with: () => custom,
  };
  const starting = Walnut.start({
    ...QUICK,
    dataDir: folderFor(t),
    name: "a",
    initialCluster: { a: `https://127.0.0.1:${own}`, b: `https://127.0.0.1:${other}` },
    listenPeerUrls: [`http://127.0.0.1:${own}`],
    member: { heartbeatMs: 5, electionMs: 25 },
    log: { custom },
    signal: AbortSignal.any([cancellation.signal, AbortSignal.timeout(HANG_MS)]),
  });
  await assert.rejects(starting, /told/);
});

test("the client reaches a port that requires certificates, and logs in with its options", async (t) => {
  const authority = TestAuthority.for(t);
  const { certificate, key } = authority.issue({ hosts: ["elsewhere.test"] });
  const clientTls = {
    certFile: certificate.path,
    keyFile: key.path,
    trustedCaFile: authority.trustedAuthority.path,
  };
  const options = { dataDir: folderFor(t), listenClientUrls: "https://127.0.0.1:0", clientTls };
  await using(options, async ({ client }) => {
    await client.users.add("root", "secret");
    await client.users.addRole("root");
    await client.users.grant("root", "root");
    await client.users.enable();
    await assert.rejects(client.put("a", "1"));
  });
  await using({ ...options, client: { user: "root", password: "secret" } }, async ({ client }) => {
    assert.equal((await client.put("a", "1")).revision, 2);
  });
});

test("errors cross from a worker thread with their class and code; what cannot cross is named", async (t) => {
  const dataDir = folderFor(t);
  await assert.rejects(Walnut.start({ dataDir, worker: true, platform: nodePlatform() }), {
    code: "OPTIONS_INVALID",
    message: /"platform" cannot cross to a worker thread/,
  });
  await using({ dataDir }, async () => {
    const error: unknown = await source.Walnut.start({ dataDir, worker: true }).catch(
      (thrown: unknown) => thrown,
    );
    assert.ok(error instanceof source.MemberError);
    assert.deepEqual(
      [error.code, error.message],
      ["DATA_DIR_LOCKED", `DATA_DIR_LOCKED: ${error.detail}`],
    );
  });
});

test("a worker thread that dies is a failure, and leaves the directory free and the writes in it", async (t) => {
  const dataDir = folderFor(t);
  const created = once(process, "worker") as Promise<[Worker]>;
  const failures: unknown[] = [];
  await using(
    { dataDir, worker: true, onFailure: (error) => failures.push(error) },
    async (walnut) => {
      await walnut.client.put("a", "1");
      const deposed = once(walnut, "deposed");
      await (await created)[0].terminate();
      await deposed;
    },
  );
  assert.deepEqual(
    failures.map((error) => (error as source.MemberError).code),
    ["WORKER_ENDED"],
  );
  await using({ dataDir }, async ({ client }) => assert.equal(await client.get("a"), "1"));
});
