/** What a container runtime does: the root of a container, and its processes. Limits of CPU and memory, and seccomp, are not applied. */
import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { RESOLV_CONF } from "./dns.js";
import type { PodNetwork } from "./network.js";
import { DOMAIN, type Container, type Pod } from "./objects.js";
import type { Invocation } from "./pod-spec.js";
import { system } from "./system.js";

/** An unpacked image. */
export interface Image {
  readonly folder: string;
  readonly config: { readonly Env: readonly string[]; readonly WorkingDir: string };
}

export interface SandboxOptions {
  readonly pod: Pod;
  readonly container: Container;
  readonly image: Image;
  readonly network: PodNetwork;
  /** A path that does not exist yet, on the file system of the image. */
  readonly root: string;
  readonly logPath: string;
}

export class Sandbox {
  readonly #options: SandboxOptions;
  /** The container's process 1 is the child of this one. */
  #running: { readonly parent: number; readonly env: Invocation["env"] } | undefined;

  constructor(options: SandboxOptions) {
    this.#options = options;
  }

  /** @param volumes folders by name */
  async create(volumes: ReadonlyMap<string, string>): Promise<void> {
    const { pod, container, image, network, root } = this.#options;
    const { name } = pod.metadata;
    await system("cp", "--archive", "--link", image.folder, root);
    this.#write(
      "/etc/hosts",
      `127.0.0.1 localhost\n${network.address} ${name}.${pod.spec.subdomain}.${DOMAIN} ${name}\n`,
    );
    this.#write("/etc/resolv.conf", RESOLV_CONF);
    mkdirSync(join(root, "proc"), { recursive: true });
    await system("mount", "--bind", root, root);
    for (const device of ["/dev/null", "/dev/urandom"]) {
      this.#write(device, "");
      await system("mount", "--bind", device, join(root, device));
    }
    for (const { name: volume, mountPath, readOnly } of container.volumeMounts) {
      mkdirSync(join(root, mountPath), { recursive: true });
      await system("mount", "--bind", "-o", readOnly ? "ro" : "rw", volumes.get(volume)!, join(root, mountPath));
    }
    if (container.securityContext.readOnlyRootFilesystem) await system("mount", "-o", "remount,bind,ro", root);
  }

  /** Runs the container as process 1, with the pod's user and no capabilities. @returns its exit code */
  async run(invocation: Invocation): Promise<number> {
    const { image, network, root, logPath } = this.#options;
    const ofImage = Object.fromEntries(image.config.Env.map((entry) => entry.split("=") as [string, string]));
    const env = { ...ofImage, ...invocation.env };
    const isolation = ["--pid", "--fork", "--mount-proc", `--root=${root}`, `--wd=${image.config.WorkingDir}`];
    const args = [`--net=${network.path}`, "setpriv", "--no-new-privs", "unshare", ...isolation, ...this.#user];
    const child = spawn("nsenter", [...args, ...invocation.command], { env, stdio: ["ignore", "pipe", "pipe"] });
    for (const output of [child.stdout, child.stderr])
      output.on("data", (text: Buffer) => appendFileSync(logPath, text));
    this.#running = { parent: child.pid!, env };
    const code = await new Promise<number | null>((resolve, reject) => child.on("close", resolve).on("error", reject));
    this.#running = undefined;
    return code ?? 137;
  }

  /** Sends a signal to process 1, if it exists. */
  signal(signal: NodeJS.Signals): void {
    const pid = this.#pid();
    if (pid !== undefined) process.kill(pid, signal);
  }

  /** Starts another process in the container; undefined if that does not run. */
  exec(command: readonly string[]): ChildProcessWithoutNullStreams | undefined {
    const pid = this.#pid();
    if (pid === undefined) return undefined;
    const enter = [`--target=${pid}`, "--net", "--mount", "--pid", "--root", "--wd", ...this.#user];
    return spawn("nsenter", [...enter, ...command], { env: this.#running!.env });
  }

  async remove(): Promise<void> {
    await system("umount", "--recursive", this.#options.root);
    await rm(this.#options.root, { recursive: true });
  }

  get #user(): string[] {
    const { runAsUser, runAsGroup } = this.#options.pod.spec.securityContext;
    return [`--setuid=${runAsUser}`, `--setgid=${runAsGroup}`];
  }

  #pid(): number | undefined {
    const parent = this.#running?.parent;
    try {
      return parent && (Number(readFileSync(`/proc/${parent}/task/${parent}/children`, "utf8")) || undefined);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  }

  /** Replaces the file, which may be a link to that of the image. */
  #write(inside: string, content: string): void {
    const path = join(this.#options.root, inside);
    mkdirSync(dirname(path), { recursive: true });
    rmSync(path, { force: true });
    writeFileSync(path, content);
  }
}
