/**
 * Where the directory of the socket is made. `test/embedding/private-socket.long.test.ts` has the
 * member on it.
 */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { PrivateSocket } from "./private-socket.ts";

test("a parent that is too long, odd or not writable is passed over; without another, the error names the way out", async (t) => {
  // Not TMPDIR, which may be too long itself.
  const directory = mkdtempSync(join("/tmp", "parents-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const [longest, tooLong, odd] = [
    `${directory}/`.padEnd(73, "a"),
    `${directory}/`.padEnd(74, "b"),
    join(directory, "a,b%"),
  ];
  for (const path of [longest, tooLong, odd]) mkdirSync(path);
  const unusable = [tooLong, odd, join(directory, "missing")];
  const { url } = await PrivateSocket.reserve("data", [...unusable, longest]);
  assert.ok(url.startsWith(`unix://${longest}/`), url);
  assert.equal(url.length - "unix://".length, 103);
  await assert.rejects(PrivateSocket.reserve("data", unusable), {
    code: "OPTIONS_INVALID",
    message: /ENOENT.*set TMPDIR .* "listenClientUrls"/,
  });
});
