/** The life of one pod on its node: volumes, container, probes, restarts, and its end. */
import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { get } from "node:http";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { KubeApi } from "../../support/kube-api.js";
import type { Network } from "./network.js";
import { IN_NAMESPACE, type Container, type Objects, type Pod, type Probe } from "./objects.js";
import { invocationOf, mustGetContainer, type Invocation } from "./pod-spec.js";
import { Sandbox, type Image } from "./sandbox.js";
import { PodVolumes } from "./volumes.js";

const POLL_MS = 100;
const RESTART_PAUSE_MS = 10_000;
const GRACE_SECONDS_DEFAULT = 30;

/** What the pods of all nodes share. */
export interface PodContext {
  readonly api: KubeApi;
  readonly objects: Objects;
  readonly network: Network;
  /** By the name and tag that a pod gives. */
  readonly images: ReadonlyMap<string, Image>;
  readonly folder: string;
  /** The folder for the output of the containers. */
  readonly logs: string;
  /** Time between two updates of a pod's ConfigMaps and Secrets. */
  readonly syncMs: number;
  /** Called for what should not happen to a container: an exit by itself, a failed liveness probe, a stop that needs force. */
  readonly onTrouble: (what: string) => void;
}

export class PodWorker {
  /** Set while the pod has one. */
  sandbox: Sandbox | undefined;
  readonly #pod: Pod;
  readonly #container: Container;
  readonly #context: PodContext;
  #address: string | undefined;
  #restarts = 0;
  #isReady = false;

  constructor(pod: Pod, context: PodContext) {
    this.#pod = pod;
    this.#container = mustGetContainer(pod);
    this.#context = context;
  }

  /** Resolves when the pod is gone. */
  async run(): Promise<void> {
    const { api, objects, syncMs } = this.#context;
    const { name, uid } = this.#pod.metadata;
    const folder = join(this.#context.folder, uid);
    const volumes = new PodVolumes(this.#pod, objects, join(folder, "volumes"));
    while (!this.#isDeleted) {
      const folders = await volumes.prepare();
      const invocation = invocationOf(name, this.#container, objects.secrets);
      if (folders === undefined || invocation === undefined) {
        await pause(POLL_MS);
        continue;
      }
      const timer = setInterval(() => volumes.update(), syncMs);
      await this.#runInSandbox(join(folder, "root"), folders, invocation);
      clearInterval(timer);
    }
    await rm(folder, { recursive: true, force: true });
    await api.call("DELETE", `${IN_NAMESPACE}/pods/${name}`, { gracePeriodSeconds: 0, preconditions: { uid } });
  }

  get #current(): Pod | undefined {
    const pod = this.#context.objects.pods.get(this.#pod.metadata.name);
    return pod?.metadata.uid === this.#pod.metadata.uid ? pod : undefined;
  }

  get #isDeleted(): boolean {
    return this.#current === undefined || this.#current.metadata.deletionTimestamp !== undefined;
  }

  async #runInSandbox(root: string, folders: ReadonlyMap<string, string>, invocation: Invocation): Promise<void> {
    const [pod, container] = [this.#pod, this.#container];
    const image = this.#context.images.get(container.image);
    assert.ok(image !== undefined, `pod ${pod.metadata.name}: there is no image ${container.image}`);
    const network = await this.#context.network.addPod();
    this.#address = network.address;
    const logPath = join(this.#context.logs, `${pod.metadata.name}.log`);
    const sandbox = (this.sandbox = new Sandbox({ pod, container, image, network, root, logPath }));
    await sandbox.create(folders);
    for (; !this.#isDeleted; this.#restarts++) {
      await this.#runContainer(sandbox, invocation);
      const end = performance.now() + RESTART_PAUSE_MS;
      while (!this.#isDeleted && performance.now() < end) await pause(POLL_MS);
    }
    this.sandbox = undefined;
    await sandbox.remove();
    await network.remove();
  }

  async #runContainer(sandbox: Sandbox, invocation: Invocation): Promise<void> {
    const trouble = (what: string): void => this.#context.onTrouble(`${this.#pod.metadata.name} ${what}`);
    const life = new AbortController();
    const exited = sandbox.run(invocation).finally(() => life.abort());
    await this.#report(false);
    const death = new AbortController();
    const probes = this.#runProbes(life.signal, () => death.abort());
    while (!life.signal.aborted && !death.signal.aborted && !this.#isDeleted) await pause(POLL_MS);
    if (death.signal.aborted) trouble("has failed its startup or liveness probe");
    const hasEndedItself = life.signal.aborted;
    sandbox.signal("SIGTERM");
    const graceSeconds = this.#current?.metadata.deletionGracePeriodSeconds ?? GRACE_SECONDS_DEFAULT;
    const force = setTimeout(() => {
      trouble(`still runs ${graceSeconds} s after SIGTERM`);
      sandbox.signal("SIGKILL");
    }, graceSeconds * 1000);
    const exitCode = await exited;
    clearTimeout(force);
    if (hasEndedItself) trouble(`has exited with ${exitCode}`);
    await probes;
    await this.#report(false, { terminated: { exitCode } });
  }

  async #runProbes(signal: AbortSignal, onDead: () => void): Promise<void> {
    const { startupProbe, livenessProbe, readinessProbe } = this.#container;
    for await (const isUp of this.#verdicts(startupProbe, signal)) {
      if (!isUp) return onDead();
      break;
    }
    const watchLiveness = async (): Promise<void> => {
      for await (const isAlive of this.#verdicts(livenessProbe, signal)) if (!isAlive) return onDead();
    };
    const watchReadiness = async (): Promise<void> => {
      for await (const isReady of this.#verdicts(readinessProbe, signal))
        if (isReady !== this.#isReady) await this.#report(isReady);
    };
    await Promise.all([watchLiveness(), watchReadiness()]);
  }

  /** True for each success, and false for each failure from the threshold on. Without a probe, one success. */
  async *#verdicts(probe: Probe | undefined, signal: AbortSignal): AsyncGenerator<boolean> {
    if (probe === undefined) return yield true;
    for (let failures = 0; !signal.aborted;) {
      const period = pause(probe.periodSeconds * 1000, undefined, { signal }).catch(() => undefined);
      failures = (await this.#succeeds(probe)) ? 0 : failures + 1;
      if (failures === 0 || failures >= probe.failureThreshold) yield failures === 0;
      await period;
    }
  }

  #succeeds({ httpGet: { path, port }, timeoutSeconds }: Probe): Promise<boolean> {
    const number = this.#container.ports.find(({ name }) => name === port)?.containerPort ?? port;
    const signal = AbortSignal.timeout(timeoutSeconds * 1000);
    return new Promise((resolve) => {
      get({ host: this.#address, port: number, path, agent: false, signal }, (response) =>
        resolve(response.resume().statusCode! < 400),
      ).on("error", () => resolve(false));
    });
  }

  async #report(ready: boolean, state: object = { running: {} }): Promise<void> {
    this.#isReady = ready;
    if (this.#current === undefined) return;
    const { name, image } = this.#container;
    const lastTransitionTime = new Date().toISOString();
    await this.#context.api.call("PATCH", `${IN_NAMESPACE}/pods/${this.#pod.metadata.name}/status`, {
      status: {
        phase: "Running",
        podIP: this.#address,
        podIPs: [{ ip: this.#address }],
        conditions: [{ type: "Ready", status: ready ? "True" : "False", lastTransitionTime }],
        containerStatuses: [
          { name, image, ready, restartCount: this.#restarts, state: { running: null, terminated: null, ...state } },
        ],
      },
    });
  }
}
