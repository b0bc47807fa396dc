/** The results of the operations, their text, and the rule by which a row has become much worse. */
import { median, readable } from "../figures.js";

/** One operation at one size. */
export interface Row {
  readonly scenario: string;
  readonly title: string;
  readonly size: number;
  /** CPU time of one call or job. */
  readonly etcdMs: number;
  readonly walnutMs: number;
  /** The number of calls of which `walnutMs` is the mean. */
  readonly calls: number;
}

/** Single measurements of a row differ by tens of percent, and ratios differ between machines. */
const WORSE_FACTOR = 2;
/** One garbage collection or compilation can add this much to any measurement. */
const NOISE_MS = 50;
/** A row that seems worse is measured this often. Noise rarely hits the same row each time, but a regression does. */
export const MEASUREMENTS_MAX = 3;

/** Walnut's CPU time, divided by etcd's. */
export const ratioOf = ({ walnutMs, etcdMs }: Row): number => walnutMs / etcdMs;

/** The row for the same operation and size. */
export const counterpartOf = (row: Row, others: readonly Row[]): Row | undefined =>
  others.find(({ scenario, title, size }) => scenario === row.scenario && title === row.title && size === row.size);

/** Whether the ratio has more than doubled, by more CPU time than noise explains. */
export function isMuchWorse(row: Row, stored: Row): boolean {
  const expectedMs = ratioOf(stored) * row.etcdMs;
  return row.walnutMs > WORSE_FACTOR * expectedMs && (row.walnutMs - expectedMs) * row.calls > NOISE_MS;
}

/**
 * Returns the rows that are much worse than the stored ones in each of `MEASUREMENTS_MAX` measurements.
 *
 * @param measure gives new rows of a scenario
 * @throws when a row has no stored counterpart
 */
export async function findRegressions(
  rows: readonly Row[],
  stored: readonly Row[],
  measure: (scenario: string) => Promise<readonly Row[]>,
): Promise<Row[]> {
  const isWorse = (row: Row): boolean => {
    const before = counterpartOf(row, stored);
    if (before !== undefined) return isMuchWorse(row, before);
    throw new Error(`'${row.title}' has no stored figure: run 'npm run bench -- operations --write'`);
  };
  let suspects = rows.filter(isWorse);
  for (let measurements = 1; measurements < MEASUREMENTS_MAX; measurements++) {
    const again: Row[] = [];
    for (const name of new Set(suspects.map(({ scenario }) => scenario))) again.push(...(await measure(name)));
    suspects = suspects.map((row) => counterpartOf(row, again)!).filter(isWorse);
  }
  return suspects;
}

/** A sentence with the median of the ratios, and the share of those above 1. */
export function summaryOf(rows: readonly Row[]): string {
  const ratios = rows.map(ratioOf);
  const above = ratios.filter((ratio) => ratio > 1).length;
  return (
    `In the median of ${rows.length} rows, Walnut takes ${median(ratios).toFixed(2)} times etcd's CPU time. ` +
    `It takes more than etcd in ${above} of them (${Math.round((100 * above) / rows.length)} %).`
  );
}

/** In Markdown, from the highest ratio on. */
export function tableOf(rows: readonly Row[], etcdName: string, rowsMax = Infinity): string {
  const worst = rows.toSorted((a, b) => ratioOf(b) - ratioOf(a)).slice(0, rowsMax);
  const lines = worst.map((row) => {
    const cells = [row.title, row.size, readable(row.etcdMs), readable(row.walnutMs), ratioOf(row).toFixed(2)];
    return `| ${cells.join(" | ")} |`;
  });
  return [`| CPU time, ms | size | ${etcdName} | Walnut | ratio |`, "|-|-:|-:|-:|-:|", ...lines].join("\n");
}
