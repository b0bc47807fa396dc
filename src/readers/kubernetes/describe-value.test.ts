import assert from "node:assert/strict";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import { withoutCredentials } from "./credentials.ts";
import { describeValue } from "./describe-value.ts";
import { fieldManagers } from "./field-managers.ts";
import type { JsonObject } from "./json.ts";
import { readValue } from "./read-value.ts";
import { readSamples } from "./test-support/samples.ts";
import { formatYaml } from "./yaml.ts";

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
const json = (value: unknown): Uint8Array => utf8(JSON.stringify(value));

test("an object of Kubernetes is YAML that contains the same object", () => {
  for (const { key, value, object } of readSamples()) {
    assert.deepEqual(parse(describeValue(key, value, { showSecrets: true })), object, key);
    assert.doesNotMatch(describeValue(key, value, { hideManagedFields: true }), /managedFields/);
  }
});

test("YAML is written as the library writes it", () => {
  const texts = [
    "a: b",
    "- a",
    "#",
    "~",
    "",
    " a",
    "a ",
    "a\n\n  b\n",
    "\n x\ny\n\n",
    "a\r\nb",
    "\t",
    "\u0000é😀",
    "No",
    "1e3",
    "10.1.2.3",
  ];
  const object: JsonObject = {
    texts,
    lists: [[1, [2.5]], [], [{ a: texts }]],
    map: {},
    nothing: null,
    big: 2n ** 60n,
  };
  for (const text of texts) object[text] = text;
  const options = {
    aliasDuplicateObjects: false,
    compat: "yaml-1.1",
    indentSeq: false,
    lineWidth: 0,
    sortMapEntries: true,
  };
  for (const value of [
    object,
    "text",
    "a: b",
    [],
    ...readSamples().map((sample) => sample.object),
  ]) {
    assert.equal(formatYaml(value), stringify(value, options));
  }
});

test("a text with a double quote is written as the library writes it, whatever is around the quote", () => {
  const parts = [
    "---",
    "...",
    ...Array.from({ length: 95 }, (_, i) => String.fromCharCode(0x20 + i)),
  ];
  for (const part of parts) {
    for (const a of [`${part}"`, `${part} "`, `a"${part}`, `a"${part} b`, `a" ${part}b`]) {
      assert.equal(formatYaml({ a }), stringify({ a }, { compat: "yaml-1.1", lineWidth: 0 }));
    }
  }
});

test("text that YAML 1.1 would read as another type is quoted", () => {
  const data = {
    a: "yes",
    b: "0o7",
    c: "1:30",
    d: "2026-03-14",
    e: "null",
    f: "1e3",
    g: "~",
    "": " x",
  };
  const text = describeValue("k", json({ apiVersion: "v1", kind: "ConfigMap", data }));
  assert.deepEqual(parse(text, { version: "1.1" }), { apiVersion: "v1", kind: "ConfigMap", data });
});

test("other values are indented JSON, text, or the beginning of the bytes and their number", () => {
  assert.equal(
    describeValue("k", utf8('{"a":[1,12345678901234567890]}')),
    '{\n  "a": [\n    1,\n    12345678901234567890\n  ]\n}',
  );
  assert.equal(describeValue("k", utf8("{no json")), "{no json");
  assert.equal(describeValue("k", utf8("größe\n")), "größe\n");
  assert.equal(describeValue("k", utf8("")), "");
  assert.equal(describeValue("k", Uint8Array.of(0, 255)), "0x00ff");
  assert.equal(describeValue("k", new Uint8Array(70)), `0x${"00".repeat(64)}… (70 bytes)`);
  assert.equal(describeValue("k", utf8("[".repeat(100_000))), "[".repeat(100_000));
  const deep = "[".repeat(100_000) + "]".repeat(100_000);
  assert.equal(describeValue("k", utf8(deep)), deep);
});

test("an encrypted value is named with its provider and key", () => {
  const value = utf8("k8s:enc:aescbc:v1:key1:\u0001\u0002");
  assert.equal(readValue(value).kind, "encrypted");
  assert.equal(
    describeValue("/registry/secrets/a/b", value),
    '# encrypted by Kubernetes with aescbc, key "key1": 25 bytes',
  );
});

