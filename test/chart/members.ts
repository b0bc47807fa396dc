/**
 * Runs Walnut with the arguments of the chart's pods, as plain processes. This is no kubelet: there is no image, no other user and no DNS. Mount
 * paths are replaced by folders, the name of pod N by 127.0.0.(11 + N), and the ports by free ones.
 */
import assert from "node:assert/strict";
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { walnut } from "../support/binaries.js";
import { freePort } from "../support/ports.js";
import { run, type Output } from "../support/tools.js";
import { mustFind, type Manifest, type PodSpec } from "./helm.js";

const WAIT_MS_MAX = 90_000;
const POLL_MS = 200;

/** Contents of files, by the name of the Secret and the key. */
export type Secrets = Readonly<Record<string, Readonly<Record<string, string>>>>;

export const hostOf = (ordinal: number): string => `127.0.0.${11 + ordinal}`;

export class Members {
  readonly #folder = mkdtempSync(join(tmpdir(), "walnut-chart-"));
  readonly #children = new Map<number, ChildProcess>();
  /** Free ports, by those of the container. */
  readonly #ports = new Map<number, number>();
  readonly #pod: PodSpec;
  #log = "";

  private constructor(pod: PodSpec) {
    this.#pod = pod;
  }

  /** Starts three members, and waits until their probes succeed. */
  static async start(t: TestContext, manifests: readonly Manifest[], secrets: Secrets): Promise<Members> {
    const members = new Members(mustFind(manifests, "StatefulSet").spec.template.spec);
    t.after(() => members.#clear());
    for (const { containerPort } of members.#container.ports) members.#ports.set(containerPort, await freePort());
    members.#writeVolumes(manifests, secrets);
    await members.#add(0, 1, 2);
    return members;
  }

  /** Writes the files of ConfigMaps and Secrets. All members share every volume but `data`. */
  #writeVolumes(manifests: readonly Manifest[], secrets: Secrets): void {
    for (const { name, configMap, secret } of this.#pod.volumes) {
      const files = configMap
        ? mustFind(manifests, "ConfigMap", configMap.name).data
        : secret
          ? secrets[secret.secretName]
          : {};
      assert.ok(files !== undefined, `there is no Secret for the volume ${name}`);
      mkdirSync(join(this.#folder, name), { recursive: true });
      for (const [key, content] of Object.entries(files)) {
        writeFileSync(join(this.#folder, name, key), this.#onLoopback(content));
      }
    }
  }

  /** Starts members, and waits until their probes succeed. */
  async #add(...ordinals: readonly number[]): Promise<void> {
    for (const ordinal of ordinals) this.#launch(ordinal);
    const { startupProbe, livenessProbe, readinessProbe } = this.#container;
    for (const ordinal of ordinals) {
      for (const { httpGet } of [startupProbe, livenessProbe, readinessProbe]) {
        const url = `http://${this.address(ordinal, httpGet.port)}${httpGet.path}`;
        await this.#until(`${url} succeeds`, () =>
          fetch(url).then(
            ({ ok }) => ok,
            () => false,
          ),
        );
      }
    }
  }

  /** @param port the name of a port of the container */
  address(ordinal: number, port: string): string {
    const { containerPort } = this.#container.ports.find(({ name }) => name === port)!;
    return `${hostOf(ordinal)}:${this.#ports.get(containerPort)}`;
  }

  /** Runs `walnut` with the variables of a pod, as `kubectl exec` does. */
  exec(ordinal: number, ...args: readonly string[]): Promise<Output> {
    const variables = this.#container.env.map(({ name, value = "" }) => this.#localize(ordinal, `${name}=${value}`));
    return run("env", [...variables, ...walnut().command, ...args]);
  }

  /** Waits for a condition. @throws with the end of the log if a member exits or that takes too long */
  async #until(what: string, holds: () => Promise<boolean>): Promise<void> {
    for (const end = performance.now() + WAIT_MS_MAX; !(await holds()); await pause(POLL_MS)) {
      const hasHope = performance.now() < end && [...this.#children.values()].every(isRunning);
      assert.ok(hasHope, `waited in vain until ${what}:\n${this.#log.slice(-4_000)}`);
    }
  }

  get #container(): PodSpec["containers"][number] {
    return this.#pod.containers[0]!;
  }

  /** An argument or a `NAME=value` of the container, with the paths and addresses of this machine. */
  #localize(ordinal: number, setting: string): string {
    const text = this.#onLoopback(
      setting.replaceAll("$(POD_NAME)", `walnut-${ordinal}`).replace("0.0.0.0", hostOf(ordinal)),
    );
    const mount = this.#container.volumeMounts.find(({ mountPath }) =>
      text.replace("file://", "").includes(`=${mountPath}`),
    );
    if (mount === undefined) return text;
    return text.replace(mount.mountPath, join(this.#folder, mount.name === "data" ? `data-${ordinal}` : mount.name));
  }

  #launch(ordinal: number): void {
    const local = this.#container.args.map((arg) => this.#localize(ordinal, arg));
    const [command, ...first] = walnut().command;
    const env = { ...process.env, AWS_EC2_METADATA_DISABLED: "true" };
    const child = spawn(command!, [...first, ...local], { env, stdio: ["ignore", "ignore", "pipe"] });
    child.stderr.setEncoding("utf8").on("data", (text: string) => (this.#log += text));
    this.#children.set(ordinal, child);
  }

  #onLoopback(text: string): string {
    return text
      .replaceAll(/walnut-(\d)\.walnut-headless\.shop\.svc\.cluster\.local/g, (_, ordinal: string) =>
        hostOf(Number(ordinal)),
      )
      .replaceAll(/:(23\d\d)\b/g, (_, port: string) => `:${this.#ports.get(Number(port))}`);
  }

  async #clear(): Promise<void> {
    const children = [...this.#children.values()].filter(isRunning);
    for (const child of children) child.kill("SIGKILL");
    await Promise.all(children.map((child) => once(child, "exit")));
    rmSync(this.#folder, { recursive: true });
  }
}

function isRunning({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode === null && signalCode === null;
}
