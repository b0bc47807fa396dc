/** What a signal leaves of the files that a command has not finished. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { walnut } from "../support/binaries.ts";
import { run } from "../support/tools.ts";

const HOLDS_FILES = `
  import { writeFileSync } from "node:fs";
  import { withScratch } from "${new URL("../../src/cli/sources/scratch.ts", import.meta.url).href}";
  import { withUnfinishedFile } from "${new URL("../../src/cli/process/temporary-directories.ts", import.meta.url).href}";
  await withUnfinishedFile("out.part", () => withScratch("Reading", async ({ scratch }) => {
    for (const path of [scratch, "out.part", "out.part.base"]) writeFileSync(path, "values");
    console.log("written");
    await new Promise(() => setInterval(() => undefined, 1000));
  }, true));`;

function newFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "walnut-signal-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

/**
 * Starts a process that has this working directory and `TMPDIR`, and waits until it has written its
 * files.
 */
async function startHolder(t: TestContext, folder: string): Promise<ChildProcess> {
  const words = [
    "-c",
    'ulimit -c 0; exec "$@"',
    "sh",
    process.execPath,
    "--input-type=module",
    "-e",
    HOLDS_FILES,
  ];
  const child = spawn("sh", words, { cwd: folder, env: { ...process.env, TMPDIR: folder } });
  t.after(() => void child.kill("SIGKILL"));
  await Promise.race([once(child.stdout, "data"), once(child, "exit")]);
  assert.equal(child.exitCode, null);
  return child;
}

for (const signal of [
  "SIGINT",
  "SIGTERM",
  "SIGHUP",
  "SIGQUIT",
  "SIGABRT",
  "SIGUSR2",
  "SIGALRM",
  "SIGXCPU",
] as const) {
  test(`${signal} ends the process, and leaves neither a scratch file nor an unfinished output`, async (t) => {
    const folder = newFolder(t);
    writeFileSync(join(folder, "out.part.earlier"), "");
    const child = await startHolder(t, folder);
    // These are the earlier file, the two outputs, the scratch folder and its owner file.
    assert.equal(readdirSync(folder).length, 5);
    child.kill(signal);
    assert.deepEqual(await once(child, "exit"), [null, signal]);
    assert.deepEqual(readdirSync(folder), ["out.part.earlier"]);
  });
}

test("the next command removes the folder of a killed one, but not that of a running one", async (t) => {
  const folder = newFolder(t);
  const scratchNames = (): string[] =>
    readdirSync(folder).filter((name) => /^walnut-\w{6}(\.owner)?$/.test(name));
  await startHolder(t, folder);
  const ofRunning = scratchNames();
  const killed = await startHolder(t, folder);
  killed.kill("SIGKILL");
  await once(killed, "exit");
  assert.equal(scratchNames().length, 4);

  mkdirSync(join(folder, "walnut-prod"));
  writeFileSync(join(folder, "walnut-prod.owner"), "the platform team\n");

  const [program, ...args] = walnut().command;
  await run(program!, [...args, "get", "--help"], { env: { TMPDIR: folder } });
  assert.deepEqual(scratchNames(), ofRunning);
  assert.ok(readdirSync(folder).includes("walnut-prod"), "a person's folder stays");
});
