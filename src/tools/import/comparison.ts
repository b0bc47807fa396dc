/**
 * Pairs each key that `walnut import` has read from its source, such as a file, with the same key
 * in the cluster. The import does that once to plan its writes, and may do it again to check the
 * result (`make-plan.ts`).
 */
import { quoteBytes } from "../../base/go/go-quote.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../../client/client.ts";
import { RpcError } from "../../client/errors.ts";
import { ServerKeyValues } from "../../readers/database/server-key-values.ts";
import { ImportError } from "./errors.ts";
import { type KeySource, locationOfKey, type SourceKeyValue } from "./key-source.ts";
import { type Match, matchSorted } from "./matches.ts";
import type { ClusterState } from "./plan.ts";
import { readKeys } from "./requests.ts";
import { probeOperationsMax } from "./server-limits.ts";

/** A batch of keys, each with the source's key-value as `a`, and the cluster's as `b`. */
type Matches = readonly Match<SourceKeyValue, KeyValue>[];

export interface ComparisonOptions {
  /** A prefix. The cluster's keys that begin with it are read even if the source lacks them. */
  readonly prune: Uint8Array | undefined;
  /** The most operations to send in a transaction. The server's limit may be lower. */
  readonly operations: number;
  /** The revision to read. With 0, each read gets the newest revision. */
  readonly revision: number;
}

export class ClusterComparison {
  readonly #client: Client;
  readonly #options: ComparisonOptions;
  #operationsMax: number;
  #start: ClusterState | undefined;

  constructor(client: Client, options: ComparisonOptions) {
    this.#client = client;
    this.#options = options;
    this.#operationsMax = options.operations;
  }

  /** The most operations in a transaction. The first read lowers it to the server's limit. */
  get operationsMax(): number {
    return this.#operationsMax;
  }

  /** The cluster's state before its keys were read. Stays undefined if there was no key to read. */
  get start(): ClusterState | undefined {
    return this.#start;
  }

  /**
   * Yields each key of the source beside the cluster's version of it.
   *
   * @throws ImportError `IMPORT_REFUSED`, and the errors of the source and of the server
   */
  matches(source: KeySource): AsyncGenerator<Matches> {
    const { prune } = this.#options;
    return prune === undefined ? this.#matchByKey(source) : this.#matchByPrefix(source, prune);
  }

  /** Reads all keys below the prefix, including the keys that only the cluster has. */
  async *#matchByPrefix(source: KeySource, prefix: Uint8Array): AsyncGenerator<Matches> {
    const cluster = await ServerKeyValues.open(this.#client, "the cluster", { prefix }).catch(
      (cause: unknown) => {
        if (!isPermissionDenied(cause)) throw cause;
        const finding = `this user may not read all keys that begin with ${quoteBytes(prefix)}`;
        const advice = "give the prefix of its permission, with its final slash";
        throw new ImportError("IMPORT_REFUSED", { finding, advice }, { cause });
      },
    );
    await this.#readStartAndLimit(prefix);

    const stored = cluster.keyValues({ prefix, revision: this.#options.revision });
    for await (const matches of matchSorted(source.batches, stored)) {
      // A source that is a directory skips its hidden files. Their keys are dropped here, or else
      // the plan would delete them from the cluster.
      yield matches.filter(({ key, a }) => a !== undefined || source.isLeftOut?.(key) !== true);
    }
  }

  /**
   * Reads only the keys of the source. The cluster may have far more keys, and the user may have no
   * permission for them.
   */
  async *#matchByKey(source: KeySource): AsyncGenerator<Matches> {
    for await (const batch of source.batches) {
      // A key with a lease in the source is not imported, so it need not be read.
      const leased = batch.filter(({ lease }) => lease !== 0n);
      const keyValues = batch.filter(({ lease }) => lease === 0n);
      yield leased.map((a) => ({ key: a.key, a, b: undefined }));

      if (keyValues.length === 0) continue;
      if (keyValues[0]!.key.length === 0) {
        throw new ImportError(
          "IMPORT_REFUSED",
          "a key would be empty without its prefix; give a --dest-prefix",
        );
      }

      try {
        if (this.#start === undefined) await this.#readStartAndLimit(keyValues[0]!.key);
        for (let offset = 0; offset < keyValues.length; offset += this.#operationsMax) {
          const part = keyValues.slice(offset, offset + this.#operationsMax);
          const stored = await readKeys(this.#client, part, this.#options.revision);
          yield part.map((a, index) => ({ key: a.key, a, b: stored.keyValues[index] }));
        }
      } catch (error) {
        if (isPermissionDenied(error)) await this.#rejectDeniedKey(source, keyValues);
        throw error;
      }
    }
  }

  /** Records the cluster's ID and revision, and finds the server's limit of operations. */
  async #readStartAndLimit(readableKey: Uint8Array): Promise<void> {
    const { clusterId, revision } = await readKeys(this.#client, [{ key: readableKey }]);
    this.#start = { clusterId, revision };
    this.#operationsMax = await probeOperationsMax(this.#client, readableKey, this.#operationsMax);
  }

  /**
   * Throws an error that names the first key that the user may not read. The server does not say
   * which key of a transaction it has denied, so each key is read alone.
   */
  async #rejectDeniedKey(source: KeySource, keyValues: readonly SourceKeyValue[]): Promise<void> {
    for (const keyValue of keyValues) {
      try {
        await readKeys(this.#client, [keyValue]);
      } catch (cause) {
        if (!isPermissionDenied(cause)) throw cause;
        const finding = `${locationOfKey(source.name, keyValue)}: this user has no permission for ${quoteBytes(keyValue.key)}`;
        const advice = "limit the import with --prefix, or move the keys with --dest-prefix";
        throw new ImportError("IMPORT_REFUSED", { finding, advice }, { cause });
      }
    }
  }
}

function isPermissionDenied(error: unknown): boolean {
  return error instanceof RpcError && error.text.endsWith("permission denied");
}
