/** `walnut undo` with a running cluster as its source. */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../src/base/test-support/until.ts";
import { Etcd } from "../../../src/client/exports.ts";
import { Walnut } from "../../../src/embedding/exports.ts";
import { walnut } from "../../support/binaries.ts";
import { runWalnut } from "../../support/recovered.ts";
import { type Output, run } from "../../support/tools.ts";

const ROOT = "--user=root:top";

/** Starts a member with small segments, and its log in a directory of its own. */
async function startMember(t: TestContext): Promise<{ url: string; walDir: string; client: Etcd }> {
  const folder = mkdtempSync(join(tmpdir(), "walnut-undo-"));
  const walDir = join(folder, "wal");
  const member = { walDir, segmentBytes: 4096, snapshotBytes: 4096, catchUpEntries: 5 };
  const server = await Walnut.start({
    dataDir: join(folder, "data"),
    listenClientUrls: "http://127.0.0.1:0",
    member,
    auth: { bcryptCost: 4 },
    log: "error",
  });
  t.after(async () => {
    await server.stop();
    rmSync(folder, { recursive: true });
  });
  return { url: server.clientUrls[0]!, walDir, client: server.client };
}

async function must(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runWalnut(...args);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

async function enableAuth(url: string): Promise<void> {
  for (const command of [
    "user add root:top",
    "user grant-role root root",
    "user add ann:pass",
    "role add editor",
    "role grant-permission editor --prefix=true readwrite app/",
    "user grant-role ann editor",
    "auth enable",
  ]) {
    await must(...command.split(" "), `--endpoints=${url}`);
  }
}

test("root undoes a user's requests by their time, behind a compaction and after a purge", async (t) => {
  const { url, walDir, client } = await startMember(t);
  await until(async () => {
    await client.put("filler", "x".repeat(3000));
    return !readdirSync(walDir).some((name) => name.startsWith("0000000000000000-"));
  }, "a purge");
  await enableAuth(url);
  await using root = new Etcd(url, { user: "root", password: "top" });
  await using ann = new Etcd(url, { user: "ann", password: "pass" });
  // Without its beginning, a log needs some requests to show that its times are exact.
  for (let count = 0; count < 20; count++) {
    await root.put("other", "");
    await sleep(5);
  }
  await root.put("app/color", "green");
  await root.put("app/size", "3");
  await sleep(50);
  const from = `--from=${new Date().toISOString()}`;
  await sleep(50);
  await ann.delete("app/color");
  const { revision } = await root.put("app/size", "4");
  await must("compact", String(revision), "--physical", `--endpoints=${url}`, ROOT);

  const denied = await runWalnut("undo", url, from, "--to=end", "--user=ann:pass");
  assert.match(denied.stderr, /LOG_DENIED.*only a user with the role root/);
  const byRevision = [`--revision=${revision - 1}`, "--prefix=app/", "--user=ann:pass"];
  const compacted = await runWalnut("undo", url, ...byRevision);
  assert.match(compacted.stderr, /has compacted revision.*log was not read.*role root/);

  const written = await must(
    "undo",
    from,
    "--to=end",
    "--only-user=ann",
    `--endpoints=${url}`,
    ROOT,
  );
  assert.match(written, /^1 key restored/m);
  assert.deepEqual([await root.get("app/color"), await root.get("app/size")], ["green", "4"]);
});

test("root downloads the log only for a revision that is compacted", async (t) => {
  const { url, walDir, client } = await startMember(t);
  await client.put("app/color", "green");
  const { revision } = await client.put("app/color", "red");
  const last = await client.put("other", "");
  await enableAuth(url);
  const undo = ["undo", url, `--revision=${revision}`, ROOT];
  // Only a plan from the log can name the entry.
  assert.match(await must(...undo), /green.*\n\nrevision 3: /);

  await must("compact", String(last.revision), "--physical", `--endpoints=${url}`, ROOT);
  assert.match(await must(...undo), /green.*\n\nentry \d+ \(revision 3\): /);

  const [command, ...words] = walnut().command;
  const withoutSpace = (...args: string[]): Promise<Output> =>
    run(command!, [...words, ...args], { env: { TMPDIR: join(walDir, "missing") } });
  const compacted = await withoutSpace(...undo);
  assert.match(compacted.stderr, /has compacted revision 2.*log was not read.*missing/s);

  await using root = new Etcd(url, { user: "root", password: "top" });
  const recent = await root.put("app/color", "blue");
  await withoutSpace("undo", `--endpoints=${url}`, `--revision=${recent.revision}`, ROOT);
  assert.equal(await root.get("app/color"), "red");
});

test("a user without the role root still undoes a revision of its own keys", async (t) => {
  const { url } = await startMember(t);
  await enableAuth(url);
  await using ann = new Etcd(url, { user: "ann", password: "pass" });
  await ann.put("app/color", "green");
  const { revision } = await ann.put("app/color", "red");

  const flags = [`--revision=${revision}`, "--prefix=app/", "--user=ann:pass"];
  await must("undo", ...flags, `--endpoints=${url}`);
  assert.equal(await ann.get("app/color"), "green");
});

test("without the log, Kubernetes' objects come back in their order, and an index is rejected", async (t) => {
  const { url, client } = await startMember(t);
  const keys = ["/registry/namespaces/shop", "/registry/pods/shop/web"];
  for (const key of keys) await client.put(key, "old");
  await must("del", "--prefix", "/registry/", `--endpoints=${url}`);

  const byIndex = await runWalnut("undo", url, "--index=6");
  assert.match(byIndex.stderr, /LOG_DENIED.*enable authentication.*--client-cert-auth/);

  await must("undo", "--revision=4", `--endpoints=${url}`);
  const [namespace, pod] = await Promise.all(keys.map((key) => client.entry(key)));
  assert.ok(pod!.modRevision < namespace!.modRevision);
});

test("a key that only looks like an object of Kubernetes needs no snapshot", async (t) => {
  const { url, client } = await startMember(t);
  const hasSentSnapshotAfterUndo = async (key: string): Promise<boolean> => {
    await client.put(key, "old");
    const { revision } = await client.put(key, "new");
    await must("undo", url, `--revision=${revision}`);
    const metrics = await (await fetch(`${url}/metrics`)).text();
    return /^grpc_server_started_total.*grpc_method="Snapshot".* [1-9]/m.test(metrics);
  };
  assert.equal(await hasSentSnapshotAfterUndo("/app/pods/shop/web"), false);
  assert.equal(await hasSentSnapshotAfterUndo("/registry/pods/shop/web"), true);
});

test("only one user's requests are undone, from the cluster and from its directory", async (t) => {
  const { url, walDir } = await startMember(t);
  await enableAuth(url);
  await using root = new Etcd(url, { user: "root", password: "top" });
  await using ann = new Etcd(url, { user: "ann", password: "pass" });
  for (const key of ["a", "b", "c", "d"]) await root.put(`app/${key}`, "old");
  await ann.put("app/a", "ann's");
  await root.put("app/b", "root's");
  for (const key of ["b", "c"]) await ann.delete(`app/${key}`);
  await root.put("app/c", "root's");
  await root.delete("app/d");

  const range = ["--from=rev:6", "--to=end"];
  const directory = [join(walDir, "..", "data"), `--wal-dir=${walDir}`];
  const plan = await must("undo", ...directory, ...range, "--only-user=ann", "--only-deletes");
  assert.deepEqual(
    plan
      .match(/^\w+ +app\/\w/gm)
      ?.join()
      .replaceAll(/ +/g, " "),
    "deleted app/b,deleted app/c",
  );
  assert.match(plan, / --only-user ann --only-deletes /);

  const cluster = ["undo", `--endpoints=${url}`, ROOT, ...range];
  const misspelt = await runWalnut(...cluster, "--only-user=anne");
  assert.deepEqual([misspelt.code, misspelt.stdout], [1, ""]);
  assert.match(misspelt.stderr, /the log has no request of the user "anne"/);

  const written = await runWalnut(...cluster, "--only-user=ann");
  assert.match(written.stdout, /^2 keys restored, 1 skipped/m, written.stderr);
  const values = await Promise.all(["a", "b", "c", "d"].map((key) => root.get(`app/${key}`)));
  assert.deepEqual(values, ["old", "root's", "root's", undefined]);
});

test("without the log, a key that was created and deleted again later stays deleted", async (t) => {
  const { url, client } = await startMember(t);
  for (const value of ["first", "second"]) {
    await client.put("app/a", value);
    await client.delete("app/a");
  }
  const { code, stdout } = await runWalnut("undo", `--endpoints=${url}`, "--revision=3");
  assert.match(stdout, /^0 keys restored, 1 skipped/m);
  assert.deepEqual([code, await client.get("app/a")], [1, undefined]);
});
