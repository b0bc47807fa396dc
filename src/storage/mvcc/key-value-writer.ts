/**
 * Applies one put or deletion to all parts of the store: the key index, the bucket `key`, the
 * leases, and the sizes that the quotas of key prefixes use (`LiveSizes`). The caller chooses the
 * change's revision, and notifies the watchers. A variable named `row` is the number under which
 * the key index stores a key.
 */
import { EMPTY_BYTES } from "../../base/binary/bytes.ts";
import { invariant } from "../../base/errors.ts";
import { KEY_VALUE_CODEC } from "../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { BUCKETS, type Backend } from "./backend/backend.ts";
import type { KeyIndex } from "./key-index/key-index.ts";
import type { LeaseAttacher } from "./lease-attacher.ts";
import { bytesOfKeyValue, type LiveSizes } from "./sizes/live-sizes.ts";
import {
  REVISION_BYTES,
  TOMBSTONE_BYTES,
  tombstoneBytes,
  writeRevision,
} from "./revisions/revision.ts";
import type { WriteTrace } from "./write-trace.ts";

export class KeyValueWriter {
  /** The sizes to keep up to date, if the store has been asked to keep any. */
  liveSizes: LiveSizes | undefined;
  /** About the size of the largest key-value that was found at the start, or written since. */
  largestKeyValueBytes = 0;
  /** The trace to which the writes are added, if the store has been given one. */
  trace: WriteTrace | undefined;

  readonly #index: KeyIndex;
  readonly #backend: Backend;
  readonly #leases: LeaseAttacher;
  /**
   * The buffers for encoded revisions, which are the keys of the bucket `key`. They can be reused,
   * because the backend copies each key.
   */
  readonly #revisionScratch = new Uint8Array(REVISION_BYTES);
  readonly #tombstoneScratch = new Uint8Array(TOMBSTONE_BYTES);

  constructor(index: KeyIndex, backend: Backend, leases: LeaseAttacher) {
    this.#index = index;
    this.#backend = backend;
    this.#leases = leases;
  }

  /**
   * Puts a key at a revision, and returns the new key-value. It is the counterpart of etcd's
   * `storeTxnWrite.put`.
   *
   * @param lease an existing lease, or 0n for none
   */
  put(key: Uint8Array, value: Uint8Array, lease: bigint, main: number, sub: number): KeyValue {
    const index = this.#index;
    const row = index.put(key, 0, key.length, main, sub);
    const createRevision = index.createRevisionOf(row);
    const version = index.versionOf(row);
    const kv: KeyValue = { key, createRevision, modRevision: main, version, value, lease };

    writeRevision(this.#revisionScratch, main, sub);
    this.#backend.putEncoded(BUCKETS.key, this.#revisionScratch, kv, KEY_VALUE_CODEC);

    this.largestKeyValueBytes = Math.max(this.largestKeyValueBytes, key.length + value.length);
    this.liveSizes?.set(row, key, bytesOfKeyValue(key, value));
    this.trace?.foundCounts.push(version === 1 ? 0 : 1);

    if (lease !== 0n) {
      const isAttached = this.#leases.attach(lease, key);
      invariant(isAttached, () => `a put was accepted with the missing lease ${lease}`);
    } else if (this.#leases.hasAttachedKeys) {
      this.#leases.detach(key);
    }
    return kv;
  }

  /**
   * Deletes an existing key by writing a tombstone at a revision. It is the counterpart of etcd's
   * `storeTxnWrite.delete`.
   *
   * @param row the key's row in the index
   */
  delete(row: number, key: Uint8Array, main: number, sub: number): void {
    // A stored tombstone has only the key, and no mod revision.
    const rowKey = tombstoneBytes(main, sub, this.#tombstoneScratch);
    this.#backend.putEncoded(BUCKETS.key, rowKey, tombstoneOf(key, 0), KEY_VALUE_CODEC);

    this.#index.tombstone(row, main, sub, key);
    this.liveSizes?.set(row, key, 0);
    if (this.#leases.hasAttachedKeys) this.#leases.detach(key);
  }
}

/** Returns the key-value that stands for the deletion of a key. */
export function tombstoneOf(key: Uint8Array, modRevision: number): KeyValue {
  return { key, createRevision: 0, modRevision, version: 0, value: EMPTY_BYTES, lease: 0n };
}
