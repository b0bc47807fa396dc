import assert from "node:assert/strict";
import test from "node:test";
import { shellWord } from "../../../src/base/display/shell-word.ts";
import { walnut } from "../../support/binaries.ts";
import { run, skipWithout } from "../../support/tools.ts";

test(
  "a terminal gets the verdict first, and with --all the report of a pipe",
  { skip: skipWithout("script", "bsdutils") },
  async () => {
    const command = [...walnut().command, "doctor", "--endpoints=unix:///nonexistent/walnut"]
      .map(shellWord)
      .join(" ");
    for (const [flag, start] of [
      ["", /^Not healthy/],
      ["--all", /^Cluster at/],
    ] as const) {
      const { code, stdout } = await run("script", ["-qec", `${command} ${flag}`, "/dev/null"]);
      assert.equal(code, 4, stdout);
      assert.match(stdout, start);
    }
  },
);
