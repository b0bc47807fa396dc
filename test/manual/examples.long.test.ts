/** Every program of `examples/` prints what its header says, when it uses the package by its name. */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { Walnut } from "../../src/embedding/exports.ts";
import { EXAMPLES, expectedOutput } from "../support/examples.ts";
import { run } from "../support/tools.ts";

const programs = readdirSync(EXAMPLES).filter((name) => name.endsWith(".js"));
const NEEDS_DIRECTORY = "inspect-data-directory.js";

// Some wait for a lease to expire.
describe("examples", { concurrency: 3 }, () => {
  for (const program of programs) {
    test(`examples/${program} prints what its header says`, async (t) => {
      const directory = mkdtempSync(join(tmpdir(), "walnut-example-"));
      t.after(() => rmSync(directory, { recursive: true, force: true }));
      if (program === NEEDS_DIRECTORY) await makeMember(directory);
      const expected = expectedOutput(program);
      assert.notEqual(expected, "", "the header must contain the expected output");
      const { code, stdout, stderr } = await run(process.execPath, [
        join(EXAMPLES, program),
        directory,
      ]);
      assert.deepEqual([code, stdout, stderr], [0, expected, ""]);
    });
  }
});

/** Starts a new member with one key, and replaces the default URLs in the output. */
async function makeMember(dataDir: string): Promise<void> {
  const walnut = await Walnut.start({ dataDir, advertiseClientUrls: ["http://localhost:2379"] });
  await walnut.client.put("greeting", "hello");
  await walnut.stop();
}
