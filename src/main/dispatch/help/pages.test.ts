import assert from "node:assert/strict";
import { test } from "node:test";
import { commandNames, commandAt } from "../command-names.ts";
import { SERVER_FLAGS } from "../../../config/server/flag-table.ts";
import { flagDescription, type FlagName } from "../../../config/server/flags.ts";
import { helpPage, isHelpTopic } from "./pages.ts";
import { BACKUP, MISHAPS, RESTORE, SET_UP } from "./tasks.ts";
import { COMMANDS_BY_TASK } from "../command-table.ts";
import { flagsOf } from "../../../cli/command/command.ts";

/** The paragraph of a command or a flag, without line breaks. */
function entryOf(name: string, help: string): string | undefined {
  const lines = help.split("\n");
  const first = lines.findIndex((line) => line === `  ${name}` || line.startsWith(`  ${name}  `));
  if (first < 0) return undefined;
  const next = lines.findIndex((line, at) => at > first && !line.startsWith("      "));
  return lines
    .slice(first, next)
    .map((line) => line.trim())
    .join(" ");
}

test("the help lists every command with its summary", () => {
  const help = helpPage("commands");
  for (const name of commandNames()) {
    assert.match(entryOf(name, help) ?? "", new RegExp(`^${name} +[A-Z].{10,}`), name);
  }
});

test("the help lists every flag that has an effect with its default and unit, and the names of the others", () => {
  const help = helpPage("server");
  for (const name of Object.keys(SERVER_FLAGS) as FlagName[]) {
    const { help: text, default: usual, unit } = flagDescription(name);
    const entry = entryOf(`--${name}`, help);
    assert.equal(entry !== undefined, text !== undefined, name);
    if (entry !== undefined && usual !== "") {
      const shown = unit === undefined || usual === "0" ? usual : `${usual} ${unit}`;
      assert.ok(
        entry.endsWith(` [${shown.replace(/^(1 \w+)s$/, "$1").replace(/^default$/, '"default"')}]`),
        entry,
      );
    }
    assert.ok(help.includes(`--${name}`), name);
  }
});

test("a default has its unit, unless it is 0", () => {
  const shown = ["heartbeat-interval", "quota-backend-bytes", "name", "max-learners"].map(
    (name) => /\[[^[]*\]$/.exec(entryOf(`--${name}`, helpPage("server"))!)?.[0],
  );
  assert.deepEqual(shown, ["[100 ms]", "[0]", '["default"]', "[1 learner]"]);
});

test("flags that a new member refuses are not listed as ignored", () => {
  const [ignored, unsupported] = helpPage("server")
    .split("Accepted and ignored:")[1]!
    .split("Not supported:");
  assert.doesNotMatch(ignored!, /--(discovery|proxy)(,|$)/m);
  assert.match(unsupported!, /^ +--discovery, --proxy /m);
});

test("each feature gate begins a line of the help", () => {
  for (const name of ["InitialCorruptCheck", "PriorityRequest", "AllAlpha"]) {
    assert.match(helpPage("server"), new RegExp(`^ +- ${name}:`, "m"));
  }
});

test("the help fits into the width of the terminal, or into 80 columns", () => {
  for (const columns of [undefined, 0, 50, 100, 200]) {
    const width = columns === undefined || columns === 0 ? 80 : columns;
    const long = helpPage("all", columns)
      .split("\n")
      .filter((line) => line.length > width && line.trim().includes(" "));
    assert.deepEqual(long, [], `${columns} columns`);
  }
});

test("the overview fits a screen, and has each command in one group", () => {
  assert.ok(helpPage("overview").split("\n").length <= 30);
  assert.deepEqual(
    Object.values(COMMANDS_BY_TASK).flatMap(Object.keys).sort(),
    [...commandNames(), "status"].sort(),
  );
});

test("the tasks name only pages, commands and flags that exist", () => {
  for (const [, line] of [...SET_UP, ...MISHAPS, ...BACKUP, ...RESTORE]) {
    const [, first = "", second = ""] = line.split(" ");
    const command = commandAt([first, second]);
    assert.ok(
      first === "help" ? isHelpTopic(second) : first.startsWith("-") || command !== undefined,
      line,
    );
    const known =
      (command && flagsOf(command).flatMap(({ short, long }) => [short, long])) ??
      Object.keys(SERVER_FLAGS).map((name) => `--${name}`);
    for (const flag of line.match(/(?<= )-\S+/g) ?? []) {
      assert.ok(known.includes(flag), `${flag} in ${line}`);
    }
  }
});
