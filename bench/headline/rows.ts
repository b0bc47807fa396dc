/** The rows of the table that compares Walnut with etcd, and their text. */
import { median, readable } from "../figures.js";

export interface PutFigures {
  readonly perSecond: number;
  /** CPU time of all members for one put. */
  readonly microseconds: number;
}

export interface PlaneFigures {
  /** Of all members. */
  readonly cpuSeconds: number;
  /** The most resident memory of a member. */
  readonly peakMegabytes: number;
  /** Mean time of an update, as the API server sees it. */
  readonly updateMs: number;
}

export interface FailoverFigures {
  readonly failed: number;
  readonly longestMs: number;
}

/** One round of one server. */
export interface Figures {
  readonly killed: FailoverFigures;
  readonly stopped: FailoverFigures;
  readonly busyPerSecond: number;
  readonly plane: PlaneFigures;
  readonly planeOfThree: PlaneFigures;
  readonly three: { readonly one: PutFigures; readonly many: PutFigures };
  readonly alone: { readonly one: PutFigures; readonly many: PutFigures };
  readonly list: { readonly objectsPerSecond: number; readonly cpuMs: number; readonly streamCost?: number };
  readonly rest: { readonly cpuMsPerSecond: number; readonly megabytes: number; readonly anonymousMegabytes: number };
}

/** The medians of both servers. */
export interface Row {
  readonly title: string;
  readonly unit: string;
  readonly better: "more" | "less";
  readonly etcd: number;
  readonly walnut: number;
}

type Definition = readonly [title: string, unit: string, better: Row["better"], figure: (round: Figures) => number];

const DEFINITIONS: readonly Definition[] = [
  ["leader killed: the longest call", "ms", "less", ({ killed }) => killed.longestMs],
  ["leader silent: the longest call", "ms", "less", ({ stopped }) => stopped.longestMs],
  ["control plane, one member: CPU", "s", "less", ({ plane }) => plane.cpuSeconds],
  ["control plane, one member: peak memory", "MB", "less", ({ plane }) => plane.peakMegabytes],
  ["control plane, three members, leader killed: CPU", "s", "less", ({ planeOfThree }) => planeOfThree.cpuSeconds],
  ["control plane, three members, leader killed: an update", "ms", "less", ({ planeOfThree }) => planeOfThree.updateMs],
  ["three members on a busy host, one put in flight", "puts/s", "more", ({ busyPerSecond }) => busyPerSecond],
  ["three members, one put of 2 KB in flight", "puts/s", "more", ({ three }) => three.one.perSecond],
  ["three members, one put of 2 KB in flight: CPU a put", "µs", "less", ({ three }) => three.one.microseconds],
  ["three members, 16 puts of 2 KB in flight", "puts/s", "more", ({ three }) => three.many.perSecond],
  ["one member, one put of 256 B in flight", "puts/s", "more", ({ alone }) => alone.one.perSecond],
  ["one member, 100 puts of 256 B in flight", "puts/s", "more", ({ alone }) => alone.many.perSecond],
  ["list of 10,000 objects of 2 KB", "objects/s", "more", ({ list }) => list.objectsPerSecond],
  ["list of 10,000 objects of 2 KB: CPU", "ms", "less", ({ list }) => list.cpuMs],
  ["at rest: CPU", "ms/s", "less", ({ rest }) => rest.cpuMsPerSecond],
  ["at rest: memory with mapped files", "MB", "less", ({ rest }) => rest.megabytes],
  ["at rest: anonymous memory", "MB", "less", ({ rest }) => rest.anonymousMegabytes],
];

export function rowsOf(etcd: readonly Figures[], walnut: readonly Figures[]): Row[] {
  return DEFINITIONS.map(([title, unit, better, figure]) => ({
    title,
    unit,
    better,
    etcd: median(etcd.map(figure)),
    walnut: median(walnut.map(figure)),
  }));
}

const HEADLINES = new Set([
  "leader killed: the longest call",
  "control plane, one member: CPU",
  "three members on a busy host, one put in flight",
  "three members, 16 puts of 2 KB in flight",
  "at rest: anonymous memory",
]);

/** The rows for the README, which include those where etcd is better. */
export const headlinesOf = (rows: readonly Row[]): Row[] => rows.filter(({ title }) => HEADLINES.has(title));

/** The figures that are no ratio to etcd. */
export function remarksOf(etcd: readonly Figures[], walnut: readonly Figures[]): string {
  const failed = (rounds: readonly Figures[]): number =>
    rounds.reduce((sum, { killed, stopped }) => sum + killed.failed + stopped.failed, 0);
  const streamCost = median(walnut.map(({ list }) => list.streamCost!));
  return (
    `In all failovers, ${failed(etcd)} calls failed with etcd, and ${failed(walnut)} with Walnut. ` +
    `For the whole list in one call, Walnut's \`RangeStream\` takes ${streamCost.toFixed(2)} times the CPU time of its \`Range\`.`
  );
}

/** In Markdown. */
export function tableOf(rows: readonly Row[], etcdName: string): string {
  const lines = rows.map(({ title, unit, better, etcd, walnut }) => {
    const cells = [title, unit, readable(etcd), readable(walnut), (walnut / etcd).toFixed(2), better];
    return `| ${cells.join(" | ")} |`;
  });
  return [`| | unit | ${etcdName} | Walnut | ratio | better is |`, "|-|-|-|-|-|-|", ...lines].join("\n");
}
