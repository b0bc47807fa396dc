/** The rows of the table that compares Walnut with etcd, and their text. */
import { describeSpread, readable, spread, type Spread } from "../figures.ts";
import type { Group, RowDefinition } from "./group.ts";

/** The rounds of a group, in the same order for both servers, or the reason why there are none. */
export type Outcome =
  | { readonly etcd: readonly unknown[]; readonly walnut: readonly unknown[] }
  | string;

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
    const figures = (rounds: readonly unknown[]): number[] =>
      rounds.map((round) => row.figure(round));
    const result =
      typeof outcome === "string"
        ? outcome
        : compare(figures(outcome.etcd), figures(outcome.walnut));
    return { title: row.title, unit: row.unit, better: row.better, result };
  });
}

function compare(theirs: readonly number[], ours: readonly number[]): Comparison {
  const [etcd, walnut] = [spread(theirs), spread(ours)];
  const ratios = spread(ours.map((figure, round) => figure / theirs[round]!));
  return { etcd, walnut, ratio: { ...ratios, median: walnut.median / etcd.median } };
}

/**
 * The rows for the README in their order, with their titles there. A rate becomes a time, so that
 * less is better in each. The failed leader is last, because its ratios mostly measure etcd's
 * request timeout.
 */
const HEADLINES = new Map([
  ["three members, 16 puts of 2 KB in flight", "1,000 puts, 16 at a time"],
  [
    "secure, three members, 40 puts/s, after five minutes: CPU a put",
    "CPU time of a secure put, at 40 a second, after five minutes",
  ],
  ["three members on a busy host, one put in flight", "1,000 puts, one at a time, on a busy host"],
  ["secure, at rest: anonymous memory", "memory of a single secure member at rest"],
  [
    "secure, three members, 40 puts/s: anonymous memory",
    "memory of a secure member after five minutes of puts",
  ],
  ["leader killed: the longest call", "the longest call when the leader is killed"],
  ["leader silent: the longest call", "the longest call when the leader goes silent"],
]);

/** In Markdown. */
export function headlinesOf(rows: readonly Row[], etcdName: string): string {
  const ordered = [...HEADLINES.keys()].flatMap((wanted) =>
    rows.filter(({ title }) => title === wanted),
  );
  const lines = ordered.flatMap(({ title, unit, better, result }) => {
    if (typeof result === "string") return [];
    const figures = [result.etcd, result.walnut].map(({ median }) =>
      better === "more" ? 1000 / median : median,
    );
    const cells = figures.map((figure) => `${readable(figure)} ${better === "more" ? "s" : unit}`);
    const ratio = figures[1]! / figures[0]!;
    return `| ${[HEADLINES.get(title), ...cells, ratio.toFixed(2)].join(" | ")} |`;
  });
  return [`| less is better | ${etcdName} | Walnut | ratio |`, "|-|-:|-:|-:|", ...lines].join("\n");
}

export const describeRatio = (ratio: Spread): string =>
  describeSpread(ratio, (value) => value.toFixed(2));

/** In Markdown. */
export function tableOf(rows: readonly Row[], etcdName: string): string {
  const lines = rows.map(({ title, unit, better, result }) => {
    const figures =
      typeof result === "string"
        ? ["not measured", "not measured", result]
        : [describeSpread(result.etcd), describeSpread(result.walnut), describeRatio(result.ratio)];
    return `| ${[title, unit, ...figures, better].join(" | ")} |`;
  });
  return [`| | unit | ${etcdName} | Walnut | ratio | better is |`, "|-|-|-|-|-|-|", ...lines].join(
    "\n",
  );
}
