/** The examples of each page on the client are one program, which prints what the page says. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { Walnut } from "../../src/embedding/exports.ts";
import { PROJECT } from "../support/binaries.ts";
import { runScript, scriptsOf } from "./scripts.ts";

for (const page of ["docs/develop/client.md", "docs/reference/client.md"]) {
  test(`the program of ${page} prints what the page says`, async (t) => {
    const dataDir = mkdtempSync(join(tmpdir(), "walnut-page-"));
    const walnut = await Walnut.start({ dataDir });
    t.after(async () => {
      await walnut.stop();
      rmSync(dataDir, { recursive: true });
    });
    const [program] = scriptsOf(readFileSync(join(PROJECT, page), "utf8"), page);
    await runScript(t, program!, walnut.clientUrls[0]);
  });
}
