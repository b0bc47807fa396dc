/**
 * Random keys and values for the round trip of `export` and `import`: bytes, any text, JSON, and
 * what YAML gives a meaning.
 */
import * as fc from "fast-check";

const MEANINGFUL = [
  "---",
  "...",
  "<<",
  "? ",
  ": ",
  "- ",
  " #",
  "|",
  "!",
  "&a",
  "*a",
  "%",
  "{",
  "[",
  "'",
  '"',
  "\\",
];
const WORDS = [
  "no",
  "null",
  "~",
  "1.10",
  "00501",
  "1e3",
  "__proto__",
  "key",
  "value",
  "/secrets/",
  "a".repeat(1_100),
];
const SPACES = [" ", "\n", "\r", "\t", "\ufeff", "\u0085", "\u00a0", "\u2028", "\u202e", "\ufffd"];

const tricky = fc
  .array(fc.constantFrom(...MEANINGFUL, ...WORDS, ...SPACES), { maxLength: 4 })
  .map((parts) => parts.join(""));
const anyText = fc.oneof(tricky, fc.string({ unit: "binary" }));
const json = fc.oneof(
  fc.json(),
  fc
    .dictionary(tricky, fc.oneof(tricky, fc.double(), fc.array(tricky)))
    .map((object) => JSON.stringify(object)),
  fc.constant('{"kind":"Secret", "apiVersion":"v1","data":{"password":"eA=="},"n":1.0}'),
);
const utf8 = (text: string): Uint8Array => Buffer.from(text);

export const anyTextPair = fc.record({
  key: anyText.filter((key) => key !== "").map(utf8),
  value: fc.oneof(anyText, json).map(utf8),
});

const anyPair = fc.oneof(
  anyTextPair,
  fc.record({ key: fc.uint8Array({ minLength: 1 }), value: fc.uint8Array() }),
);

export function distinct<Pair extends { key: Uint8Array }>(
  pair: fc.Arbitrary<Pair>,
): fc.Arbitrary<Pair[]> {
  return fc.uniqueArray(pair, {
    selector: ({ key }) => Buffer.from(key).toString("hex"),
    maxLength: 60,
    size: "max",
  });
}

export const anyPairs = distinct(anyPair);
