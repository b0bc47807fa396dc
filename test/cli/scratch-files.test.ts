/** What a signal leaves of the files that a command has not finished. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

const HOLDS_FILES = `
  import { writeFileSync } from "node:fs";
  import { withScratch } from "${new URL("../../src/cli/sources/scratch.js", import.meta.url).href}";
  import { withUnfinished } from "${new URL("../../src/cli/temporary-folders.js", import.meta.url).href}";
  await withUnfinished("out.part", () => withScratch("Reading", async ({ scratch }) => {
    for (const path of [scratch, "out.part"]) writeFileSync(path, "values");
    console.log("written");
    await new Promise(() => setInterval(() => undefined, 1000));
  }, true));`;

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGABRT", "SIGUSR2", "SIGALRM", "SIGXCPU"] as const) {
  test(`${signal} ends the process, and leaves neither a scratch file nor an unfinished output`, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "walnut-signal-"));
    t.after(() => rmSync(folder, { recursive: true }));
    const words = ["-c", 'ulimit -c 0; exec "$@"', "sh", process.execPath, "--input-type=module", "-e", HOLDS_FILES];
    const child = spawn("sh", words, { cwd: folder, env: { ...process.env, TMPDIR: folder } });
    const ended = once(child, "exit");
    await Promise.race([once(child.stdout, "data"), ended]);
    assert.equal(readdirSync(folder).length, 2);
    child.kill(signal);
    assert.deepEqual(await ended, [null, signal]);
    assert.deepEqual(readdirSync(folder), []);
  });
}
