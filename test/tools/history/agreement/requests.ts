/** Random write requests on a few keys, in the JSON of the gateway. */
import type { SeededRandom } from "../../../../src/base/test-support/seeded-random.ts";

export const KEYS = ["a/1", "a/2", "a/3", "b/1", "b/2", "b/3", "c/1", "c/2"] as const;

export interface StoredKey {
  readonly value: string;
  readonly modRevision: number;
  readonly version: number;
}

/** The keys of a store at one revision. */
export interface State {
  readonly revision: number;
  readonly keys: ReadonlyMap<string, StoredKey>;
}

export interface Request {
  readonly path: string;
  readonly body: object;
}

export const base64 = (text: string): string => Buffer.from(text).toString("base64");
export const plain = (encoded = ""): string => Buffer.from(encoded, "base64").toString();

export class RandomRequests {
  /** The IDs of all leases so far. Some have ended, so that requests with them are rejected. */
  readonly leases: string[] = [];
  readonly #random: SeededRandom;
  #valueCount = 0;

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  /**
   * Returns a write as an API server of Kubernetes sends it.
   *
   * @param states the newest states, oldest first. A write that compares with an older one
   *   conflicts.
   */
  guardedWrite(states: readonly State[]): Request {
    const name = this.#random.pick(KEYS);
    const key = base64(name);
    const revisions = [...new Set(states.map(({ keys }) => keys.get(name)?.modRevision ?? 0))];
    const current = states.at(-1)!.keys.get(name)?.modRevision ?? 0;
    const previous = revisions.findLast((revision) => revision !== current) ?? current;
    const revision = this.#random.oneIn(8) ? previous : current;
    const write =
      revision > 0 && this.#random.oneIn(5)
        ? { request_delete_range: { key } }
        : { request_put: { key, value: this.#newValue() } };
    const compare = [{ key, target: "MOD", result: "EQUAL", mod_revision: revision }];
    return {
      path: "kv/txn",
      body: { compare, success: [write], failure: [{ request_range: { key } }] },
    };
  }

  /** Returns any request that can change keys. */
  anyWrite(states: readonly State[]): Request {
    const state = states.at(-1)!;
    return this.#random.weighted<() => Request>([
      [6, () => ({ path: "kv/put", body: this.#put() })],
      [3, () => ({ path: "kv/deleterange", body: this.#deletion() })],
      [7, () => ({ path: "kv/txn", body: this.#transaction(state, 2) })],
      [2, () => this.guardedWrite(states)],
      [1, () => ({ path: "lease/revoke", body: { ID: this.#lease() } })],
    ])();
  }

  /** Returns a transaction that attaches two keys to a lease. */
  attachment(lease: string): Request {
    const success = [this.#random.pick(KEYS.slice(0, 3)), this.#random.pick(KEYS.slice(3))].map(
      (name) => ({ request_put: { key: base64(name), value: this.#newValue(), lease } }),
    );
    return { path: "kv/txn", body: { success } };
  }

  #newValue(): string {
    return base64(`v${++this.#valueCount}`);
  }

  #lease(): string {
    return this.#random.pick(this.leases.slice(-3));
  }

  #put(): object {
    const key = base64(this.#random.pick(KEYS));
    return this.#random.weighted<() => object>([
      [10, () => ({ key, value: this.#newValue() })],
      [4, () => ({ key, value: this.#newValue(), lease: this.#lease() })],
      // Equal values keep a tool from telling two requests apart by what they have stored.
      [3, () => ({ key, value: base64("same") })],
      [1, () => ({ key, ignore_value: true })],
      [1, () => ({ key, value: this.#newValue(), ignore_lease: true })],
    ])();
  }

  #deletion(): object {
    const name = this.#random.pick(KEYS);
    if (!this.#random.oneIn(3)) return { key: base64(name) };
    return { key: base64(`${name[0]}/`), range_end: base64(`${name[0]}0`) };
  }

  #transaction(state: State, depth: number): object {
    return {
      compare: Array.from({ length: this.#random.between(1, 3) }, () => this.#comparison(state)),
      success: this.#branch(state, depth, this.#random.between(1, 3)),
      failure: this.#branch(state, depth, this.#random.between(0, 3)),
    };
  }

  /**
   * A branch has at most one nested transaction. With two, a request could put a key and then
   * delete it, which the states around the request would not show.
   */
  #branch(state: State, depth: number, plainCount: number): object[] {
    const operations = Array.from({ length: plainCount }, () =>
      this.#random.weighted<() => object>([
        [6, () => ({ request_put: this.#put() })],
        [2, () => ({ request_delete_range: this.#deletion() })],
        [1, () => ({ request_range: { key: base64(this.#random.pick(KEYS)) } })],
      ])(),
    );
    if (depth === 0 || !this.#random.oneIn(3)) return operations;
    const nested = { request_txn: this.#transaction(state, depth - 1) };
    return operations.toSpliced(this.#random.below(plainCount + 1), 0, nested);
  }

  #comparison({ keys }: State): object {
    const name = this.#random.pick(KEYS);
    const key = base64(name);
    const { modRevision = 0, value = "none" } = keys.get(name) ?? {};
    const isStale = this.#random.oneIn(3);
    const revision = Math.max(0, isStale ? modRevision - 1 : modRevision);
    return this.#random.pick([
      { key, target: "MOD", result: "EQUAL", mod_revision: revision },
      { key, target: "CREATE", result: "EQUAL", create_revision: 0 },
      { key, target: "VALUE", result: "EQUAL", value: base64(isStale ? "other" : value) },
      { key, target: "VERSION", result: "GREATER", version: this.#random.below(3) },
    ]);
  }
}
