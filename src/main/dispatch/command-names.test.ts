import assert from "node:assert/strict";
import { test } from "node:test";
import { arrangeArguments, commandWords, unknownCommand } from "./argument-order.ts";
import {
  resolveCommand,
  resolveInGroup,
  similarCommands,
  allCommands,
  entryOf,
} from "./command-names.ts";
import { flagsOf, type Group } from "../../cli/command/command.ts";
import { describeUnknown } from "./unknown-command.ts";

test("a command may be abbreviated to an unambiguous beginning of its name", () => {
  assert.equal(resolveCommand("get"), "get");
  assert.equal(resolveCommand("mem"), "member");
  assert.equal(resolveCommand("compa"), "compaction");
  assert.equal(resolveCommand("comp"), undefined, "compaction or completion");
  assert.equal(resolveCommand("stat"), undefined, "short names cannot be abbreviated");
  assert.equal(resolveCommand("s"), "snapshot");
  assert.equal(resolveCommand(""), undefined);
  assert.equal(resolveInGroup(entryOf("user") as Group, "grant"), "grant-role");
  assert.equal(resolveInGroup(entryOf("lease") as Group, "g"), "grant");
  assert.equal(resolveInGroup(entryOf("member") as Group, "nuts"), undefined);
});

test("a switch with a value is converted to one without, or removed; other values are kept", () => {
  assert.deepEqual(arrangeArguments(["-w", "json", "end", "--cluster=true", "he"]), [
    "endpoint",
    "health",
    "-w",
    "json",
    "--cluster",
  ]);
  assert.deepEqual(arrangeArguments(["make-mirror", "--prefix=f", "x"]), [
    "make-mirror",
    "--prefix=f",
    "x",
  ]);
  assert.deepEqual(arrangeArguments(["check", "perf", "--prefix=1", "--auto-compact=false"]), [
    "check",
    "perf",
    "--prefix=1",
  ]);
  assert.deepEqual(arrangeArguments(["make-mirror", "x", "--dest-insecure-transport=false"]), [
    "make-mirror",
    "x",
    "--not-dest-insecure-transport",
  ]);
  assert.deepEqual(arrangeArguments(["get", "--prefix=0", "a"]), ["get", "a"]);
  assert.deepEqual(
    arrangeArguments(["get", "--learner=0", "a"]),
    ["get", "--learner=0", "a"],
    "not a flag of get",
  );
});

test("an unknown command is distinguished from a server's flags, and similar commands are suggested", () => {
  assert.equal(unknownCommand(["--endpoints", "a", "gett"]), "gett");
  assert.equal(unknownCommand(["--name", "gett"]), undefined);
  assert.equal(unknownCommand([]), undefined);
  assert.equal(resolveCommand("gett"), undefined);
  assert.deepEqual(similarCommands("nuts"), ["auth", "put"]);
  assert.equal(
    describeUnknown("gett"),
    `Error: unknown command "gett" for "walnut"\n\nDid you mean this?\n\tget\n\nRun 'walnut --help' for usage.\n`,
  );
  assert.equal(
    describeUnknown("xxxxxxxx"),
    `Error: unknown command "xxxxxxxx" for "walnut"\nRun 'walnut --help' for usage.\n`,
  );
});

test("every flag of every command may stand before the command's words, and between them", () => {
  let count = 0;
  for (const [words, command] of allCommands()) {
    const path = words.split(" ");
    for (const { long, short, value } of flagsOf(command)) {
      const required = value !== undefined;
      // The value and the argument are names of commands, too.
      const forms = [long, ...(short === undefined ? [] : [short])].map((flag) =>
        required ? [flag, "get"] : [flag],
      );
      for (const flag of required ? [...forms, [`${long}=get`]] : forms) {
        const expected = arrangeArguments([...path, ...flag, "list"]);
        assert.deepEqual(expected.slice(0, path.length), path);
        for (const at of path.keys()) {
          const args = [...path.toSpliced(at, 0, ...flag), "list"];
          assert.deepEqual(arrangeArguments(args), expected, args.join(" "));
          count++;
        }
      }
    }
  }
  assert.ok(count > 1000, `only ${count} command lines were tried`);
});

test("the value of a flag is not changed, and an argument of `archive` is not taken for its command", () => {
  assert.deepEqual(arrangeArguments(["--password", "-p=1", "get", "a"]), [
    "get",
    "--password",
    "-p=1",
    "a",
  ]);
  assert.deepEqual(arrangeArguments(["--to", "verify", "archive", "d"]), [
    "archive",
    "--to",
    "verify",
    "d",
  ]);
});

test("no word of a server's command line is taken for a command", () => {
  const lines = [
    "--name get",
    "-name get",
    "-data-dir d",
    "-wal-dir w",
    "--pre-vote --name get",
    "--pre-vote t",
  ];
  for (const line of lines) assert.deepEqual(commandWords(line.split(" ")), [], line);
});

test("backup, restore and the commands of the v2 API lead to what takes their place", () => {
  const answerTo = (text: string): string => describeUnknown(unknownCommand(text.split(" "))!);
  assert.match(
    answerTo("backup --data-dir a --backup-dir b"),
    /walnut snapshot save FILE.*--backup-url.*ETCDCTL_API=2/s,
  );
  assert.match(
    answerTo("restore a.db"),
    /walnut snapshot restore FILE.*walnut recover.*walnut undo/s,
  );
  assert.match(
    answerTo("--endpoints a cluster-health"),
    /v2 API.*"walnut endpoint health --cluster"/,
  );
});
