import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Bucket } from "../bucket.ts";
import {
  decodeMeta,
  encodeMeta,
  readSeal,
  sealPage,
  sequenceFromNumber,
  sequenceToNumber,
} from "./format.ts";
import { encodeFreeList, parseFreeList } from "./free-list-page.ts";
import { FreeList } from "../commit/free-list.ts";
import { PageSet } from "./page-set.ts";
import { grownBytes, mapBytes } from "../commit/file-growth.ts";
import { parsePage } from "./parse-page.ts";
import { checksumOf } from "./tree-sum.ts";
import { bytesOf } from "../test-support/model-bucket.ts";

const PAGE_BYTES = 1024;
const DOCUMENT = join(import.meta.dirname, "../../../../docs/internals/formats/bolt.md");

/** The bytes of an example in docs/internals/formats/bolt.md, after "```hex NAME". */
function example(name: string): Uint8Array {
  const found = new RegExp(`\`\`\`hex ${name}\n([0-9a-f \n]+)\`\`\``).exec(
    readFileSync(DOCUMENT, "utf8"),
  );
  assert.ok(found !== null, `no example ${name}`);
  return Uint8Array.from(Buffer.from(found[1]!.replaceAll(/\s/g, ""), "hex"));
}

function pageOf(name: string, sealed: boolean): Uint8Array {
  const page = new Uint8Array(PAGE_BYTES);
  page.set(example(name));
  if (sealed) page.set(example("seal"), PAGE_BYTES - 8);
  return page;
}

const location = (id: number): { path: string; pageSize: number; id: number; offset: number } => ({
  path: "db",
  pageSize: PAGE_BYTES,
  id,
  offset: id * PAGE_BYTES,
});

test("the meta page in docs/internals/formats/bolt.md is decoded as documented, and encoded to the same bytes", () => {
  const decoded = decodeMeta(example("meta"));
  const meta = {
    pageSize: 1024,
    root: 4,
    sequence: { low: 0, high: 0 },
    freeList: 5,
    highWater: 6,
    txid: 2,
    isAllSealed: true,
    treeSum: { value: checksumOf(pageOf("leaf", true), 4), isAdopted: false },
  };
  assert.deepEqual(decoded, { kind: "meta", meta });
  const page = new Uint8Array(PAGE_BYTES);
  encodeMeta(page, 0, meta);
  assert.deepEqual(page.subarray(0, 100), example("meta"));
});

test("the leaf page in docs/internals/formats/bolt.md is decoded as documented, and its seal is valid", () => {
  const bytes = pageOf("leaf", true);
  assert.equal(readSeal(bytes, 4), "whole");
  const leaf = parsePage(location(4), bytes, 6);
  assert.deepEqual(leaf.keyAt(0), bytesOf("meta"));
  assert.ok(leaf.isBucketAt(0));
  const pages = {
    path: "db",
    pageSize: PAGE_BYTES,
    highWater: 6,
    get: () => leaf,
    checkDepth: () => undefined,
  };
  const owner = {
    pages: pages as unknown as Bucket["pages"],
    writable: false,
    assertOpen: () => undefined,
    take: (size: number) => new Uint8Array(size),
    keep: (given: Uint8Array) => given,
    release: () => undefined,
  };
  const bucket = new Bucket(owner, 4, { low: 0, high: 0 }).bucket(bytesOf("meta"))!;
  assert.deepEqual(bucket.get(bytesOf("term")), Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 2));
});

test("the free list in docs/internals/formats/bolt.md is decoded as documented, and encoded to the same bytes", () => {
  const bytes = pageOf("free list", false);
  const set = parseFreeList(location(5), bytes, 2, 6);
  assert.deepEqual([...set], [2, 3]);
  const page = new Uint8Array(PAGE_BYTES);
  encodeFreeList(page, 5, 1, set);
  assert.deepEqual(page, bytes);
});

test("the checksum of a meta page covers every used bit", () => {
  const meta = example("meta");
  for (let bit = 16 * 8; bit < 80 * 8; bit++) {
    const flipped = meta.slice();
    flipped[bit >>> 3]! ^= 1 << (bit & 7);
    assert.equal(decodeMeta(flipped).kind, "damaged", `bit ${bit}`);
  }
});

test("every flipped bit of a sealed page is rejected, or is not used", () => {
  const page = pageOf("leaf", true);
  for (let bit = 0; bit < PAGE_BYTES * 8; bit++) {
    const flipped = page.slice();
    flipped[bit >>> 3]! ^= 1 << (bit & 7);
    const inMark = bit >= (PAGE_BYTES - 8) * 8 && bit < (PAGE_BYTES - 4) * 8;
    if (inMark) assert.equal(parsePage(location(4), flipped, 6).count, 1);
    else assert.throws(() => parsePage(location(4), flipped, 6), /BOLT_/, `bit ${bit}`);
  }
});

test("a seal is valid for one page id", () => {
  const page = new Uint8Array(PAGE_BYTES);
  sealPage(page, 7);
  assert.equal(readSeal(page, 7), "whole");
  assert.equal(readSeal(page, 8), "none");
  page[9] = 1;
  assert.equal(readSeal(page, 7), "broken");
});

test("a 64-bit sequence is split into two halves and back", () => {
  assert.equal(sequenceToNumber(sequenceFromNumber(2 ** 53 - 1)), 2 ** 53 - 1);
  assert.deepEqual(sequenceFromNumber(2 ** 40 + 5), { low: 5, high: 256 });
});

test("the map size doubles from 32 KiB to 1 GiB, then grows in steps of 1 GiB", () => {
  assert.equal(mapBytes(1), 32_768);
  assert.equal(mapBytes(32_769), 65_536);
  assert.equal(mapBytes(2 ** 30), 2 ** 30);
  assert.equal(mapBytes(2 ** 30 + 1), 2 ** 31);
  assert.equal(mapBytes(2 ** 31 + 1), 3 * 2 ** 30);
});

test("a file has its map size up to 16 MiB, then 16 MiB more than it needs", () => {
  assert.equal(grownBytes(32_768, 20_000, 32_768), 32_768);
  assert.equal(grownBytes(32_768, 40_000, 65_536), 65_536);
  assert.equal(grownBytes(2 ** 24, 2 ** 24 + 4096, 2 ** 25), 2 ** 25 + 4096);
});

test("the lowest free pages are allocated first, and several pages are consecutive", () => {
  const free = new PageSet();
  for (const id of [3, 4, 6, 7, 8, 70]) free.add(id);
  const list = new FreeList(free);
  assert.equal(list.allocate(3, 1), 6);
  assert.equal(list.allocate(2, 1), 3);
  assert.equal(list.allocate(2, 1), 0);
  assert.equal(list.allocate(1, 1), 70);
  assert.equal(list.allocate(1, 1), 0);
});

test("a freed page can be reused when no readable state has it", () => {
  const list = new FreeList(new PageSet());
  const released: number[] = [];
  const release = (durable: number, readers: number[]): number[] => {
    released.length = 0;
    list.release(durable, readers, (id) => released.push(id));
    return [...released];
  };
  list.recordAllocation(12, 7); // page 12 was allocated by transaction 7
  list.addPending(10, 2, 5); // freed by transaction 5: states up to 4 have it
  list.addPending(12, 1, 9);
  assert.deepEqual(release(4, []), []);
  assert.deepEqual(release(9, [4]), [12]); // the reader of 4 is older than the allocation of 12
  assert.deepEqual(release(9, [5]), [10, 11]);
  assert.equal(list.pendingPages, 0);
  assert.throws(() => list.addPending(10, 1, 10), /freed twice/);
});
