/** The version that this member acts as at the moment. Without `--emulate` it follows the cluster version. */
import type { Membership } from "../../membership/membership.js";
import type { PeerVersions } from "../../membership/peer-transport.js";
import { storageVersionIn } from "../../membership/storage-version.js";
import { SERVERS, serverVersionOf, type EtcdVersion, type ServerBehaviour } from "../../versions/index.js";

export class OwnVersion {
  readonly #setting: EtcdVersion | undefined;
  readonly #membership: Pick<Membership, "clusterVersion">;
  #known: string | undefined;
  #version: EtcdVersion;

  /** @param stored the cluster version in `db`, which counts until the log is replayed */
  constructor(
    setting: EtcdVersion | undefined,
    membership: Pick<Membership, "clusterVersion">,
    stored: string | undefined,
  ) {
    this.#setting = setting;
    this.#membership = membership;
    this.#version = serverVersionOf(setting, stored);
  }

  /** Cheap enough for every call. */
  get version(): EtcdVersion {
    const { clusterVersion } = this.#membership;
    if (clusterVersion !== this.#known) {
      this.#known = clusterVersion;
      this.#version = serverVersionOf(this.#setting, clusterVersion);
    }
    return this.#version;
  }

  get behaviour(): ServerBehaviour {
    return SERVERS[this.version];
  }

  /** The answer to `/version`. */
  report(): PeerVersions {
    const { clusterVersion } = this.#membership;
    const { release, reportsStorageVersion } = this.behaviour;
    const versions = { server: release, cluster: clusterVersion ?? "not_decided" };
    if (!reportsStorageVersion) return versions;
    return { ...versions, storage: clusterVersion === undefined ? "unknown" : storageVersionIn(clusterVersion) };
  }
}
