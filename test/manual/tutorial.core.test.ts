/** Runs the tutorial exactly as it is printed. Namespaces give it its ports, and end its processes. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import test from "node:test";
import { PROJECT } from "../support/binaries.ts";
import { run } from "../support/tools.ts";
import { END_OF_STEP, expecting, stepsOf } from "./page.ts";

const PAGE = "docs/start/tutorial.md";
const UNSHARE = ["--map-root-user", "--net", "--pid", "--mount-proc", "--kill-child"];
const isPossible =
  (process.env["CI"] ?? "") !== "" || spawnSync("unshare", [...UNSHARE, "ip", "link"]).status === 0;
const options = { skip: !isPossible && "needs namespaces and iproute2", timeout: 330_000 };

test(
  "the commands of the tutorial succeed, and print exactly what it shows",
  options,
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "walnut-tutorial-"));
    t.after(() => rmSync(folder, { recursive: true }));
    symlinkSync(join(PROJECT, "dist/package/walnut.cjs"), join(folder, "walnut"));
    const steps = stepsOf(readFileSync(join(PROJECT, PAGE), "utf8"), PAGE);
    const script = [
      "ip link set lo up",
      ...steps.map(
        ({ commands, exitCode }) => `${expecting(exitCode, commands)}\necho '${END_OF_STEP}'`,
      ),
    ].join("\n");
    const { code, stdout, stderr } = await run(
      "unshare",
      [...UNSHARE, "timeout", "300", "bash", "-ec", script],
      {
        cwd: folder,
        env: {
          PATH: [folder, dirname(process.execPath), process.env["PATH"]].join(":"),
        },
      },
    );
    const printed = stdout.split(`${END_OF_STEP}\n`);
    assert.equal(
      code,
      0,
      `the commands at ${steps[printed.length - 1]?.place} failed:\n${printed.at(-1)}${stderr}`,
    );
    for (const [i, { output, place }] of steps.entries()) {
      if (output !== undefined) assert.equal(printed[i], output, place);
    }
    assert.match(stdout, /^revision 5: deleted$/m);
  },
);
