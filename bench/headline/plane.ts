/** What a real control plane of Kubernetes costs its store, over mutual TLS. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { until as waitFor } from "../../src/base/test-support/until.ts";
import { PROJECT } from "../../test/support/binaries.ts";
import { Cluster } from "../../test/support/cluster.ts";
import { ControlPlane } from "../../test/support/control-plane.ts";
import { freePort } from "../../test/support/ports.ts";
import { TestServers } from "../../test/support/servers.ts";
import { cpuSeconds, memoryOf } from "../../test/support/process-stats.ts";
import { KubeApi } from "../../test/support/kube-api.ts";
import { prepare, type Setting } from "./group.ts";
import { Kubelets, type Pod } from "./kubelets.ts";
import { rollOut, type Stage } from "./rollout.ts";

const NODES = 50;
/** A smaller rollout comes first, and is not measured. */
const WARM_UP_SHARE = 1 / 5;
const DOWN_MS = 3_000;

export interface PlaneFigures {
  /** Of all members. */
  readonly cpuSeconds: number;
  /** The most resident memory of a member. */
  readonly peakMegabytes: number;
  /** Mean time of an update, as the API server sees it. */
  readonly updateMs: number;
  /** From the start of the killed member until its `/readyz` succeeds. */
  readonly readySeconds: number | undefined;
}

function kubernetesPrograms(): string {
  const programs = process.env["WALNUT_KUBERNETES_DIR"] ?? join(PROJECT, ".cache/kubernetes/bin");
  if (!existsSync(join(programs, "kube-scheduler"))) {
    execFileSync(join(PROJECT, "scripts/install/kubernetes.sh"), { stdio: "inherit" });
  }
  return programs;
}

/** With three members, the leader is killed during the update, and started again. */
export async function measurePlane(
  { binary, pods }: Setting,
  members: 1 | 3,
): Promise<PlaneFigures> {
  const programs = await prepare("the programs of Kubernetes", kubernetesPrograms);
  return TestServers.with(async (testServers) => {
    const tls = testServers.peerTls();
    const urls = new Map<string, string>();
    const cluster = await Cluster.start(
      testServers,
      Array.from({ length: members }, () => binary),
      {
        snapshotCount: 10_000, // as kubeadm
        placement: async ({ name, clientPort }) => {
          if (!urls.has(name)) urls.set(name, `https://127.0.0.1:${await freePort()}`);
          const files = [
            `--cert-file=${tls.certificate}`,
            `--key-file=${tls.key}`,
            `--trusted-ca-file=${tls.authority}`,
          ];
          const listening = `--listen-client-urls=http://127.0.0.1:${clientPort},${urls.get(name)!}`;
          return { flags: [listening, ...files, "--client-cert-auth"] };
        },
      },
    );
    const folder = join(testServers.folder, "control-plane");
    const etcdUrl = [...urls.values()].join();
    const plane = new ControlPlane({
      programs,
      folder,
      etcdUrl,
      etcdTls: tls,
      compactionInterval: "30s",
      hasNodes: true,
    });
    try {
      await plane.start();
      return await withNodes(plane, (stage) => measure(stage, cluster, pods));
    } finally {
      await plane.stop();
    }
  });
}

async function withNodes<Result>(
  plane: ControlPlane,
  work: (stage: Stage) => Promise<Result>,
): Promise<Result> {
  const api = new KubeApi(plane.access);
  const errors: unknown[] = [];
  const onError = (error: unknown): void => void errors.push(error);
  const kubelets = new Kubelets(api, onError);
  const pods = new Map<string, Pod>();
  const until: Stage["until"] = (what, holds) =>
    plane.until(what, () => {
      if (errors.length > 0) throw new Error("a kubelet has failed", { cause: errors[0] });
      return holds();
    });
  try {
    await kubelets.register(NODES);
    api.follow("/api/v1/pods", pods, (pod) => kubelets.onPod(pod)).catch(onError);
    return await work({ api, until, pods });
  } finally {
    api.close();
  }
}

async function measure(stage: Stage, cluster: Cluster, pods: number): Promise<PlaneFigures> {
  await rollOut(stage, "warm-up", Math.ceil(pods * WARM_UP_SHARE));
  const cpu = (): number =>
    cluster.running.reduce((sum, { server }) => sum + cpuSeconds(server.pid), 0);
  const peak = (): number =>
    Math.max(...cluster.running.map(({ server }) => memoryOf(server.pid).peakBytes));
  const killed = { cpu: 0, peak: 0 };
  let readySeconds: number | undefined;
  const killLeader = async (): Promise<void> => {
    const leader = await cluster.leader();
    [killed.cpu, killed.peak] = [cpuSeconds(leader.server.pid), peak()];
    await leader.kill();
    await pause(DOWN_MS);
    const began = performance.now();
    await cluster.restart(leader);
    await waitFor(
      async () => (await fetch(`http://${leader.address}/readyz`)).ok,
      "the killed member to be ready",
      {
        everyMs: 20,
      },
    );
    readySeconds = (performance.now() - began) / 1000;
  };
  const [before, cpuBefore] = [await updatesOf(stage.api), cpu()];
  await rollOut(stage, "load", pods, cluster.members.length > 1 ? killLeader : undefined);
  const used = cpu() + killed.cpu - cpuBefore;
  const after = await updatesOf(stage.api);
  return {
    cpuSeconds: used,
    peakMegabytes: Math.max(killed.peak, peak()) / 1e6,
    updateMs: (1000 * (after.seconds - before.seconds)) / (after.count - before.count),
    readySeconds,
  };
}

/** The API server's own account of its updates in the store. */
async function updatesOf(
  api: KubeApi,
): Promise<{ readonly seconds: number; readonly count: number }> {
  const [, page] = await api.send("GET", "/metrics");
  const total = (suffix: string): number => {
    const series = new RegExp(
      `^etcd_request_duration_seconds_${suffix}\\{.*operation="update".*\\} (\\S+)$`,
      "gm",
    );
    return [...page.matchAll(series)].reduce((sum, [, value]) => sum + Number(value), 0);
  };
  return { seconds: total("sum"), count: total("count") };
}
