/**
 * The commands that read a backup, with a real folder, gzip and age.
 * `src/backup/continuous/reading/` tests the kinds of damage, and what is fetched.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import {
  readFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { gzipSync } from "node:zlib";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { until } from "../../src/base/test-support/until.ts";
import { Walnut } from "../../src/embedding/exports.ts";
import { walnut } from "../support/binaries.ts";
import { CommandRunner, type CommandOutput } from "../support/command-runner.ts";
import { freePort } from "../support/ports.ts";
import { printedBumpFlags } from "../support/restore-members.ts";

const folder = mkdtempSync(join(tmpdir(), "walnut-restore-url-"));
const SECRET = "/registry/secrets/shop/login";
process.env["TMPDIR"] = join(folder, "tmp");
mkdirSync(process.env["TMPDIR"]);
const runner = new CommandRunner(folder);
const pathOf = (...names: string[]): string => join(folder, ...names);
const urlOf = (name: string): string => `file://${pathOf(name)}`;
const KEY = "--backup-identity-file=key";
let recipient: string;

const restore = (backup: string, ...flags: string[]): Promise<CommandOutput> =>
  runner.start(["snapshot", "restore", urlOf(backup), ...flags]).ended;

/** Checks that the temporary folder is neither named nor left. */
async function read(command: string, backup: string, ...flags: string[]): Promise<CommandOutput> {
  const output = await runner.start([...command.split(" "), urlOf(backup), ...flags]).ended;
  assert.ok(
    !(output.stdout + output.stderr).includes(pathOf("tmp")),
    output.stdout + output.stderr,
  );
  assert.deepEqual(readdirSync(pathOf("tmp")), []);
  return output;
}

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
  await using server = await start("first", "backup");
  await untilTimeline("backup", 1);
  for (const color of ["green", "blue"]) await server.client.put("color", color);
});

after(async () => {
  await runner.close();
  rmSync(folder, { recursive: true });
});

