/** The rows of the table, their targets, and their text. */
import { readable, spread } from "../figures.js";
import type { StartFigures } from "../start-figures.js";
import type { CreateFigures } from "./creates.js";
import type { ObjectFigures } from "./one-member.js";
import type { ClusterFigures, KillFigures } from "./three-members.js";

/** One round of one server. */
export interface Figures extends StartFigures, ObjectFigures {
  readonly youngP99: number;
  readonly warmPuts: number;
  readonly keepAlives: number;
  readonly writtenMegabytes: number;
  readonly cluster: ClusterFigures;
  readonly messages: number;
  readonly kill: KillFigures;
  readonly progressPuts: number;
}

/** A limit for Walnut's figure, or the least ratio to etcd. */
type Target = { readonly atMost: number } | { readonly times: number };

export type Row<Round = Figures> = readonly [
  title: string,
  figure: (round: Round) => number,
  better: "more" | "less",
  target?: Target | undefined,
];

const AS_ETCD = { times: 1 };

function createRows(title: string, of: (round: Figures) => CreateFigures, times: number, cpu?: Target): Row[] {
  return [
    [`${title}, per second`, (round) => of(round).perSecond, "more", { times }],
    ["the same, CPU seconds", (round) => of(round).cpuSeconds, "less", cpu],
    ["the same, p99 in ms", (round) => of(round).p99Ms, "less"],
    ["the same, memory afterwards, MB", (round) => of(round).megabytes, "less"],
  ];
}

export const ROWS: readonly Row[] = [
  ["start until `/health` answers, CPU ms", (round) => round.startCpuMs, "less", { atMost: 250 }],
  ["`walnut version` and `etcdctl version`, CPU ms", (round) => round.versionCpuMs, "less", { atMost: 120 }],
  ["memory of an idle member, MB", (round) => round.idleMegabytes, "less", { atMost: 60 }],
  ["restart after SIGKILL until `/health` answers, ms", (round) => round.restartMs, "less", { atMost: 500 }],
  ...createRows("the first 10,000 creates as by Kubernetes, 2 KB", (round) => round.first, 1.3, AS_ETCD),
  ["the first list of them in pages of 500, objects per second", (round) => round.lists, "more", { times: 1.5 }],
  ...createRows("10,000 more creates after 50,000", (round) => round.later, 2),
  ["one put at a time in the first two seconds, p99 in ms", (round) => round.youngP99, "less", AS_ETCD],
  ["puts, 1,000 in flight, warm, per second", (round) => round.warmPuts, "more", { times: 4 }],
  ["lease renewals, a stream for each, per second", (round) => round.keepAlives, "more", { times: 1.5 }],
  ["written to disk by 30,000 puts of 100 B, MB", (round) => round.writtenMegabytes, "less", AS_ETCD],
  ...createRows("three members: the first 10,000 creates", (round) => round.cluster, 2),
  ["the same, writes to files and sockets for 1,000 creates", (round) => round.cluster.writeCalls, "less"],
  ["the same, syncs of the log for 1,000 creates", (round) => round.cluster.logSyncs, "less"],
  ["the same, raft messages for 1,000 creates", (round) => round.messages, "less"],
  [
    "three members, 16 callers, the leader killed after 2 s: puts per second in 10 s",
    (round) => round.kill.puts,
    "more",
    { times: 1.5 },
  ],
  ["the same, CPU ms for 1,000 puts", (round) => round.kill.cpu, "less", AS_ETCD],
  [
    "three members, 10 watchers that ask for progress after every answer: puts per second",
    (round) => round.progressPuts,
    "more",
    AS_ETCD,
  ],
];

/** A line in Markdown with the medians. Where less is better, the ratio is that of etcd's figure to Walnut's. */
export function rowText<Round>(
  [title, figure, better, target]: Row<Round>,
  etcdRounds: readonly Round[],
  ownRounds: readonly Round[],
): string {
  const etcd = spread(etcdRounds.map(figure)).median;
  const own = spread(ownRounds.map(figure)).median;
  const ratio = better === "more" ? own / etcd : etcd / own;
  return `| ${title} | ${readable(etcd)} | ${readable(own)} | ${readable(ratio)} | ${verdict(target, own, ratio)} |`;
}

function verdict(target: Target | undefined, own: number, ratio: number): string {
  if (target === undefined) return "";
  const [text, isMet] =
    "atMost" in target
      ? [`at most ${target.atMost}`, own <= target.atMost]
      : [`ratio ${target.times}`, ratio >= target.times];
  return `${text}: ${isMet ? "met" : "**missed**"}`;
}
