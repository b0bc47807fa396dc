import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import test from "node:test";
import { editedLines } from "./hidden-input.ts";

function typed(keys: readonly string[], isRaw: boolean): Promise<string> {
  return text(editedLines(Readable.from(keys.map((key) => Buffer.from(key))), () => isRaw));
}

test("a raw terminal gives edited lines, and nothing of a line that Ctrl-C ends", async () => {
  assert.equal(
    await typed(["se", "x😀\b\b", "cret\r", "\x7fagain\r", "half\x03", "more\r"], true),
    "secret\nagain\n",
  );
});

test("a terminal that edits lines itself is passed on", async () => {
  assert.equal(await typed(["root\r\n"], false), "root\r\n");
});
