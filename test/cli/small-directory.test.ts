/** What `sizes`, `diff`, `export`, `undo` and `recover` print for a directory with a single key, and for wrong arguments. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { utf8FromText } from "../../src/base/text.js";
import { Walnut } from "../../src/embed/index.js";
import { walnut } from "../support/binaries.js";
import { run, type Output } from "../support/tools.js";

const command = (...args: string[]): Promise<Output> => run(process.execPath, [...walnut().command.slice(1), ...args]);

function temporaryFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "walnut-small-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** A stopped member that put `color` at revision 2, and then each of `values`. */
async function smallDirectory(t: TestContext, ...values: string[]): Promise<string> {
  const dataDir = join(temporaryFolder(t), "data");
  const server = await Walnut.start({ dataDir });
  const plain = { key: utf8FromText("color"), lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false };
  for (const value of ["green", ...values]) await server.member.put({ ...plain, value: utf8FromText(value) });
  await server.stop();
  return dataDir;
}

test("sizes counts keys that have no page of their own only once", async (t) => {
  const { stdout } = await command("sizes", await smallDirectory(t), "--json");
  const { bytes, live, history, overhead, other, free, reserved } = JSON.parse(stdout.split("\n")[0]!) as Record<
    string,
    number
  >;
  assert.equal(overhead, 0);
  assert.equal(live! + history! + other! + free! + reserved!, bytes);
});
