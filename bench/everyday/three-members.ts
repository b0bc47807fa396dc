/** What users meet in a cluster of three new members on one machine. */
import { setTimeout as pause } from "node:timers/promises";
import { Client, PutRequest, WatchCreateRequest } from "../../src/client/index.js";
import type { ServerBinary } from "../../test/support/binaries.js";
import { Cluster } from "../../test/support/cluster.js";
import { TestServers } from "../../test/support/servers.js";
import { BENCH_FLAGS } from "../load-runner.js";
import { cpuSeconds } from "../process-stats.js";
import { ApiServer } from "./api-server.js";
import { countLogSyncs, type CreateFigures, IN_FLIGHT, measureCreates } from "./creates.js";
import { MessageCounter } from "./message-counter.js";

const MEMBERS = 3;
const COUNTED_CREATES = 3_000;
const CALLERS = 16;
const KILL_AFTER_MS = 2_000;
const KILL_RUN_MS = 10_000;
const WATCHERS = 10;
const WATCH_MS = 5_000;

const membersOf = (binary: ServerBinary): ServerBinary[] => Array.from({ length: MEMBERS }, () => binary);

async function withCluster<T>(binary: ServerBinary, work: (cluster: Cluster) => Promise<T>): Promise<T> {
  return TestServers.with(async (testServers) => {
    return work(await Cluster.start(testServers, membersOf(binary), { flags: BENCH_FLAGS }));
  });
}

const cpuOf = (cluster: Cluster): number =>
  cluster.running.reduce((sum, { server }) => sum + cpuSeconds(server.pid), 0);

export interface ClusterFigures extends CreateFigures {
  /** Of all members, for 1,000 creates. */
  readonly logSyncs: number;
}

/** Creates as by Kubernetes, sent to the leader. */
export async function measureClusterObjects(binary: ServerBinary): Promise<ClusterFigures> {
  return withCluster(binary, async (cluster) => {
    const apiServer = new ApiServer((await cluster.leader()).address);
    const servers = cluster.running.map(({ server }) => server);
    const figures = await measureCreates(apiServer, servers);
    apiServer.close();
    return { ...figures, logSyncs: await countLogSyncs(servers) };
  });
}

/** Raft messages of all members for 1,000 creates. It has its own cluster, because counting slows the members down. */
export async function countClusterMessages(binary: ServerBinary): Promise<number> {
  const counter = new MessageCounter();
  return TestServers.with(async (testServers) => {
    try {
      const cluster = await Cluster.start(testServers, membersOf(binary), {
        peerTls: false, // the counter reads the messages
        flags: BENCH_FLAGS,
        placement: async (memberConfig) => ({ flags: await counter.intercept(memberConfig) }),
      });
      const apiServer = new ApiServer((await cluster.leader()).address);
      const before = counter.messages;
      await apiServer.create(COUNTED_CREATES, IN_FLIGHT);
      apiServer.close();
      await cluster.settled();
      return ((counter.messages - before) * 1000) / COUNTED_CREATES;
    } finally {
      counter.close();
    }
  });
}

export interface KillFigures {
  readonly puts: number;
  /** CPU milliseconds of all members for each 1,000 acknowledged puts. */
  readonly cpu: number;
}

/** 16 callers for 10 seconds; after two of them the leader is killed. Returns the acknowledged puts per second. */
export async function measureLeaderKill(binary: ServerBinary): Promise<KillFigures> {
  return withCluster(binary, async (cluster) => {
    const client = new Client({ endpoints: cluster.addresses, dialTimeoutMs: 1_000, callTimeoutMs: 2_000 });
    const end = performance.now() + KILL_RUN_MS;
    let acknowledged = 0;
    const work = async (_: unknown, caller: number): Promise<void> => {
      for (let i = 0; performance.now() < end; i++) {
        const request = PutRequest.create({ key: Buffer.from(`${caller}/${i}`), value: new Uint8Array(256) });
        // A put that fails while there is no leader is followed by the next one, as after an error in a program.
        await client.put(request).then(
          () => acknowledged++,
          () => pause(10),
        );
      }
    };
    const callers = Promise.all(Array.from({ length: CALLERS }, work));
    await pause(KILL_AFTER_MS);
    const leader = await cluster.leader();
    const cpuOfKilled = cpuSeconds(leader.server.pid);
    await leader.kill();
    await callers;
    client.close();
    const cpu = cpuOfKilled + cpuOf(cluster);
    return { puts: acknowledged / (KILL_RUN_MS / 1000), cpu: (cpu * 1e6) / acknowledged };
  });
}

/** Puts per second, one at a time, while ten watchers ask for progress after every answer. */
export async function measureProgress(binary: ServerBinary): Promise<number> {
  return withCluster(binary, async (cluster) => {
    const client = new Client({
      endpoints: [(await cluster.leader()).address],
      dialTimeoutMs: 5_000,
      callTimeoutMs: 30_000,
    });
    const request = WatchCreateRequest.create({ key: Buffer.from("watched") });
    const watches = Array.from({ length: WATCHERS }, () => {
      const watch = client.watch(request, {
        connected: () => watch.requestProgress(),
        disconnected: () => undefined,
      });
      const ended = (async (): Promise<void> => {
        for await (const _ of watch.answers()) watch.requestProgress();
      })();
      return { watch, ended };
    });
    const end = performance.now() + WATCH_MS;
    let puts = 0;
    while (performance.now() < end) {
      await client.put(PutRequest.create({ key: Buffer.from("watched"), value: Buffer.from(String(puts++)) }));
    }
    for (const { watch } of watches) watch.close();
    await Promise.all(watches.map(({ ended }) => ended));
    client.close();
    return puts / (WATCH_MS / 1000);
  });
}
