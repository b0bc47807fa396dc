import assert from "node:assert/strict";
import { test } from "node:test";
import { runClientCommand } from "./run-client.ts";
import type { CommandIo } from "../../cli/io/command-io.ts";
import { allCommands } from "./command-names.ts";
import { flagsOf, listFlags } from "../../cli/command/command.ts";
import { isFlagName, flagDescription } from "../../config/server/flags.ts";

/** Runs a command line that fails before it connects, and returns its exit code and its output. */
async function output(...args: string[]): Promise<{ code: number; text: string }> {
  let text = "";
  const write = (data: string | Uint8Array): void => {
    text += String(data);
  };
  const io = { env: {}, out: write, err: write } as unknown as CommandIo;
  const code = await runClientCommand(args, io);
  return { code, text };
}

test("every command has a summary, and examples whose flags exist", () => {
  const commands = allCommands();
  assert.ok(commands.length > 45, `${commands.length} commands`);
  for (const [path, command] of commands) {
    const { summary, examples } = command;
    assert.match(summary, /^[A-Z].*[^.]$/, path);
    assert.ok(examples.length === 1 || examples.length === 2, path);
    const words =
      path === "status" ? /walnut (endpoint )?status/ : new RegExp(`walnut ${path}( |$|\\))`);
    for (const example of examples) {
      assert.match(example, words);
      const own = example.slice(example.indexOf(`walnut ${path}`)).split(/ -- | \| /, 1)[0]!;
      for (const [flag] of own.matchAll(/--[a-z][\w-]*/g)) {
        assert.ok(
          flagsOf(command).some(({ long }) => long === flag),
          `${example}: ${flag}`,
        );
      }
    }
  }
});

test("the help of a command and of a group ends with examples", async () => {
  const put = await output("put", "--help");
  assert.equal(put.code, 0);
  assert.match(
    put.text,
    /\nExamples:\n {2}walnut put greeting hello\n {2}walnut put config < config.json\n$/,
  );
  const member = await output("member");
  assert.equal(member.code, 0);
  assert.match(
    member.text,
    /\nExamples:\n {2}walnut member list -w table\n {2}walnut member add .*\n$/,
  );
});

test("an error in a flag is etcdctl's, followed by the flag that was probably meant", async () => {
  assert.deepEqual(await output("get", "a", "--prefx"), {
    code: 1,
    text: "Error: unknown flag: --prefx\nwalnut: did you mean --prefix? `walnut get --help` lists the flags\n",
  });
  assert.deepEqual(await output("member", "add", "m4", "--peer-url=http://a:1"), {
    code: 1,
    text: "Error: unknown flag: --peer-url\nwalnut: did you mean --peer-urls? `walnut member add --help` lists the flags\n",
  });
  assert.deepEqual(await output("get", "a", "--nuts"), {
    code: 1,
    text: "Error: unknown flag: --nuts\nwalnut: `walnut get --help` lists the flags\n",
  });
});

test("the code of every command can be loaded, and its flags name only flags that it has", async () => {
  for (const [path, command] of allCommands()) {
    assert.equal(
      typeof (await ("load" in command ? command.load() : command.loadText())),
      "function",
      path,
    );
    const flags = flagsOf(command);
    for (const other of flags.flatMap(({ conflicts = [] }) => conflicts)) {
      assert.ok(
        flags.some(({ long }) => long === other),
        `${path}: ${other}`,
      );
    }
  }
});

test("no switch of a command takes a value for the server, whose command line is recognized without the table", () => {
  const switches = allCommands().flatMap(([, { flags }]) =>
    listFlags(flags).filter(({ form }) => !/[<[]/.test(form)),
  );
  const names = switches.map(({ long }) => long.slice(2));
  assert.deepEqual(
    names.filter(
      (name) => isFlagName(name) && !["boolean", "ignored"].includes(flagDescription(name).kind),
    ),
    [],
  );
});

test("every command adds up a repeated --endpoints", () => {
  for (const [path, command] of allCommands()) {
    const flag = flagsOf(command).find(({ long }) => long === "--endpoints");
    if (flag !== undefined) {
      assert.equal(flag.parse?.("c:1", "a:1,b:1" as never), "a:1,b:1,c:1", path);
    }
  }
});
