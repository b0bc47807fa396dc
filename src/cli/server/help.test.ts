import assert from "node:assert/strict";
import { test } from "node:test";
import { commandNames } from "../commands/command-names.js";
import { flagDescription, SERVER_FLAGS, type FlagName } from "./flags.js";
import { serverHelp } from "./help.js";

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
  const help = serverHelp();
  for (const name of commandNames()) assert.match(entryOf(name, help) ?? "", new RegExp(`^${name} +[A-Z].{10,}`), name);
});

test("the help lists every flag that has an effect with its default and unit, and the names of the others", () => {
  const help = serverHelp();
  for (const name of Object.keys(SERVER_FLAGS) as FlagName[]) {
    const { help: text, default: usual, unit } = flagDescription(name);
    const entry = entryOf(`--${name}`, help);
    assert.equal(entry !== undefined, text !== undefined, name);
    if (entry !== undefined && usual !== "") {
      const shown = unit === undefined || usual === "0" ? usual : `${usual} ${unit}`;
      assert.ok(entry.endsWith(` [${shown.replace(/^(1 \w+)s$/, "$1").replace(/^default$/, '"default"')}]`), entry);
    }
    assert.ok(help.includes(`--${name}`), name);
  }
});

test("a default has its unit, unless it is 0", () => {
  const shown = ["heartbeat-interval", "quota-backend-bytes", "name", "max-learners"].map(
    (name) => /\[[^[]*\]$/.exec(entryOf(`--${name}`, serverHelp())!)?.[0],
  );
  assert.deepEqual(shown, ["[100 ms]", "[0]", '["default"]', "[1 learner]"]);
});

test("flags that a new member refuses are not listed as ignored", () => {
  const [ignored, unsupported] = serverHelp().split("Accepted and ignored:")[1]!.split("Not supported:");
  assert.doesNotMatch(ignored!, /--(discovery|proxy)(,|$)/m);
  assert.match(unsupported!, /^ +--discovery, --proxy /m);
});

test("each feature gate begins a line of the help", () => {
  for (const name of ["InitialCorruptCheck", "PriorityRequest", "AllAlpha"]) {
    assert.match(serverHelp(), new RegExp(`^ +- ${name}:`, "m"));
  }
});

test("the help fits into the width of the terminal, or into 80 columns", () => {
  for (const columns of [undefined, 0, 50, 100, 200]) {
    const width = columns === undefined || columns === 0 ? 80 : columns;
    const long = serverHelp(columns)
      .split("\n")
      .filter((line) => line.length > width && line.trim().includes(" "));
    assert.deepEqual(long, [], `${columns} columns`);
  }
});
