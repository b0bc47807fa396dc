/**
 * Reads the old key-values that `walnut undo` puts back. They come from the scratch store of the
 * key history.
 *
 * A deletion lists its keys in key order, but their old values lie in the store's file in the order
 * in which they were written. Read one by one, each value would cost a page at a random offset, and
 * a file that is larger than the memory would be read from the disk many times over. So the keys
 * are collected in batches. The key-values of a batch are read in the order of the file, and are
 * then returned in the order of the keys.
 */
import { latin1FromBytes } from "../../base/binary/text.ts";
import { ByteHeap } from "../../base/collections/byte-heap.ts";
import { decodeKeyValue } from "../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { kibibytes, mebibytes } from "../../base/units.ts";
import type { Store } from "../../storage/mvcc/store.ts";

/** Some callers want only a few keys, so the first batch is small, and the next ones grow. */
const FIRST_BATCH_KEYS = 64;
const BATCH_GROWTH = 8;

/**
 * A batch and its garbage take memory away from the memory-mapped key index, which thrashes under a
 * tight memory limit. So batches stay small if the process has at most this much memory, and grow
 * by one key for each further KiB.
 */
const TIGHT_LIMIT_BYTES = mebibytes(256);
const BATCH_KEYS_MIN = 4_096;
const BATCH_KEYS_MAX = 262_144;

/**
 * The size limit for the keys of a batch, and separately for its key-values. The key-values beyond
 * the limit are read one by one.
 */
const BATCH_BYTES_MAX = mebibytes(12);

const NO_ADDRESS = -1;

/** The steps that are undone for one key. The first step has changed the key. */
export interface KeySteps {
  readonly key: Uint8Array;
  readonly first: number;
  readonly last: number;
}

export interface KeyWithOldValue extends KeySteps {
  /** The key-value before the first step, or undefined if the store has none. */
  readonly oldKeyValue: KeyValue | undefined;
}

export type KeyValueSource = Pick<Store, "revisionBefore" | "keyValueBefore">;

/** Yields the keys in the given order, each with its old key-value. */
export function* withOldKeyValues(
  store: KeyValueSource,
  keys: Iterable<KeySteps>,
  memoryLimitBytes = Infinity,
): Generator<KeyWithOldValue> {
  const affordableKeys = Math.floor((memoryLimitBytes - TIGHT_LIMIT_BYTES) / kibibytes(1));
  const fullBatchKeys = Math.min(Math.max(affordableKeys, BATCH_KEYS_MIN), BATCH_KEYS_MAX);
  let batch = new Batch(store, FIRST_BATCH_KEYS);
  for (const keySteps of keys) {
    batch.add(keySteps);
    if (!batch.isFull) continue;
    yield* batch.read();
    batch = new Batch(store, Math.min(batch.size * BATCH_GROWTH, fullBatchKeys));
  }
  yield* batch.read();
}

/**
 * Keys whose old key-values are read together. The batch consists of flat arrays, because an object
 * for each key would take ten times the memory.
 */
class Batch {
  readonly #store: KeyValueSource;
  readonly #keys: BytesByPosition;
  readonly #keyValues: BytesByPosition;
  readonly #firstSteps: Float64Array;
  readonly #lastSteps: Float64Array;
  /** The revision of each old key-value, or 0 if there is none. The file is sorted by revision. */
  readonly #oldRevisions: Float64Array;
  #size = 0;

  constructor(store: KeyValueSource, capacity: number) {
    this.#store = store;
    this.#keys = new BytesByPosition(capacity);
    this.#keyValues = new BytesByPosition(capacity);
    this.#firstSteps = new Float64Array(capacity);
    this.#lastSteps = new Float64Array(capacity);
    this.#oldRevisions = new Float64Array(capacity);
  }

  get size(): number {
    return this.#size;
  }

  get isFull(): boolean {
    return this.#size === this.#oldRevisions.length || this.#keys.isFull;
  }

  add({ key, first, last }: KeySteps): void {
    const position = this.#size;
    this.#size++;
    this.#keys.set(position, key);
    this.#firstSteps[position] = first;
    this.#lastSteps[position] = last;
    this.#oldRevisions[position] =
      this.#store.revisionBefore(latin1FromBytes(key), first)?.main ?? 0;
  }

  *read(): Generator<KeyWithOldValue> {
    this.#readInFileOrder();
    for (let position = 0; position < this.#size; position++) {
      const encoded = this.#keyValues.get(position) ?? this.#readKeyValue(position);
      yield {
        key: this.#keys.get(position)!,
        first: this.#firstSteps[position]!,
        last: this.#lastSteps[position]!,
        oldKeyValue: encoded === undefined ? undefined : decodeKeyValue(encoded),
      };
    }
  }

  #readInFileOrder(): void {
    const oldRevisions = this.#oldRevisions;
    const positions = Uint32Array.from({ length: this.#size }, (_, position) => position);
    positions.sort((a, b) => oldRevisions[a]! - oldRevisions[b]!);
    for (const position of positions) {
      if (this.#keyValues.isFull) return;
      const encoded = this.#readKeyValue(position);
      if (encoded !== undefined) this.#keyValues.set(position, encoded);
    }
  }

  #readKeyValue(position: number): Uint8Array | undefined {
    if (this.#oldRevisions[position] === 0) return undefined;
    const key = latin1FromBytes(this.#keys.get(position)!);
    // The compact revision is ignored, because the store keeps all changes.
    return this.#store.keyValueBefore(key, this.#firstSteps[position]!, 0);
  }
}

/** Holds a copy of at most one byte array for each position of a batch. */
class BytesByPosition {
  readonly #addresses: Int32Array;
  readonly #heap: ByteHeap;
  #byteCount = 0;

  constructor(capacity: number) {
    this.#addresses = new Int32Array(capacity).fill(NO_ADDRESS);
    // The heap may move its items, and then reports their new addresses.
    this.#heap = new ByteHeap((position, address) => {
      this.#addresses[position] = address;
    });
  }

  get isFull(): boolean {
    return this.#byteCount >= BATCH_BYTES_MAX;
  }

  set(position: number, bytes: Uint8Array): void {
    this.#addresses[position] = this.#heap.add(position, bytes, 0, bytes.length);
    this.#byteCount += bytes.length;
  }

  get(position: number): Uint8Array | undefined {
    const address = this.#addresses[position]!;
    return address === NO_ADDRESS ? undefined : this.#heap.viewAt(address);
  }
}
