import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { HiddenPaths } from "./hidden-paths.ts";
import { readKeyMap } from "./key-map.ts";
import { keysOfObject } from "./key-object.ts";
import { keysOfFile, readKeyFile, readKeyStream } from "./read-keys.ts";
import { directoryWith, read, textsOf } from "./test-support/files.ts";

test("a scalar of a map stays as it was typed", async (t) => {
  const yaml =
    "a: 1.10\nb: 00501\nc: no\nd: ~\ne:\n010: 'x' # y\nf: |\n  1\n  2\ng: !!binary aGk=\nh: 2027-01-05\n";
  const expected = {
    a: "1.10",
    b: "00501",
    c: "no",
    d: "~",
    e: "",
    "010": "x",
    f: "1\n2\n",
    g: "hi",
    h: "2027-01-05",
  };
  assert.deepEqual(await read(t, "k.yaml", yaml), expected);
  assert.deepEqual(
    await read(t, "k.yaml", `%YAML 1.1\n---\n${yaml}---\n`.replaceAll("\n", "\r\n")),
    expected,
  );
  assert.deepEqual(await read(t, "k.json", '{\n\t"a": 1.10,\n\t"b": "\\ud83d\\ude00"}'), {
    a: "1.10",
    b: "😀",
  });
});

test("a nested value is JSON with its numbers as they were typed, and with what its aliases stand for", async (t) => {
  const yaml =
    "a: &x\n  z: 1.10\n  1: [12345678901234567890, 00501, no, True, ~, '1']\nb:\n  <<: *x\n  1: 2\n";
  assert.deepEqual(await read(t, "k.yml", yaml), {
    a: '{"z":1.10,"1":[12345678901234567890,"00501","no",true,null,"1"]}',
    b: '{"z":1.10,"1":2}',
  });
});

test("JSON lines are known by their first line, in UTF-8 and UTF-16, and keys with a lease are left out", async (t) => {
  const many = Array.from({ length: 5_000 }, (_, n) => [`k${n}`, `ü\u010a${n}`] as const);
  const lines = [
    '{"keyBase64":"YQ==","valueBase64":"Yg=="}',
    "",
    '{"key":"lock","lease":"00000000000000a1","value":""}',
    '{"key":"n","value":{"x": 1.10}}',
    ...many.map(([key, value]) => JSON.stringify({ key, value })),
  ];
  const expected = { a: "b", n: '{"x":1.10}', ...Object.fromEntries(many) };
  assert.deepEqual(await read(t, "dump", lines.join("\n")), expected);
  assert.deepEqual(
    await read(t, "k.json", Buffer.from(`\ufeff${lines.join("\r\n")}\r\n`, "utf16le")),
    expected,
  );
});

