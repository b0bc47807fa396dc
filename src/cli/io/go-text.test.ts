import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { quoteBytes } from "../../base/go/go-quote.ts";
import { bytesFromRaw } from "../../config/environment/raw-text.ts";
import { goJson } from "../print/responses/go-json.ts";
import { goUnquote, hexEscaped } from "./go-text.ts";
import { humanBytes } from "../../base/display/human-bytes.ts";

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

test("strings are quoted as in Go", () => {
  const quoted: [string, string][] = [
    ["", '""'],
    ['a"b\\', '"a\\"b\\\\"'],
    ["\u0007\b\f\n\r\t\v\0\u001f\u007f", '"\\a\\b\\f\\n\\r\\t\\v\\x00\\x1f\\x7f"'],
    ["é☃😀", '"é☃😀"'],
    ["\u00a0\u200b\ufeff\u{e0001}", '"\\u00a0\\u200b\\ufeff\\U000e0001"'],
  ];
  for (const [text, expected] of quoted) assert.equal(quoteBytes(utf8(text)), expected);
  assert.equal(
    quoteBytes(Uint8Array.of(0x61, 0xff, 0xc3, 0x28, 0xe2, 0x98)),
    '"a\\xff\\xc3(\\xe2\\x98"',
  );
});

test("a quoted string is unquoted to the same bytes", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 30 }), (bytes) => {
      const unquoted = goUnquote(quoteBytes(bytes));
      assert.deepEqual([...bytesFromRaw(unquoted!)], [...bytes]);
    }),
  );
  assert.equal(goUnquote("`a\\n`"), "a\\n");
  assert.equal(goUnquote('"\\101\\x41\\u00e9"'), "AAé");
  assert.equal(goUnquote('"\\ud800"'), undefined);
  assert.equal(goUnquote('"\\q"'), undefined);
});

test("sizes are shown in powers of 1000", () => {
  const shown = [0, 9, 10, 999, 1000, 20_480, 21_480, 999_499, 2_100_000_000].map(humanBytes);
  assert.deepEqual(shown, [
    "0 B",
    "9 B",
    "10 B",
    "999 B",
    "1.0 kB",
    "20 kB",
    "22 kB",
    "1000 kB",
    "2.1 GB",
  ]);
});

test("JSON omits zero fields, keeps all digits of 64-bit integers and escapes the same characters as Go", () => {
  const value = {
    fields: [
      ["id", 2n ** 64n - 1n],
      ["zero", 0],
      ["kept", 0, "always"],
      ["none", []],
      ["bytes", Uint8Array.of(255, 254)],
      ["text", '<a&"b">'],
      ["list", [1, true]],
    ],
  } as const;
  assert.equal(
    goJson(value),
    '{"id":18446744073709551615,"kept":0,"bytes":"//4=","text":"\\u003ca\\u0026\\"b\\"\\u003e","list":[1,true]}',
  );
  assert.equal(hexEscaped(Uint8Array.of(0, 255)).toString(), "\\x00\\xff");
});
