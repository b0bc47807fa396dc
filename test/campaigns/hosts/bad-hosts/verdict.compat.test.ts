import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { PROJECT } from "../../../support/binaries.ts";
import { HOSTS } from "./hosts/all.ts";
import { judge, LIMITS_PAGE, limitsIn, type Outcome } from "./verdict.ts";

const LIMITS = limitsIn(
  "# A\nfew files\n## Limits\n\n- It needs many\n  threads.\n\n## Documentation\nfew files\n",
);
const passes = (walnut: Outcome["grade"], etcd: Outcome["grade"], limit?: string): boolean =>
  judge({ grade: walnut, detail: "" }, { grade: etcd, detail: "" }, limit, LIMITS).passes;

test("a row that is worse than etcd passes only if the manual's limits name it", () => {
  assert.equal(passes("serves", "serves"), true);
  assert.equal(passes("explains", "fails"), true);
  assert.equal(passes("explains", "serves"), false);
  assert.equal(passes("fails", "explains"), false);
  assert.equal(passes("fails", "serves", "many threads"), true);
  assert.equal(passes("fails", "serves", "few files"), false);
});

test("no limit excuses a failed set-up, or a host on which both servers fail", () => {
  assert.equal(passes("broken", "serves", "many threads"), false);
  assert.equal(passes("serves", "broken"), false);
  assert.equal(passes("fails", "fails", "many threads"), false);
});

test("the manual names the limit of each host that has one", () => {
  const limits = limitsIn(readFileSync(join(PROJECT, LIMITS_PAGE), "utf8"));
  const named = Object.values(HOSTS).flatMap(({ limit }) => limit ?? []);
  assert.notEqual(named.length, 0);
  for (const limit of named) {
    assert.ok(limits.includes(limit), `the manual's limits lack "${limit}"`);
  }
});
