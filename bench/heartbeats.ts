/**
 * The storage load of the heartbeats of 100,000 nodes, on one member of Walnut and then of etcd:
 * `npm run bench -- heartbeats [--minutes 30] [--nodes 100000] [--compaction-minutes 5] [--servers walnut,etcd]`.
 *
 * Each node renews its Lease every 10 s, as the API server does it: it compares the mod revision and puts. Three watchers, one for each API server,
 * receive every change with the previous value. Each compaction removes the history before the last one. A server that stays behind for three minutes
 * is not measured further. A warm-up of 30 s creates the Leases and is not counted.
 */
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Client } from "../src/client/index.js";
import { reference, walnut, type ServerBinary } from "../test/support/binaries.js";
import { eventually } from "../test/support/cluster.js";
import { TestServers, type Server } from "../test/support/servers.js";
import { describeMachine, readable } from "./figures.js";
import { Histogram } from "./load/histogram.js";
import { LEASES, NodeHeartbeats } from "./load/node-heartbeats.js";
import { WatchReader } from "./load/watch-reader.js";
import { cpuSeconds, memoryOf } from "../test/support/process-stats.js";

const WATCHERS = 3;
const MINUTE_MS = 60_000;
const WARM_UP_MS = 30_000;
const BEHIND_BELOW = 0.95;
const BEHIND_MINUTES_MAX = 3;
const FLAGS = [`--quota-backend-bytes=${2 ** 34}`];

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "30" },
    nodes: { type: "string", default: "100000" },
    "compaction-minutes": { type: "string", default: "5" },
    servers: { type: "string", default: "walnut,etcd" },
  },
});

const latencyOf = (times: Histogram): string =>
  `p50 ${readable(times.percentileMs(0.5))}, p99 ${readable(times.percentileMs(0.99))}, slowest ${readable(times.maxMs)} ms`;

async function reportMinutes(server: Server, client: Client, heartbeats: NodeHeartbeats): Promise<void> {
  const [whole, times] = [new Histogram(), new Histogram()];
  heartbeats.start((tookMs) => (whole.record(tookMs), times.record(tookMs)));
  await pause(WARM_UP_MS);
  whole.clear();
  times.clear();
  const began = performance.now();
  let [minute, behind, cpu, compactTo] = [0, 0, cpuSeconds(server.pid), 0];
  while (minute < Number(values.minutes) && behind < BEHIND_MINUTES_MAX) {
    await pause(began + ++minute * MINUTE_MS - performance.now());
    const [perSecond, latency, used] = [times.count / 60, latencyOf(times), cpuSeconds(server.pid) - cpu];
    times.clear();
    cpu += used;
    behind = perSecond < BEHIND_BELOW * heartbeats.perSecond ? behind + 1 : 0;
    const { dbSize, header } = await client.status(server.address);
    const { anonymousBytes, residentBytes } = memoryOf(server.pid);
    console.log(
      `  minute ${minute}: ${readable(perSecond)}/s, ${latency}; CPU ${Math.round(used / 0.6)} %; ` +
        `memory ${readable(residentBytes / 1e6)} MB, without files ${readable(anonymousBytes / 1e6)}; db ${readable(dbSize / 1e6)} MB`,
    );
    if (heartbeats.error !== undefined) throw heartbeats.error;
    if (minute % Number(values["compaction-minutes"]) !== 0) continue;
    if (compactTo > 0) await client.compact({ revision: compactTo, physical: false });
    compactTo = header!.revision;
  }
  await heartbeats.stop();
  console.log(
    `${server.binary.name}, ${minute} minutes: ${readable(whole.count / minute / 60)}/s, ${latencyOf(whole)}`,
  );
}

async function measure(binary: ServerBinary): Promise<void> {
  await TestServers.with(async (testServers) => {
    console.log(`${binary.name}, ${describeMachine(testServers.folder)}`);
    const server = await testServers.start(binary, await testServers.memberConfig(), { flags: FLAGS });
    const client = new Client({ endpoints: [server.address], dialTimeoutMs: 5_000, callTimeoutMs: MINUTE_MS });
    const plan = [{ ...LEASES, prev_kv: true }];
    const watchers = Array.from({ length: WATCHERS }, () => new WatchReader(server.address, [plan]));
    try {
      await eventually(
        "the watchers",
        MINUTE_MS,
        async () => watchers.every(({ created }) => created === 1) || "not yet",
      );
      const heartbeats = new NodeHeartbeats(client, Number(values.nodes));
      await reportMinutes(server, client, heartbeats);
      await eventually("every event", 5 * MINUTE_MS, async () => {
        const late = watchers.find(({ events }) => events !== heartbeats.acknowledged);
        if (late?.error !== undefined) throw late.error;
        return late === undefined || `${late.events} of ${heartbeats.acknowledged}`;
      });
      console.log(`each watcher has received all ${heartbeats.acknowledged} changes`);
    } finally {
      for (const watcher of watchers) watcher.close();
      client.close();
    }
  });
}

for (const name of values.servers.split(",")) {
  if (name !== "walnut" && name !== "etcd") throw new Error(`--servers takes walnut and etcd, not ${name}`);
  await measure(name === "walnut" ? walnut() : reference());
}
