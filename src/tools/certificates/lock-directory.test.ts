import assert from "node:assert/strict";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { lockDescriptor } from "../../base/platform/node/files/locks.ts";
import { lockDirectory } from "./lock-directory.ts";

function fixture(t: TestContext): { directory: string; notes: string[] } {
  const directory = mkdtempSync(join(tmpdir(), "walnut-lock-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const notes: string[] = [];
  t.mock.method(process.stderr, "write", (text: string) => notes.push(text));
  return { directory, notes };
}

test("a command says once that it waits for a locked directory, gives up in the end, and gets a released lock", async (t) => {
  const { directory, notes } = fixture(t);
  const holder = openSync(directory, "r");
  assert.ok(lockDescriptor(holder, directory, "database"));
  const withoutPauses = (): Promise<void> => lockDirectory(directory, () => Promise.resolve());
  await assert.rejects(withoutPauses, /has locked .* for 120 seconds: repeat this command/);
  assert.deepEqual(notes, [`walnut: waiting for another process, which has locked ${directory}\n`]);

  await lockDirectory(directory, () => Promise.resolve(closeSync(holder)));
  await assert.rejects(withoutPauses, /has locked/);
});

test("a command goes on with a warning if the system cannot lock the path", async (t) => {
  const { directory, notes } = fixture(t);
  const path = join(directory, "socket"); // not even root can open it
  const server = createServer().listen(path);
  await once(server, "listening");
  await lockDirectory(path).finally(() => server.close());
  assert.match(
    notes.join(),
    /^walnut: run only one command at a time on .*, because it cannot be locked: /,
  );
});