const LINE = '{"key":"a","value":"1"}\n';
for (const [name, content, error] of [
  ["k.yaml", "a: 1\nb: 2\n'a': 3\n", /line 3: the key "a" is also in an earlier line/],
  ["k.yaml", "a:\n  x: 1\n  x: 2\n", /line 3: the key "x" is also/],
  ["k.yaml", "a: 1\nb: x: y\n", /line 2: invalid YAML/],
  ["k.yaml", "a: 1\n---\nb: 2\n", /line 2: a second document/],
  ["k.yaml", "- a\n", /line 1: expected a map/],
  ["k.yaml", "a: 1\ncolour: #fff\n", /line 2: the value is empty/],
  ["k.yaml", "a: !vault x\n", /line 1: the tag is not known/],
  ["k.yaml", "a: &x [*x]\n", /line 1: no earlier value has the anchor/],
  ["k.yaml", "a: {{ b }}\n", /line 1: a key must be text/],
  ["k.yaml", "a: {b:1}\n", /line 1: a key has no value/],
  ["k.yaml", "a: !!binary a*b\n", /line 1: the base64 is invalid/],
  ["k.yaml", "---\n# a revision 2\nb: 1\n", /--format=yaml-map/],
  ["k.json", '{\n"a": 1,\n// b\n"c": 2}', /line 3: invalid JSON/],
  ["k.yaml", "a: 1\nb:\u00a02\nc: 3\n", /line 2: invalid YAML: the line has a no-break space/],
  ["k.json", '{"header":{"cluster_id":1},"kvs":[]}', /k.json: this is the output of `get -w json`/],
  ["k.json", '{"a": [\n1,\n]}', /line 3: invalid JSON/],
  ["k.json", '{"a": {"x": 1,\n"\\u0078": 2}}', /line 2: the key "x" is also/],
  ["k.json", '{"a": 1,\n"a": 2}', /line 2: the key "a" is also/],
  ["k.json", '{\n"a": 1\n}\n{\n"a": 2\n}', /line 4: invalid JSON; .*`jq -c . FILE`/],
  ["k.json", '{\n"a": tru\n}', /line 2: invalid JSON/],
  ["k.jsonl", `${LINE}\n${LINE}`, /line 3: the key "a" is also/],
  ["k.jsonl", `${LINE}{"key":"b","val`, /line 2: expected one whole JSON object/],
  ["k.jsonl", `${LINE}{"key":"b"}`, /line 2: the field "value" is missing/],
  ["k.jsonl", '{"key":"b","value":"\\ud83d"}', /line 1: a \\u escape is half/],
  [
    "k.jsonl",
    '{"key":"YQ==","mod_revision":2,"value":"YQ=="}',
    /line 1: this is the output of `get -w json`/,
  ],
  [
    "k.jsonl",
    '{"key":"b","value":"***","masked":["value"]}',
    /line 1: .* is masked; .* with --show-secrets/,
  ],
  ["k.jsonl", '{"key":"b","object":{}}', /line 1: .* is decoded; .* with --raw/],
] as const) {
  test(`${JSON.stringify(content)} is rejected with its location`, (t) =>
    assert.rejects(read(t, name, content), error));
}

test("a byte that is no UTF-8 is named with its line, also far into a file", async (t) => {
  const lines = Array.from({ length: 5_000 }, (_, n) => `{"key":"${n}","value":"1"}\n`).join("");
  await assert.rejects(
    read(t, "k.jsonl", Buffer.from(`${lines}\xfc\n`, "latin1")),
    /not UTF-8.* line 5001/,
  );
});

test("the paths of a directory are keys, without hidden names; a link must stay inside", async (t) => {
  const top = directoryWith(t, {
    "keys/a/ü": "1\n",
    "keys/.git/HEAD": "x",
    "keys/.gitignore": "x",
    "keys-2/secret": "x",
  });
  const directory = join(top, "keys");
  symlinkSync("a", join(directory, "b"));
  assert.deepEqual(textsOf(await keysOfFile(directory)), { "a/ü": "1\n", "b/ü": "1\n" });
  symlinkSync("../keys-2/secret", join(directory, "c"));
  await assert.rejects(keysOfFile(directory), /keys\/c: the link leads outside/);
  symlinkSync("..", join(directory, "a/up"));
  await assert.rejects(
    keysOfFile(directory),
    /keys\/a\/up: the link leads to a directory that contains it/,
  );
  await assert.rejects(keysOfFile(join(top, "none")), /none: cannot be read: ENOENT/);
});

test("the values of an object are text, bytes or JSON", () => {
  const keyValues = keysOfObject({ a: "x", b: 1.5, c: false, d: { e: [1] }, f: Buffer.from("y") });
  assert.deepEqual(textsOf(keyValues), { a: "x", b: "1.5", c: "false", d: '{"e":[1]}', f: "y" });
  assert.throws(() => keysOfObject({ a: undefined }), /the value of a must be/);
});

test("a value that is only an anchor is rejected, and a map may have the keys `key` and `value`", async () => {
  assert.throws(
    () => readKeyMap("/password: &Xy12z\n", { name: "k.yaml", syntax: "yaml" }),
    /line 1: .*quote what begins with &/,
  );
  async function* oneLine(): AsyncGenerator<Uint8Array> {
    yield await Promise.resolve(Buffer.from('{"key":"a","value":"b","other":"c"}'));
  }
  const keys: string[] = [];
  for await (const keyValues of readKeyStream(oneLine(), "k.json")) {
    keys.push(...keyValues.map(({ key }) => Buffer.from(key).toString()));
  }
  assert.deepEqual(keys, ["key", "value", "other"]);
});

