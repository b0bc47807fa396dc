/** What `npm run bench` can measure, and which of it the manual shows. */
import { describeSpread, median, readable, spread } from "../figures.ts";
import type { Group, RowDefinition } from "./group.ts";
import {
  measureBusyHost,
  measureFailover,
  measureLimited,
  measureList,
  measureOrdinary,
  measurePuts,
  measureRest,
  measureSlowDisk,
} from "./loads.ts";
import { measureOneMember } from "./one-member.ts";
import { measureIdle, measureRecommended, type Windows } from "./ordinary.ts";
import { measurePlane } from "./plane.ts";
import { measureConnections, measureCrowd, measureSecureCalls } from "./secure.ts";

type Line<Figures> = readonly [title: string, unit: string, figure: (round: Figures) => number];

/** More is better for a rate, and less for everything else. */
function group<Figures>(
  measure: Group<Figures>["measure"],
  lines: readonly Line<Figures>[],
  remark?: Group<Figures>["remark"],
): Group {
  const rows = lines.map(([title, unit, figure]): RowDefinition<Figures> => {
    return {
      title,
      unit,
      better: /^(?:puts|gets|events|objects)\/s$/.test(unit) ? "more" : "less",
      figure,
    };
  });
  return { measure, rows, ...(remark && { remark }) };
}

/** The CPU limits of two clusters, which run at the same time. */
const CORES = [0.25, 0.5];

/**
 * The groups that the manual shows, in the order of its table. A user chooses or sizes a server by
 * these. The other groups serve whoever changes the code that they measure.
 */
export const MANUAL_GROUPS: readonly string[] = [
  "puts-three",
  "secure-calls",
  "one-member",
  "list",
  "plane-three",
  "failover",
  "recommended",
  "connections",
  "busy",
  "limited",
];

