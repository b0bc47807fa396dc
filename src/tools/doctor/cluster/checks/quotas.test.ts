import assert from "node:assert/strict";
import test from "node:test";
import type { QuotaPage } from "../../../../server/reports/quota-page.ts";
import { parseSize } from "../../../../base/input/typed-values.ts";
import { type ClusterReport, judgeCluster } from "../judge-cluster.ts";
import { sampleFacts } from "../test-support/sample-facts.ts";

const NONE: QuotaPage = {
  file: "/prod/quotas",
  fault: null,
  isCounting: false,
  quotas: [],
  rules: [],
  rejections: [],
};
const using = (usedBytes: number, limitBytes = 1000): QuotaPage => ({
  ...NONE,
  quotas: [{ prefix: "/shop/", line: 1, usedBytes, limitBytes }],
  rules: [{ pattern: "/shop/", limitBytes }],
});

function judge(...pages: readonly (QuotaPage | null)[]): ClusterReport {
  return judgeCluster(sampleFacts(pages.map((quotas) => ({ quotas }))), {
    flags: {},
    variables: [],
  });
}

const codes = ({ findings }: ClusterReport): string[] => findings.map(({ code }) => code);

test("the check is left out without a quota, and warns once from 80 % on", () => {
  assert.ok(judge(NONE, NONE, null).checks.every(({ check }) => check !== "quotas"));
  const below = judge(using(799), using(799), using(700));
  assert.deepEqual(
    [below.verdict, below.checks.find(({ check }) => check === "quotas")?.seen],
    ["healthy", "/shop/ has 799 B of 1.0 kB (79 %)"],
  );
  const near = judge(using(700), using(800), using(800));
  assert.deepEqual(codes(near), ["prefix-near-quota"]);
  assert.match(near.findings[0]!.steps[0]!.commands[0]!, /sizes .*--prefix=\/shop\//);
});

test("a mistake in the file, a member with other quotas and an unfinished count are reported", () => {
  assert.deepEqual(codes(judge({ ...NONE, fault: "line 1: why" }, NONE, NONE)), [
    "quota-file-invalid",
  ]);
  assert.deepEqual(codes(judge(using(1), using(1), NONE)), ["quotas-differ"]);
  assert.equal(judge(using(1), using(1), { ...using(1), isCounting: true }).verdict, "incomplete");
});

test("differences are shown without choosing a side, also beside a mistake in the file", () => {
  const typo = { ...using(1), fault: "line 1: why" };
  const report = judge({ ...typo, rules: [{ pattern: "/mail/", limitBytes: 1000 }] }, typo, typo);
  assert.deepEqual(codes(report), ["quota-file-invalid", "quotas-differ"]);
  assert.match(report.findings[1]!.summary, /: \/shop\/=1000 on m2 and m3; \/mail\/=1000 on m1\./);
});

test("rejected writes and a quota without keys are notes", () => {
  const rejected = judge(
    using(580),
    { ...using(580), rejections: [{ prefix: "/shop/", at: 0 }] },
    using(580),
  );
  assert.deepEqual([rejected.verdict, codes(rejected)], ["healthy", ["prefix-quota-exceeded"]]);
  assert.deepEqual(codes(judge(using(0), using(0), using(0))), ["quota-unused"]);
  assert.deepEqual(codes(judge(using(0), using(0), { ...using(0), isCounting: true })), []);
});

test("sizes agree with what was typed", () => {
  const seen = (used: string, limit: string) =>
    judge(using(parseSize(used)!, parseSize(limit))).checks.find(({ check }) => check === "quotas")
      ?.seen;
  assert.equal(seen("1MB", "1MiB"), "/shop/ has 976.5 KiB of 1.0 MiB (95 %)");
  assert.equal(seen("1999MB", "2GB"), "/shop/ has 1.9 GB of 2.0 GB (99 %)");
  for (const size of ["500 MiB", "1000 MiB", "128 MB", "1.25 GiB", "1.1 MiB", "12345 B"]) {
    assert.equal(seen(size, size), `/shop/ has ${size} of ${size} (100 %)`);
  }
});

test("the advice for a full database names leases, which no prefix quota limits", () => {
  const facts = sampleFacts([{ dbBytes: 900, dbBytesInUse: 900, quota: { bytes: 1000 } }]);
  assert.match(
    JSON.stringify(judgeCluster(facts, { flags: {}, variables: [] }).findings),
    /revoke leaked leases/,
  );
});
