import assert from "node:assert/strict";
import { test } from "node:test";
import { diskSpaceOf, type FileSystemStats } from "./disk-space.ts";

const CASES: [title: string, stats: FileSystemStats, freeBytes: number][] = [
  ["virtiofs", { bsize: 2 ** 20, frsize: 4096, blocks: 9, bavail: 5 }, 20_480],
  ["a system without frsize", { bsize: 4096, blocks: 9, bavail: 5 }, 20_480],
  ["a full disk", { bsize: 4096, frsize: 4096, blocks: 9, bavail: 0 }, 0],
  ["a file system without totals", { bsize: 4096, frsize: 4096, blocks: 0, bavail: 0 }, Infinity],
  ["a file system without a unit", { bsize: 0, frsize: 0, blocks: 9, bavail: 5 }, Infinity],
  ["a file system without statfs", {}, Infinity],
];

for (const [title, stats, freeBytes] of CASES) {
  test(`${title} has ${freeBytes} bytes free`, () =>
    assert.equal(diskSpaceOf(stats).freeBytes, freeBytes));
}
