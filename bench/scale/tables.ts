/** The results of the scale benchmark as Markdown tables. */
import { readable } from "../figures.js";
import type { Cost } from "./cost.js";
import type { ValuesFigures } from "./large-values.js";
import { type KeysFigures, PAGE_KEYS } from "./many-keys.js";
import type { Compared, ScaleResults } from "./run.js";
import { LARGE_VALUE_BYTES, type Sizes, sizesAt } from "./sizes.js";

const NO_FIGURE = "–";

type Row = readonly [title: string, etcd: number, walnut: number];
/** Walnut's cost of a task at both sizes, and the items that the task works on. */
type Task = readonly [title: string, items: keyof Sizes, tenth: Cost, full: Cost];

/** Three tables: both servers side by side, Walnut's stalls, and the growth of its cost per item. */
export function scaleTables(results: ScaleResults, etcdName: string): string {
  const { fraction, kill, keys, values } = results;
  const sizes = sizesAt(fraction);
  const rows: Row[] = [];
  if (keys !== undefined) rows.push(...rowsOfKeys(keys, sizes));
  if (values !== undefined) rows.push(...rowsOfValues(values, sizes));
  if (kill !== undefined) rows.push(["restart after SIGKILL with little data, s", kill.etcd, kill.walnut]);
  const tasks = tasksOf(results);
  return [
    table(
      ["lower is better", etcdName, "walnut"],
      rows.map(([title, etcd, walnut]) => [title, readable(etcd), readable(walnut)]),
    ),
    table(
      ["Walnut's event loop, ms", "stall of an idle thread", "most CPU time in a turn", "longest stall"],
      tasks.flatMap(stallCells),
    ),
    table(
      ["Walnut's CPU time per item, µs", "a tenth of the size", "full size", "growth"],
      tasks.map((task) => growthCells(task, fraction)),
    ),
  ]
    .flat()
    .join("\n\n");
}

function rowsOfKeys({ etcd, walnut }: Compared<KeysFigures>, sizes: Sizes): Row[] {
  const opened = `${whole(sizes.earlierWatchers + sizes.watchers)} watchers and ${whole(sizes.leases)} leases`;
  const slowest = "the slowest get meanwhile, ms";
  return [
    [`restart with ${whole(sizes.keys)} keys, s`, etcd.restart.seconds, walnut.restart.seconds],
    [`resident memory with those, ${opened}, MB`, etcd.residentBytes / 1e6, walnut.residentBytes / 1e6],
    ["count the keys, s", etcd.count.seconds, walnut.count.seconds],
    [`list ${whole(sizes.listedKeys)} keys in pages of ${PAGE_KEYS}, s`, etcd.pages.seconds, walnut.pages.seconds],
    [`open ${whole(sizes.watchers)} watchers, s`, etcd.watchers.seconds, walnut.watchers.seconds],
    ["hash the keys, s", etcd.hash.seconds, walnut.hash.seconds],
    [slowest, etcd.hash.readMs!, walnut.hash.readMs!],
    [
      `compaction that deletes ${whole(sizes.rewrittenKeys)} revisions, s`,
      etcd.compaction.seconds,
      walnut.compaction.seconds,
    ],
    [slowest, etcd.compaction.readMs!, walnut.compaction.readMs!],
    [`defragment ${gigabytes(walnut.defragmentedBytes)}, s`, etcd.defragment.seconds, walnut.defragment.seconds],
    [slowest, etcd.defragment.readMs!, walnut.defragment.readMs!],
  ];
}

function rowsOfValues({ etcd, walnut }: Compared<ValuesFigures>, sizes: Sizes): Row[] {
  const stored = gigabytes(sizes.largeValues * LARGE_VALUE_BYTES);
  return [
    [`restart with ${stored} in 16 KB values, s`, etcd.restart.seconds, walnut.restart.seconds],
    [
      `its snapshot of ${gigabytes(walnut.snapshotBytes)}, saved by \`etcdctl\`, s`,
      etcd.snapshot.seconds,
      walnut.snapshot.seconds,
    ],
    ["the same, CPU seconds of the server", etcd.snapshot.cpuSeconds, walnut.snapshot.cpuSeconds],
  ];
}

function tasksOf({ keys, values }: ScaleResults): Task[] {
  const tasks: Task[] = [];
  if (keys !== undefined) {
    const { tenth, walnut } = keys;
    tasks.push(
      ["restart with many keys", "keys", tenth.restart, walnut.restart],
      ["grant leases, each with a key", "leases", tenth.leases, walnut.leases],
      ["open watchers", "watchers", tenth.watchers, walnut.watchers],
      ["list keys", "listedKeys", tenth.pages, walnut.pages],
      ["hash keys", "keys", tenth.hash, walnut.hash],
      ["compact keys", "keys", tenth.compaction, walnut.compaction],
      ["defragment keys", "keys", tenth.defragment, walnut.defragment],
    );
  }
  if (values !== undefined) {
    const { tenth, walnut } = values;
    tasks.push(
      ["restart with large values", "largeValues", tenth.restart, walnut.restart],
      ["snapshot of large values", "largeValues", tenth.snapshot, walnut.snapshot],
    );
  }
  return tasks;
}

function stallCells([title, , , { stallMs, turnCpuMs, idleStallMs }]: Task): string[][] {
  if (stallMs === undefined || turnCpuMs === undefined || idleStallMs === undefined) return [];
  return [[title, readable(idleStallMs), readable(turnCpuMs), readable(stallMs)]];
}

function growthCells([title, items, tenth, full]: Task, fraction: number): string[] {
  const before = (tenth.cpuSeconds * 1e6) / sizesAt(fraction / 10)[items];
  const after = (full.cpuSeconds * 1e6) / sizesAt(fraction)[items];
  const figures = [title, readable(before), readable(after)];
  // Linux counts CPU time in hundredths of a second, so a tiny task may have none.
  if (before === 0 || after === 0) return [...figures, NO_FIGURE];
  const percent = (after / before - 1) * 100;
  return [...figures, `${Math.round(percent)} %`];
}

/** One table, or none without rows. */
function table(columns: readonly string[], rows: readonly (readonly string[])[]): string[] {
  if (rows.length === 0) return [];
  return [[columns, columns.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n")];
}

const whole = (count: number): string => count.toLocaleString("en-US");
const gigabytes = (bytes: number): string => `${readable(bytes / 1e9)} GB`;
