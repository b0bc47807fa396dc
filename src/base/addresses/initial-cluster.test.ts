import assert from "node:assert/strict";
import { test } from "node:test";
import { parseInitialCluster } from "./initial-cluster.ts";

test("URLs are grouped by name, and an item is split at its first equals sign", () => {
  assert.deepEqual(
    Object.fromEntries(parseInitialCluster("a=unix://x=y,,b=http://b:1,a=http://a:2,c,")),
    {
      a: ["unix://x=y", "http://a:2"],
      b: ["http://b:1"],
      c: [""],
    },
  );
});

test("the caller can change an item or leave it out before it is grouped", () => {
  const cluster = parseInitialCluster("a=1, , a=2", ({ name, url }, text) =>
    text === " " ? undefined : { name: name.trim(), url },
  );
  assert.deepEqual([...cluster], [["a", ["1", "2"]]]);
});
