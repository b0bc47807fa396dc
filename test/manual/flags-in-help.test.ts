/** Each flag that the manual gives to a command is in the help of that command. */
import assert from "node:assert/strict";
import test from "node:test";
import { allCommands } from "../../src/main/dispatch/command-names.ts";
import { flagsOf } from "../../src/cli/command/command.ts";
import { PROJECT } from "../support/binaries.ts";
import { readManual } from "./manual.ts";

const COMMANDS = allCommands().sort(([a], [b]) => b.length - a.length);

/** A command line up to the end of its code span or line, or up to what belongs to another program. */
const COMMAND_LINE = /(?:`(?:walnut )?|^walnut )([a-z][^`\n|#;&)]*?)(?= -- |[`\n|#;&)])/gm;

test("the help of a command has each flag that the manual uses with it", () => {
  const unlisted: string[] = [];
  let checkedCount = 0;
  for (const [page, text] of readManual(PROJECT)) {
    if (!page.startsWith("docs/") || page.startsWith("docs/decisions/")) continue;
    for (const [, line = ""] of text.matchAll(COMMAND_LINE)) {
      const [name, command] = COMMANDS.find(([each]) => line.startsWith(`${each} `)) ?? [];
      if (command === undefined) continue;
      const listed = ["--help", ...flagsOf(command).map(({ long }) => long)];
      for (const [flag] of line.matchAll(/(?<= )--[a-z][\w-]*/g)) {
        checkedCount++;
        if (!listed.includes(flag)) unlisted.push(`${page}: ${name} ${flag}`);
      }
    }
  }
  assert.deepEqual(unlisted, []);
  assert.ok(checkedCount > 200, `only ${checkedCount} flags were found`);
});
