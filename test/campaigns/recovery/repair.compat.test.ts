/** A few cases of `npm run campaign -- repair`: one for each way back, on real files and ports. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { skipReason } from "../../support/binaries.ts";
import { prepareOrigin } from "./mishaps/origins.ts";
import { runCase, TWO_DAMAGED } from "./repair/cases.ts";

const SEED = 4;
const CASES = [
  ["diverged: changed value", "db of another member"],
  ["folder removed", "new ID"],
  [TWO_DAMAGED, "nothing removed"],
] as const;

test(
  "one damaged member of three comes back by itself, and with two nothing is removed",
  { skip: skipReason() },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "walnut-repair-"));
    t.after(() => rmSync(folder, { recursive: true, force: true }));
    const origin = await prepareOrigin(join(folder, "origins"), SEED, "walnut-3");
    for (const [kind, expected] of CASES) {
      const { what, result } = await runCase(
        { origin, kind, isRunning: false, seed: SEED },
        join(folder, "case"),
      );
      assert.equal(result, expected, what);
    }
  },
);
