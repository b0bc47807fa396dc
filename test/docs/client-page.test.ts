/** The examples of docs/develop/client.md are one program, which prints what the page says. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { Walnut } from "../../src/embedding/index.js";
import { PROJECT } from "../support/binaries.js";
import { run } from "../support/tools.js";

const PAGE_URL = "http://127.0.0.1:2379";

test("the program of docs/develop/client.md prints what the page says", async (t) => {
  const dataDir = mkdtempSync(join(tmpdir(), "walnut-page-"));
  const walnut = await Walnut.start({ dataDir });
  t.after(async () => {
    await walnut.stop();
    rmSync(dataDir, { recursive: true });
  });
  const page = readFileSync(join(PROJECT, "docs/develop/client.md"), "utf8");
  const blocks = (language: string): string =>
    [...page.matchAll(new RegExp(`^\`\`\`${language}\n([^]*?)^\`\`\``, "gm"))].map(([, code]) => code).join("");
  const program = blocks("js").replace(PAGE_URL, walnut.clientUrls[0]!);
  // A program in the project's folder finds `walnut` by its own name.
  const { code, stdout, stderr } = await run(process.execPath, ["--input-type=module", "--eval", program], {
    cwd: PROJECT,
  });
  assert.deepEqual([stdout, stderr, code], [blocks("text"), "", 0]);
});
