import assert from "node:assert/strict";
import { test } from "node:test";
import { pemBlocks } from "./pem.js";

test("each block of a file is read, however an editor has saved it", () => {
  const text = "-----BEGIN A-----\nYWJj\n-----END A-----\n";
  const block = { label: "A", bytes: Buffer.from("abc"), hasHeaders: false };
  for (const saved of [`\ufeff${text}`, `# é\n\n${text}`, text.replaceAll("\n", "\r"), text.replaceAll("\n", "\r\n")]) {
    for (const encoding of ["utf8", "utf16le"] as const)
      assert.deepEqual(pemBlocks(Buffer.from(saved + saved, encoding)), [block, block]);
  }
});
