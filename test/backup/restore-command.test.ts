/** `walnut snapshot restore URL`, with a real folder, gzip and age. `src/tools/backup/reading/damage.test.ts` has the kinds of damage. */
import assert from "node:assert/strict";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { until } from "../../src/base/testing/until.js";
import { Walnut } from "../../src/embedding/index.js";
import { CommandRunner, type CommandOutput } from "../support/command-runner.js";
import { freePort } from "../support/ports.js";

const folder = mkdtempSync(join(tmpdir(), "walnut-restore-url-"));
const runner = new CommandRunner(folder);
const pathOf = (...names: string[]): string => join(folder, ...names);
const urlOf = (name: string): string => `file://${pathOf(name)}`;
const KEY = "--backup-identity-file=key";
let recipient: string;

const restore = (backup: string, ...flags: string[]): Promise<CommandOutput> =>
  runner.start(["snapshot", "restore", urlOf(backup), ...flags]).ended;

function start(dataDir: string, backup: string, peerUrl?: string): Promise<Walnut> {
  return Walnut.start({
    dataDir: pathOf(dataDir),
    member: { segmentBytes: 64 * 1024 },
    backup: { url: urlOf(backup), recipients: [recipient] },
    ...(peerUrl === undefined ? {} : { listenPeerUrls: [peerUrl] }),
  });
}

const untilTimeline = (backup: string, number: number): Promise<unknown> =>
  until(() => existsSync(pathOf(backup, "timelines", `00000${number}.json`)), `timeline ${number}`);

before(async () => {
  const identity = await generateIdentity();
  writeFileSync(pathOf("key"), identity);
  writeFileSync(pathOf("other-key"), await generateIdentity());
  recipient = await identityToRecipient(identity);
  mkdirSync(pathOf("backup"));
  const server = await start("first", "backup");
  try {
    await untilTimeline("backup", 1);
    for (const color of ["green", "blue"]) await server.client.put("color", color);
  } finally {
    await server.stop();
  }
});

after(async () => {
  await runner.close();
  rmSync(folder, { recursive: true });
});

test("the restored member serves the point with a raised revision, and begins the next timeline", async () => {
  cpSync(pathOf("backup"), pathOf("continued"), { recursive: true });
  const peerUrl = `http://127.0.0.1:${await freePort()}`;
  const member = [`--initial-cluster=default=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`];
  mkdirSync(pathOf("mounted"), { mode: 0o750 });
  const { ino } = statSync(pathOf("mounted"));
  const { code, stderr } = await restore("continued", KEY, "--data-dir=mounted", "--to=rev:2", ...member);
  assert.match(stderr, /after entry \d+ of timeline 1 \(20.*Z\); its revision 2 is raised to 1000000002, and marked/);
  assert.deepEqual([code, statSync(pathOf("mounted")).ino, readdirSync(pathOf("mounted"))], [0, ino, ["member"]]);
  const server = await start("mounted", "continued", peerUrl);
  try {
    assert.equal(await server.client.get("color"), "green");
    await assert.rejects(server.client.get("color", { revision: 2 }), /compacted/);
    await untilTimeline("continued", 2);
  } finally {
    await server.stop();
  }
  const again = await restore("continued", KEY, "--data-dir=again");
  assert.match(again.stderr, /of timeline 2 .* raised to 2000000002/);
  const beyond = await restore("continued", KEY, "--data-dir=beyond", "--to=999");
  assert.match(beyond.stderr, /timeline 2 of \S+ ends with entry \d+ .*also has timeline 1, for --timeline/);
  const older = await restore("continued", KEY, "--data-dir=older", "--timeline=1");
  assert.match(older.stderr, /of timeline 1 .* revision 3 is raised to 2000000002/);
});

test("members get the same cluster ID only for the same state, and a larger --bump-revision counts", async () => {
  const cluster = "--initial-cluster=a=http://a:2380,b=http://b:2380";
  let count = 0;
  const clusterOf = async (name: string, ...flags: string[]): Promise<string> => {
    const member = [`--name=${name}`, `--initial-advertise-peer-urls=http://${name}:2380`, `--data-dir=m${++count}`];
    const { stderr } = await restore("backup", KEY, cluster, ...member, ...flags);
    assert.match(stderr, /restore all other members before you start any/);
    return /raised to (\d+)[^]* of cluster (\w+)/.exec(stderr)!.slice(1).join(" ");
  };
  const first = await clusterOf("a");
  assert.equal(await clusterOf("b", "--bump-revision=5", "--mark-compacted", "--skip-hash-check"), first);
  const [revision, id] = (await clusterOf("b", "--bump-revision=3000000000")).split(" ");
  assert.equal(revision, "3000000003");
  assert.notEqual(id, first.split(" ")[1]);
});

test("a mistake gives one line, and leaves no file", async () => {
  const before = readdirSync(folder);
  for (const [backup, flags, text] of [
    ["backup", [], /BACKUP_WRONG_KEY: .*\.db\.gz\.age .*--backup-identity-file/],
    ["backup", ["--backup-identity-file=other-key"], /BACKUP_WRONG_KEY: /],
    ["backup", [KEY, "--timeline=4"], /has no timeline 4: give --timeline one of 1/],
    ["backup", [KEY, "--to=2001-01-01 10:00"], /reaches back to entry \d+ \(revision 1, 20/],
    ["backup", [KEY, "--name=other"], /couldn't find local name/],
    ["backup", [KEY, "--data-dir=first"], /not empty/],
    ["backup", [KEY, "--bump-revision=9000000000000000"], /cannot be raised/],
    ["first", [], /there is no backup at /],
  ] as const) {
    const { code, stderr } = await restore(backup, "--data-dir=new", ...flags);
    assert.match(stderr, new RegExp(`^Error: .*${text.source}.*\n$`));
    assert.deepEqual([code, readdirSync(folder)], [1, before]);
  }
  const { stderr } = await runner.start(["snapshot", "restore", "file.db", "--data-dir=new", "--to=5"]).ended;
  assert.match(stderr, /--to and --timeline need the URL of a backup/);
});
