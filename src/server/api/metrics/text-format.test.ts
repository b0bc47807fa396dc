import assert from "node:assert/strict";
import test from "node:test";
import { Registry, sortFamilies } from "./registry.ts";
import { familyText, numberText } from "./text-format.ts";

test("numbers have Go's format", () => {
  const cases: readonly (readonly [number, string])[] = [
    [0, "0"],
    [-1, "-1"],
    [0.1, "0.1"],
    [0.0001, "0.0001"],
    [0.00001, "1e-05"],
    [0.00012345, "0.00012345"],
    [0.000000123, "1.23e-07"],
    [999_999, "999999"],
    [1_000_000, "1e+06"],
    [1_234_567.5, "1.2345675e+06"],
    [2_147_483_648, "2.147483648e+09"],
    [2 ** 64, "1.8446744073709552e+19"],
    [1e100, "1e+100"],
    [Number.POSITIVE_INFINITY, "+Inf"],
    [Number.NEGATIVE_INFINITY, "-Inf"],
    [Number.NaN, "NaN"],
  ];
  for (const [value, text] of cases) assert.equal(numberText(value), text);
});

test("families, series and labels are sorted; a family without series is omitted", () => {
  const registry = new Registry();
  const calls = registry.samples({
    name: "b_total",
    kind: "counter",
    help: "Calls.",
    labels: ["type", "code"],
  });
  calls.with({ type: "x", code: "2" }).add(3);
  calls.with({ code: "10", type: "y" }).add(1);
  registry.samples({ name: "c", kind: "gauge", help: "None yet.", labels: ["a"] });
  registry.samples({ name: "a", kind: "gauge", help: 'A "line"\nand a \\.' }).with({}).value = 1e6;
  assert.deepEqual(
    sortFamilies(registry.families)
      .map((family) => familyText(family))
      .join("")
      .split("\n"),
    [
      String.raw`# HELP a A "line"\nand a \\.`,
      "# TYPE a gauge",
      "a 1e+06",
      "# HELP b_total Calls.",
      "# TYPE b_total counter",
      'b_total{code="10",type="y"} 1',
      'b_total{code="2",type="x"} 3',
      "",
    ],
  );
});

test("the buckets of a histogram are cumulative", () => {
  const registry = new Registry();
  const family = registry.histogram({
    name: "t",
    kind: "histogram",
    help: "Times.",
    labels: ["to"],
    buckets: [0.5, 2],
  });
  const times = family.with({ to: 'a"b' });
  times.observe(0.5);
  times.observe(1, 4);
  times.observe(3);
  assert.deepEqual(familyText(family).split("\n").slice(2), [
    String.raw`t_bucket{to="a\"b",le="0.5"} 1`,
    String.raw`t_bucket{to="a\"b",le="2"} 5`,
    String.raw`t_bucket{to="a\"b",le="+Inf"} 6`,
    String.raw`t_sum{to="a\"b"} 7.5`,
    String.raw`t_count{to="a\"b"} 6`,
    "",
  ]);
});
