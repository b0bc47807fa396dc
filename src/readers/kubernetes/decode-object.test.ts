import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeProtobufObject, isProtobufObject } from "./decode-object.ts";
import { KubernetesError } from "./errors.ts";
import type { JsonObject } from "./json.ts";
import { readSamples } from "./test-support/samples.ts";
import { storedObject, type Fields } from "./test-support/stored-object.ts";

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

const decode = (apiVersion: string, kind: string, fields: Fields): JsonObject =>
  decodeProtobufObject(storedObject(apiVersion, kind, fields));

test("every kind that Kubernetes wrote is decoded into its JSON", () => {
  const samples = readSamples().filter(({ value }) => isProtobufObject(value));
  assert.equal(samples.length, 14);
  for (const { key, value, object } of samples) {
    assert.deepEqual(decodeProtobufObject(value), object, key);
  }
});

test("fields of embedded types belong to the parent, and empty pointers are shown", () => {
  const volume: Fields = [[1, "cache"], [2, [[2, [[1, ""]]]]]]; // prettier-ignore
  const { spec } = decode("v1", "Pod", [[2, [[1, volume], [4, 0]]]]) as { spec: JsonObject }; // prettier-ignore
  assert.deepEqual(spec["volumes"], [{ name: "cache", emptyDir: {} }]);
  assert.equal(spec["terminationGracePeriodSeconds"], 0);
  assert.equal(spec["containers"], null);
});

test("integers have all their digits, and a label may have any name", () => {
  const object = decode("v1", "Namespace", [[1, [[7, 2n ** 62n + 1n], [11, [[1, "__proto__"], [2, "x"]]]]]]); // prettier-ignore
  const metadata = object["metadata"] as JsonObject;
  assert.equal(metadata["generation"], 2n ** 62n + 1n);
  assert.equal(JSON.stringify(metadata["labels"]), '{"__proto__":"x"}');
  assert.equal((decode("v1", "Event", [[8, -5n]]) as { count: number }).count, -5);
});

test("a kind without a schema shows its metadata, and the rest by number without a loss", () => {
  const metadata: Fields = [[1, "w-1"], [3, "shop"], [11, [[1, "app"], [2, "shop"]]]]; // prettier-ignore
  const spec: Fields = [[1, "a text of more than 32 characters, to be sure"], [2, 7], [2, -1n], [3, Uint8Array.of(0xff, 0)]]; // prettier-ignore
  assert.deepEqual(
    decode("shop.example/v1", "Widget", [
      [1, metadata],
      [2, spec],
      [3, "yes"],
    ]),
    {
      apiVersion: "shop.example/v1",
      kind: "Widget",
      metadata: { name: "w-1", namespace: "shop", labels: { app: "shop" } },
      unknownFields: {
        2: { 1: "a text of more than 32 characters, to be sure", 2: [7, -1], 3: { bytes: "/wA=" } },
        3: "yes",
      },
    },
  );
});

test("a field that is newer than the schema is shown by its number", () => {
  const object = decode("v1", "ConfigMap", [[2, [[1, "a"], [2, "b"]]], [99, "new"]]); // prettier-ignore
  assert.deepEqual(object, {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: {},
    data: { a: "b" },
    unknownFields: { 99: "new" },
  });
});

test("a damaged value gives an error with the place", () => {
  const rejects = (value: Uint8Array, message: RegExp): void => {
    assert.throws(() => decodeProtobufObject(value), (error) => error instanceof KubernetesError && message.test(error.message)); // prettier-ignore
  };
  rejects(
    storedObject("v1", "Pod", [[2, [[2, [[1, 5]]]]]]),
    /^KUBERNETES_DAMAGED: .* at Pod\.spec\.containers\.name: wire type 0/,
  );
  rejects(storedObject("v1", "Pod", [[2, [[3, "Always"], [3, "Never"]]]]), /Pod\.spec\.restartPolicy: it is stored twice/); // prettier-ignore
  rejects(
    storedObject("v1", "Event", [[8, 2 ** 40]]),
    /Event\.count: 1099511627776 is out of range/,
  );
  rejects(storedObject("v1", "Pod", [[1, "x".repeat(9)]]), /Pod\.metadata\.clusterName: /);
  rejects(storedObject("", "Pod", []), /envelope: it should name an apiVersion and a kind/);
  rejects(utf8("k8s\0"), /envelope/);
});

test("a value with a wrong bit or a missing end is decoded or rejected, never anything else", () => {
  let rejected = 0;
  const attempt = (value: Uint8Array): void => {
    try {
      decodeProtobufObject(value);
    } catch (error) {
      assert.ok(error instanceof KubernetesError, String(error));
      rejected++;
    }
  };
  for (const { value } of readSamples().filter(({ value }) => isProtobufObject(value))) {
    for (let at = 4; at < value.length; at++) {
      const flipped = value.slice();
      flipped[at]! ^= 1 << (at % 8);
      attempt(flipped);
      const before = rejected;
      attempt(value.subarray(0, at));
      // The last fields of the envelope are empty, so the object is complete without them.
      if (at < value.length - 4) {
        assert.equal(rejected, before + 1, `${at} of ${value.length} bytes`);
      }
    }
  }
});
