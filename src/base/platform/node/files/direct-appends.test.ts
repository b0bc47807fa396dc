import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { SeededRandom } from "../../../test-support/seeded-random.ts";
import { NodeDisk } from "../disk.ts";

const SIZE = 2_000_000;

// In memory, no write is direct.
for (const parent of [tmpdir(), "/dev/shm"].filter(existsSync)) {
  test(`appends among other writes leave the bytes of plain writes, which a reader sees at once: ${parent}`, async (t) => {
    const folder = mkdtempSync(join(parent, "walnut-appends-"));
    t.after(() => rmSync(folder, { recursive: true }));
    const file = await new NodeDisk().open(join(folder, "log"), "create");
    await file.truncate(SIZE);
    const random = new SeededRandom(1);
    const expected = Buffer.alloc(SIZE);
    for (let at = 0, round = 1; at < SIZE; round++) {
      const lengths = [
        1 + random.below(300),
        1 + random.below(9_000),
        4_096 - (at % 4_096),
        1 + random.below(40_000),
      ];
      const length = Math.min(
        round % 50 === 0 ? 131_071 + random.below(3) : lengths[random.below(4)]!,
        SIZE - at,
      );
      const bytes = expected.subarray(at, at + length).fill(1 + (round % 255));
      await file.writeDurably([bytes], at, SIZE);
      at += length;
      if (round % 7 === 0) {
        const last = expected.subarray(at - 1, at).fill(0xee);
        await (round % 2 === 0
          ? file.write([last], at - 1).then(() => file.datasync())
          : file.writeDurably([last], at - 1));
      }
      assert.ok(readFileSync(file.path).equals(expected), `after append ${round}`);
    }
    await file.close();
  });
}