test("a map that could fill the memory is rejected, and JSON lines of that size are read", async (t) => {
  const keys = Array.from({ length: 17 }, (_, at) => ({ key: `k${at}`, value: "v".repeat(1e6) }));
  const map = keys.map(({ key, value }) => `${key}: ${value}\n`).join("");
  await assert.rejects(
    read(t, "k.yaml", map),
    /k\.yaml: .* a map may have 16 million characters at most; .* JSON lines/,
  );
  const lines = keys.map((keyValue) => JSON.stringify(keyValue)).join("\n");
  assert.equal(Object.keys(await read(t, "k.jsonl", lines)).length, 17);
});

test("a map on one endless line is rejected", async () => {
  async function* endless(): AsyncGenerator<Uint8Array> {
    yield Buffer.from('{"k":"');
    for (let megabytes = 0; megabytes < 60; megabytes++) yield Buffer.alloc(1e6, "v");
    assert.fail("it was read on");
  }
  await assert.rejects(
    Array.fromAsync(readKeyStream(endless(), "k.json")),
    /a map may have 16 million characters/,
  );
});

test("nested JSON keeps the order of its fields and the digits of its numbers", async (t) => {
  const json = '{ "z": 1.10, "404": [12345678901234567890, -0, 1E3], "200": "\\u00fc \\/ \\" }" }';
  const stored = '{"z":1.10,"404":[12345678901234567890,-0,1E3],"200":"ü / \\" }"}';
  assert.deepEqual(await read(t, "k.json", `{"a": ${json}, "b": null}`), { a: stored, b: "null" });
  assert.deepEqual(await read(t, "k.jsonl", `{"value": ${json}, "key": "a"}`), { a: stored });
});

test("text with any name is a map, or gets an error with the formats", async (t) => {
  assert.deepEqual(await read(t, "flags.yaml.rendered", "/shop/mode: dark\n"), {
    "/shop/mode": "dark",
  });
  const others = [
    "# shop\nMODE=dark\n",
    "GREETING=hello: world\n",
    "[shop]\nmode = 1\n",
    "words\n",
    "",
    "\x1f\0\0",
  ];
  for (const content of others) {
    await assert.rejects(read(t, "settings", content), /YAML or JSON map, from JSON lines/);
  }
});

test("a link may lead into the data of a Kubernetes volume, but not to a hidden name", async (t) => {
  const directory = directoryWith(t, {
    "..2027/mode": "dark",
    ".git/config": "token",
    "a/.env": "token",
  });
  symlinkSync("..2027", join(directory, "..data"));
  symlinkSync("..data/mode", join(directory, "mode"));
  assert.deepEqual(textsOf(await keysOfFile(directory)), { mode: "dark" });
  for (const [link, target, error] of [
    ["z", ".git/config", /z: the link leads to \.git,/],
    ["y", ".git", /y: the link leads to \.git,/],
    ["x\u001b", "a/.env", /x\\u001b: the link leads to \.env,/],
  ] as const) {
    symlinkSync(target, join(directory, link));
    await assert.rejects(keysOfFile(directory), error);
  }
});

test("the hidden paths of a directory cover their own keys, and no others", async (t) => {
  const directory = directoryWith(t, { ".htpasswd": "x", "a/.well-known/acme": "x", "a/b": "x" });
  const hiddenPaths = new HiddenPaths();
  await Array.fromAsync(readKeyFile(directory, { onHidden: (path) => hiddenPaths.add(path) }));
  const keys = [
    ".htpasswd",
    ".htpasswd2",
    "a/.htpasswd",
    "a/.well-known/acme",
    "a/.well",
    "a/b",
    "a/c",
  ];
  const coveredKeys = keys.filter((key) => hiddenPaths.covers(Buffer.from(key)));
  assert.deepEqual(coveredKeys, [".htpasswd", "a/.well-known/acme"]);
});
