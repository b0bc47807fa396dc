/** `put --if-revision`, and the whole rollback of `undo --delete-created`. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { Walnut } from "../../src/embedding/exports.ts";
import { CommandRunner } from "../support/command-runner.ts";

async function start(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "walnut-guarded-"));
  const server = await Walnut.start({ dataDir: join(folder, "data"), unsafeNoFsync: true });
  const runner = new CommandRunner(folder);
  t.after(async () => {
    await runner.close();
    await server.stop();
    rmSync(folder, { recursive: true });
  });
  const offline = (line: string) => runner.start(line.split(" ")).ended;
  const run = (line: string) => offline(`${line} --endpoints=${server.clientUrls[0]}`);
  return { client: server.client, run, offline };
}

test("put --if-revision writes only over the change that it names, and otherwise names the current one", async (t) => {
  const { client, run } = await start(t);
  const missing = await run("put a 1 --if-revision=2");
  assert.match(missing.stderr, /nothing was written: a does not exist.*--if-revision=0/);
  assert.equal((await run("put a 1 --if-revision=0")).stdout, "OK\n");
  assert.equal((await run("put a 2 --if-revision=2 --prev-kv")).stdout, "OK\na\n1\n");
  for (const stale of [0, 2, 4]) {
    const { code, stdout, stderr } = await run(`put a 3 --if-revision=${stale}`);
    assert.match(stderr, /a was last changed at revision 3,/);
    assert.deepEqual([code, stdout], [1, ""]);
  }
  // An empty variable in a script must not make the write unconditional.
  for (const bad of ["", "-1", "three"]) {
    assert.notEqual((await run(`put a 3 --if-revision=${bad}`)).code, 0, bad);
  }
  assert.deepEqual([missing.code, await client.get("a")], [1, "2"]);
});

test("undo --delete-created takes a request back whole, keeps a lock, and says that it takes two transactions", async (t) => {
  const { client, run, offline } = await start(t);
  await client.put("app/old", "before");
  await client.put("app/secrets/token", "hunter2");
  const lease = await client.lease({ ttlSeconds: 600 });
  let change = client
    .transaction()
    .put("app/old", "wrong")
    .put("app/secrets/token", "wrong")
    .put("app/lock", "", { lease });
  for (let i = 0; i < 120; i++) {
    change = change.put(`app/new/${i}`, "1") as unknown as typeof change;
  }
  await change.commit();

  assert.match(
    (await offline("undo data --revision=4")).stderr,
    /stay, unless you add --delete-created/,
  );
  const plan = await offline("undo data --revision=4 --delete-created");
  assert.match(plan.stdout, /^overwritten {2}app\/old {2}old value: before, revision 2$/m);
  assert.match(plan.stdout, /walnut undo data --revision 4 --delete-created --endpoints/);
  assert.doesNotMatch(plan.stdout, /hunter2/);
  assert.match(plan.stderr, /takes about 2 transactions/);

  const { code, stdout, stderr } = await run("undo data --revision=4 --delete-created");
  assert.match(
    stdout,
    /2 keys restored.*; 120 that it created were deleted; 1 stays because it has a lease/,
  );
  assert.match(stderr, /took 2 transactions/);
  assert.equal(code, 0);
  const left = await client.entries({ prefix: "" }).toArray();
  assert.deepEqual(
    left.map(({ key, value }) => `${key}=${value}`),
    ["app/lock=", "app/old=before", "app/secrets/token=hunter2"],
  );
});
