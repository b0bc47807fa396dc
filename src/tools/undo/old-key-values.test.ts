import assert from "node:assert/strict";
import { test } from "node:test";
import { bytesFromLatin1, latin1FromBytes } from "../../base/binary/text.ts";
import { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { mebibytes } from "../../base/units.ts";
import { withOldKeyValues, type KeySteps, type KeyValueSource } from "./old-key-values.ts";

/** Each key is a number, and was written at that revision. The key 0 had no value. */
class NumberStore implements KeyValueSource {
  readonly readRevisions: number[] = [];
  readonly #valueBytes: number;

  constructor(valueBytes: number) {
    this.#valueBytes = valueBytes;
  }

  revisionBefore(key: string): { main: number; sub: number } | undefined {
    return key === "0" ? undefined : { main: Number(key), sub: 0 };
  }

  keyValueBefore(key: string): Uint8Array {
    const modRevision = Number(key);
    this.readRevisions.push(modRevision);
    const value = new Uint8Array(this.#valueBytes);
    return KeyValue.encode(
      KeyValue.create({ key: bytesFromLatin1(key), modRevision, value }),
    ).finish();
  }
}

/** The numbers below `count`, out of order. */
function scatteredNumbers(count: number): number[] {
  return Array.from({ length: count }, (_, position) => (position * 7_919) % count);
}

function stepsOf(number: number): KeySteps {
  return { key: bytesFromLatin1(`${number}`), first: 10_000 + number, last: 20_000 + number };
}

function assertEachHasItsKeyValue(store: NumberStore, numbers: readonly number[]): void {
  const found = withOldKeyValues(store, numbers.map(stepsOf))
    .map(({ key, first, last, oldKeyValue }) => [
      latin1FromBytes(key),
      first,
      last,
      oldKeyValue?.modRevision ?? 0,
    ])
    .toArray();
  const expected = numbers.map((number) => [`${number}`, 10_000 + number, 20_000 + number, number]);
  assert.deepEqual(found, expected);
}

test("scattered key-values are read once each, in a few passes over the file", () => {
  const store = new NumberStore(10);
  assertEachHasItsKeyValue(store, scatteredNumbers(4_000));

  const reads = store.readRevisions;
  const backwardSteps = reads.filter((revision, position) => revision < (reads[position - 1] ?? 0));
  assert.equal(reads.length, 3_999);
  assert.equal(backwardSteps.length, 2);
});

test("under a tight memory limit, few keys are read ahead", () => {
  const store = new NumberStore(10);
  let returnedCount = 0;
  for (const _ of withOldKeyValues(store, scatteredNumbers(30_000).map(stepsOf), mebibytes(160))) {
    assert.ok(store.readRevisions.length - returnedCount <= 4_096);
    returnedCount++;
  }
  assert.equal(returnedCount, 30_000);
});

test("only some megabytes of large key-values are read ahead, and the others when they are needed", () => {
  const numbers = scatteredNumbers(30);
  const store = new NumberStore(mebibytes(1));
  withOldKeyValues(store, numbers.map(stepsOf)).next();
  assert.equal(store.readRevisions.length, 12);

  assertEachHasItsKeyValue(new NumberStore(mebibytes(1)), numbers);
});
