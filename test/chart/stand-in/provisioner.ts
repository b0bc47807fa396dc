/** The default storage class: a folder for each claim, tied to the node of its first pod, and deleted with the claim. */
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { KubeApi } from "../../support/kube-api.js";
import { NAMESPACE, type Claim, type Objects } from "./objects.js";

const CLASS = "folders";
const PROVISIONER = "walnut.invalid/folders";
const VOLUMES = "/api/v1/persistentvolumes";

export class Provisioner {
  readonly #api: KubeApi;
  readonly #objects: Objects;
  readonly #folder: string;

  constructor(api: KubeApi, objects: Objects, folder: string) {
    this.#api = api;
    this.#objects = objects;
    this.#folder = folder;
  }

  async register(): Promise<void> {
    await this.#api.call("POST", "/apis/storage.k8s.io/v1/storageclasses", {
      metadata: { name: CLASS, annotations: { "storageclass.kubernetes.io/is-default-class": "true" } },
      provisioner: PROVISIONER,
      volumeBindingMode: "WaitForFirstConsumer",
    });
  }

  /** Makes the volumes that are asked for, and deletes those that are released. */
  async reconcile(): Promise<void> {
    for (const claim of this.#objects.claims.values()) {
      const node = claim.metadata.annotations?.["volume.kubernetes.io/selected-node"];
      if (node !== undefined && claim.spec.volumeName === undefined) await this.#provide(claim, node);
    }
    for (const { metadata, spec, status } of this.#objects.volumes.values()) {
      if (status.phase !== "Released") continue;
      await rm(spec.local.path, { recursive: true, force: true });
      await this.#api.call("DELETE", `${VOLUMES}/${metadata.name}`);
    }
  }

  async #provide({ metadata: { name, uid }, spec }: Claim, node: string): Promise<void> {
    const path = join(this.#folder, uid);
    await mkdir(path, { recursive: true, mode: 0o755 }); // it belongs to root, as a new file system does
    const onNode = { key: "kubernetes.io/hostname", operator: "In", values: [node] };
    await this.#api.call("POST", VOLUMES, {
      metadata: { name: `pvc-${uid}`, annotations: { "pv.kubernetes.io/provisioned-by": PROVISIONER } },
      spec: {
        storageClassName: CLASS,
        capacity: spec.resources.requests,
        accessModes: ["ReadWriteOnce"],
        persistentVolumeReclaimPolicy: "Delete",
        claimRef: { namespace: NAMESPACE, name, uid },
        local: { path },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [onNode] }] } },
      },
    });
  }
}
