/** Each command uses all its arguments, or fails. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { allCommands } from "../../src/main/dispatch/command-names.ts";
import { type Command, flagsOf, usageOf } from "../../src/cli/command/command.ts";
import { startEtcd } from "../../src/testing/exports.ts";
import { line, runInProcess } from "./command-lines.ts";
import { PROJECT } from "../support/binaries.ts";
import { CommandRunner } from "../support/command-runner.ts";
import { run } from "../support/tools.ts";

/** The commands that take any number of arguments, with the use of the further ones. */
const UNLIMITED: Readonly<Record<string, string>> = {
  lock: "they are the command that runs under the lock",
  init: "each is a member",
  import: "each is a source",
  diff: "each but the last is a source",
  doctor: "each is the data directory of a member",
  "authority revoke": "each is a certificate to revoke",
};

const folder = mkdtempSync(join(tmpdir(), "walnut-arguments-"));
const runner = new CommandRunner(folder);
const etcd = await startEtcd();
after(async () => {
  await runner.close();
  await etcd.stop();
  rmSync(folder, { recursive: true });
});

const walnut = (...args: string[]) => runner.start([...args, "--endpoints", etcd.url]).ended;
const inProcess = (text: string, input?: string) =>
  runInProcess(line(`--endpoints ${etcd.url} ${text}`, input));

/** The number of arguments in a command's usage, without its flags and what follows `--`. */
function argumentsMaxOf(command: Command): number {
  const usage = usageOf(command)
    .replace(/\[options\]|--[\w-]+ <[^>]*>|\(.*\)/g, "")
    .replace(/\[--\].*/, "");
  return usage.match(/<[^>]*>|\[[^\]]*\]/g)?.length ?? 0;
}

/** The parser reports a missing flag before it counts the arguments. */
function requiredFlagsOf(command: Command): string[] {
  const required = flagsOf(command).filter(({ isRequired }) => isRequired === true);
  return required.flatMap(({ long, choices }) => [long, choices?.[0] ?? "1"]);
}

/** How the commands say that the number of arguments is wrong. Most texts are etcdctl's. */
const COUNT_ERROR = /arguments?\b|arg\(s\)|member ID is not provided/i;

test("each command fails with one argument too many", async () => {
  const faults: string[] = [];
  for (const [name, command] of allCommands()) {
    if (name in UNLIMITED) continue;
    const args = Array.from({ length: argumentsMaxOf(command) + 1 }, () => "1");
    const { code, stderr } = await runner.start([
      ...name.split(" "),
      ...args,
      ...requiredFlagsOf(command),
    ]).ended;
    if (code === 0 || !COUNT_ERROR.test(stderr)) {
      faults.push(`${name}: exit code ${code}, ${stderr}`);
    }
  }
  assert.deepEqual(faults, []);
});

test("the commands without a limit are those whose usage shows a list", () => {
  const withList = allCommands().filter(
    ([name, command]) => name !== "watch" && usageOf(command).includes("..."),
  );
  assert.deepEqual(withList.map(([name]) => name).sort(), Object.keys(UNLIMITED).sort());
});

test("a misspelt command of a group fails", async () => {
  const { code, stderr } = await walnut("auth", "enabel");
  assert.equal(code, 1);
  assert.match(stderr, /did you mean `walnut auth enable`/);
});

test("del with two keys needs --range, except under the name etcdctl", async () => {
  const putKeys = () => Promise.all(["del/a", "del/b"].map((key) => etcd.client.put(key, "1")));
  await putKeys();
  const rejected = await walnut("del", "del/a", "del/c");
  assert.equal(rejected.code, 128);
  assert.match(rejected.stderr, /nothing was deleted\n.*--range/);
  assert.equal((await walnut("del", "del/a", "del/c", "--range")).stdout, "2\n");

  await putKeys();
  const link = join(folder, "etcdctl");
  symlinkSync(join(PROJECT, "dist/package/walnut.cjs"), link);
  const asEtcdctl = await run(process.execPath, [
    link,
    "del",
    "del/a",
    "del/c",
    "--endpoints",
    etcd.url,
  ]);
  assert.equal(asEtcdctl.stdout, "2\n", asEtcdctl.stderr);
});

test("a line of a transaction with a word too many writes nothing", async () => {
  for (const input of [
    "\nput txn/key two words\n\n\n",
    "\nput txn/key 1\nget a b c\n\n\n",
    'mod("txn/key") = "0" mod("other") = "7"\n\nput txn/key 1\n\n\n',
  ]) {
    assert.notEqual((await inProcess("txn", input)).code, 0, input);
    assert.equal(await etcd.client.get("txn/key"), undefined);
  }
});

test("a permission from the empty key keeps its end", async () => {
  await inProcess("role add early");
  assert.equal((await inProcess("role grant-permission early read ~ m")).code, 0);
  assert.match((await inProcess("role get early")).stdout, /KV Read:\n\t\[\0, m\)\n/);
  assert.equal((await inProcess("role revoke-permission early ~ m")).code, 0);
  assert.equal((await inProcess("role grant-permission early read ~ m --prefix")).code, 128);
});

test("a piped password with a space is rejected, and not cut", async () => {
  const { code, stderr } = await inProcess("user add spaced --interactive=false", "two words\n");
  assert.equal(code, 128);
  assert.match(stderr, /the password has a space/);
  assert.equal((await inProcess("user list")).stdout, "");
});
