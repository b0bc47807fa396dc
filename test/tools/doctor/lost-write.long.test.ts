/**
 * Every command that reads a `db` says the same about a lost write: the proof by a wrong sum, and
 * the sign of a gap in a file without a sum.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  closeSync,
  cpSync,
  openSync,
  readFileSync,
  renameSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { snapshotName } from "../../../src/backup/archive/layout.ts";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import { KeyValue } from "../../../src/base/proto/generated/mvccpb/kv.ts";
import { utf8FromText } from "../../../src/base/binary/text.ts";
import { sealPage } from "../../../src/storage/bolt/format/format.ts";
import { openBolt } from "../../../src/storage/bolt/exports.ts";
import { changeSum } from "../../../src/storage/bolt/test-support/change-sum.ts";
import { readDatabasePoint } from "../../../src/storage/data-directory/database-facts.ts";
import { revisionBytes } from "../../../src/storage/mvcc/revisions/revision.ts";
import { walnut } from "../../support/binaries.ts";
import { CommandRunner } from "../../support/command-runner.ts";
import { TestServers } from "../../support/servers.ts";

const PUTS = 20;
const PROOF = /not the one that was written/;
const SIGN = /Possibly damaged: .*lacks changes before revision 13 [^]*To settle it/;

interface Report {
  readonly verdict: string;
  readonly code: string | null;
  readonly signs: readonly { readonly revision: number }[];
  readonly waysOut: readonly { readonly action: string; readonly commands: readonly string[] }[];
}

/** A stopped member with a whole log. */
async function stoppedMember(t: TestContext) {
  const servers = TestServers.for(t);
  const config = await servers.memberConfig();
  const server = await servers.start(walnut(), config);
  for (let i = 0; i < PUTS; i++) await server.client.put(`key-${i}`, "v".repeat(500));
  await server.stop();
  const runner = new CommandRunner(servers.folder);
  t.after(() => runner.close());
  const run = async (...args: string[]) => {
    const { code, stdout, stderr } = await runner.start(args).ended;
    return { code, stdout, text: stdout + stderr };
  };
  const dir = config.dataDir;
  const db = join(dir, "member", "snap", "db");
  return {
    dir,
    db,
    run,
    path: (name: string) => join(servers.folder, name),
    expect: async (code: number, said: RegExp, ...args: string[]): Promise<string> => {
      const output = await run(...args);
      assert.match(output.text, said, args.join(" "));
      assert.equal(output.code, code, `${args.join(" ")}: ${output.text}`);
      return output.text;
    },
    report: async (path = dir) =>
      JSON.parse((await run("doctor", path, "--json")).stdout) as Report,
    setSum: (to: "wrong" | "none") => writeFileSync(db, changeSum(readFileSync(db), to)),
    saveSnapshot: (path: string): string => {
      const bytes = readFileSync(db);
      writeFileSync(path, Buffer.concat([bytes, createHash("sha256").update(bytes).digest()]));
      return path;
    },
    start: () => servers.start(walnut(), config),
    servedKeys: async (dataDir = dir): Promise<number> => {
      const started = await servers.start(walnut(), { ...config, dataDir });
      const keys = [];
      for await (const { key } of started.client.keys()) keys.push(key);
      await started.stop();
      return keys.length;
    },
  };
}

function withZeroedLeaf(db: Uint8Array): Buffer {
  const zeroed = Buffer.from(db);
  for (let at = zeroed.indexOf("key-3"); at >= 0; at = zeroed.indexOf("key-3")) {
    zeroed.fill(0, at - (at % 4096), at - (at % 4096) + 4096);
  }
  return zeroed;
}

test("an intact directory has no sign, and one line on what cannot be seen", async (t) => {
  const { dir, expect, setSum, servedKeys } = await stoppedMember(t);
  const unchecked = async (): Promise<string[]> =>
    (await expect(0, /^Healthy/m, "doctor", dir))
      .split("\n")
      .filter((line) => line.startsWith("Not checked"));
  assert.doesNotMatch((await unchecked()).join(), /sum/);
  setSum("none");
  assert.equal((await unchecked()).length, 1);
  await expect(0, /consistent$/m, "db", "check", dir);
  await expect(
    0,
    /^Made from \S+\/snap\/db and the log entries up to/m,
    "recover",
    dir,
    "--to",
    "end",
    "-o",
    "r.db",
  );
  const refusal = /--keep-db and --all-pages are for a single member that needs a salvage/;
  await expect(0, refusal, "doctor", dir, "--fix", "--accept-loss", "--keep-db");
  assert.equal(await servedKeys(), PUTS);
  assert.match(
    (await unchecked()).join("\n"),
    /^[^\n]*lost a write to db before db got a page checksum[^\n]*$/,
  );
});

