/** Renews the Leases of Kubernetes' nodes at a fixed rate. A renewal's time counts from when it was due, so a server cannot hide a stall. */
import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import {
  Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  PutRequest,
  RangeRequest,
  type Client,
} from "../../src/client/index.js";

const PREFIX = "/registry/leases/kube-node-lease";
/** For a watcher. */
export const LEASES = { key: Buffer.from(`${PREFIX}/`), range_end: Buffer.from(`${PREFIX}0`) };

const RENEWAL_SECONDS = 10;
/** The size of a node's Lease. */
const VALUE = randomBytes(500);
const STEP_MS = 2;
/** Further renewals wait, and their time runs. */
const IN_FLIGHT_MAX = 1_000;

export class NodeHeartbeats {
  readonly perSecond: number;
  acknowledged = 0;
  /** The first failure. */
  error: Error | undefined;
  readonly #client: Client;
  readonly #keys: readonly Uint8Array[];
  /** The mod revision of each key. */
  readonly #revisions: Float64Array;
  readonly #inFlight = new Set<number>();
  #sent = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(client: Client, nodes: number) {
    this.perSecond = nodes / RENEWAL_SECONDS;
    this.#client = client;
    this.#keys = Array.from({ length: nodes }, (_, node) => Buffer.from(`${PREFIX}/node-${node}`));
    this.#revisions = new Float64Array(nodes);
  }

  start(onRenewed: (tookMs: number) => void): void {
    const began = performance.now();
    this.#timer = setInterval(() => {
      for (const now = performance.now(); this.#inFlight.size < IN_FLIGHT_MAX; this.#sent++) {
        const [node, dueAt] = [this.#sent % this.#keys.length, began + (1000 * this.#sent) / this.perSecond];
        if (dueAt > now || this.#inFlight.has(node)) return;
        this.#renew(node).then(
          () => onRenewed(performance.now() - dueAt),
          (error: Error) => (this.error ??= error),
        );
      }
    }, STEP_MS).unref();
  }

  /** Waits for the renewals in flight. @throws the first failure */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    while (this.#inFlight.size > 0 && this.error === undefined) await pause(STEP_MS);
    if (this.error !== undefined) throw this.error;
  }

  async #renew(node: number): Promise<void> {
    const key = this.#keys[node]!;
    const targetUnion = { $case: "modRevision", value: this.#revisions[node]! } as const;
    this.#inFlight.add(node);
    const { succeeded, header } = await this.#client.txn({
      compare: [
        Compare.create({ key, result: Compare_CompareResult.EQUAL, target: Compare_CompareTarget.MOD, targetUnion }),
      ],
      success: [{ request: { $case: "requestPut", value: PutRequest.create({ key, value: VALUE }) } }],
      failure: [{ request: { $case: "requestRange", value: RangeRequest.create({ key }) } }],
    });
    if (!succeeded) throw new Error(`the Lease of node ${node} does not have the revision ${targetUnion.value}`);
    this.#revisions[node] = header!.revision;
    this.acknowledged++;
    this.#inFlight.delete(node);
  }
}
