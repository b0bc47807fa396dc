import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { commandWords } from "../../main/dispatch/argument-order.ts";
import { runClientCommand } from "../../main/dispatch/run-client.ts";
import type { CommandIo } from "../../cli/io/command-io.ts";
import { runCommand } from "../../main/dispatch/dispatch.ts";

/** The exit code and the output of a command line that needs no server. */
async function output(line: string, env: Readonly<Record<string, string>> = {}): Promise<string> {
  let text = "";
  const write = (data: string | Uint8Array): void => {
    text += String(data);
  };
  const code = await runClientCommand(line.split(" "), {
    env,
    out: write,
    err: write,
  } as unknown as CommandIo);
  return `${code}: ${text}`;
}

test("the flag overrides the variable; without either the version is 3.5", async () => {
  assert.match(await output("version"), /^0: etcdctl version: 3\.5\.\d+\nAPI version: 3\.5\n/);
  assert.match(await output("version", { WALNUT_EMULATE: "3.6" }), /API version: 3\.6\n/);
  assert.match(
    await output("--emulate 3.7 version", { WALNUT_EMULATE: "3.6" }),
    /API version: 3\.7\n/,
  );
  assert.match(await output("version --emulate=3.4"), /^1: .*"3.4" is not one of 3.5, 3.6, 3.7/);
});

test("commands without the global flags accept it, before and after their name", async (t) => {
  const { mock } = t.mock.method(process.stderr, "write", () => true);
  assert.match(await output("completion bash --emulate=3.6"), /^0: # bash/);
  assert.match(await output("completion --emulate=3.6"), /^1: Error: accepts 1 arg/);
  const check = ["db", "check", join(import.meta.dirname, "none")];
  for (const args of [
    ["--emulate", "3.7", ...check],
    [...check, "--emulate=3.7"],
  ]) {
    assert.equal(commandWords(args)[0], "db");
    assert.equal(await runCommand(args), 1);
    assert.match(String(mock.calls.at(-1)?.arguments[0]), /INSPECT_NOT_FOUND/);
  }
});

test("options lists the global flags", async () => {
  assert.match(await output("options"), /^0: .* any command:\n\n {2}--endpoints [^]*--emulate/);
});

test("under the name etcdutl, version says so", async (t) => {
  const { argv } = process;
  t.after(() => {
    process.argv = argv;
  });
  process.argv = ["node", "/usr/bin/etcdutl"];
  assert.match(await output("version"), /^0: etcdutl version: /);
});