test("each command reports a wrong sum, and recover replays the log in place of that db", async (t) => {
  const { dir, db, path, expect, setSum, saveSnapshot } = await stoppedMember(t);
  const good = saveSnapshot(path("good.db"));
  setSum("wrong");
  const before = readFileSync(db);
  await expect(3, /^Does not start: BOLT_PAGE_SUM/m, "doctor", dir);
  await expect(1, PROOF, "db", "check", dir);
  await expect(1, PROOF, "snapshot", "status", db);
  await expect(1, PROOF, "hashkv", db);
  await expect(1, PROOF, "defrag", "--data-dir", dir);
  await expect(1, PROOF, "export", dir);
  await expect(1, PROOF, "sizes", dir);
  await expect(1, PROOF, "history", dir, "key-3");
  await expect(2, PROOF, "diff", dir, good);
  await expect(0, PROOF, "undo", dir, "--from", "rev:5", "--to", "end");
  assert.doesNotMatch(
    await expect(4, /any key, lease/, "db", "salvage", dir, "-o", "s.db"),
    /Nothing is lost/,
  );
  await expect(0, /is not used/, "recover", dir, "--to", "end", "-o", "replayed.db");
  await expect(0, /No key differs/, "diff", "replayed.db", good);
  assert.ok(readFileSync(db).equals(before));
});

test("a snapshot with a wrong sum is restored only if the loss is accepted, also as the base of a log and from an archive", async (t) => {
  const { dir, path, expect, report, setSum, saveSnapshot, servedKeys } = await stoppedMember(t);
  setSum("wrong");
  const snapshot = saveSnapshot(path("wrong.db"));
  const onlyIfAccepted = async (...args: string[]): Promise<string> => {
    assert.match(await expect(1, PROOF, ...args), /add --accept-loss/);
    return expect(0, PROOF, ...args, "--accept-loss");
  };
  await onlyIfAccepted("snapshot", "restore", snapshot, "--data-dir", path("restored"));
  assert.equal((await report(path("restored"))).verdict, "healthy");
  assert.equal(await servedKeys(path("restored")), PUTS);
  const text = await onlyIfAccepted(
    "recover",
    dir,
    "--base",
    snapshot,
    "--to",
    "end",
    "-o",
    "based.db",
  );
  assert.doesNotMatch(text, /Includes all/);
  await onlyIfAccepted("recover", snapshot, "--to", "rev:9", "-o", "cut.db");

  const { consistentIndex, revision } = await readDatabasePoint(nodePlatform(), snapshot);
  cpSync(join(dir, "member", "wal"), path("archive/wal"), { recursive: true });
  cpSync(snapshot, path(`archive/snapshots/${snapshotName(consistentIndex, revision).name}`));
  const passedOver = await expect(
    0,
    PROOF,
    "recover",
    path("archive"),
    "--to",
    "end",
    "-o",
    "archived.db",
  );
  assert.match(passedOver, /^Includes all log entries/m);
});

test("undo and log read a backup with a wrong sum, and a member's own db only if it is named", async (t) => {
  const { dir, db, run, path, expect, setSum, saveSnapshot, start } = await stoppedMember(t);
  const before = saveSnapshot(path("before.db"));
  const { consistentIndex, revision } = await readDatabasePoint(nodePlatform(), before);
  const server = await start();
  await run("del", "key-", "--prefix", `--endpoints=http://${server.address}`);
  await server.stop();
  cpSync(join(dir, "member", "wal"), path("archive/wal"), { recursive: true });
  const archived = path(`archive/snapshots/${snapshotName(consistentIndex, revision).name}`);
  cpSync(before, archived);
  const content = changeSum(readFileSync(before).subarray(0, -32), "wrong");
  writeFileSync(archived, Buffer.concat([content, createHash("sha256").update(content).digest()]));
  setSum("wrong");
  const deletion = ["--revision", String(PUTS + 2)];
  const deleted = new RegExp(`${PUTS} keys deleted`);

  for (const source of [path("archive"), saveSnapshot(path("wrong.db"))]) {
    assert.match(await expect(0, deleted, "undo", source, ...deletion), PROOF);
  }
  await expect(0, /key-/, "log", path("archive"), "--revisions");

  cpSync(join(dir, "member", "snap"), path("no-log/member/snap"), { recursive: true });
  await expect(1, /name it with --base/, "undo", path("no-log"), ...deletion);
  assert.match(await expect(0, deleted, "undo", path("no-log"), "--base", db, ...deletion), PROOF);
});

