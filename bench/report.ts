/**
 * Formats the results of a benchmark run as Markdown, and places a report in a page between two marker comments.
 */
import type { LoadFigures } from "./load-runner.js";
import type { Ceiling } from "./load/ceiling.js";
import type { SizeRow } from "./large-stores.js";
import { ratio } from "./comparison.js";
import { describeSpread, readable, type Spread } from "./figures.js";

export interface LoadRow {
  readonly name: string;
  readonly title: string;
  readonly of: Readonly<Record<string, LoadFigures>>;
}

/** Throughput measured with `h2load`; more is better. */
export interface H2loadRow {
  readonly title: string;
  readonly of: Readonly<Record<string, Spread>>;
}

/** Plain data that can be saved as JSON. */
export interface Report {
  readonly machine: string;
  readonly rounds: number;
  readonly seconds: number;
  /** Seconds at the start of each round that were not measured. */
  readonly settleSeconds: number;
  readonly servers: readonly string[];
  /** The server whose ratios are shown. */
  readonly tested: string;
  readonly ceilings: readonly Ceiling[];
  readonly loads: readonly LoadRow[];
  readonly h2loads: readonly H2loadRow[];
  readonly sizes: readonly SizeRow[];
}

/** Replaces the previous report in `page`. @throws when the page lacks the markers */
export function placeReport(
  page: string,
  report: string,
  marks: { readonly begin: string; readonly end: string },
): string {
  const begin = page.indexOf(marks.begin);
  const end = page.indexOf(marks.end);
  if (begin < 0 || end < begin) throw new Error(`the page must contain the lines '${marks.begin}' and '${marks.end}'`);
  return `${page.slice(0, begin + marks.begin.length)}\n\n${report}\n${page.slice(end)}`;
}

export function markdown(report: Report): string {
  const { machine, rounds, seconds, settleSeconds, ceilings, loads, h2loads, sizes } = report;
  const parts = [
    `${machine}. ${rounds === 1 ? "One round" : `Medians (lowest to highest) of ${rounds} rounds`} of ${seconds} s, after ${settleSeconds} s that are not measured. The servers take turns.`,
  ];
  if (loads.length > 0) {
    parts.push("Calls per second:", throughput(report));
    parts.push(
      "Latency in milliseconds, p50 / p99 / maximum (medians of the rounds, the maximum of all rounds):",
      latencies(report),
    );
    parts.push("CPU seconds per 100,000 calls:", processorTime(report));
  }
  if (h2loads.length > 0) parts.push("Calls per second, measured with `h2load`:", spreads(report, h2loads, Math.max));
  if (sizes.length > 0) {
    const titled = sizes.map((row) => ({ ...row, title: `${row.title}, ${row.unit}` }));
    parts.push("Lower is better:", spreads(report, titled, Math.min));
  }
  if (ceilings.length > 0) {
    parts.push(
      "Maximum throughput of the load generators, with a server that does nothing, in puts of 256 bytes per second:",
      table(
        ["in flight", "this generator", "CPU µs per call", "`h2load`"],
        ceilings.map(({ inFlight, generatorPerSecond, generatorMicroseconds, h2loadPerSecond }) => [
          inFlight.toLocaleString("en-US"),
          ...[generatorPerSecond, generatorMicroseconds, h2loadPerSecond].map(readable),
        ]),
      ),
    );
  }
  return `${parts.join("\n\n")}\n`;
}

function throughput(report: Report): string {
  const rows = report.loads.map(({ title, of }) => ({ title, of: pick(of, ({ perSecond }) => perSecond) }));
  return spreads(report, rows, Math.max);
}

function latencies({ loads, servers }: Report): string {
  const cell = ({ latencyMs: { p50, p99, max } }: LoadFigures): string =>
    [p50.median, p99.median, max].map(readable).join(" / ");
  return table(
    ["", ...servers],
    loads.map(({ title, of }) => [title, ...servers.map((server) => cell(of[server]!))]),
  );
}

function processorTime({ loads, servers }: Report): string {
  return table(
    ["", ...servers, "load generator"],
    loads.map(({ title, of }) => {
      const own = servers.map((server) => of[server]!.generatorCpuSeconds.median);
      const range = [Math.min(...own), Math.max(...own)].map(readable);
      const cells = servers.map((server) => readable(of[server]!.serverCpuSeconds.median));
      return [title, ...cells, range[0] === range[1] ? range[0]! : range.join(" to ")];
    }),
  );
}

function spreads(
  { servers, tested }: Report,
  rows: readonly H2loadRow[],
  best: (a: number, b: number) => number,
): string {
  return table(
    ["", ...servers, "ratio"],
    rows.map(({ title, of }) => {
      const others = Object.entries(of).filter(([server]) => server !== tested);
      const found = of[tested] === undefined ? undefined : ratio(of[tested], others, best);
      const cells = servers.map((server) => (of[server] === undefined ? "" : describeSpread(of[server])));
      return [title, ...cells, found === undefined ? "" : found.value.toFixed(2)];
    }),
  );
}

/** Selects one figure of each server. */
function pick<T>(of: Readonly<Record<string, T>>, figure: (of: T) => Spread): Readonly<Record<string, Spread>> {
  return Object.fromEntries(Object.entries(of).map(([server, figures]) => [server, figure(figures)]));
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  return [line(head), line(head.map(() => "---")), ...rows.map(line)].join("\n");
}
