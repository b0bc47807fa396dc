/**
 * Stands in for all of Kubernetes that is not its control plane: kubelets, container runtime, network, DNS and storage. It changes the network
 * and the mounts, and cleans up nothing, so it must run in namespaces of its own (`scripts/test-pods.sh`). A failure ends the process.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { KubeApi } from "../../support/kube-api.js";
import { RESOLV_CONF, serveDns } from "./dns.js";
import { serveExec } from "./exec-server.js";
import { GATEWAY, Network } from "./network.js";
import { Objects } from "./objects.js";
import { PodWorker, type PodContext } from "./pod-worker.js";
import { Provisioner } from "./provisioner.js";
import { system } from "./system.js";

const NODES = Array.from({ length: 5 }, (_, number) => `node-${number}`);
const HEARTBEAT_MS = 10_000;
const RECONCILE_MS = 100;

export interface NodesOptions extends Omit<PodContext, "api" | "objects" | "network"> {
  /** Time for which the DNS server repeats an answer. */
  readonly dnsCacheMs: number;
}

/** Registers the nodes, and from then on runs their pods. This process, too, resolves the names of the services. */
export async function startNodes(api: KubeApi, options: NodesOptions): Promise<Objects> {
  const objects = new Objects();
  const network = new Network(objects);
  const provisioner = new Provisioner(api, objects, join(options.folder, "claims"));
  const workers = new Map<string, PodWorker>();
  void objects.follow(api);
  await network.create();
  await serveDns(objects, options.dnsCacheMs);
  writeFileSync(join(options.folder, "resolv.conf"), RESOLV_CONF);
  await system("mount", "--bind", join(options.folder, "resolv.conf"), "/etc/resolv.conf");
  await provisioner.register();
  const port = await serveExec((name) => workers.get(objects.pods.get(name)?.metadata.uid ?? "")?.sandbox);
  for (const name of NODES) await api.call("POST", "/api/v1/nodes", nodeNamed(name, port));

  void repeat(HEARTBEAT_MS, async () => {
    const conditions = [{ type: "Ready", status: "True", lastHeartbeatTime: new Date().toISOString() }];
    for (const name of NODES) await api.call("PATCH", `/api/v1/nodes/${name}/status`, { status: { conditions } });
  });
  void repeat(RECONCILE_MS, async () => {
    await provisioner.reconcile();
    await network.serveServices();
    for (const pod of objects.pods.values()) {
      if (pod.spec.nodeName === undefined || workers.has(pod.metadata.uid)) continue;
      const worker = new PodWorker(pod, { ...options, api, objects, network });
      workers.set(pod.metadata.uid, worker);
      void worker.run();
    }
  });
  return objects;
}

async function repeat(pauseMs: number, work: () => Promise<void>): Promise<never> {
  for (; ; await pause(pauseMs)) await work();
}

function nodeNamed(name: string, port: number): object {
  const capacity = { cpu: "4", memory: "8Gi", pods: "110" };
  return {
    metadata: { name, labels: { "kubernetes.io/hostname": name } },
    status: {
      capacity,
      allocatable: capacity,
      addresses: [{ type: "InternalIP", address: GATEWAY }],
      daemonEndpoints: { kubeletEndpoint: { Port: port } },
    },
  };
}
