/** Reads what a cluster has for the keys of a source: once for the plan, and again for its check. */
import { quoteBytes } from "../../base/go/go-quote.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../../client/client.ts";
import { RpcError } from "../../client/errors.ts";
import { ServerKeyValues } from "../database-view/server-key-values.ts";
import { ImportError } from "./errors.ts";
import {
  type KeySource,
  type Match,
  matchSorted,
  placeOfPair,
  type SourcePair,
} from "./matches.ts";
import type { ClusterState } from "./plan.ts";
import { readKeys } from "./requests.ts";
import { operationsLimit } from "./server-limits.ts";

/** Keys with what the source has as `a`, and what the cluster has as `b`. */
type Matches = readonly Match<SourcePair, KeyValue>[];

export interface ComparisonOptions {
  /** Keys of the cluster that begin with it are also read if the source lacks them. */
  readonly prune: Uint8Array | undefined;
  /** The most operations in a transaction. The server's limit may be lower. */
  readonly operations: number;
  /** With 0, each read gets the newest revision, so a compaction cannot end the comparison. */
  readonly revision: number;
}

export class Comparison {
  readonly #client: Client;
  readonly #options: ComparisonOptions;
  #operations: number;
  #start: ClusterState | undefined;

  constructor(client: Client, options: ComparisonOptions) {
    this.#client = client;
    this.#options = options;
    this.#operations = options.operations;
  }

  /** The most operations that the server takes in a transaction, as far as that is known yet. */
  get operations(): number {
    return this.#operations;
  }

  /** The cluster before its keys were read. It stays undefined if there was no key to read. */
  get start(): ClusterState | undefined {
    return this.#start;
  }

  /** @throws ImportError `IMPORT_REFUSED`; the errors of the source and of the server */
  matches(source: KeySource): AsyncGenerator<Matches> {
    const { prune } = this.#options;
    return prune === undefined ? this.#matchByKey(source) : this.#matchByPrefix(source, prune);
  }

  /** Reads all keys below the prefix, also those that only the cluster has. */
  async *#matchByPrefix(source: KeySource, prefix: Uint8Array): AsyncGenerator<Matches> {
    const cluster = await ServerKeyValues.open(this.#client, "the cluster", { prefix }).catch(
      (cause: unknown) => {
        if (!isDenied(cause)) throw cause;
        const finding = `this user may not read all keys that begin with ${quoteBytes(prefix)}`;
        const advice = "give the prefix of its permission, with its final slash";
        throw new ImportError("IMPORT_REFUSED", { finding, advice }, { cause });
      },
    );
    await this.#begin(prefix);
    const stored = cluster.keyValues({ prefix, revision: this.#options.revision });
    for await (const matches of matchSorted(source.pairs, stored)) {
      yield matches.filter(({ key, a }) => a !== undefined || source.isLeftOut?.(key) !== true);
    }
  }

  /** Reads only the keys of the source: the cluster may have far more, or deny the user others. */
  async *#matchByKey(source: KeySource): AsyncGenerator<Matches> {
    for await (const batch of source.pairs) {
      const leased = batch.filter(({ lease }) => lease !== 0n);
      const pairs = batch.filter(({ lease }) => lease === 0n);
      yield leased.map((a) => ({ key: a.key, a, b: undefined }));
      if (pairs.length === 0) continue;
      if (pairs[0]!.key.length === 0) {
        throw new ImportError(
          "IMPORT_REFUSED",
          "a key would be empty without its prefix; give a --dest-prefix",
        );
      }
      try {
        if (this.#start === undefined) await this.#begin(pairs[0]!.key);
        for (let at = 0; at < pairs.length; at += this.#operations) {
          const part = pairs.slice(at, at + this.#operations);
          const found = await readKeys(this.#client, part, this.#options.revision);
          yield part.map((a, nth) => ({ key: a.key, a, b: found.pairs[nth] }));
        }
      } catch (error) {
        if (isDenied(error)) await this.#rejectDeniedKey(source, pairs);
        throw error;
      }
    }
  }

  /** @param key one that the user may read */
  async #begin(key: Uint8Array): Promise<void> {
    const { clusterId, revision } = await readKeys(this.#client, [{ key }]);
    this.#start = { clusterId, revision };
    this.#operations = await operationsLimit(this.#client, key, this.#operations);
  }

  /** The server does not say which key of a transaction it has denied, so each is read alone. */
  async #rejectDeniedKey(source: KeySource, pairs: readonly SourcePair[]): Promise<void> {
    for (const pair of pairs) {
      try {
        await readKeys(this.#client, [pair]);
      } catch (cause) {
        if (!isDenied(cause)) throw cause;
        const finding = `${placeOfPair(source.name, pair)}: this user has no permission for ${quoteBytes(pair.key)}`;
        const advice = "limit the import with --prefix, or move the keys with --dest-prefix";
        throw new ImportError("IMPORT_REFUSED", { finding, advice }, { cause });
      }
    }
  }
}

function isDenied(error: unknown): boolean {
  return error instanceof RpcError && error.text.endsWith("permission denied");
}
