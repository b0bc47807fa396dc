import assert from "node:assert/strict";
import { test } from "node:test";
import { rowText } from "./rows.js";

test("a row compares medians, and says whether its target is met", () => {
  const [etcd, own] = [
    [100, 900, 200],
    [400, 300, 100],
  ];
  assert.equal(rowText(["a", Number, "more", { times: 1.5 }], etcd, own), "| a | 200 | 300 | 1.50 | ratio 1.5: met |");
  assert.match(rowText(["a", Number, "less", { times: 1 }], etcd, own), /0\.667 \| ratio 1: \*\*missed/);
  assert.match(rowText(["a", Number, "less", { atMost: 300 }], etcd, own), /at most 300: met/);
  assert.match(rowText(["a", Number, "less", { atMost: 299 }], etcd, own), /at most 299: \*\*missed/);
});
