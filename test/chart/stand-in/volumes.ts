/** The folders of a pod's volumes. */
import { mkdirSync, readdirSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Objects, Pod, Volume } from "./objects.js";
import { system } from "./system.js";

/** A folder that its group may write, and whose new files get that group. */
const GROUP_FOLDER_MODE = 0o2770;
const CURRENT = "..data";

export class PodVolumes {
  readonly #pod: Pod;
  readonly #objects: Objects;
  readonly #folder: string;
  /** The version of the ConfigMap or Secret that each volume shows. */
  readonly #versions = new Map<string, string>();

  constructor(pod: Pod, objects: Objects, folder: string) {
    this.#pod = pod;
    this.#objects = objects;
    this.#folder = folder;
  }

  /** @returns the folders by the names of the volumes; undefined while a claim, ConfigMap or Secret is missing */
  async prepare(): Promise<Map<string, string> | undefined> {
    const folders = new Map<string, string>();
    for (const volume of this.#pod.spec.volumes) {
      const { name, persistentVolumeClaim: claim, emptyDir } = volume;
      const folder = claim ? this.#objects.folderOf(claim.claimName) : join(this.#folder, name);
      if (folder === undefined) return undefined;
      mkdirSync(folder, { recursive: true });
      if (claim ?? emptyDir) await this.#giveToGroup(folder);
      else if (!this.#project(volume)) return undefined;
      folders.set(name, folder);
    }
    return folders;
  }

  /** Shows the present contents of ConfigMaps and Secrets. */
  update(): void {
    for (const volume of this.#pod.spec.volumes) this.#project(volume);
  }

  async #giveToGroup(folder: string): Promise<void> {
    const { fsGroup, fsGroupChangePolicy } = this.#pod.spec.securityContext;
    const { gid, mode } = statSync(folder);
    const isGiven = gid === fsGroup && (mode & GROUP_FOLDER_MODE) === GROUP_FOLDER_MODE;
    if (isGiven && fsGroupChangePolicy === "OnRootMismatch") return;
    await system("chgrp", "-R", String(fsGroup), folder);
    await system("chmod", "-R", "ug+rw", folder);
    await system("find", folder, "-type", "d", "-exec", "chmod", "ug+x,g+s", "{}", "+");
  }

  /** As a kubelet: each file is a link through `..data`, and that link is replaced in one step. @returns whether the source exists */
  #project({ name, configMap, secret }: Volume): boolean {
    const { configMaps, secrets } = this.#objects;
    const source = configMap ? configMaps.get(configMap.name) : secret && secrets.get(secret.secretName);
    if (source === undefined) return false;
    const version = `..${source.metadata.resourceVersion}`;
    if (this.#versions.get(name) === version) return true;
    this.#versions.set(name, version);
    const at = (...parts: string[]): string => join(this.#folder, name, ...parts);
    const files = source.data ?? {};
    const before = readdirSync(at());
    mkdirSync(at(version));
    for (const [key, value] of Object.entries(files)) {
      const mode = (configMap ?? secret)!.defaultMode;
      writeFileSync(at(version, key), Buffer.from(value, secret ? "base64" : "utf8"), { mode });
    }
    symlinkSync(version, at("..next"));
    renameSync(at("..next"), at(CURRENT));
    for (const key of Object.keys(files)) if (!before.includes(key)) symlinkSync(join(CURRENT, key), at(key));
    for (const old of before) if (old !== CURRENT && !(old in files)) rmSync(at(old), { recursive: true });
    return true;
  }
}
