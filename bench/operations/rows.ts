/** The results of the operations, their text, and the rule by which a row has become much worse. */
import { median, readable } from "../figures.ts";

/** The CPU time of one call or job on each server. */
export interface CpuTimes {
  readonly etcdMs: number;
  readonly walnutMs: number;
}

/** One operation at one size, with its CPU times on warm members. */
export interface Row extends CpuTimes {
  readonly scenario: string;
  readonly title: string;
  readonly size: number;
  /** The number of calls of which `walnutMs` is the mean. */
  readonly calls: number;
  /** The CPU times in the first run at this size, which include V8's compiling. */
  readonly first: CpuTimes;
}

/** Single measurements of a row differ by tens of percent, and ratios differ between machines. */
const WORSE_FACTOR = 2;
/** One garbage collection or compilation can add this much to any measurement. */
const NOISE_MS = 50;
/**
 * A row that seems worse is measured this often. Noise rarely hits the same row each time, but a
 * regression does.
 */
const MEASUREMENTS_MAX = 3;

/** Walnut's CPU time, divided by etcd's. */
export const ratioOf = ({ walnutMs, etcdMs }: CpuTimes): number => walnutMs / etcdMs;

/** The row for the same operation and size. */
export const counterpartOf = (row: Row, others: readonly Row[]): Row | undefined =>
  others.find(
    ({ scenario, title, size }) =>
      scenario === row.scenario && title === row.title && size === row.size,
  );

/** Whether the ratio has more than doubled, by more CPU time than noise explains. */
export function isMuchWorse(row: Row, stored: Row): boolean {
  const expectedMs = ratioOf(stored) * row.etcdMs;
  return (
    row.walnutMs > WORSE_FACTOR * expectedMs && (row.walnutMs - expectedMs) * row.calls > NOISE_MS
  );
}

/**
 * Returns the rows that are much worse than the stored ones in each of `MEASUREMENTS_MAX`
 * measurements.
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
    throw new Error(
      `'${row.title}' has no stored figure: run 'npm run bench -- operations --write'`,
    );
  };
  let suspects = rows.filter(isWorse);
  for (let measurements = 1; measurements < MEASUREMENTS_MAX; measurements++) {
    const again: Row[] = [];
    for (const name of new Set(suspects.map(({ scenario }) => scenario))) {
      again.push(...(await measure(name)));
    }
    suspects = suspects.map((row) => counterpartOf(row, again)!).filter(isWorse);
  }
  return suspects;
}

/**
 * Two sentences, for warm members and for the first run, with the median of the ratios and the
 * share of those above 1.
 */
export function summaryOf(rows: readonly Row[]): string {
  const firstRuns = rows.map((row) => row.first);
  return `When warm, Walnut takes ${describeRatios(rows)}. In the first run, it takes ${describeRatios(firstRuns)}.`;
}

function describeRatios(times: readonly CpuTimes[]): string {
  const ratios = times.map(ratioOf);
  const aboveCount = ratios.filter((ratio) => ratio > 1).length;
  const abovePercent = Math.round((100 * aboveCount) / ratios.length);
  return (
    `${median(ratios).toFixed(2)} times etcd's CPU time in the median of ${ratios.length} rows, ` +
    `and more than etcd in ${aboveCount} of them (${abovePercent} %)`
  );
}

/** A table in Markdown, from the highest warm ratio on. */
export function tableOf(rows: readonly Row[], etcdName: string): string {
  const worst = rows.toSorted((a, b) => ratioOf(b) - ratioOf(a));
  const lines = worst.map((row) => {
    const cells = [row.title, row.size, ...cellsOf(row.first), ...cellsOf(row)];
    return `| ${cells.join(" | ")} |`;
  });
  const header = `| CPU time, ms | size | first run: ${etcdName} | Walnut | ratio | warm: ${etcdName} | Walnut | ratio |`;
  return [header, "|-|-:|-:|-:|-:|-:|-:|-:|", ...lines].join("\n");
}

function cellsOf(times: CpuTimes): string[] {
  return [readable(times.etcdMs), readable(times.walnutMs), ratioOf(times).toFixed(2)];
}
