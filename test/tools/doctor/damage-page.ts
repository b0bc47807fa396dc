/** Damage for the tests that need the report of a salvage. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";

const PAGE_BYTES = 4096;

/** Destroys the header of each page of a database that has the text. The rows in it stay readable. */
export function damagePageWith(path: string, text: string): void {
  const bytes = readFileSync(path);
  assert.ok(bytes.includes(text), text);
  for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) {
    const start = at - (at % PAGE_BYTES);
    bytes.fill(0, start, start + 16);
  }
  writeFileSync(path, bytes);
}
