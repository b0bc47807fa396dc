import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { describeValue } from "./describe-value.ts";
import { type ExportedKeyValue, jsonLine, yamlDocument } from "./export-formats.ts";
import { Omissions } from "./omissions.ts";
import { readValue } from "./read-value.ts";
import { storedCbor, storedObject } from "./test-support/stored-object.ts";
import { formatYaml } from "./yaml.ts";

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
const json = (value: unknown): Uint8Array => utf8(JSON.stringify(value));
const keyValueOf = (key: string, value: Uint8Array): ExportedKeyValue => {
  return { key: utf8(key), value, createRevision: 2, modRevision: 2, version: 1, lease: 0n };
};
const omissionsOf = (): Omissions => new Omissions((key) => new TextDecoder().decode(key));
const database = (spec: object, metadata = {}): object => ({
  apiVersion: "x.io/v1",
  kind: "Db",
  metadata,
  spec,
});

test("a masked object has an annotation that kubectl and the API server reject; others are unchanged", () => {
  const keyValue = keyValueOf("/k", json(database({ users: [{ password: "hunter2" }] })));
  const paths = ["spec.users[0].password"];
  const annotations = { "masked by walnut, export with --show-secrets to apply": paths };
  const object = database({ users: [{ password: "***" }] }, { annotations });
  assert.deepEqual(parse(yamlDocument("/k", keyValue)), object);
  const line = JSON.parse(jsonLine(keyValue)) as Record<string, unknown>;
  assert.deepEqual([line["object"], line["masked"]], [object, paths]);
  assert.doesNotMatch(yamlDocument("/k", keyValue, { showSecrets: true }), /masked/);
  const reference = database({ from: { kind: "Secret", name: "login", group: "core" } });
  assert.deepEqual(parse(yamlDocument("/k", keyValueOf("/k", json(reference)))), reference);
});

test("the notes name what was masked or left out, and count the rest", () => {
  const omissions = omissionsOf();
  yamlDocument("", keyValueOf("/plain", json(database({}))), { omissions });
  assert.deepEqual(omissions.notes(), []);
  yamlDocument("", keyValueOf("/secrets/e", utf8("k8s:enc:aescbc:v1:key1:x")), { omissions });
  jsonLine(keyValueOf("/secrets/text", utf8("x")), { omissions });
  for (let i = 0; i < 11; i++) {
    jsonLine(keyValueOf(`/${i}`, json(database({ token: "x" }))), { omissions });
  }
  assert.deepEqual(
    omissions.notes().map((note) => note.split("\n")),
    [
      [
        "credentials were replaced by *** in 12 keys:",
        "  /secrets/text: value",
        ...Array.from({ length: 9 }, (_, i) => `  /${i}: spec.token`),
        "  and 2 more",
        "Masked objects are marked so that kubectl rejects them. Add --show-secrets for the real values.",
      ],
      [
        "the output lacks the object of 1 key:",
        '  /secrets/e: encrypted by Kubernetes with aescbc, key "key1"',
      ],
    ],
  );
});

test("a credential is masked in each form of an object, also where that is damaged", () => {
  const object = database({ password: "hunter2", note: "ok" });
  const text = JSON.stringify(object);
  const pem = (before: string): string => btoa(`${before}-----BEGIN PRIVATE KEY-----\nhunter2`);
  const values = [
    storedCbor(object),
    storedCbor(object).subarray(0, -1),
    ...["\ufffd", "\u007f", "\u0085"].map((character) => utf8(text.replace("ok", character))),
    utf8(text).with(text.indexOf("ok"), 0xff),
    utf8(text.slice(0, -1)),
    utf8(`${text}\0`),
    utf8(text.replace('"ok"', "[".repeat(300) + "]".repeat(300))),
    json({ kind: "Secret", data: { a: "hunter2" } }),
    json(
      database({}, { labels: { token: "hunter2" }, annotations: { a: ' {"password":"hunter2"}' } }),
    ),
    json(database({ "config.json": '{"db":{"password":"hunter2"}}' })),
    ...["", "x", "xx"].map((before) => json(database({ file: pem(before) }))),
    storedObject("v1", "ConfigMap", [[2, [[1, "password"], [2, "hunter2"]]]]).subarray(0, -3), // prettier-ignore
  ];
  const isShown = (output: string): boolean =>
    [
      output,
      ...(output.match(/[\w+/]{12,}/g) ?? []).map((word) => Buffer.from(word, "base64").toString()),
    ].some((each) => each.includes("hunter2"));
  for (const [i, value] of values.entries()) {
    const keyValue = keyValueOf("/k", value);
    const outputs = [jsonLine(keyValue), yamlDocument("/k", keyValue), describeValue("/k", value)];
    assert.deepEqual(outputs.filter(isShown), [], `value ${i}`);
    assert.ok(isShown(jsonLine(keyValue, { showSecrets: true })), `value ${i} on request`);
  }
});

test("CBOR is decoded into what the API shows", () => {
  const head = storedCbor({ apiVersion: "v1", kind: "A", spec: "" }).subarray(0, -1);
  const specOf = (hex: string): unknown => {
    const stored = readValue(Uint8Array.of(...head, ...Buffer.from(hex, "hex")));
    return stored.kind === "object" ? stored.object["spec"] : stored.kind;
  };
  const cases = {
    "83f4f5f6": [false, true, null],
    "831819203903e7": [25, -1, -1000],
    "1b7fffffffffffffff": 2n ** 63n - 1n,
    "83f9be00fa47c35000fb3ff199999999999a": [-1.5, 100_000, 1.1],
    "8262c3a9d64200ff": ["é", "AP8="],
    bf41619f426263ffff: { a: ["bc"] },
    d6a141618141ff: { a: ["/w=="] },
    c14161: "a",
    "43efbbbf": "\ufeff",
    a1495f5f70726f746f5f5f00: JSON.parse('{"__proto__":0}') as unknown,
  };
  for (const [hex, expected] of Object.entries(cases)) assert.deepEqual(specOf(hex), expected, hex);
  for (const hex of [
    "",
    "0000",
    "9bffffffffffffffff",
    "f97c00",
    "a10000",
    "a2416100416100",
    "9f",
    "81".repeat(300) + "00",
    "81".repeat(50_000),
    "f7",
  ]) {
    assert.equal(specOf(hex), "damaged", hex);
  }
  assert.equal(readValue(storedCbor({ other: "program" })).kind, "bytes");
});

test("texts that kubectl would reject or change are quoted and escaped", () => {
  const escaped = {
    "\ta\nb": String.raw`"\ta\nb"`,
    "a\u2028b": String.raw`"a\u2028b"`,
    "a\u0085b": String.raw`"a\u0085b"`,
    "a\u007fb": String.raw`"a\u007fb"`,
    "\ufeffa\uffff": String.raw`"\ufeffa\uffff"`,
    "a\ud800": '"a\ufffd"',
    "  \n": String.raw`"  \n"`,
  };
  for (const [a, expected] of Object.entries(escaped)) {
    assert.equal(formatYaml({ a }), `a: ${expected}\n`);
  }
  for (const a of ["0X1F", "0B1", "-0O7", "0_x1", "1_e3", "<<"]) {
    assert.equal(formatYaml({ [a]: a }), `"${a}": "${a}"\n`);
  }
  assert.equal(formatYaml(["\u00a0a"]), "- \u00a0a\n");
  const long = "k".repeat(1100);
  assert.equal(formatYaml([{ [long]: 1 }]), `- ? ${long}\n  : 1\n`);
});