test("both salvages of a wrong sum are printed with their keys, unless the log repairs it", async (t) => {
  const { dir, db, run, path, expect, report, setSum, servedKeys } = await stoppedMember(t);
  setSum("wrong");
  const before = readFileSync(db);
  const actions = async (): Promise<string[]> =>
    (await report()).waysOut.map(({ action }) => action);
  assert.deepEqual(await actions(), ["fix"]);
  await expect(3, /changed nothing/, "doctor", dir, "--fix", "--accept-loss", "--keep-db");
  const both = new RegExp(
    `keeps ${PUTS} keys from the tree[^]*With --all-pages, a salvage takes ${PUTS} keys`,
  );
  await expect(4, both, "db", "salvage", db, "-o", "s.db");
  await expect(
    0,
    /keys from all pages/,
    "db",
    "salvage",
    db,
    "-o",
    "s.db",
    "--accept-loss",
    "--all-pages",
  );
  await expect(1, /--keep-db/, "db", "salvage", db, "-o", "t.db", "--all-pages", "--keep-db");

  renameSync(join(dir, "member", "wal"), path("lost-log"));
  const { waysOut } = JSON.parse(
    (await run("doctor", dir, "--no-search", "--json")).stdout,
  ) as Report;
  assert.match(waysOut[0]!.commands[0]!, /--fix --accept-loss --keep-db$/);
  assert.match(waysOut[1]!.commands[0]!, /--accept-loss --all-pages/);
  const { text } = await run(...waysOut[0]!.commands[0]!.split(" ").slice(1));
  assert.match(text, new RegExp(`Wrote a new db with ${PUTS} keys[^]*Bumped the revision`));
  assert.ok(readFileSync(`${db}.broken`).equals(before), "the file is kept as it was");
  assert.equal(await servedKeys(), PUTS);
});

test("each command reports a gap in a file without a sum, which stops neither a start nor a restore", async (t) => {
  const { dir, db, path, expect, report, setSum, saveSnapshot, servedKeys } =
    await stoppedMember(t);
  const good = saveSnapshot(path("good.db"));
  const database = await openBolt(nodePlatform(), db);
  const write = database.beginWrite();
  const rows = write.bucket(utf8FromText("key"))!;
  for (const revision of [11, 12]) rows.delete(revisionBytes(revision, 0));
  // Without the log, only a row that `etcdctl migrate` cannot write makes the gap a sign.
  const next = revisionBytes(13, 0);
  rows.put(next, KeyValue.encode({ ...KeyValue.decode(rows.get(next)!), version: 2 }).finish());
  await write.commit();
  await database.beginWrite().commit(); // or a salvage would find the previous transaction whole
  await database.close();
  setSum("none");

  assert.doesNotMatch(await expect(4, SIGN, "doctor", dir), /Healthy|Nothing is lost/);
  await expect(4, /changed nothing/, "doctor", dir, "--fix", "--accept-loss");
  await expect(1, SIGN, "db", "check", dir);
  await expect(0, SIGN, "snapshot", "status", db);
  await expect(0, SIGN, "hashkv", db);
  await expect(1, SIGN, "export", dir);
  await expect(1, SIGN, "sizes", dir);
  await expect(1, SIGN, "history", dir, "key-3");
  await expect(2, SIGN, "diff", dir, good);
  await expect(0, SIGN, "undo", dir, "--from", "rev:18", "--to", "end");
  await expect(
    0,
    SIGN,
    "snapshot",
    "restore",
    saveSnapshot(path("gap.db")),
    "--data-dir",
    path("restored"),
  );
  assert.doesNotMatch(
    await expect(4, SIGN, "recover", dir, "--to", "end", "-o", "r.db"),
    /Includes all/,
  );
  assert.doesNotMatch(
    await expect(4, /may have lost a write/, "db", "salvage", dir, "-o", "s.db"),
    /Nothing is lost/,
  );

  cpSync(join(dir, "member", "snap"), path("no-log/member/snap"), { recursive: true });
  await expect(4, /Possibly damaged[^]*Does not start/, "doctor", path("no-log"), "--no-search");

  await expect(0, SIGN, "defrag", "--data-dir", dir);
  assert.equal(await servedKeys(), PUTS - 2);
  const { verdict, signs } = await report();
  assert.deepEqual(
    [verdict, signs[0]!.revision],
    ["doubtful", 13],
    "an adopted sum does not hide the sign",
  );
});

