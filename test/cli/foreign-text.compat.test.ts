/**
 * Text from clients, directories and backup storage is data: it controls no terminal, is run by no
 * shell, and is a part of no other path.
 */
import assert from "node:assert/strict";
import {
  closeSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { after, before } from "node:test";
import { parseAllDocuments } from "yaml";
import { shellWord } from "../../src/base/display/shell-word.ts";
import { Walnut } from "../../src/embedding/exports.ts";
import { storedObject } from "../../src/readers/kubernetes/test-support/stored-object.ts";
import { nodeLog } from "../../src/base/platform/node/log.ts";
import { runInProcess } from "./command-lines.ts";
import { walnut } from "../support/binaries.ts";
import { type Output, run, skipWithout } from "../support/tools.ts";
import { damagePageWith } from "../tools/doctor/damage-page.ts";
import { END_OF_COMMAND } from "./end-of-command.ts";
import { allCommands } from "../../src/main/dispatch/command-names.ts";
import { isOwn } from "../../src/cli/command/command.ts";

/** C0, DEL, C1, bidirectional controls and a line separator. */
const CONTROLS = "\u001b]0;x\u0007\r\b\u007f\u009b2J\u0085\u202e\u2066\u2028";
const ANY_CONTROL = /(?!\n)[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/u;
const FORGED = "\nforged";
const MEMBER = `-m$(touch ran)'${CONTROLS}`;
const USER = `jörg${CONTROLS}${FORGED}`;
const KEY = `/key${CONTROLS}`;
const OBJECT_KEY = "/registry/configmaps/shop/web";
const TEXT = "first\tline\r\nsecond \u202eline\n";
const SEGMENT = "0000000000000000-0000000000000000.wal";

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
const document = (version: number): object => ({
  [`name${CONTROLS}${FORGED}`]: `${version}${CONTROLS}`,
  text: TEXT,
});
/** In this form, the value is printable text. */
const asciiJson = (value: object): string =>
  JSON.stringify(value).replace(
    /[^ -~]/g,
    (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
const configMap = (version: number): Uint8Array =>
  storedObject("v1", "ConfigMap", [[1, [[1, `web${CONTROLS}${FORGED}`]]], [2, [[1, `k${CONTROLS}`], [2, `${version}${CONTROLS}`]]]]); // prettier-ignore

const folder = mkdtempSync(join(tmpdir(), "walnut-text-"));
/** Relative to the folder. */
const DIR = `./-d $(touch ran)${CONTROLS}`;
after(() => rmSync(folder, { recursive: true }));

before(async () => {
  const dataDir = join(folder, DIR);
  await using server = await Walnut.start({
    dataDir,
    unsafeNoFsync: true,
    auth: { bcryptCost: 4 },
    member: { name: MEMBER },
  });
  const client = async (...words: string[]): Promise<void> => {
    const { code, stderr } = await runInProcess({
      args: [`--endpoints=${server.clientUrls[0]}`, ...words],
    });
    assert.equal(code, 0, stderr);
  };
  const put = (key: string, value: Uint8Array): Promise<unknown> =>
    server.client.client.put({
      key: utf8(key),
      value,
      lease: 0n,
      prevKv: false,
      ignoreValue: false,
      ignoreLease: false,
    });
  for (const version of [1, 2]) await put(KEY, utf8(asciiJson(document(version))));
  for (const version of [1, 2]) await put(OBJECT_KEY, configMap(version));
  await put("/text", utf8(TEXT));
  await put("/unknown", storedObject(`v${CONTROLS}`, `Kind${CONTROLS}${FORGED}`, [[1, "x"]]));
  for (const user of ["root", USER]) {
    await client("user", "add", `${user}:secret`);
    await client("user", "grant-role", user, "root");
  }
  await client("role", "add", `role${CONTROLS}`);
  await client("auth", "enable");
  await client(`--user=${USER}:secret`, "put", KEY, asciiJson(document(3)));
});

/** Runs offline commands in one process, in the folder. */
async function offline(commands: readonly (readonly string[])[]): Promise<Omit<Output, "code">[]> {
  const script = join(import.meta.dirname, "run-offline.ts");
  const { stdout, stderr } = await run(process.execPath, [script, JSON.stringify(commands)], {
    cwd: folder,
  });
  const [outputs, errors] = [stdout.split(END_OF_COMMAND), stderr.split(END_OF_COMMAND)];
  assert.equal(outputs.length, commands.length + 1, stderr);
  return commands.map((_, at) => ({ stdout: outputs[at]!, stderr: errors[at]! }));
}

const jsonLines = (text: string): Record<string, unknown>[] =>
  text
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Record<string, unknown>);

test("no offline command prints a control character, and JSON and YAML keep their meaning", async () => {
  const backup = `backup${CONTROLS}.db`;
  const damaged = `damaged${CONTROLS}.db`;
  cpSync(join(folder, DIR, "member", "snap", "db"), join(folder, damaged));
  damagePageWith(join(folder, damaged), KEY);
  const salvage = ["db", "salvage", damaged, "-o", `salvaged${CONTROLS}.db`];
  const withJson = [
    ["log", DIR],
    ["history", DIR, KEY],
    ["history", DIR, OBJECT_KEY],
    ["history", DIR, "/text"],
    ["history", DIR, "/unknown"],
    ["undo", DIR, "--revision", "3"],
    ["diff", DIR, backup],
    ["diff", DIR, backup, "--values"],
    ["sizes", DIR],
    ["doctor", DIR],
    ["wal", "dump", DIR],
    ["export", DIR],
  ];
  const succeeding = [
    ["recover", DIR, "--to", "rev:2", "-o", backup],
    ...withJson,
    ...withJson.map((args) => [...args, "--json"]),
    ["export", DIR, "--format=yaml"],
    ["export", DIR, "--format=yaml-map"],
    ["wal", "verify", DIR],
    ["wal", "repair", DIR],
    ["autopilot", "continue", DIR],
    ["autopilot", "set-aside", DIR],
    ["db", "check", DIR],
    ["db", "stats", DIR],
    [...salvage, "--json"],
    [...salvage, "--accept-loss"],
  ];
  const missing = `missing${CONTROLS}`;
  const failing = [
    ["log", DIR, "--member", "nobody"],
    ["log", DIR, "--from", missing],
    ["history", DIR, missing],
    ["doctor", missing],
    ["diff", missing, DIR],
    ["db", "salvage", DIR, "-o", "salvaged.db"], // it has no damage
    ["export", damaged],
    ["autopilot", "restore", DIR, backup], // it has data
    ["open", missing],
    ["import", `${missing}.yaml`, "--endpoints=unix://none:0"],
    ...["import", "diff"].map((word) => [
      "auth",
      word,
      `${missing}.yaml`,
      "--endpoints=unix://none:0",
    ]),
    ["auth", "export", "--cluster-dir", missing],
    // top.test.ts has its screens.
    ["top", "--endpoints", `unix://${missing}:0`, "--dial-timeout=100ms"],
    ["archive", "verify", missing],
    ["archive", "hand-over", `file:///${missing}`, "--cluster-id", "1"],
    ["archive", "run", missing, "--to", "file:///none", "--backup-recipient=none"],
    ["init", "prod", `m1${CONTROLS}`],
    ["certificate", `shop${CONTROLS}`, "--cluster-dir", missing],
    ...["add", "switch", "remove", "list"].map((step) => [
      "authority",
      step,
      "--cluster-dir",
      missing,
    ]),
    ["authority", "revoke", `shop${CONTROLS}`, "--cluster-dir", missing],
    ["archive", "fetch", "fetched", "--restore-command", String.raw`printf '\033[2J'; false`],
  ];
  const all = [...succeeding, ...failing];
  const names = new Set(all.flatMap((args) => [args[0]!, args.slice(0, 2).join(" ")]));
  const commands = allCommands().flatMap(([path, command]) => (isOwn(command) ? [path] : []));
  const untested = commands.filter((name) => !names.has(name));
  assert.deepEqual(untested, [], "a new command belongs into this test");

  const outputs = await offline(all);
  const faults = outputs.flatMap(({ stdout, stderr }, at) => {
    assert.notEqual(
      at < succeeding.length ? stdout : stderr,
      "",
      JSON.stringify([all[at], stderr]),
    );
    const lines = (stdout + stderr)
      .split("\n")
      .filter((line) => ANY_CONTROL.test(line) || line.startsWith("forged"));
    return lines.slice(0, 1).map((line) => asciiJson([all[at], line]));
  });
  assert.deepEqual(faults, []);

  const outputOf = (...args: string[]): string =>
    outputs[all.findIndex((each) => each.join() === args.join())]!.stdout;
  assert.match(outputOf(...salvage, "--accept-loss"), /^ {2}"\/key\\x1b[^]*^Wrote /m);
  const { loss } = JSON.parse(outputOf(...salvage, "--json")) as {
    loss: { keys: { key: string }[] };
  };
  assert.ok(loss.keys.some(({ key }) => key === KEY));
  const exported = new Map(jsonLines(outputOf("export", DIR)).map((line) => [line["key"], line]));
  const object = exported.get(OBJECT_KEY)!["object"] as { data: unknown };
  assert.deepEqual(object.data, { [`k${CONTROLS}`]: `2${CONTROLS}` });
  assert.equal(exported.get("/text")!["value"], TEXT);
  const documents = parseAllDocuments(outputOf("export", DIR, "--format=yaml")).map(
    (each) => each.toJS() as unknown,
  );
  assert.deepEqual(documents.slice(0, 3), [document(3), object, TEXT]);
  for (const args of withJson.slice(0, 2)) {
    const { user, memberName } = jsonLines(outputOf(...args, "--json")).at(-1)!;
    assert.deepEqual({ user, memberName }, { user: USER, memberName: MEMBER }, args[0]);
  }
});

test("both formats of the log escape control characters", () => {
  for (const format of ["json", "console"] as const) {
    const path = join(folder, `${format}.log`);
    nodeLog({ format, outputs: [path] }).info(USER, { name: USER });
    const [line = "", ...rest] = readFileSync(path, "utf8").split("\n");
    assert.deepEqual(rest, [""]);
    assert.doesNotMatch(line.replaceAll("\t", " "), ANY_CONTROL);
    assert.equal((JSON.parse(line.split("\t").at(-1)!) as { name: string }).name, USER);
  }
});

test(
  "get escapes on a terminal, and keeps the bytes in a pipe",
  { skip: skipWithout("script", "bsdutils") },
  async (t) => {
    const server = await Walnut.start({ dataDir: join(folder, "served"), unsafeNoFsync: true });
    t.after(() => server.stop());
    const value = Buffer.concat([utf8("é\t\u001b[2J\u202e\nb"), Uint8Array.of(0x9b)]);
    await server.client.client.put({
      key: utf8("k"),
      value,
      lease: 0n,
      prevKv: false,
      ignoreValue: false,
      ignoreLease: false,
    });
    const get = [...walnut().command, "get", "k", `--endpoints=${server.clientUrls[0]}`]
      .map(shellWord)
      .join(" ");
    const { stdout } = await run("script", ["-qec", `${get}; ${get} | cat >piped`, "/dev/null"], {
      cwd: folder,
    });
    assert.equal(stdout, "k\r\né\t\\u001b[2J\\u202e\r\nb\\x9b\r\n");
    assert.deepEqual(
      readFileSync(join(folder, "piped")),
      Buffer.concat([utf8("k\n"), value, utf8("\n")]),
    );
  },
);

/** The arguments with which a shell runs the printed commands that begin in this way. */
async function argumentsOf(output: string, start: string): Promise<string[]> {
  const line =
    output.split("\n").find((each) => each.includes(start)) ??
    assert.fail(`no ${start} in ${output}`);
  const { stdout } = await run("sh", ["-c", `printf '%s\\0' ${line.slice(line.indexOf(start))}`], {
    cwd: folder,
  });
  return stdout.split("\0").slice(0, -1);
}

test("printed commands have names and paths as single arguments, which are no flags", async () => {
  const damaged = `${DIR}.damaged`;
  cpSync(join(folder, DIR), join(folder, damaged), { recursive: true });
  rmSync(join(folder, damaged, "member", "wal"), { recursive: true });
  const [doctor, undo, recover, fetch] = await offline([
    ["doctor", damaged],
    ["undo", "--revision", "3", "--", DIR.slice(2)],
    ["recover", DIR, "--to", "end", "--output=-o.db"],
    ["archive", "fetch", "--restore-command", ": >%p", "--", "-a $(touch ran)"],
  ]);
  const path = join(folder, damaged);
  const moves = doctor!.stdout.replaceAll(" && ", "\n");
  assert.deepEqual(await argumentsOf(moves, "mv "), [
    "mv",
    `${path}/member`,
    `${path}/member.broken`,
  ]);
  assert.ok(
    (await argumentsOf(doctor!.stdout, "walnut snapshot restore")).includes(`--name=${MEMBER}`),
  );
  assert.equal((await argumentsOf(undo!.stdout, "walnut undo"))[2], DIR);
  assert.deepEqual((await argumentsOf(recover!.stdout, "walnut snap")).slice(3, 6), [
    "./-o.db",
    "--data-dir",
    "./-o.etcd",
  ]);
  assert.deepEqual((await argumentsOf(fetch!.stdout, "walnut archive")).slice(3), [
    "./-a $(touch ran)",
  ]);
  assert.ok(!readdirSync(folder).includes("ran"));
});

test("a shell reads the variables of member add, and doctor's command adds a name with a dash", async (t) => {
  const dataDir = join(folder, "two");
  const name = "-m$(echo x)`echo y`";
  const server = await Walnut.start({ dataDir, unsafeNoFsync: true, member: { name } });
  t.after(() => server.stop());
  const endpoints = `--endpoints=${server.clientUrls[0]}`;
  const peerUrls = "--peer-urls=http://127.0.0.1:1";
  const added = await runInProcess({
    args: ["member", "add", "--learner", peerUrls, endpoints, "--", "-n"],
  });
  const variables = added.stdout.slice(added.stdout.indexOf("ETCD_NAME"));
  const { stdout } = await run("sh", [
    "-c",
    `${variables}printf '%s,%s' "$ETCD_NAME" "$ETCD_INITIAL_CLUSTER"`,
  ]);
  assert.deepEqual(
    stdout
      .replace(/=[^,]*/g, "")
      .split(",")
      .sort(),
    [name, "-n", "-n"],
  );

  await server.stop();
  const log = openSync(join(dataDir, "member", "wal", SEGMENT), "r+");
  writeSync(log, "damaged", 200); // after the member's ID
  closeSync(log);
  const [doctor] = await offline([["doctor", dataDir]]);
  assert.deepEqual((await argumentsOf(doctor!.stdout, "walnut member add")).slice(-2), [
    "--",
    name,
  ]);
});

test("archive fetch takes only names of an archive's files from the list, with or without quotes in its command", async () => {
  const bad = [
    "x$(touch ran)",
    "../../escaped.txt",
    "-rf",
    `${SEGMENT};touch ran`,
    `../${SEGMENT}`,
    `${SEGMENT}\r`,
  ];
  const root = join(folder, "fetch");
  const fetchWith = (store: string, list: string, command = `cp ../${store}/%f %p`): string[] => {
    mkdirSync(join(root, store), { recursive: true });
    writeFileSync(join(root, store, "carried.txt"), list);
    writeFileSync(join(root, store, SEGMENT), "segment");
    return ["archive", "fetch", join(root, "archive"), "--restore-command", command];
  };
  const [single, double, ...refused] = await offline([
    fetchWith("good", `${SEGMENT}\n`, "cp '../good/%f' '%p'"),
    fetchWith("good", `${SEGMENT}\n`, 'cp "../good/%f" "%p"'),
    ...bad.map((line, at) => fetchWith(`bad${at}`, `${SEGMENT}\n\n${line}\n`)),
  ]);
  assert.match(single!.stdout, /1 files fetched/);
  assert.match(double!.stdout, /1 were there already/);
  for (const { stderr } of refused) {
    assert.match(stderr, /ARCHIVE_LIST_INVALID: line 3 of the fetched carried\.txt/);
  }
  const files = [
    "archive.json",
    "carried.txt",
    "partial",
    "snapshots",
    "times",
    "wal",
    `wal/${SEGMENT}`,
  ];
  assert.deepEqual(
    readdirSync(join(root, "archive"), { recursive: true, encoding: "utf8" }).sort(),
    files,
  );
  assert.equal(readFileSync(join(root, "archive", "carried.txt"), "utf8"), `${SEGMENT}\n`);
});
