/**
 * Checks the addresses of the Kubernetes Services that `walnut undo` puts back: their cluster IPs
 * and their node ports.
 *
 * The API server allocates these from tables outside the namespace, and frees them when a Service
 * is deleted. An undo writes past the API server, which has two consequences:
 *
 * - Another Service may have an address by now. With two holders, traffic for one reaches the
 *   other, and Kubernetes never resolves that. So such a Service is left out.
 * - The other addresses stay free in the tables until the API server repairs those.
 */
import { latin1FromBytes, utf8FromText } from "../../../base/binary/text.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { fieldsOf, type Json } from "../../../readers/kubernetes/json.ts";
import { readValue } from "../../../readers/kubernetes/read-value.ts";
import type { UndoPlan } from "../plan.ts";
import type { ChangeOutline } from "../key-history.ts";
import { objectKeyOf } from "../../../readers/kubernetes/object-keys.ts";

const SERVICES = "services/specs";

/** An address of a Service in the plan that another Service has by now. */
export interface AddressConflict {
  readonly key: Uint8Array;
  /** For example `node port 31000` or `cluster IP 10.96.0.7`. */
  readonly address: string;
  readonly holderKey: Uint8Array;
}

export interface AddressOptions {
  /** Whether a Service is restored in spite of a conflict, and newer changes are overwritten. */
  readonly force: boolean;
  readonly deleteCreated: boolean;
  /** Reads the cluster's current key-values below a prefix. */
  readonly readPrefix: (prefix: Uint8Array) => AsyncIterable<readonly KeyValue[]>;
}

/** The key of the Service that has each address. */
type Holders = ReadonlyMap<string, Uint8Array>;

/** Decides about the Services of one plan, and collects what the user must know of them. */
export class ServiceAddresses {
  /** Whether a Service gets an address that the API server may not have reserved. */
  hasUnreservedAddress = false;
  /** Whether a Service is encrypted or may not be read, so that a conflict may have been missed. */
  isCheckIncomplete = false;

  readonly #plan: Pick<UndoPlan, "outlines">;
  readonly #options: AddressOptions;
  /** Several API servers may share an etcd, each with its own key prefix and its own addresses. */
  readonly #holdersByRoot = new Map<string, Holders>();
  /** A batch of keys may be tried again, so the conflicts are kept by their keys. */
  readonly #conflictsByKey = new Map<string, AddressConflict[]>();

  constructor(plan: Pick<UndoPlan, "outlines">, options: AddressOptions) {
    this.#plan = plan;
    this.#options = options;
  }

  get conflicts(): AddressConflict[] {
    return [...this.#conflictsByKey.values()].flat();
  }

  /**
   * Returns whether a key may get its old value. The cluster is read only for the first Service.
   *
   * @param currentValue undefined if the key does not exist
   */
  async admit(
    key: Uint8Array,
    oldValue: Uint8Array,
    currentValue: Uint8Array | undefined,
  ): Promise<boolean> {
    const objectKey = objectKeyOf(key);
    if (objectKey?.resource !== SERVICES) return true;

    const oldAddresses = this.#addressesOf(oldValue);
    const keptAddresses = currentValue === undefined ? undefined : this.#addressesOf(currentValue);
    const newAddresses = [...oldAddresses.difference(keptAddresses ?? new Set())];
    if (newAddresses.length === 0) return true;

    const holders = await this.#holdersUnder(objectKey.root);
    const conflicts = newAddresses
      .filter((address) => holders.has(address))
      .map((address) => ({ key, address, holderKey: holders.get(address)! }));
    if (conflicts.length > 0) this.#conflictsByKey.set(latin1FromBytes(key), conflicts);

    const isAdmitted = conflicts.length === 0 || this.#options.force;
    if (isAdmitted) this.hasUnreservedAddress = true;
    return isAdmitted;
  }

  async #holdersUnder(root: string): Promise<Holders> {
    const holders = this.#holdersByRoot.get(root) ?? (await this.#readHolders(root));
    this.#holdersByRoot.set(root, holders);
    return holders;
  }

  /** Reads the Services of the cluster, without those that this undo deletes or overwrites. */
  async #readHolders(root: string): Promise<Holders> {
    const plannedChanges = new Map<string, ChangeOutline>();
    for (const change of this.#plan.outlines()) {
      const isService = objectKeyOf(change.key)?.resource === SERVICES;
      if (isService) plannedChanges.set(latin1FromBytes(change.key), change);
    }

    const holders = new Map<string, Uint8Array>();
    try {
      for await (const page of this.#options.readPrefix(utf8FromText(`${root}${SERVICES}/`))) {
        for (const { key, value, modRevision } of page) {
          const change = plannedChanges.get(latin1FromBytes(key));
          if (change !== undefined && this.#willRevert(change, modRevision)) continue;
          // The key is copied, because it is a view of its whole page.
          for (const address of this.#addressesOf(value)) {
            holders.set(address, Uint8Array.from(key));
          }
        }
      }
    } catch (error) {
      const isDenied = error instanceof Error && error.message.includes("permission denied");
      if (!isDenied) throw error;
      this.isCheckIncomplete = true;
    }
    return holders;
  }

  /** Whether the undo takes back this change of a key that now has this mod revision. */
  #willRevert({ before, after, isChangedLater }: ChangeOutline, modRevision: number): boolean {
    const { force, deleteCreated } = this.#options;
    const isRevertible =
      typeof before === "string"
        ? before === "missing" && deleteCreated
        : before.doubt === undefined;
    const isUnchanged =
      !isChangedLater && typeof after !== "string" && after.revision === modRevision;
    return isRevertible && (force || isUnchanged);
  }

  #addressesOf(value: Uint8Array): Set<string> {
    const stored = readValue(value);
    if (stored.kind === "encrypted" || stored.kind === "damaged") this.isCheckIncomplete = true;
    if (stored.kind !== "object") return new Set();

    const { clusterIP, clusterIPs, ports, healthCheckNodePort } = fieldsOf(stored.object["spec"]);
    // A headless Service has the cluster IP `None`.
    const ips = [clusterIP, ...itemsOf(clusterIPs)]
      .filter((ip) => typeof ip === "string")
      .filter((ip) => /^[\da-f.:]+$/.test(ip));
    // The API server gives a port to one Service for all protocols.
    const nodePorts = [
      healthCheckNodePort,
      ...itemsOf(ports).map((port) => fieldsOf(port)["nodePort"]),
    ]
      .filter((port) => typeof port === "number")
      .filter((port) => port > 0);
    return new Set([
      ...ips.map((ip) => `cluster IP ${ip}`),
      ...nodePorts.map((port) => `node port ${port}`),
    ]);
  }
}

function itemsOf(json: Json | undefined): Json[] {
  return Array.isArray(json) ? json : [];
}
