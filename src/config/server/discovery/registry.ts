/**
 * Interprets the keys that a new cluster has in a v3 discovery service. The service is any etcd or
 * Walnut server. The keys are:
 *
 * - `/_etcd/registry/TOKEN/_config/size`, which the operator sets to the number of members;
 * - `/_etcd/registry/TOKEN/members/ID`, which each member sets to `NAME=URL,NAME=URL`. The ID is
 *   the member's ID in hexadecimal.
 *
 * More members may register than the cluster needs. The initial cluster consists of the first
 * `size` members, ordered by the revisions that created their keys, so all members find the same
 * cluster.
 */
import { posix } from "node:path";
import { CodedError } from "../../../base/errors.ts";
import { computeMemberId, memberIdText } from "../../../storage/membership/member.ts";
import { maybeUrlProblem } from "../urls.ts";

/** The service cannot give this member a cluster, and a retry would not change that. */
export class DiscoveryError extends CodedError<"DISCOVERY_FAILED"> {
  override readonly name = "DiscoveryError";

  /** @param reason etcd's error text, if etcd has a text for this case */
  constructor(reason: string, advice: string, options?: ErrorOptions) {
    super("DISCOVERY_FAILED", `failed to join discovery cluster (${reason}): ${advice}`, options);
  }
}

/** The member that registers. */
export interface Applicant {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** The key-value with which a member has registered. */
export interface Registration {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
}

/** The keys of one cluster in the discovery service. */
export interface RegistryKeys {
  /** The key that has the number of members. */
  readonly size: string;
  readonly membersPrefix: string;
  /** The key-value that this member writes. */
  readonly own: Pick<Registration, "key" | "value">;
}

/** The peer URLs of the initial members, by name. */
export type InitialCluster = ReadonlyMap<string, readonly string[]>;

const REGISTRY_ROOT = "/_etcd/registry";
const NEW_TOKEN_ADVICE = "start all members again with a new token";

/** Returns the keys for a token. As in etcd, its slashes and dots are resolved as in a path. */
export function registryKeys(token: string, { name, peerUrls }: Applicant): RegistryKeys {
  const membersPrefix = posix.join(REGISTRY_ROOT, token, "members");
  const memberId = memberIdText(computeMemberId(peerUrls, token));
  const namedUrls = peerUrls.map((url) => `${name}=${url}`).sort();
  return {
    size: posix.join(REGISTRY_ROOT, token, "_config/size"),
    membersPrefix,
    own: { key: `${membersPrefix}/${memberId}`, value: namedUrls.join(",") },
  };
}

/** The members that have registered so far. */
export class Registry {
  /** The number of members that the cluster is to have. */
  readonly size: number;
  readonly #keys: RegistryKeys;
  /** The valid registrations, ordered by `createRevision`. */
  readonly #registrations: Registration[] = [];

  /**
   * @param sizeValue the value of the size key, or undefined if that key does not exist
   * @throws DiscoveryError unless the value is a positive number
   */
  constructor(keys: RegistryKeys, sizeValue: string | undefined) {
    const advice = `put the number of members into the key ${keys.size} of the discovery service`;
    if (sizeValue === undefined) throw new DiscoveryError("discovery: size key not found", advice);
    if (!/^\+?0*[1-9]\d{0,17}$/.test(sizeValue)) {
      throw new DiscoveryError("discovery: size key is bad", `${advice}; it is "${sizeValue}"`);
    }
    this.#keys = keys;
    this.size = Number(sizeValue);
  }

  /** The number of registered members, which may exceed `size`. */
  get count(): number {
    return this.#registrations.length;
  }

  get isComplete(): boolean {
    return this.count >= this.size;
  }

  /**
   * Adds a registration, and returns undefined. If the value is invalid or the key is known
   * already, it adds nothing and returns etcd's warning. So a known member keeps its first value,
   * even if its key is changed or deleted later.
   */
  add(registration: Registration): string | undefined {
    if (!registration.value.includes("=")) {
      return "invalid peer info returned from discovery service";
    }
    if (this.#registrations.some(({ key }) => key === registration.key)) {
      return "found duplicate peer from discovery service";
    }
    this.#registrations.push(registration);
    this.#registrations.sort((a, b) => a.createRevision - b.createRevision);
    return undefined;
  }

  /** @throws DiscoveryError if the cluster is complete without this member */
  rejectIfFull(): void {
    const isInitialMember = this.#initialMembers().some(({ key }) => key === this.#keys.own.key);
    if (!this.isComplete || isInitialMember) return;
    const advice = `its ${this.size} members have registered already. Add this one with \`member add\`, or use a new token for a new cluster`;
    throw new DiscoveryError("discovery: cluster is full", advice);
  }

  /**
   * Returns the initial cluster. Call it once `isComplete` is true.
   *
   * @throws DiscoveryError if the cluster lacks this member, has an invalid URL, or has two members
   *   with the same ID, name or URL
   */
  cluster(): InitialCluster {
    this.rejectIfFull();

    const cluster = new Map<string, string[]>();
    for (const registration of this.#initialMembers()) {
      this.#rejectDuplicateId(registration);
      for (const [name, urls] of parseRegistration(registration)) {
        // etcd would merge the two members into one, with an ID that neither of them has.
        if (cluster.has(name)) {
          const advice = `two members are named "${name}". Set --name, and ${NEW_TOKEN_ADVICE}`;
          throw new DiscoveryError("discovery: found duplicate name", advice);
        }
        cluster.set(name, urls);
      }
    }

    rejectDuplicateUrl(cluster);
    return cluster;
  }

  #initialMembers(): readonly Registration[] {
    return this.#registrations.slice(0, this.size);
  }

  /** Throws if another member has written this member's key, because it has the same peer URLs. */
  #rejectDuplicateId({ key, value }: Registration): void {
    const { own } = this.#keys;
    if (key !== own.key || value === own.value) return;
    const advice = `${key} is "${value}", not "${own.value}". Give each member its own peer URLs, and ${NEW_TOKEN_ADVICE}`;
    throw new DiscoveryError("discovery: found duplicate id", advice);
  }
}

/** Parses the value `NAME=URL,NAME=URL` of a registration into the URLs of each name. */
function parseRegistration({ key, value }: Registration): Map<string, string[]> {
  const urlsByName = new Map<string, string[]>();
  for (const namedUrl of value.split(",")) {
    if (namedUrl === "") continue;

    const [name, url = ""] = namedUrl.split(/=\s*(.*)/s) as [string, string?];
    const problem = maybeUrlProblem(url);
    if (problem !== undefined) {
      const advice = `"${url}" in ${key} ${problem}. Delete that key, or ${NEW_TOKEN_ADVICE}`;
      throw new DiscoveryError("discovery: invalid peer URL", advice);
    }
    urlsByName.getOrInsert(name, []).push(url);
  }
  return urlsByName;
}

function rejectDuplicateUrl(cluster: InitialCluster): void {
  const urls = [...cluster.values()].flat();
  const duplicateUrl = urls.find((url, position) => urls.indexOf(url) !== position);
  if (duplicateUrl === undefined) return;
  const advice = `two members advertise ${duplicateUrl}. Give each its own peer URLs, and ${NEW_TOKEN_ADVICE}`;
  throw new DiscoveryError("discovery cluster has duplicate url", advice);
}
