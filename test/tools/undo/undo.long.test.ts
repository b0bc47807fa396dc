/**
 * The flags and the output of `walnut undo` for several requests. `src/tools/undo/` tests what it
 * finds.
 */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { utf8FromText } from "../../../src/base/binary/text.ts";
import { Walnut } from "../../../src/embedding/exports.ts";
import { CommandRunner, type CommandOutput } from "../../support/command-runner.ts";
import { runWalnut } from "../../support/recovered.ts";
import { run } from "../../support/tools.ts";
import { walnut } from "../../support/binaries.ts";
import { describeUndo } from "./undo-scenarios.ts";

describeUndo("Walnut", walnut);

const PLAIN = { lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false };

test("the printed command undoes a range, shows its plan first, and two snapshots are enough", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "walnut-undo-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const dataDir = join(folder, "data");
  let server = await Walnut.start({ dataDir });
  const put = (key: string, value: string): Promise<unknown> =>
    server.client.client.put({ ...PLAIN, key: utf8FromText(key), value: utf8FromText(value) });
  const saveAs = async (name: string): Promise<string> => {
    await server.stop();
    cpSync(join(dataDir, "member", "snap", "db"), join(folder, name));
    server = await Walnut.start({ dataDir });
    return join(folder, name);
  };
  try {
    for (const key of ["my app/a", "my app/b", "other"]) await put(key, "right");
    const older = await saveAs("older.db");
    for (const key of ["my app/a", "my app/b", "other", "my app/b"]) await put(key, "wrong");
    await server.client.client.compact({ revision: 8, physical: true });
    const newer = await saveAs("newer.db");

    const listed = await runWalnut(
      "undo",
      dataDir,
      "--from",
      "rev:5",
      "--to",
      "rev:7",
      "--prefix",
      "my app/",
      "--force",
    );
    const command = /^ {2}walnut (undo .*) URL$/m.exec(listed.stdout)![1]!;
    const pasted = await run("sh", [
      "-c",
      `"$@" ${command} ${server.clientUrls[0]}`,
      "sh",
      ...walnut().command,
    ]);
    assert.deepEqual(pasted.stdout.replace(/entry \d+ \((revision \d)\)/g, "$1").split("\n"), [
      'overwritten  "my app/a"  old value: right, revision 2',
      'overwritten  "my app/b"  old value: right, revision 3  changed again at revision 8',
      "",
      "revision 5 to revision 7: 0 keys deleted, 2 overwritten, 0 created, 1 of them changed again later",
      "2 keys restored, 0 skipped because they were changed later",
      "",
    ]);

    const compared = await runWalnut("undo", newer, "--revision", "7", "--base", older, "--json");
    const [key, summary] = compared.stdout
      .split("\n", 2)
      .map((line) => JSON.parse(line) as Record<string, unknown>);
    assert.deepEqual(key!["old"], { modRevision: 4, valueBytes: 5, doubt: "backup" });
    assert.deepEqual([summary!["revision"], summary!["overwritten"]], [7, 1]);
    assert.match(compared.stderr, /1 old value from .*older\.db may be outdated/);
  } finally {
    await server.stop();
  }
});

test("a range between two times is undone in a cluster with users, by one who may write its keys", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "walnut-undo-"));
  const server = await Walnut.start({
    dataDir: join(folder, "data"),
    unsafeNoFsync: true,
    auth: { bcryptCost: 4 },
  });
  const runner = new CommandRunner(folder);
  t.after(async () => {
    await runner.close();
    await server.stop();
    rmSync(folder, { recursive: true });
  });
  const run = (line: string): Promise<CommandOutput> =>
    runner.start([...line.split(" "), `--endpoints=${server.clientUrls[0]}`]).ended;
  const runAll = async (...lines: readonly string[]): Promise<void> => {
    for (const line of lines) assert.equal((await run(line)).code, 0, line);
  };
  const timeBetween = async (): Promise<string> => {
    const time = Date.now() + 2;
    await until(() => Date.now() > time + 1, "a later time");
    return new Date(time).toISOString();
  };
  await runAll(
    "user add root:secret",
    "user add ann:secret",
    "user add bob:secret",
    "role add app",
  );
  await runAll(
    "role grant-permission app --prefix readwrite app/",
    "user grant-role ann app",
    "auth enable",
  );
  const ann = "--user=ann:secret";
  await runAll(`put app/a right ${ann}`, `put app/b right ${ann}`);
  const [quiet, from] = [await timeBetween(), await timeBetween()];
  await runAll(`put app/a wrong ${ann}`, `del app/b ${ann}`);
  const undo = `undo data --from ${from} --to ${await timeBetween()}`;
  await runAll(`put app/c later ${ann}`, `put app/c latest ${ann}`);

  assert.match(
    (await run(`undo data --from ${quiet} --to ${from}`)).stderr,
    /the log has no entry from .* to /,
  );
  assert.match(
    (await run(`undo data --from ${from} --to ${quiet}`)).stderr,
    /--from \(.*\) is after --to \(/,
  );
  const all = await runner.start(["undo", "data", "--from", "2001-01-01 00:00", "--to", from])
    .ended;
  assert.match(all.stdout, /^entry 1 to entry .* 2 created/m, all.stderr);
  for (const [user, error] of [
    ["", /user name is empty/],
    [" --user=bob:secret", /permission denied/],
  ] as const) {
    const { code, stderr } = await run(undo + user);
    assert.match(stderr, error);
    assert.equal(code, 1);
  }
  const { stdout, stderr, code } = await run(`${undo} ${ann}`);
  assert.match(stdout, /1 key deleted, 1 overwritten, 0 created.*\n2 keys restored/, stderr);
  assert.equal(code, 0);
  assert.equal(
    (await run(`get --prefix app/ --print-value-only ${ann}`)).stdout,
    "right\nright\nlatest\n",
  );
});

test("half a range, or two ways to name requests, is refused", async () => {
  const half = await runWalnut("undo", "data", "--from", "5");
  assert.match(half.stderr, /give both --from and --to/);
  const both = await runWalnut("undo", "data", "--index", "5", "--from", "5", "--to", "end");
  assert.match(both.stderr, /either --index or --revision; several with --from and --to/);
  assert.deepEqual([half.code, both.code], [1, 1]);
});
