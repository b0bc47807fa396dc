/** The network of the pods: a bridge in the test's own namespace, a namespace for each pod, and the addresses of the services. */
import { randomInt } from "node:crypto";
import { connect, createServer, type Socket } from "node:net";
import type { Objects } from "./objects.js";
import { system } from "./system.js";

const SUBNET = "10.244.0";
/** The address of the bridge, and so of the nodes and the DNS server. */
export const GATEWAY = `${SUBNET}.1`;

const ip = (line: string): Promise<string> => system("ip", ...line.split(" "));

/** The place of one pod. */
export interface PodNetwork {
  readonly address: string;
  /** The path of its namespace. */
  readonly path: string;
  remove(): Promise<void>;
}

export class Network {
  readonly #objects: Objects;
  /** The addresses and ports of services. */
  readonly #served = new Set<string>();
  #hosts = 1;

  constructor(objects: Objects) {
    this.#objects = objects;
  }

  async create(): Promise<void> {
    // Without an address of its own, a bridge takes that of a port, and changes it when that pod goes.
    await ip("link add pods address 02:00:00:00:00:01 type bridge");
    await ip(`address add ${GATEWAY}/24 dev pods`);
    await ip("link set pods up");
  }

  /** As in Kubernetes, a pod that replaces another has a new address, and nothing answers at the old one. */
  async addPod(): Promise<PodNetwork> {
    const name = `pod${++this.#hosts}`;
    const address = `${SUBNET}.${this.#hosts}`;
    await ip(`netns add ${name}`);
    await ip(`link add ${name} up master pods type veth peer name eth0 netns ${name}`);
    await ip(`-n ${name} address add ${address}/24 dev eth0`);
    for (const link of ["lo", "eth0"]) await ip(`-n ${name} link set ${link} up`);
    await ip(`-n ${name} route add default via ${GATEWAY}`);
    const remove = async (): Promise<void> => {
      await ip(`link delete ${name}`);
      await ip(`netns delete ${name}`);
    };
    return { address, path: `/run/netns/${name}`, remove };
  }

  /** Listens at the addresses of new services. */
  async serveServices(): Promise<void> {
    for (const { metadata, spec } of this.#objects.services.values()) {
      if (spec.clusterIP === "None") continue;
      for (const { name, port } of spec.ports) {
        if (this.#served.has(`${spec.clusterIP}:${port}`)) continue;
        this.#served.add(`${spec.clusterIP}:${port}`);
        await ip(`address replace ${spec.clusterIP}/32 dev lo`);
        createServer({ noDelay: true }, (client) => this.#forward(client, metadata.name, name)).listen(
          port,
          spec.clusterIP,
        );
      }
    }
  }

  /** As kube-proxy: a connection goes to any ready pod, and stays there. */
  #forward(client: Socket, service: string, portName: string): void {
    const backends = this.#objects.backendsOf(service);
    if (backends.length === 0) return void client.resetAndDestroy();
    const { address, ports } = backends[randomInt(backends.length)]!;
    const pod = connect({ host: address, port: ports.find(({ name }) => name === portName)!.port, noDelay: true });
    client.on("error", () => pod.destroy()).pipe(pod);
    pod.on("error", () => client.destroy()).pipe(client);
  }
}
