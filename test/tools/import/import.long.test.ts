/**
 * `walnut import` with Walnut's server, and the parts that need no server.
 * `test/tools/import/import.compat.test.ts` has real etcd.
 */
import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { test } from "node:test";
import * as fc from "fast-check";
import { escapeLines } from "../../../src/base/display/control-characters.ts";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import { KeyMapWriter } from "../../../src/tools/import/command/export/key-map.ts";
import { sortedSource } from "../../../src/tools/import/sort-key-values.ts";
import type { FileKeyValue, KeyAndValue } from "../../../src/readers/key-files/key-value.ts";
import { readKeyStream } from "../../../src/readers/key-files/read-keys.ts";
import { Omissions } from "../../../src/readers/kubernetes/omissions.ts";
import { walnut } from "../../support/binaries.ts";
import { describeDeployments } from "./import-deployments.ts";
import { describeRaces } from "./import-races.ts";
import { anyPairs, anyTextPair, distinct } from "./import-pairs.ts";
import { describeImport } from "./import-scenarios.ts";

describeImport("Walnut", walnut);
describeDeployments("Walnut", walnut);
describeRaces("Walnut", walnut);

const TEMPORARY = { disk: nodePlatform().disk, directory: tmpdir() };

const hex = ({ key, value }: KeyAndValue): string[] =>
  [key, value].map((bytes) => Buffer.from(bytes).toString("hex"));

function mapOf(
  syntax: "yaml" | "json",
  pairs: readonly KeyAndValue[],
  showSecrets: boolean,
  lease = 0n,
): string {
  const writer = new KeyMapWriter(syntax, showSecrets, new Omissions(String));
  const entries = pairs.map((pair) =>
    writer.entry({ ...pair, createRevision: 2, modRevision: 2, version: 1, lease }),
  );
  return escapeLines(entries.join("") + writer.end());
}

async function* once<Item>(item: Item): AsyncGenerator<Item> {
  yield await Promise.resolve(item);
}

async function read(text: string, name: string): Promise<FileKeyValue[]> {
  const found: FileKeyValue[] = [];
  for await (const pairs of readKeyStream(once(Buffer.from(text)), name)) found.push(...pairs);
  return found;
}

for (const [syntax, arbitrary] of [
  ["yaml", anyPairs],
  ["json", distinct(anyTextPair)],
] as const) {
  test(`the ${syntax} map of any keys is read as the same bytes`, async () => {
    const property = fc.property(arbitrary, async (pairs: KeyAndValue[]) => {
      assert.deepEqual(
        (await read(mapOf(syntax, pairs, true), "standard input")).map(hex),
        pairs.map(hex),
      );
    });
    await fc.assert(property, { numRuns: process.env["WALNUT_CASES"] === "all" ? 500 : 20 });
  });

  test(`a ${syntax} map has no credentials and no key with a lease, and a masked one is refused`, async () => {
    const pairs = [{ key: Buffer.from("/app/secrets/db"), value: Buffer.from("hunter2") }];
    assert.doesNotMatch(mapOf(syntax, pairs, false), /hunter2/);
    await assert.rejects(
      read(mapOf(syntax, pairs, false), `k.${syntax}`),
      /is masked; .* --show-secrets/,
    );
    assert.equal(mapOf(syntax, pairs, true, 1n), "{}\n");
  });
}

test("unsorted keys that do not fit into memory come back in order, each with its value", async () => {
  const count = 6_000;
  const pairOf = (n: number, line: number): FileKeyValue => {
    const name = String(n).padStart(5, "0");
    return {
      key: Buffer.from(name.repeat(400)),
      value: Buffer.from(name.repeat(n % 300)),
      lease: 0n,
      line,
    };
  };
  async function* shuffled(): AsyncGenerator<FileKeyValue[]> {
    for (let line = 0; line < count; line++) {
      yield* once([pairOf((line * 7_919) % count, line + 1)]);
    }
  }
  let next = 0;
  for await (const pairs of sortedSource(TEMPORARY, [{ name: "keys", batches: shuffled() }])
    .batches) {
    for (const pair of pairs) assert.deepEqual(hex(pair), hex(pairOf(next++, 0)));
  }
  assert.equal(next, count);
});

test("the keys of several files come back in order, and only a key with a lease may be in two", async () => {
  const anyKey = fc.array(fc.constantFrom(0, 1, 255), { minLength: 1, maxLength: 7 });
  const anyFile = fc.uniqueArray(fc.tuple(anyKey, fc.constantFrom(0n, 1n, 1n)), {
    minLength: 1,
    selector: ([key]) => key.join(),
  });
  const property = fc.property(fc.array(anyFile, { minLength: 1, maxLength: 4 }), async (lists) => {
    const files = lists.map((list, file) =>
      list.map(([key, lease]) => ({ key: Buffer.from(key), value: Buffer.of(file), lease })),
    );
    const sources = files.map((pairs, file) => ({ name: `file${file}`, batches: once(pairs) }));
    const reading = Array.fromAsync(sortedSource(TEMPORARY, sources).batches);

    const expected = files.flat().filter(({ lease }) => lease === 0n);
    if (new Set(expected.map((pair) => hex(pair)[0])).size < expected.length) {
      await assert.rejects(reading, /is in two sources: file\d and file\d/);
      return;
    }
    const found = (await reading).flat();
    const allKeys = new Set(files.flat().map((pair) => hex(pair)[0]!));
    assert.deepEqual(
      found.map((pair) => hex(pair)[0]),
      [...allKeys].sort(),
    );
    assert.deepEqual(
      found.filter(({ lease }) => lease === 0n).map(hex),
      expected.sort((a, b) => a.key.compare(b.key)).map(hex),
    );
  });
  await fc.assert(property);
});