test("the restored member serves the point with a raised revision, and begins the next timeline after the printed hand-over", async () => {
  cpSync(pathOf("backup"), pathOf("continued"), { recursive: true });
  const peerUrl = `http://127.0.0.1:${await freePort()}`;
  const member = [
    `--initial-cluster=default=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ];
  mkdirSync(pathOf("mounted"), { mode: 0o750 });
  const { ino } = statSync(pathOf("mounted"));
  const { code, stderr } = await restore(
    "continued",
    KEY,
    "--data-dir=mounted",
    "--to=rev:2",
    ...member,
  );
  assert.match(
    stderr,
    /after entry \d+ of timeline 1 \(20.*Z\); its revision 2 is bumped to \d{13,}, and marked/,
  );
  assert.deepEqual(
    [code, statSync(pathOf("mounted")).ino, readdirSync(pathOf("mounted"))],
    [0, ino, ["member"]],
  );
  const server = await start("mounted", "continued", peerUrl);
  try {
    assert.equal(await server.client.get("color"), "green");
    await assert.rejects(server.client.get("color", { revision: 2 }), /compacted/);
    const [, printed] = /other peer addresses.*`walnut (archive hand-over .*)`/.exec(stderr)!;
    assert.equal((await runner.start(printed!.split(" ")).ended).code, 0);
    assert.match(stderr, /newest entry is (less than a|\d+) minutes? old[^]*only when they run/);
    await untilTimeline("continued", 2);
    await server.client.put(SECRET, "hunter2");
    await server.client.put("evil\u001b[2J", "x");
  } finally {
    await server.stop();
  }
  const again = await restore("continued", KEY, "--data-dir=again");
  assert.match(again.stderr, /of timeline 2 .* bumped to \d{13,}/);
  const beyond = await restore("continued", KEY, "--data-dir=beyond", "--to=999");
  assert.match(
    beyond.stderr,
    /timeline 2 of \S+ ends with entry \d+ .*also has timeline 1, for --timeline/,
  );
  const older = await restore("continued", KEY, "--data-dir=older", "--timeline=1");
  assert.match(older.stderr, /of timeline 1 .* revision 3 is bumped to \d{13,}/);
});

/** The flags of the member `name` of two. */
const oneOfTwo = (name: string, dataDir: string): string[] => [
  KEY,
  "--initial-cluster=a=http://a:2380,b=http://b:2380",
  `--name=${name}`,
  `--initial-advertise-peer-urls=http://${name}:2380`,
  `--data-dir=${dataDir}`,
];

test("several members need the printed flags, and get the same cluster ID only with the same number", async () => {
  let count = 0;
  const clusterOf = async (name: string, ...flags: string[]): Promise<string[]> => {
    const { stderr } = await restore("backup", ...oneOfTwo(name, `m${++count}`), ...flags);
    assert.match(stderr, /restore all other members before you start any/);
    return /bumped to (\d+)[^]* of cluster (\w+)/.exec(stderr)!.slice(1);
  };
  // A number that is too small for a backup counts as none.
  const stopped = await restore("backup", ...oneOfTwo("a", "stopped"), "--bump-revision=5");
  assert.deepEqual([stopped.code, existsSync(pathOf("stopped"))], [1, false]);
  const flags = printedBumpFlags(stopped.stderr);

  const first = await clusterOf("a", ...flags);
  assert.deepEqual(await clusterOf("b", ...flags, "--skip-hash-check"), first);
  const [revision, id] = await clusterOf("b", "--bump-revision=3000000000");
  assert.equal(revision, "3000000000");
  assert.notEqual(id, first[1]);
});

test("a backup whose revision comes from the clock is restored at the clock again, also as a copy", async () => {
  const clockRevision = (): number => (Date.now() - Date.UTC(2025, 0)) * 100;
  await restore("backup", KEY, "--data-dir=bumped");
  mkdirSync(pathOf("bumped-backup"));
  const server = await start("bumped", "bumped-backup");
  await untilTimeline("bumped-backup", 1).finally(() => server.stop());

  const earliest = clockRevision();
  const stopped = await restore("bumped-backup", ...oneOfTwo("a", "of-two"));
  for (const flags of [
    [...oneOfTwo("a", "of-two"), ...printedBumpFlags(stopped.stderr)],
    [KEY, "--data-dir=alone"],
    [KEY, "--data-dir=copy", "--copy"],
  ]) {
    const { stderr } = await restore("bumped-backup", ...flags);
    const revision = Number(/bumped to (\d+)/.exec(stderr)![1]);
    assert.ok(earliest <= revision && revision <= clockRevision(), stderr);
  }
});

test("a mistake gives one error, and leaves no file", async () => {
  const before = readdirSync(folder);
  for (const [backup, flags, text] of [
    ["backup", [], /BACKUP_WRONG_KEY: .*\.db\.gz\.age .*--backup-identity-file/],
    ["backup", ["--backup-identity-file=other-key"], /BACKUP_WRONG_KEY: /],
    ["backup", [KEY, "--timeline=4"], /has no timeline 4: give --timeline one of 1/],
    ["backup", [KEY, "--to=2001-01-01 10:00"], /reaches back to entry \d+ \(revision 1, 20/],
    ["backup", [KEY, "--name=other"], /couldn't find local name.*\nwalnut: set --name/],
    ["backup", [KEY, "--data-dir=first"], /not empty.*\nwalnut: a restore overwrites nothing/],
    ["backup", [KEY, "--bump-revision=9000000000000000"], /cannot be bumped/],
    ["first", [], /there is no backup at /],
  ] as const) {
    const { code, stderr } = await restore(backup, "--data-dir=new", ...flags);
    assert.match(stderr, new RegExp(`^(walnut: --to is .*\n)?Error: .*${text.source}.*\n$`));
    assert.deepEqual([code, readdirSync(folder)], [1, before]);
  }
  const { stderr } = await runner.start([
    "snapshot",
    "restore",
    "file.db",
    "--data-dir=new",
    "--to=5",
  ]).ended;
  assert.match(stderr, /--to and --timeline need the URL of a backup/);
});

test("a time selects its timeline, an index the newest, and the other one is named", async () => {
  const newest = await read("log", "continued", KEY);
  assert.match(
    newest.stderr,
    /^walnut: this is timeline 2 .*for earlier changes, add --timeline 1\n$/,
  );
  assert.ok(
    newest.stdout.includes(SECRET) &&
      !/green|hunter2/.test(newest.stdout) &&
      !newest.stdout.includes("\u001b"),
  );
  const older = await read(
    "log",
    "continued",
    KEY,
    "--timeline=1",
    "--json",
    "--member=default",
    "--key=color",
  );
  const blue = JSON.parse(older.stdout.trim().split("\n")[1]!) as {
    index: number;
    memberName: string;
  };
  assert.deepEqual([older.stderr, blue.memberName], ["", "default"]);
  const facts = (await read("archive verify", "continued", KEY, "--json")).stdout
    .trim()
    .split("\n");
  const { toTime } = JSON.parse(
    facts.find((line) => line.includes('"reachable","timeline":1'))!,
  ) as { toTime: number };
  const byTime = await read(
    "recover",
    "continued",
    KEY,
    `--to=${new Date(toTime).toISOString()}`,
    "-o",
    "time.db",
  );
  assert.match(byTime.stderr, /that time is in timeline 1; the newest one is 2/);
  assert.match(byTime.stdout, /the database at revision 3\n/);
  assert.equal((await read("diff time.db", "continued", KEY, "--timeline=1")).code, 0);
  assert.match(
    (await read("diff time.db", "continued", KEY)).stdout,
    /\nb {2}file:\S+continued: revision \d{13,}/,
  );
  const future = await read(
    "recover",
    "continued",
    KEY,
    "--to=2099-01-01T00:00:00Z",
    "-o",
    "future.db",
  );
  assert.match(future.stderr, /is in the future.*Check the time zone/);
  assert.deepEqual([future.code, existsSync(pathOf("future.db"))], [1, false]);
  const byIndex = await read("recover", "continued", KEY, `--to=${blue.index}`, "-o", "index.db");
  assert.match(
    byIndex.stderr,
    /has an entry \d+, too: for that, add --timeline 1|also has timeline 1/,
  );
  const undone = await read("undo", "continued", KEY, "--timeline=1", `--index=${blue.index}`);
  assert.match(
    undone.stdout + undone.stderr,
    /overwritten +color[^]*walnut undo file:\S+ .*--timeline 1 --backup-identity-file key/,
  );
  assert.match(
    (await read("undo", "continued", KEY, "--index=999")).stderr,
    /add --timeline 1\n.*REPLAY_NOT_REACHED: entry 999 cannot be reached/,
  );
  assert.doesNotMatch((await read("history", "continued", SECRET, KEY)).stdout, /hunter2/);
});

test("flags that do not apply, and credentials in the URL, are refused in one line", async () => {
  for (const flag of ["--follow", "--base=x.db", "--wal-dir=x"]) {
    assert.match(
      (await read("log", "backup", KEY, flag)).stderr,
      /^.* applies only to local files: leave it out\n$/,
    );
  }
  assert.match(
    (await runner.start(["log", "first", "--timeline=1"]).ended).stderr,
    /--timeline needs the URL/,
  );
  const { stderr } = await runner.start(["doctor", "s3://ann:hunter2@bucket/x"]).ended;
  assert.ok(stderr.includes("has credentials") && !stderr.includes("hunter2"), stderr);
});

test("export and diff read a backup as of a point, and a time is repeated in UTC", async () => {
  assert.match((await read("export", "backup", KEY, "--to=rev:2")).stdout, /"value":"green"/);
  const compared = await read("diff", "backup", urlOf("backup"), KEY, "--to=rev:2");
  assert.match(compared.stdout, /b continues the history of a, with revision 3[^]*\nvalue +color/);
  const early = await read("export", "backup", KEY, "--to=2001-01-01T10:00:00.123456+0200");
  assert.match(early.stderr, /--to is .*2001-01-01T08:00:00\.123Z\n.*reaches back to entry/);
  assert.match(
    (await read("log", "backup", KEY, "--to=2099-01-01 10:00Z")).stderr,
    /--to is .*T10:00:59\.999Z/,
  );
  const { code, stderr } = await runner.start(["export", "first", "--to=rev:2"]).ended;
  assert.deepEqual([code, /--to needs the URL of a backup/.test(stderr)], [1, true]);
});

test("verify says what it could not open, and a decompression bomb is damage", async () => {
  const locked = await read("archive verify", "backup");
  assert.match(
    locked.stdout,
    /Can be recovered[^]*No recovery was tested\.\nOnly the checksums of \d+ encrypted/,
  );
  assert.equal(locked.code, 0);
  const wrong = await read("archive verify", "backup", "--backup-identity-file=other-key");
  assert.deepEqual([wrong.code, wrong.stderr.startsWith("walnut: BACKUP_WRONG_KEY")], [1, true]);
  cpSync(pathOf("backup"), pathOf("bomb"), { recursive: true });
  const name = readdirSync(pathOf("bomb/snapshots/000001")).find((each) => each.endsWith(".json"))!;
  const path = pathOf("bomb/snapshots/000001", name);
  const bomb = Buffer.concat(Array<Buffer>(2048).fill(gzipSync(Buffer.alloc(2 ** 22))));
  const stored = {
    isEncrypted: false,
    bytes: bomb.length,
    sha256: createHash("sha256").update(bomb).digest("hex"),
  };
  writeFileSync(
    path,
    JSON.stringify({ ...(JSON.parse(readFileSync(path, "utf8")) as object), ...stored }),
  );
  writeFileSync(path.replace(/json$/, "db.gz"), bomb);
  const { code, stdout } = await read("archive verify", "bomb", KEY);
  assert.match(
    stdout,
    /Damaged: \S+\.db\.gz cannot be used: it holds more than \d+ bytes[^]*Nothing can be recovered/,
  );
  assert.equal(code, 4);
});

test("the decrypted files are private, and a signal removes them; the key can come from a variable", async () => {
  const [command, ...first] = walnut().command;
  const env = { ...process.env, WALNUT_BACKUP_IDENTITY_FILE: pathOf("key") };
  const child = spawn(command!, [...first, "open", urlOf("backup")], {
    env,
    stdio: ["ignore", "pipe", "inherit"],
  });
  const exited = once(child, "exit");
  try {
    await Promise.race([once(child.stdout, "data"), exited]);
    const folders = readdirSync(pathOf("tmp")).filter((name) => !name.endsWith(".owner"));
    const modes = folders.map((name) => statSync(pathOf("tmp", name)).mode & 0o777);
    assert.deepEqual(modes, [0o700, 0o700]);
  } finally {
    child.kill("SIGQUIT");
  }
  assert.deepEqual([await exited, readdirSync(pathOf("tmp"))], [[null, "SIGQUIT"], []]);
});

test("a restore after a hand-over says that it gets another cluster ID, and verify says how old the backup is", async () => {
  cpSync(pathOf("backup"), pathOf("early"), { recursive: true });
  const first = await restore("early", KEY, "--data-dir=early-1");
  assert.doesNotMatch(first.stderr, /was handed over/);
  const [, id] = /of cluster (\w+)/.exec(first.stderr)!;
  assert.equal((await read("archive hand-over", "early", `--cluster-id=${id}`)).code, 0);
  const second = await restore("early", KEY, "--data-dir=early-2");
  assert.match(
    second.stderr,
    new RegExp(`handed over to cluster ${id}, but .* another cluster ID: (?!${id})`),
  );
  assert.match(
    (await read("archive verify", "early", KEY)).stdout,
    /The newest entry that can be recovered is .* old/,
  );
});

test("a hand-over back to the backup's writer does not say that this cluster had the backup", async () => {
  cpSync(pathOf("backup"), pathOf("returned"), { recursive: true });
  const away = await read("archive hand-over", "returned", "--cluster-id=deadbeef");
  const [, id] = /from cluster (\w+)/.exec(away.stdout)!;
  const back = await read("archive hand-over", "returned", `--cluster-id=${id}`);
  assert.match(back.stdout, /^That is also the ID of the cluster that wrote the ended timeline\./m);
});
