import assert from "node:assert/strict";
import test from "node:test";
import { drawBarChart } from "./bar-chart.js";
import { tableOf, type Row } from "./rows.js";

const rows: Row[] = [
  { title: "memory", unit: "MB", better: "less", etcd: 2, walnut: 40 },
  { title: "put <one key>", unit: "puts/s", better: "more", etcd: 20_000, walnut: 50_000 },
];

test("the table has Walnut's figure divided by etcd's", () => {
  assert.match(tableOf(rows, "etcd"), /^\| put <one key> \| puts\/s \| 20,000 \| 50,000 \| 2.50 \| more \|$/m);
});

test("the chart is well-formed and has a bar for each server in each row, cut off at the end of the scale", () => {
  const svg = drawBarChart(rows, "etcd");
  const bars = [...svg.matchAll(/<rect x="346" y="[\d.]+" width="([\d.]+)"/g)].map((match) => Number(match[1]));
  assert.deepEqual(
    bars.map((width) => (width / bars[0]!).toFixed(1)),
    ["1.0", "2.5", "1.0", "4.0"],
  );
  assert.match(svg, /put &lt;one key&gt;/);
  const open: string[] = [];
  for (const [, closing, name, , alone] of svg.matchAll(/<(\/?)([a-z]+)([^>]*?)(\/?)>/g)) {
    if (closing === "/") assert.equal(open.pop(), name);
    else if (alone !== "/") open.push(name!);
  }
  assert.deepEqual(open, []);
});
