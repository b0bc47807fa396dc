import assert from "node:assert/strict";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { lockDescriptor } from "../../base/platform/node/files/locks.ts";
import { lockFolder } from "./lock-folder.ts";

function fixture(t: TestContext): { folder: string; notes: string[] } {
  const folder = mkdtempSync(join(tmpdir(), "walnut-lock-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const notes: string[] = [];
  t.mock.method(process.stderr, "write", (text: string) => notes.push(text));
  return { folder, notes };
}

test("a command says once that it waits for a locked folder, gives up in the end, and gets a released lock", async (t) => {
  const { folder, notes } = fixture(t);
  const holder = openSync(folder, "r");
  assert.ok(lockDescriptor(holder, folder, "database"));
  const withoutPauses = (): Promise<void> => lockFolder(folder, () => Promise.resolve());
  await assert.rejects(withoutPauses, /has locked .* for 120 seconds: repeat this command/);
  assert.deepEqual(notes, [`walnut: waiting for another process, which has locked ${folder}\n`]);

  await lockFolder(folder, () => Promise.resolve(closeSync(holder)));
  await assert.rejects(withoutPauses, /has locked/);
});

test("a command goes on with a warning if the system cannot lock the path", async (t) => {
  const { folder, notes } = fixture(t);
  const path = join(folder, "socket"); // not even root can open it
  const server = createServer().listen(path);
  await once(server, "listening");
  await lockFolder(path).finally(() => server.close());
  assert.match(
    notes.join(),
    /^walnut: run only one command at a time on .*, because it cannot be locked: /,
  );
});