test("an old list of the buckets in place of the newest keys is damage, also in a file without a sum", async (t) => {
  const { dir, db, expect, setSum, saveSnapshot, path, servedKeys } = await stoppedMember(t);
  const good = saveSnapshot(path("good.db"));
  setSum("none");
  const bytes = readFileSync(db);
  const pages = Array.from({ length: bytes.length / 4096 }, (_, id) =>
    bytes.subarray(id * 4096, (id + 1) * 4096),
  );
  const root = pages[Number(pages[0]!.readBigUInt64LE(32))]!;
  for (const [id, page] of pages.entries()) {
    if (!page.includes(`key-${PUTS - 1}`)) continue;
    root.copy(page);
    page.writeBigUInt64LE(BigInt(id));
    sealPage(page, id);
  }
  writeFileSync(db, bytes);

  await expect(3, /^Does not start: MVCC_CORRUPT[^]*old list of the buckets/m, "doctor", dir);
  await assert.rejects(servedKeys(), /old list of the buckets/);
  await expect(0, /^Includes all log entries/m, "recover", dir, "--to", "end", "-o", "replayed.db");
  await expect(0, /No key differs/, "diff", "replayed.db", good);
  await expect(2, /Nothing is lost/, "doctor", dir, "--fix");
  assert.equal(await servedKeys(), PUTS);
});

test("recover uses the log in place of a malformed db, and otherwise names that file and the ways out", async (t) => {
  const { dir, db, path, expect, saveSnapshot } = await stoppedMember(t);
  const good = saveSnapshot(path("good.db"));
  writeFileSync(db, withZeroedLeaf(readFileSync(db)));
  const advice = /BOLT_PAGE_.* began with a copy of \S+\/snap\/db\. .*--base.*walnut doctor DIR/;
  const text = await expect(
    0,
    /snap\/db has failed: BOLT_PAGE_/,
    "recover",
    dir,
    "--to",
    "end",
    "-o",
    "replayed.db",
  );
  assert.match(text, /^ {2}walnut snapshot restore replayed\.db --data-dir replayed\.etcd$/m);
  await expect(0, /No key differs/, "diff", "replayed.db", good);
  await expect(1, advice, "recover", db, "--to", "rev:9", "-o", "r.db");
  await expect(
    0,
    /^Made from \S*good\.db/m,
    "recover",
    dir,
    "--to",
    "end",
    "--base",
    good,
    "-o",
    "r.db",
  );
  await expect(2, /Nothing is lost/, "doctor", dir, "--fix");
});

test("doctor does not call a source unread that it has rejected", async (t) => {
  const { dir, db, path, expect } = await stoppedMember(t);
  writeFileSync(db, withZeroedLeaf(readFileSync(db)));
  writeFileSync(path("other.db"), "no database".repeat(1000));
  cpSync(join(dir, "member", "snap"), path("no-log/member/snap"), { recursive: true });
  const text = await expect(
    1,
    /other\.db/,
    "doctor",
    path("no-log"),
    "--no-search",
    "--from",
    path("other.db"),
  );
  assert.doesNotMatch(text, /--from was not read/);
});

test("a salvage uses a backup with a wrong sum, and counts that as a possible loss", async (t) => {
  const { db, path, expect, setSum, saveSnapshot } = await stoppedMember(t);
  const good = saveSnapshot(path("good.db"));
  writeFileSync(path("zeroed.db"), withZeroedLeaf(readFileSync(db)));
  setSum("wrong");
  const salvage = ["db", "salvage", "zeroed.db", "--from"];
  const wrong = saveSnapshot(path("wrong.db"));
  await expect(0, /^Nothing is lost/m, ...salvage, good, "-o", "exact.db");
  await expect(4, PROOF, ...salvage, wrong, "-o", "s.db");
  assert.doesNotMatch(
    await expect(0, PROOF, ...salvage, wrong, "-o", "s.db", "--accept-loss"),
    /Nothing is lost/,
  );
  await expect(0, /No key differs/, "diff", "s.db", good);
});

test("a running member with a wrong sum is defragmented, tells doctor, and keeps the evidence", async (t) => {
  const { dir, db, run, expect, start } = await stoppedMember(t);
  const server = await start();
  const endpoints = `--endpoints=http://${server.address}`;
  await expect(0, /^Finished/, "defrag", endpoints);
  assert.doesNotMatch((await run("doctor", endpoints)).text, /lost a write/);
  // The new file's leaves are not in the member's cache yet. One of them gets other well-formed
  // bytes.
  const bytes = readFileSync(db);
  const at = bytes.indexOf("key-3");
  const id = Math.floor(at / 4096);
  bytes[at + 20]! ^= 1;
  const page = bytes.subarray(id * 4096, (id + 1 + bytes.readUInt32LE(id * 4096 + 12)) * 4096);
  sealPage(page, id);
  const file = openSync(db, "r+");
  writeSync(file, page, 0, page.length, id * 4096);
  closeSync(file);

  await expect(0, /^Finished/, "defrag", endpoints);
  await server.client.put("after", "v");
  await expect(4, /has lost a write to db[^]*walnut doctor DATA_DIR/, "doctor", endpoints);
  await server.stop();
  await expect(3, /^Does not start: BOLT_PAGE_SUM/m, "doctor", dir);
});
