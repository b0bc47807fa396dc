import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readKeyMap } from "./key-map.ts";
import { keysOfFile } from "./read-keys.ts";
import { directoryWith, read, textsOf } from "./test-support/files.ts";

/** Lines that each have an anchor, and use that of the line before. */
function chain(first: string, length: number, valueOf: (alias: string) => string): string {
  const lines = Array.from(
    { length },
    (_, at) => `a${at + 1}: &a${at + 1} ${valueOf(`*a${at}`)}\n`,
  );
  return `a0: &a0 ${first}\n${lines.join("")}`;
}

const nineOf = (alias: string): string => `[${`${alias}, `.repeat(9)}]`;
const listOf = (length: number): string => `[${"1,".repeat(length - 1)}1]`;

for (const [title, name, content, error] of [
  [
    "merges of merges",
    "k.yaml",
    () => chain("{x: 1}", 12, (alias) => `{<<: ${nineOf(alias)}}`),
    /1\.5 million names/,
  ],
  ["lists of empty lists", "k.yaml", () => chain("[]", 12, nineOf), /1\.5 million names/],
  [
    "many aliases of a long value",
    "k.yaml",
    () => chain("x".repeat(1e6), 1, () => `[${"*a0,".repeat(40)}]`),
    /32 million/,
  ],
  [
    "a long chain of aliases",
    "k.yaml",
    () => chain("1", 300, (alias) => `[${alias}]`),
    /more than 200 levels/,
  ],
  ["deep YAML", "k.yaml", () => `a: ${"[".repeat(100_000)}`, /line 1: .* more than 200 levels/],
  [
    "one huge value in YAML",
    "k.yaml",
    () => `a: 1\nb: ${listOf(200_000)}`,
    /line 2: this is too much YAML/,
  ],
  ["very many documents", "k.yaml", () => "---\n".repeat(20_000), /this is too much YAML/],
  ["millions of CRs", "k.jsonl", () => "\r".repeat(2e6), /save it with LF/],
  [
    "deep JSON",
    "k.json",
    () => `{"a":${"[".repeat(20_000)}${"]".repeat(20_000)}}`,
    /more than 10000 levels/,
  ],
  [
    "too many nodes in a line",
    "k.jsonl",
    () => `{"key":"a","value":${listOf(1_500_000)}}`,
    /line 1: .*1\.5 million/,
  ],
] as const) {
  test(`a file with ${title} is rejected with a sentence`, (t) =>
    assert.rejects(read(t, name, content()), error));
}

test("a JSON line may have a list as long as a server takes", async (t) => {
  const list = listOf(600_000);
  assert.ok((await read(t, "k.jsonl", `{"key":"a","value":${list}}`))["a"] === list);
});

test("a long YAML map, which is parsed in parts, has the same keys, aliases, lines and errors", () => {
  const forms = [
    [" plain # note\n", "plain"],
    ["\n  x: 1\n  # note\n\n", '{"x":1}'],
    ["\n- a\n# note\n- b\n", '["a","b"]'],
    [" |+\n  text\n\n", "text\n\n"],
    [" *shared\n", '{"y":2}'],
    ["\n", ""],
    [" two\n  lines\n", "two lines"],
  ] as const;
  const entries = Array.from(
    { length: 5_000 },
    (_, at) => [`k${at}`, ...forms[at % forms.length]!] as const,
  );
  const text = `---\n<<: {k4999: old, merged: 1}\nfirst: &shared {y: 2}\n${entries.map(([key, typed]) => `${key}:${typed}`).join("")}`;
  const options = { name: "k.yaml", syntax: "yaml" } as const;
  const stored = Object.fromEntries(entries.map(([key, , value]) => [key, value]));
  assert.deepEqual(textsOf(readKeyMap(text, options)), {
    first: '{"y":2}',
    ...stored,
    merged: "1",
  });

  const nextLine = text.split("\n").length;
  assert.throws(
    () => readKeyMap(`${text}k0: 1\n`, options),
    new RegExp(`line ${nextLine}: the key "k0" is also`),
  );
  assert.throws(() => readKeyMap(`${text}---\n${text.slice(4)}`, options), /a second document/);
  assert.throws(
    () => readKeyMap(text.replace("k700: plain", "k700: a: b"), options),
    /invalid YAML/,
  );
});

test("links that multiply a directory are rejected", async (t) => {
  const directory = directoryWith(
    t,
    Object.fromEntries(Array.from({ length: 31 }, (_, level) => [`${level}/.keep`, ""])),
  );
  for (let level = 0; level < 30; level++) {
    for (const name of ["a", "b"]) {
      symlinkSync(`../${level + 1}`, join(directory, `${level}/${name}`));
    }
  }
  await assert.rejects(keysOfFile(directory), /more than 10000 paths lead through links/);
});
