/** The rows of the table that compares Walnut with etcd, and their text. */
import { describeSpread, spread, type Spread } from "../figures.js";
import type { Group, RowDefinition } from "./group.js";

/** The rounds of a group, in the same order for both servers, or the reason why there are none. */
export type Outcome = { readonly etcd: readonly unknown[]; readonly walnut: readonly unknown[] } | string;

export interface Comparison {
  readonly etcd: Spread;
  readonly walnut: Spread;
  /** The ratio of the medians, with the range of the ratios within each round. */
  readonly ratio: Spread;
}

export interface Row extends Omit<RowDefinition<unknown>, "figure"> {
  /** A string says why the row was not measured. */
  readonly result: Comparison | string;
}

export function rowsOf({ rows }: Pick<Group, "rows">, outcome: Outcome): Row[] {
  return rows.map((row) => {
    const figures = (rounds: readonly unknown[]): number[] => rounds.map((round) => row.figure(round));
    const result = typeof outcome === "string" ? outcome : compare(figures(outcome.etcd), figures(outcome.walnut));
    return { title: row.title, unit: row.unit, better: row.better, result };
  });
}

function compare(theirs: readonly number[], ours: readonly number[]): Comparison {
  const [etcd, walnut] = [spread(theirs), spread(ours)];
  const ratios = spread(ours.map((figure, round) => figure / theirs[round]!));
  return { etcd, walnut, ratio: { ...ratios, median: walnut.median / etcd.median } };
}

const HEADLINES = new Set([
  "secure, three members, 40 puts/s: CPU a put",
  "secure, three members, 40 puts/s: anonymous memory",
  "three members, 40 puts/s: CPU a put",
  "leader killed: the longest call",
  "three members of 0.15 cores, 40 puts/s, the first 18 s: p99",
  "three members on a busy host, one put in flight",
  "three members, 16 puts of 2 KB in flight",
]);

/** The rows for the README, which include those where etcd is better. */
export const headlinesOf = (rows: readonly Row[]): Row[] => rows.filter(({ title }) => HEADLINES.has(title));

export const describeRatio = (ratio: Spread): string => describeSpread(ratio, (value) => value.toFixed(2));

/** In Markdown. */
export function tableOf(rows: readonly Row[], etcdName: string): string {
  const lines = rows.map(({ title, unit, better, result }) => {
    const figures =
      typeof result === "string"
        ? ["not measured", "not measured", result]
        : [describeSpread(result.etcd), describeSpread(result.walnut), describeRatio(result.ratio)];
    return `| ${[title, unit, ...figures, better].join(" | ")} |`;
  });
  return [`| | unit | ${etcdName} | Walnut | ratio | better is |`, "|-|-|-|-|-|-|", ...lines].join("\n");
}
