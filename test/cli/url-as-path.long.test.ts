/** No flag and no argument takes a URL for a path. */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { urlAsPathFault } from "../../src/base/addresses/url-as-path.ts";
import { parseArguments } from "../../src/config/server/arguments.ts";
import { parseConfigFile } from "../../src/config/server/file/config-file.ts";
import { SERVER_FLAGS } from "../../src/config/server/flag-table.ts";
import { flagDescription, type FlagName, variableOf } from "../../src/config/server/flags.ts";
import { gatherFlags } from "../../src/config/gather-flags.ts";
import { settingsOf } from "../../src/config/server/settings/settings.ts";
import { Walnut } from "../../src/embedding/exports.ts";
import { CommandRunner } from "../support/command-runner.ts";
import { allCommands } from "../../src/main/dispatch/command-names.ts";
import { type Command, flagsOf, isOwn, usageOf } from "../../src/cli/command/command.ts";

const URL = "s3://bucket/etcd";
/** A socket in the working directory, which is empty. */
const NO_SERVER = "unix://none:0";
/** For arguments: as a source, `URL` is a backup. */
const OTHER_URL = "gs://bucket/etcd";
const REFUSAL = /(s3|gs):\/\/bucket\/etcd\S* is a URL, not a path: /;

const folder = mkdtempSync(join(tmpdir(), "walnut-url-"));
const runner = new CommandRunner(folder);
after(async () => {
  await runner.close();
  rmSync(folder, { recursive: true });
});

/** The words that a command needs. `PATH` is a path; its flags for paths are found in its help. */
const WORDS: Readonly<Record<string, string>> = {
  "archive run": "PATH --to file:///none --backup-recipient=none",
  "archive hand-over": "file:///none --cluster-id 1",
  "archive fetch": "PATH --restore-command false",
  "auth export": `--endpoints ${NO_SERVER} --cacert PATH`,
  "auth import": `PATH --endpoints ${NO_SERVER}`,
  "auth diff": `PATH --endpoints ${NO_SERVER}`,
  "authority add": "--cluster-dir PATH",
  "authority switch": "--cluster-dir PATH",
  "authority remove": "--cluster-dir PATH",
  "authority list": "--cluster-dir PATH",
  "authority revoke": "PATH --cluster-dir PATH",
  "autopilot restore": "PATH PATH",
  certificate: "shop",
  "check switch": "--base PATH",
  init: "PATH m1=10.0.0.1",
  "db salvage": "PATH --output PATH",
  diff: "PATH PATH",
  history: "PATH key",
  import: `PATH --endpoints ${NO_SERVER}`,
  recover: "PATH --to end --output PATH",
  undo: "PATH --index 1",
  "snapshot save": `PATH --endpoints ${NO_SERVER}`,
  "snapshot restore": "PATH --data-dir PATH",
  "snapshot status": "PATH",
  hashkv: "PATH",
  defrag: "--data-dir PATH",
  migrate: "--data-dir PATH --target-version 3.5",
  "check v2store": "--data-dir PATH",
  top: `--endpoints ${NO_SERVER} --cacert PATH`,
  "make-mirror": `${NO_SERVER} --endpoints ${NO_SERVER} --dest-cacert PATH`,
};

/** A command line for each path of a command, with the URL in its place. */
function linesOf(name: string, command: Command): string[][] {
  const words = `${name} ${WORDS[name] ?? "PATH"}`.split(" ");
  const withUrlAt = (at: number): string[] =>
    words.with(
      at,
      words[at - 1]!.startsWith("--") && words[at - 1] !== "--data-dir" ? URL : OTHER_URL,
    );
  const flags = flagsOf(command)
    .filter(({ form, long }) => /<(dir|file|path)/.test(form) && !words.includes(long))
    .map(({ long }) => long);
  // A certificate is read only with its key, which is read after it.
  const others = flags.filter((flag) => flag !== "--dest-key");
  return [
    ...words.flatMap((word, at) => (word === "PATH" ? [withUrlAt(at)] : [])),
    ...others.map((flag) => [
      ...words,
      flag,
      URL,
      ...(flag === "--dest-cert" ? ["--dest-key", URL] : []),
    ]),
  ];
}

test("each path of each command refuses a URL in one line, and nothing is created", async () => {
  const withPaths = allCommands().filter(
    ([name, command]) =>
      isOwn(command) ||
      name in WORDS ||
      [usageOf(command), ...Object.keys(command.flags ?? {})].some((text) =>
        /<(dir|file)/.test(text),
      ),
  );
  const lines = withPaths.flatMap((each) => linesOf(...each));
  lines.push(["get", "key", "--endpoints", NO_SERVER, "--cacert", URL]);
  assert.ok(lines.length > 35, `${lines.length} command lines`);
  for (const line of lines) {
    const { code, stdout, stderr } = await runner.start(line).ended;
    assert.match(stderr, new RegExp(`^.*${REFUSAL.source}.*\n$`), line.join(" "));
    assert.deepEqual([code !== 0, stdout, readdirSync(folder)], [true, "", []], line.join(" "));
  }
});

test("a URL of a server is no place to write to, and `archive` names the way to remote storage", async () => {
  const http = await runner.start([
    "archive",
    "fetch",
    "http://localhost/a",
    "--restore-command",
    "false",
  ]).ended;
  assert.match(http.stderr, /is a URL, not a path/);
  const { stderr } = await runner.start(["archive", "data", "--to", "gs://bucket/etcd"]).ended;
  assert.match(stderr, /BACKUP_SETTING_INVALID: .*is not supported: use s3:/);
  assert.deepEqual(readdirSync(folder), []);
});

test("each path of the server refuses a URL: as a flag, as a variable, in the file and as an option", async () => {
  const names = (Object.keys(SERVER_FLAGS) as FlagName[]).filter((name) =>
    flagDescription(name).help?.startsWith("Path of"),
  );
  assert.ok(names.length > 15, names.join());
  for (const name of [...names, "log-outputs" as const]) {
    assert.throws(() => parseArguments([`--${name}=${URL}`]), REFUSAL, name);
    await assert.rejects(gatherFlags(new Map(), { [variableOf(name)]: URL }), REFUSAL, name);
  }
  assert.throws(
    () => parseArguments([`--auth-token=jwt,priv-key=${URL},sign-method=RS256`]),
    REFUSAL,
  );
  assert.throws(() => parseConfigFile(`data-dir: ${URL}`, "etcd.yml"), REFUSAL);
  assert.throws(() => settingsOf(new Map([["name", URL]])), REFUSAL);
  await assert.rejects(Walnut.start({ dataDir: URL }), REFUSAL);
  await assert.rejects(Walnut.start({ dataDir: join(folder, "data"), requestLog: URL }), REFUSAL);
  parseArguments(["--log-outputs=stderr,file:///var/log/etcd.log", `--data-dir=./${URL}`]);
});

test("the error has no password, and paths with a colon are paths", () => {
  assert.match(
    urlAsPathFault("https://ann:hunter2@host/db")!,
    /^https:\/\/ann:\*\*\*@host\/db is a URL/,
  );
  assert.match(urlAsPathFault("file:///var/lib/etcd")!, /leave out file:\/\//);
  for (const path of ["backup-14:02.db", "./s3://bucket", "/mnt/s3://bucket", "a:/b"]) {
    assert.equal(urlAsPathFault(path), undefined, path);
  }
});
