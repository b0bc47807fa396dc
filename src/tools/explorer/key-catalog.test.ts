import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { test } from "node:test";
import type { KeyHistory } from "../../readers/database/key-sorter.ts";
import { nodePlatform } from "../../base/platform/node/node-platform.ts";
import { KeyCatalog } from "./key-catalog.ts";

/** More than a block of 64 KiB, in ascending order. */
const histories = Array.from({ length: 5_000 }, (_, i): KeyHistory => {
  const key = Buffer.from(`/${"abcde"[Math.floor(i / 1_000)]}/${String(i).padStart(20, "0")}`);
  const main = i + 2;
  return {
    key,
    main,
    sub: 0,
    isDeletion: i % 7 === 0,
    newestBytes: i,
    valueBytes: i,
    versions: 1,
    totalBytes: i * 2,
  };
});

const database = {
  async *histories(): AsyncGenerator<readonly KeyHistory[]> {
    for (let i = 0; i < histories.length; i += 500) {
      yield await Promise.resolve(histories.slice(i, i + 500));
    }
  },
};

test("the catalog has the keys of the database, in memory and in a file", async () => {
  const { disk } = nodePlatform({ log: { level: "error" } });
  for (const memoryMax of [Infinity, 0]) {
    const catalog = await KeyCatalog.read(disk, tmpdir(), database, () => undefined, memoryMax);
    const read = async (prefix?: string): Promise<string[]> => {
      const found: string[] = [];
      const options = prefix === undefined ? {} : { prefix: Buffer.from(prefix) };
      for await (const batch of catalog.histories(options)) found.push(...batch.map(textOf));
      return found;
    };
    assert.deepEqual(await read(), histories.map(textOf));
    assert.deepEqual(await read("/c/"), histories.slice(2_000, 3_000).map(textOf));
    assert.deepEqual(await read("/bb"), []);
    await catalog.close();
  }
});

const textOf = ({ key, ...facts }: KeyHistory): string =>
  `${Buffer.from(key).toString()} ${JSON.stringify(facts)}`;