test("no value of a Secret is shown unless it is requested", () => {
  const applied = JSON.stringify({
    apiVersion: "v1",
    kind: "Secret",
    data: { password: "aHVudGVyMg==" },
  });
  const secret = {
    apiVersion: "v1",
    kind: "Secret",
    metadata: {
      name: "login",
      annotations: {
        "kubectl.kubernetes.io/last-applied-configuration": applied,
        "objectset.rio.cattle.io/applied": "H4sIAAAAhunter2",
        note: "kept",
      },
    },
    data: { password: "aHVudGVyMg==" },
    stringData: { other: "hunter2" },
    type: "bootstrap.kubernetes.io/token",
  };
  const text = describeValue("/registry/secrets/shop/login", json(secret));
  assert.doesNotMatch(text, /aHVudGVyMg|hunter2/);
  assert.match(text, /note: kept/);
  assert.match(text, /\\?"password\\?":\\?"\*\*\*/); // the applied object is readable
  assert.match(
    describeValue("/registry/secrets/shop/login", json(secret), { showSecrets: true }),
    /hunter2/,
  );
  // Values that are cut off or have another form.
  assert.equal(describeValue("/registry/secrets/shop/login", json(secret).subarray(0, 300)), "***");
  assert.equal(describeValue("/registry/secrets/shop/login", json(["hunter2"])), "***");
  assert.equal(describeValue("/registry/secrets/shop/login", Uint8Array.of(0, 1)), "***");
  for (const { key, value } of readSamples()) {
    assert.doesNotMatch(describeValue(key, value), /Y29ycmVjdCBob3JzZ|c2hvcA==/, key);
  }
});

test("other credentials are masked by their name or form", () => {
  const pod = (env: readonly object[]): JsonObject =>
    ({
      apiVersion: "v1",
      kind: "Pod",
      spec: { containers: [{ name: "web", env }] },
    }) as unknown as JsonObject;
  const from = { name: "TOKEN", valueFrom: { secretKeyRef: { name: "login", key: "password" } } };
  assert.deepEqual(
    withoutCredentials(
      pod([
        { name: "DB_PASSWORD", value: "x" },
        { name: "URL", value: "postgres://me:x@db/shop" },
        { name: "A", value: "1" },
        from,
      ]),
    ),
    pod([
      { name: "DB_PASSWORD", value: "***" },
      { name: "URL", value: "***" },
      { name: "A", value: "1" },
      from,
    ]),
  );
  const unchanged = pod([from]);
  assert.equal(withoutCredentials(unchanged), unchanged);
  const release = {
    kind: "ConfigMap",
    metadata: { labels: { owner: "helm" } },
    data: { release: "H4sI" },
  };
  assert.deepEqual(withoutCredentials(release), { ...release, data: { release: "***" } });
  const template = { kind: "Template", objects: [{ kind: "Secret", data: { a: "eA==" } }] };
  assert.deepEqual(withoutCredentials(template), {
    ...template,
    objects: [{ kind: "Secret", data: { a: "***" } }],
  });
});

test("managed fields become paths, the latest change first", () => {
  const entry = (manager: string, time: string, fieldsV1: object): object => ({
    manager,
    operation: "Update",
    time,
    fieldsV1,
  });
  const managedFields = [
    entry("helm", "2026-03-14T09:00:00Z", {
      "f:metadata": {
        "f:annotations": { ".": {}, "f:example.com/a": {} },
        "f:finalizers": { 'v:"keep"': {} },
      },
      "f:spec": {
        "f:replicas": {},
        "f:template": { 'k:{"name":"web","port":80}': { ".": {}, "f:image": {} } },
      },
    }),
    {
      ...entry("kubelet", "2026-03-14T10:00:00Z", { "f:status": { "f:phase": {} } }),
      subresource: "status",
    },
  ];
  const object = { kind: "Deployment", metadata: { managedFields } } as unknown as JsonObject;
  assert.deepEqual(fieldManagers(object), [
    {
      manager: "kubelet",
      operation: "Update",
      time: "2026-03-14T10:00:00Z",
      subresource: "status",
      fields: ["status.phase"],
    },
    {
      manager: "helm",
      operation: "Update",
      time: "2026-03-14T09:00:00Z",
      subresource: "",
      fields: [
        'metadata.annotations["example.com/a"]',
        'metadata.finalizers["keep"]',
        "spec.replicas",
        'spec.template[name="web",port=80].image',
      ],
    },
  ]);
  assert.deepEqual(fieldManagers({ kind: "Pod" }), []);
});
