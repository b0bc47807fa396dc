/** Undoes only some requests of a range, or only one key of a request. */
import assert from "node:assert/strict";
import test from "node:test";
import { bytesOf } from "../../server/member/test-support/fixture.ts";
import type { ExceptedRange } from "./exceptions.ts";
import { UndoFixture } from "./test-support/fixture.ts";

for (const age of ["young", "purged and compacted"]) {
  for (const unit of ["index", "revision"] as const) {
    test(`the writes of excepted requests stay, named by ${unit}: ${age}`, async () => {
      const fixture = await UndoFixture.start();
      if (age !== "young") await fixture.purge();
      for (const key of ["a", "b", "c", "d", "e", "f"]) await fixture.put(key, "old");
      const ranges: ExceptedRange[] = [];
      const byAnother = async (write: () => Promise<void>): Promise<void> => {
        await write();
        ranges.push({ first: fixture[unit], last: fixture[unit] });
      };
      const here = (): { index: number } | { revision: number } =>
        unit === "index" ? { index: fixture.index } : { revision: fixture.revision };

      await fixture.delete("a");
      const from = here();
      await byAnother(() => fixture.put("b", "theirs"));
      await byAnother(() => fixture.delete("c"));
      await byAnother(() => fixture.put("d", "theirs"));
      await byAnother(() => fixture.put("new", "theirs"));
      for (const key of ["d", "new", "e", "f"]) await fixture.delete(key);
      await byAnother(() => fixture.put("e", "theirs"));
      await byAnother(() => fixture.put("f", "theirs"));
      await fixture.delete("f");
      const points = { from, to: here() };
      if (age !== "young") await fixture.compact();

      const outcomes = await fixture.undo({ points, exceptions: { unit, ranges } });
      assert.deepEqual(outcomes, {
        a: "restored",
        d: "restored",
        new: "restored",
        e: "newer",
        f: "restored",
      });
      const theirs = { b: "theirs", d: "theirs", e: "theirs", f: "theirs", new: "theirs" };
      assert.deepEqual(await fixture.values(), { a: "old", ...theirs });
    });
  }
}

test("a whole key does not select the keys that begin with it", async () => {
  for (const key of ["/acl/user1", "/registry/pods/shop/web"]) {
    const fixture = await UndoFixture.start();
    for (const each of [key, `${key}0`]) await fixture.put(each, "old");
    await fixture.delete("/", "0");
    const point = { revision: fixture.revision };
    await fixture.undo({
      points: { from: point, to: point },
      prefix: bytesOf(key),
      isWholeKey: true,
    });
    assert.deepEqual(await fixture.values(), { [key]: "old" });
  }
});

for (const age of ["young", "purged and compacted"]) {
  test(`only deletions are undone, and each key gets the value that it lost: ${age}`, async () => {
    const fixture = await UndoFixture.start();
    if (age !== "young") await fixture.purge();
    for (const key of ["a", "b", "c"]) await fixture.put(key, "old");
    await fixture.put("a", "new");
    const from = { index: fixture.index };
    await fixture.put("b", "new");
    for (const key of ["b", "c"]) await fixture.delete(key);
    await fixture.put("c", "new");
    const points = { from, to: { index: fixture.index } };
    if (age !== "young") await fixture.compact();

    const outcomes = await fixture.undo({ points, onlyDeletes: true });
    assert.deepEqual(outcomes, { b: "restored", c: "newer" });
    assert.deepEqual(await fixture.values(), { a: "new", b: "new", c: "new" });
  });
}
