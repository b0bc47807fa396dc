import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8FromText } from "../../base/binary/text.ts";
import { describeValue } from "./describe-value.ts";
import { formatJson, parseJson } from "./json.ts";

const NUMBERS = [
  "1.10",
  "7",
  "1e400",
  "-0",
  "2.5",
  "1E3",
  "12345678901234567890",
  "0.10000000000000001",
  "1.0",
];

test("numbers are written with the digits that were read, and strings stay strings", () => {
  const strings = String.raw`"1.10","a\":1.0","\\","\u0000integer:5"`;
  for (const text of [...NUMBERS, `{"__proto__":1.50,"a":[${strings},${NUMBERS.join()}]}`]) {
    assert.equal(formatJson(parseJson(text)), text);
  }
  assert.equal(formatJson([Number.NaN, 1, 2n ** 63n]), "[null,1,9223372036854775808]");
});

test("a value is shown with its digits, as JSON and as an object of Kubernetes", () => {
  for (const number of NUMBERS) {
    const shown = (fields: string): string =>
      describeValue("key", utf8FromText(`{${fields}"n":${number}}`));
    assert.equal(shown(""), `{\n  "n": ${number}\n}`);
    assert.equal(shown('"apiVersion":"v1","kind":"A",'), `apiVersion: v1\nkind: A\n"n": ${number}`);
  }
});

test("a number keeps its digits wherever white space stands around the colon", () => {
  assert.equal(
    formatJson(parseJson('{"image" :\n"nginx:1.20", "a"\t: 1.10}')),
    '{"image":"nginx:1.20","a":1.10}',
  );
});

test("a number keeps its digits beside fractions that need no care, and beside such text in strings", () => {
  for (const text of [
    "[0.5,1.10]",
    '[":0.5",-0]',
    '{"a":",0.5","b":[0.5,1e400]}',
    "[0.5,12345678901234567890]",
  ]) {
    assert.equal(formatJson(parseJson(text)), text);
  }
});

test("a text is parsed only once if its strings merely look like numbers", (t) => {
  const parse = t.mock.method(JSON, "parse");
  parseJson('{"image":"nginx:1.20","share":0.5,"NO_PROXY":"localhost,127.0.0.1,10.0.0.0/8"}');
  assert.equal(parse.mock.callCount(), 1);
});
