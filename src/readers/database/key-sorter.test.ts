import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../sim/disk.ts";
import { type KeyHistory, KeySorter } from "./key-sorter.ts";

test("keys are sorted with the sums of their versions, also when most of them are in a temporary file", async () => {
  const disk = new SimDisk();
  await disk.makeFolder("/tmp");
  const sorter = new KeySorter(disk, "/tmp", { collectedBytes: 2_000, runBytes: 3_000 });
  const expected = new Map<string, KeyHistory>();
  let seed = 1;
  const random = (below: number): number => {
    seed = (seed * 48_271) % 0x7fff_ffff;
    return seed % below;
  };
  for (let main = 2; main < 5_000; main++) {
    const name = `/registry/${"x".repeat(random(3) * 200)}${random(900)}`;
    const key = new TextEncoder().encode(`--${name}--`);
    const [sub, isDeletion, stored, value] = [
      random(3),
      random(5) === 0,
      50 + random(1_000),
      random(50),
    ];
    const offset = main % 10 === 0 ? undefined : main * 2 ** 24;
    sorter.add(key, 2, key.length - 2, main, sub, isDeletion, stored, value, offset);
    const before = expected.get(name);
    expected.set(name, {
      key: key.slice(2, -2),
      main,
      sub,
      isDeletion,
      newestBytes: stored,
      valueBytes: value,
      versions: (before?.versions ?? 0) + 1,
      totalBytes: (before?.totalBytes ?? 0) + stored,
      offset,
    });
    if (main % 100 === 0) await sorter.spillIfNeeded();
  }
  const found: KeyHistory[] = [];
  for await (const batch of sorter.sorted()) found.push(...batch);
  await sorter.close();
  assert.deepEqual(
    found,
    [...expected].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, history]) => history),
  );
  assert.deepEqual(await disk.list("/tmp"), [], "the temporary file has no name");
});
