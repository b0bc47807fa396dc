import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { ByteHeap } from "./byte-heap.ts";
import { bytesFromLatin1, latin1FromBytes } from "../binary/text.ts";

/** Owners with the address of their bytes and the expected content. */
class Owners {
  readonly heap = new ByteHeap((owner, address) => this.addresses.set(owner, address));
  readonly addresses = new Map<number, number>();
  readonly expected = new Map<number, string>();

  add(owner: number, text: string): void {
    this.addresses.set(
      owner,
      this.heap.add(owner, bytesFromLatin1(`<${text}>`), 1, 1 + text.length),
    );
    this.expected.set(owner, text);
  }

  remove(owner: number): void {
    this.heap.remove(this.addresses.get(owner)!);
    this.addresses.delete(owner);
    this.expected.delete(owner);
  }

  check(): void {
    this.heap.check((owner) => this.addresses.get(owner)!);
    assert.equal(this.heap.size, this.expected.size);
    for (const [owner, text] of this.expected) {
      const address = this.addresses.get(owner)!;
      assert.equal(latin1FromBytes(this.heap.copyAt(address)), text);
      assert.equal(this.heap.lengthAt(address), text.length);
    }
  }
}

/** Long ones fill blocks quickly; the longest have a separate block. */
const text = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.tuple(fc.string({ unit: fc.constantFrom("a", "\0", "\xff") }), fc.nat(16_000)),
  },
  { weight: 1, arbitrary: fc.tuple(fc.constant("own"), fc.nat(200_000)) },
);

test("each owner finds its bytes, whatever is added and removed", async () => {
  const step = fc.tuple(fc.boolean(), fc.nat(100), text);
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 300, size: "max" }), (steps) => {
      const owners = new Owners();
      for (const [adds, owner, [head, padding]] of steps) {
        if (owners.expected.has(owner)) owners.remove(owner);
        if (adds) owners.add(owner, head + "p".repeat(padding));
      }
      owners.check();
    }),
    { numRuns: 50 },
  );
});

test("compare gives the same results as comparing the bytes", async () => {
  const some = fc
    .tuple(
      fc.constantFrom(0, 3, 125, 300),
      fc.uint8Array({ maxLength: 6 }),
      fc.constantFrom(0, 200),
    )
    .map(([before, middle, after]) =>
      Uint8Array.of(...new Uint8Array(before), ...middle, ...new Uint8Array(after)),
    );
  const heap = new ByteHeap(() => undefined);
  await fc.assert(
    fc.property(some, some, (a, b) => {
      const address = heap.add(1, a, 0, a.length);
      const [left, right] = [latin1FromBytes(a), latin1FromBytes(b)];
      const order = Number(left > right) - Number(left < right);
      assert.equal(Math.sign(heap.compare(address, b, 0, b.length)), order);
      assert.equal(
        Math.sign(heap.compare(address, Uint8Array.of(9, ...b, 9), 1, 1 + b.length)),
        order,
      );
      assert.equal(heap.equals(address, b, 0, b.length), left === right);
      heap.remove(address);
    }),
  );
});

test("after many additions and removals a heap uses at most twice the size of its items, plus two blocks", () => {
  const owners = new Owners();
  const block = 262_144;
  for (let i = 0; i < 200_000; i++) {
    const owner = (i * 7919) % 20_000;
    if (owners.expected.has(owner)) owners.remove(owner);
    owners.add(owner, `key ${i} ${"x".repeat(i % 60)}`);
  }
  owners.check();
  let live = 0;
  for (const text of owners.expected.values()) live += 8 + Math.ceil(text.length / 4) * 4;
  assert.ok(
    owners.heap.blockBytes <= 2 * live + 2 * block,
    `${owners.heap.blockBytes} for ${live}`,
  );
  owners.expected.forEach((_, owner) => owners.remove(owner));
  owners.check();
  assert.ok(owners.heap.blockBytes <= block);
});

test("an item is removed once", () => {
  const heap = new ByteHeap(() => undefined);
  const address = heap.add(1, bytesFromLatin1("a"), 0, 1);
  heap.remove(address);
  assert.throws(() => heap.remove(address), /removed once/);
});