export const GROUPS: Readonly<Record<string, Group>> = {
  recommended: group(measureRecommended, [
    [
      "secure, three members, 40 puts/s, the first minute: CPU a put",
      "µs",
      ({ firstMinute }) => firstMinute.microseconds,
    ],
    [
      "secure, three members, 40 puts/s, after five minutes: CPU a put",
      "µs",
      ({ settled }) => settled.microseconds,
    ],
    ["secure, three members, 40 puts/s: median", "ms", ({ settled }) => settled.medianMs],
    [
      "secure, three members, 40 puts/s: anonymous memory",
      "MB",
      ({ settled }) => Math.max(...settled.megabytes),
    ],
  ]),
  idle: group(
    (setting) => Promise.all([measureIdle(setting, "off"), measureIdle(setting, "1GiB")]),
    [
      ["secure, three members, idle: CPU", "ms/s", ([unlimited]) => unlimited],
      ["secure, three members, idle, memory limit of 1 GiB: CPU", "ms/s", ([, limited]) => limited],
    ],
  ),
  ordinary: group(
    measureOrdinary,
    [
      ["three members, 40 puts/s: CPU a put", "µs", ({ later }) => later.microseconds],
      [
        "three members, 40 puts/s, the first 18 s: CPU a put",
        "µs",
        ({ first }) => first.microseconds,
      ],
    ],
    (_, walnut) => {
      const [percent, megabytes] = (["percent", "followerMegabytes"] as const).map((name) =>
        describeSpread(spread(walnut.map(({ additions }) => additions![name]))),
      );
      return `At 40 puts/s, autopilot and the backup add ${percent} % of CPU time, and ${megabytes} MB on a follower.`;
    },
  ),
  failover: group(
    async (setting) => ({
      killed: await measureFailover(setting, "SIGKILL"),
      stopped: await measureFailover(setting, "SIGSTOP"),
    }),
    [
      ["leader killed: the longest call", "ms", ({ killed }) => killed.longestMs],
      ["leader silent: the longest call", "ms", ({ stopped }) => stopped.longestMs],
    ],
    (...sides) => {
      const [etcd, walnut] = sides.map((rounds) =>
        rounds.reduce((sum, { killed, stopped }) => sum + killed.failed + stopped.failed, 0),
      );
      return `In all failovers, ${etcd} calls failed with etcd, and ${walnut} with Walnut.`;
    },
  ),
  plane: group(
    (setting) => measurePlane(setting, 1),
    [
      ["control plane, one member: CPU", "s", ({ cpuSeconds }) => cpuSeconds],
      ["control plane, one member: peak memory", "MB", ({ peakMegabytes }) => peakMegabytes],
    ],
  ),
  "plane-three": group(
    (setting) => measurePlane(setting, 3),
    [
      ["control plane, three members, leader killed: CPU", "s", ({ cpuSeconds }) => cpuSeconds],
      ["control plane, three members, leader killed: an update", "ms", ({ updateMs }) => updateMs],
      [
        "control plane, three members, leader killed: peak memory",
        "MB",
        ({ peakMegabytes }) => peakMegabytes,
      ],
      [
        "control plane, three members, leader killed: ready again",
        "s",
        ({ readySeconds }) => readySeconds!,
      ],
    ],
  ),
  crowd: group(measureCrowd, [
    ["secure, 1,000 clients connect: another's slowest get", "ms", ({ slowestMs }) => slowestMs],
    ["secure, 1,000 clients connect: all are served", "ms", ({ servedMs }) => servedMs],
  ]),
  connections: group(measureConnections, [
    ["secure, a connection with one get: CPU", "µs", ({ microseconds }) => microseconds],
    ["secure, at rest: anonymous memory", "MB", ({ restMegabytes }) => restMegabytes],
    ["secure, after 3,000 connections: anonymous memory", "MB", ({ megabytes }) => megabytes],
  ]),
  "secure-calls": group(measureSecureCalls, [
    ["secure, a put: CPU", "µs", ({ putMicroseconds }) => putMicroseconds],
    ["secure, a get: CPU", "µs", ({ getMicroseconds }) => getMicroseconds],
    ["secure, after 40 MB of puts: anonymous memory", "MB", ({ megabytes }) => megabytes],
  ]),
  limited: group(
    (setting) => measureLimited(setting, CORES),
    CORES.flatMap((cores, at): Line<Windows[]>[] => [
      [`three members of ${cores} cores, 40 puts/s: p99`, "ms", (all) => all[at]!.later.p99Ms],
      [
        `three members of ${cores} cores, 40 puts/s, the first 18 s: p99`,
        "ms",
        (all) => all[at]!.first.p99Ms,
      ],
    ]),
  ),
  busy: group(measureBusyHost, [
    ["three members on a busy host, one put in flight", "puts/s", ({ started }) => started],
    ["three warm members on a busy host, one put in flight", "puts/s", ({ warm }) => warm],
  ]),
  "puts-three": group(
    (setting) => measurePuts(setting, 3),
    [
      ["three members, one put of 2 KB in flight", "puts/s", ({ one }) => one.perSecond],
      ["three members, one put of 2 KB in flight: CPU a put", "µs", ({ one }) => one.microseconds],
      ["three members, 16 puts of 2 KB in flight", "puts/s", ({ many }) => many.perSecond],
    ],
  ),
  puts: group(
    (setting) => measurePuts(setting, 1),
    [
      ["one member, one put of 256 B in flight", "puts/s", ({ one }) => one.perSecond],
      ["one member, 100 puts of 256 B in flight", "puts/s", ({ many }) => many.perSecond],
    ],
  ),
  "one-member": group(measureOneMember, [
    ["one member, one get in flight", "gets/s", ({ oneGet }) => oneGet],
    ["one member, 100 gets in flight", "gets/s", ({ manyGets }) => manyGets],
    ["one member, 100 watchers of one key", "events/s", ({ events }) => events],
    [
      "one member, the log: a start that applies 50,000 entries",
      "s",
      ({ replaySeconds }) => replaySeconds,
    ],
  ]),
  "slow-disk": group(
    measureSlowDisk,
    [
      ["one member on a slow disk, one put of 2 KB in flight", "puts/s", ({ one }) => one],
      ["one member on a slow disk, 16 puts of 2 KB in flight", "puts/s", ({ many }) => many],
    ],
    (...sides) =>
      `On the slow disk, an \`fdatasync\` took ${readable(median(sides.flat().map(({ syncMs }) => syncMs)))} ms.`,
  ),
  list: group(
    measureList,
    [
      ["list of 10,000 objects of 2 KB", "objects/s", ({ objectsPerSecond }) => objectsPerSecond],
      ["list of 10,000 objects of 2 KB: CPU", "ms", ({ cpuMs }) => cpuMs],
    ],
    (_, walnut) => {
      const cost = median(walnut.map(({ streamCost }) => streamCost!)).toFixed(2);
      return `For the whole list in one call, Walnut's \`RangeStream\` takes ${cost} times the CPU time of its \`Range\`.`;
    },
  ),
  rest: group(measureRest, [
    ["at rest: CPU", "ms/s", ({ cpuMsPerSecond }) => cpuMsPerSecond],
    ["at rest: memory with mapped files", "MB", ({ megabytes }) => megabytes],
    ["at rest: anonymous memory", "MB", ({ anonymousMegabytes }) => anonymousMegabytes],
  ]),
};
