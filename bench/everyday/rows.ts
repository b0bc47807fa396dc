/** The rows of the table and their text. */
import { readable, spread } from "../figures.js";
import type { CreateFigures } from "./creates.js";
import type { ObjectFigures } from "./one-member.js";
import type { ClusterFigures, KillFigures } from "./three-members.js";

/** One round of one server. */
export interface Figures extends ObjectFigures {
  readonly youngP99: number;
  readonly warmPuts: number;
  readonly keepAlives: number;
  readonly writtenMegabytes: number;
  readonly cluster: ClusterFigures;
  readonly messages: number;
  readonly kill: KillFigures;
  readonly progressPuts: number;
}

export type Row<Round = Figures> = readonly [title: string, figure: (round: Round) => number, better: "more" | "less"];

function createRows(title: string, of: (round: Figures) => CreateFigures): Row[] {
  return [
    [`${title}, per second`, (round) => of(round).perSecond, "more"],
    ["the same, CPU seconds", (round) => of(round).cpuSeconds, "less"],
    ["the same, p99 in ms", (round) => of(round).p99Ms, "less"],
    ["the same, memory afterwards, MB", (round) => of(round).megabytes, "less"],
  ];
}

export const ROWS: readonly Row[] = [
  ...createRows("the first 10,000 creates as by Kubernetes, 2 KB", (round) => round.first),
  ["the first list of them in pages of 500, objects per second", (round) => round.lists, "more"],
  ...createRows("10,000 more creates after 50,000", (round) => round.later),
  ["one put at a time in the first two seconds, p99 in ms", (round) => round.youngP99, "less"],
  ["puts, 1,000 in flight, warm, per second", (round) => round.warmPuts, "more"],
  ["lease renewals, a stream for each, per second", (round) => round.keepAlives, "more"],
  ["written to disk by 30,000 puts of 100 B, MB", (round) => round.writtenMegabytes, "less"],
  ...createRows("three members: the first 10,000 creates", (round) => round.cluster),
  ["the same, writes to files and sockets for 1,000 creates", (round) => round.cluster.writeCalls, "less"],
  ["the same, syncs of the log for 1,000 creates", (round) => round.cluster.logSyncs, "less"],
  ["the same, raft messages for 1,000 creates", (round) => round.messages, "less"],
  [
    "three members, 16 callers, the leader killed after 2 s: puts per second in 10 s",
    (round) => round.kill.puts,
    "more",
  ],
  ["the same, CPU ms for 1,000 puts", (round) => round.kill.cpu, "less"],
  [
    "three members, 10 watchers that ask for progress after every answer: puts per second",
    (round) => round.progressPuts,
    "more",
  ],
];

/** A line in Markdown with the medians. Where less is better, the ratio is that of etcd's figure to Walnut's. */
export function rowText<Round>(
  [title, figure, better]: Row<Round>,
  etcdRounds: readonly Round[],
  ownRounds: readonly Round[],
): string {
  const etcd = spread(etcdRounds.map(figure)).median;
  const own = spread(ownRounds.map(figure)).median;
  const ratio = better === "more" ? own / etcd : etcd / own;
  return `| ${title} | ${readable(etcd)} | ${readable(own)} | ${readable(ratio)} |`;
}
