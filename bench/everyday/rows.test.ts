import assert from "node:assert/strict";
import { test } from "node:test";
import { rowText } from "./rows.js";

test("a row compares medians, with a ratio above 1 where Walnut is better", () => {
  const [etcd, own] = [
    [100, 900, 200],
    [400, 300, 100],
  ];
  assert.equal(rowText(["a", Number, "more"], etcd, own), "| a | 200 | 300 | 1.50 |");
  assert.equal(rowText(["a", Number, "less"], etcd, own), "| a | 200 | 300 | 0.667 |");
});
