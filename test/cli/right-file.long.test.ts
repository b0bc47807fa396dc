/** A tool answers for what it was given, and says when that is damaged, or less than it seems. */
import assert from "node:assert/strict";
import {
  copyFileSync,
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { until } from "../../src/base/test-support/until.ts";
import { Walnut } from "../../src/embedding/exports.ts";
import { CommandRunner, type CommandOutput } from "../support/command-runner.ts";

const SEGMENT = "data/member/wal/0000000000000000-0000000000000000.wal";
const DB = "member/snap/db";

const folder = mkdtempSync(join(tmpdir(), "walnut-right-file-"));
const runner = new CommandRunner(folder);
const at = (path: string): string => join(folder, path);
const walnut = (line: string): Promise<CommandOutput> => runner.start(line.split(" ")).ended;
let snapFile: string;

async function putAll(...values: readonly string[]): Promise<void> {
  await using server = await Walnut.start({
    dataDir: at("data"),
    member: { segmentBytes: 64 * 1024, snapshotCount: 5 },
  });
  const endpoints = `--endpoints=${server.clientUrls[0]!}`;
  for (const value of values) {
    assert.equal((await walnut(`put color ${value} ${endpoints}`)).code, 0);
  }
  assert.equal((await walnut(`snapshot save good.db ${endpoints}`)).code, 0);
}

before(async () => {
  await putAll("green");
  copyFileSync(at(`data/${DB}`), at("old.db"));
  await putAll("red", "yellow", "blue");
  snapFile = `data/member/snap/${readdirSync(at("data/member/snap")).find((name) => name.endsWith(".snap"))!}`;
  cpSync(at("data"), at("crashed"), { recursive: true });
  copyFileSync(at("old.db"), at(`crashed/${DB}`));
  const good = readFileSync(at("good.db"));
  writeFileSync(at("cut.db"), good.subarray(0, -10));
  good[good.length - 1]! ^= 1;
  writeFileSync(at("wrong.db"), good);
});

after(async () => {
  await runner.close();
  rmSync(folder, { recursive: true });
});

/** The warnings in the data of the page. */
async function pageWarnings(source: string): Promise<string> {
  const { output, ended } = runner.start(["open", source]);
  await until(() => output.code !== undefined || output.stdout !== "", "the address");
  assert.equal(output.code, undefined, output.stderr);
  try {
    const read = async (path: string): Promise<string> =>
      (await fetch(`${output.stdout.split("\n")[0]!}api/${path}`)).text();
    return await read(`versions?key=${Buffer.from("color").toString("base64url")}`);
  } finally {
    runner.interrupt();
    await ended;
  }
}

const OF_KEYS = ["export", "sizes", "hashkv", "snapshot status", "diff good.db"];

test("a command that reads keys refuses a .snap file and a segment", async () => {
  for (const command of [...OF_KEYS, "db check", "db stats", "defrag --data-dir"]) {
    for (const file of [snapFile, SEGMENT]) {
      const { code, stdout, stderr } = await walnut(`${command} ${file}`);
      assert.notEqual(code, 0, command);
      assert.equal(stdout, "", command);
      assert.match(
        stderr,
        /is only (a \.snap file|one segment).*name .*\/data\/member\/snap\/db/,
        command,
      );
    }
  }
});

test("a command that reads a log says that it reads more than the file", async () => {
  for (const line of [
    `log ${SEGMENT}`,
    `history ${snapFile} color`,
    `wal verify ${SEGMENT}`,
    `wal repair ${SEGMENT}`,
  ]) {
    const { code, stderr } = await walnut(line);
    assert.equal(code, 0, stderr);
    assert.match(stderr, /this output is of the whole log in /, line);
  }
});

test("a command applies the log of a crashed member, or says how many writes it lacks", async () => {
  const behind = /db is behind its log.* 3 later writes, .*walnut recover crashed --to end/;
  for (const command of OF_KEYS) {
    const appliesLog = /^(?:export|diff)/.test(command);
    const { stderr } = await walnut(`${command} crashed`);
    assert.match(stderr, appliesLog ? /behind its log.* this output has the log/ : behind, command);
    assert.equal((await walnut(`${command} data`)).stderr, "", command);
  }
  assert.match(await pageWarnings("crashed"), behind);
  const refused = await walnut("import crashed --endpoints=http://127.0.0.1:1");
  assert.match(refused.stderr, /IMPORT_REFUSED: nothing was written: .*db is behind its log/);
});

test("export and diff have the writes that are only in the log of a crashed member", async () => {
  assert.match((await walnut("export crashed")).stdout, /blue/);
  assert.match((await walnut(`export crashed/${DB}`)).stdout, /green/);
  for (const line of ["diff crashed good.db", "diff data crashed", "diff crashed data --values"]) {
    const { code, stdout } = await walnut(line);
    assert.equal(code, 0, `${line}: ${stdout}`);
  }
});

for (const [file, finding] of [
  ["wrong.db", /SHA-256 at the end of \S*wrong\.db does not match/],
  ["cut.db", /SHA-256 at the end of \S*cut\.db is cut off/],
] as const) {
  test(`every tool reports the SHA-256 of ${file}`, async () => {
    const others = [
      "db check FILE",
      "history FILE color",
      "recover FILE --to rev:3 -o recovered.db",
    ];
    for (const line of [...OF_KEYS.map((command) => `${command} FILE`), ...others]) {
      const { code, stdout, stderr } = await walnut(line.replace("FILE", file));
      assert.match(stdout + stderr, finding, line);
      assert.notEqual(code, 0, line);
    }
    assert.match((await walnut(`undo ${file} --revision 3`)).stderr, finding);
    assert.match(
      (await walnut(`recover ${file} --to rev:3 -o from-${file} --accept-loss`)).stdout,
      finding,
    );
    assert.match(await pageWarnings(file), finding);
  });
}

test("a right SHA-256, and a copy of db without one, are consistent", async () => {
  for (const file of ["good.db", "old.db"]) {
    assert.match((await walnut(`db check ${file}`)).stdout, /: consistent\n$/);
  }
});
