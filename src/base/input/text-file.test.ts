import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeTextFile, textOfFile } from "./text-file.js";

const TEXT = "# café 🌰\n\nm1\n";

test("each encoding and line end gives the same text, with or without a byte-order mark", () => {
  for (const mark of ["", "\ufeff"]) {
    for (const end of ["\n", "\r\n", "\r"]) {
      const saved = mark + TEXT.replaceAll("\n", end);
      for (const bytes of [Buffer.from(saved), Buffer.from(saved, "utf16le"), Buffer.from(saved, "utf16le").swap16()]) {
        assert.equal(textOfFile(bytes), TEXT);
        assert.equal(textOfFile(Buffer.concat([bytes, bytes])), TEXT + TEXT);
      }
    }
  }
});

test("invalid bytes are located, and leave the other lines readable", () => {
  assert.deepEqual(decodeTextFile(Buffer.from("a\r\n# caf\xe9\nb", "latin1")), {
    text: "a\r\n# caf\ufffd\nb",
    fault: "is not UTF-8: byte 0xe9 in line 2",
  });
  assert.equal(decodeTextFile(Buffer.of(0x61, 0xef)).fault, "is not UTF-8: byte 0xef in line 1");
  assert.equal(decodeTextFile(Buffer.from("\ufffd")).fault, undefined);
  assert.match(decodeTextFile(Buffer.of(0xff, 0xfe, 0x00, 0xd8)).fault!, /is not UTF-16/);
});
