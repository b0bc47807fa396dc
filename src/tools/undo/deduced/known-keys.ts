/**
 * Holds what is known about each key of a deduced key history (`deduce.ts`). The knowledge is kept
 * in a scratch MVCC store, so that the values need no memory, and so that the earlier states of a
 * key stay readable.
 *
 * Every change of a key, even a deletion, puts a record under that key. So each change makes one
 * step. A key without a record has been seen neither in the log nor in a database.
 *
 * A record is encoded like this:
 *
 * ```text
 * byte  0      flags
 * bytes 1-8    revision, as a double
 * bytes 9-16   lease
 * bytes 17-    value
 * ```
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import type { FileMemory } from "../../../base/platform/file-memory.ts";
import { silentLog } from "../../../base/platform/log.ts";
import { decodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { isPut } from "../../../base/proto/txn-walk.ts";
import { mebibytes } from "../../../base/units.ts";
import type { KeyAction } from "../../../readers/log/inference/request-paths.ts";
import type { ReplayDependencies } from "../../../recovery/replay/replay.ts";
import { scratchEngine } from "../../../recovery/replay/state-machine.ts";
import { Backend } from "../../../storage/mvcc/backend/backend.ts";
import type { TextKeyRange } from "../../../storage/mvcc/key-index/key-index.ts";
import { keyRangeOf } from "../../../storage/mvcc/requests/requests.ts";
import { Store } from "../../../storage/mvcc/store.ts";
import type { Doubt } from "../key-history.ts";

/** The state of a key after a change. */
export interface KeyRecord {
  readonly exists: boolean;
  /** Undefined if the key is missing, or if its value is not known. */
  readonly value: Uint8Array | undefined;
  readonly lease: bigint;
  /**
   * Why the record may be wrong: it is from a `backup` and may be outdated, or its `request` may
   * have failed. It is undefined if the record is certain.
   */
  readonly doubt: Doubt | undefined;
  /**
   * What the change has revealed about the state before it: that the key was `missing`, or that the
   * previous record, which is in doubt, is `confirmed` as current.
   */
  readonly previous: "missing" | "confirmed" | undefined;
  /** The mod revision, or 0 if it is not known. */
  readonly revision: number;
}

/** A record that was read from the store. */
export interface StoredRecord extends KeyRecord {
  readonly key: Uint8Array;
  /** The step that has written this record. */
  readonly step: number;
}

/** The record of a key that does not exist. */
export const MISSING_RECORD: KeyRecord = {
  exists: false,
  value: undefined,
  lease: 0n,
  doubt: undefined,
  previous: undefined,
  revision: 0,
};

/** Returns the record of a key that a request may have changed, although it probably has not. */
export function doubtedRecord(old: KeyRecord | undefined): KeyRecord {
  const { value, lease } = old ?? MISSING_RECORD;
  return { ...MISSING_RECORD, exists: true, value, lease, doubt: "request" };
}

const REVISION_OFFSET = 1;
const LEASE_OFFSET = 9;
const VALUE_OFFSET = 17;

const EXISTS_FLAG = 1;
const HAS_VALUE_FLAG = 2;

// `doubt` and `previous` each take two bits of the flags, which are a position in these lists.
const DOUBTS = [undefined, "backup", "request"] as const;
const DOUBT_SHIFT = 2;
const PREVIOUS_STATES = [undefined, "missing", "confirmed"] as const;
const PREVIOUS_SHIFT = 4;
const TWO_BITS = 3;

const BATCH_KEYS = 1_024;
/**
 * The store may collect this many new keys, and then sort them into its index together. That is
 * faster than sorting in each key at once, but blocks the event loop.
 */
const UNSORTED_KEYS_MAX = 500_000;
const BACKEND_OPTIONS = {
  engine: scratchEngine(),
  batchIntervalMs: 5_000,
  batchBytesMax: mebibytes(2),
};

export class KnownKeys {
  readonly store: Store;
  readonly #backend: Backend;
  /** The file that backs the memory of the key index, if the platform offers that. */
  readonly #indexMemory: FileMemory | undefined;
  /** The keys that were attached to each lease at some time. They may have left it since. */
  readonly #keysByLease = new Map<bigint, Set<string>>();

  private constructor(store: Store, backend: Backend, indexMemory: FileMemory | undefined) {
    this.store = store;
    this.#backend = backend;
    this.#indexMemory = indexMemory;
  }

  /** Creates an empty store, and replaces any file at the path. The caller removes the file. */
  static async create(
    { disk, clock, openFileMemory }: ReplayDependencies,
    path: string,
  ): Promise<KnownKeys> {
    // The file usually does not exist.
    await disk.removeFile(path).catch(() => undefined);

    const dependencies = { disk, clock, log: silentLog };
    const backend = await Backend.open(dependencies, path, BACKEND_OPTIONS);
    const indexMemory = openFileMemory?.(`${path}.index`);
    const store = await Store.open(dependencies, backend, {
      unsortedKeysMax: UNSORTED_KEYS_MAX,
      ...(indexMemory === undefined ? {} : { allocate: indexMemory.allocate }),
    });
    return new KnownKeys(store, backend, indexMemory);
  }

  /** Returns the newest record of a key. */
  get(key: Uint8Array): StoredRecord | undefined {
    const encoded = this.store.find(key);
    return encoded === undefined ? undefined : decodeRecord(decodeKeyValue(encoded));
  }

  /** Yields the newest record of each key in a range, in key order. The caller may call `set`. */
  *within({ key, end }: TextKeyRange): Generator<StoredRecord> {
    let batchStart = key;
    for (;;) {
      const { kvs } = this.store.range({ key: batchStart, end }, { limit: BATCH_KEYS });
      for (const keyValue of kvs) yield decodeRecord(keyValue);
      if (kvs.length < BATCH_KEYS) return;
      batchStart = `${latin1FromBytes(kvs.at(-1)!.key)}\0`;
    }
  }

  /** Yields the newest record of each key that a write concerns, also of keys that are missing. */
  *targetsOf(write: KeyAction): Generator<StoredRecord> {
    if ("key" in write) {
      yield* this.within(keyRangeOf(write.key, isPut(write) ? EMPTY_BYTES : write.rangeEnd));
      return;
    }
    for (const key of this.#keysByLease.get(write.ID) ?? []) {
      for (const record of this.within({ key, end: undefined })) {
        if (record.lease === write.ID) yield record;
      }
    }
  }

  forgetLease(lease: bigint): void {
    this.#keysByLease.delete(lease);
  }

  /** Adds a record as the next step. Returns a promise if the caller must wait for the disk. */
  set(key: Uint8Array, record: KeyRecord): Promise<void> | undefined {
    this.store.putSingle(key, encodeRecord(record), 0n);
    if (record.lease !== 0n) {
      this.#keysByLease.getOrInsertComputed(record.lease, newKeySet).add(latin1FromBytes(key));
    }
    return this.#backend.whenWritable();
  }

  async close(): Promise<void> {
    await this.store.close();
    await this.#backend.close().finally(() => this.#indexMemory?.close());
  }
}

function newKeySet(): Set<string> {
  return new Set();
}

function encodeRecord(record: KeyRecord): Uint8Array {
  const { exists, value, doubt, previous } = record;
  let flags = DOUBTS.indexOf(doubt) << DOUBT_SHIFT;
  flags |= PREVIOUS_STATES.indexOf(previous) << PREVIOUS_SHIFT;
  if (exists) flags |= EXISTS_FLAG;
  if (value !== undefined) flags |= HAS_VALUE_FLAG;

  const bytes = new Uint8Array(VALUE_OFFSET + (value?.length ?? 0));
  const view = new DataView(bytes.buffer);
  bytes[0] = flags;
  view.setFloat64(REVISION_OFFSET, record.revision);
  view.setBigInt64(LEASE_OFFSET, record.lease);
  bytes.set(value ?? EMPTY_BYTES, VALUE_OFFSET);
  return bytes;
}

/** Decodes the record in a key-value of the scratch store, whose own revisions are steps. */
export function decodeRecord(keyValue: KeyValue): StoredRecord {
  const bytes = keyValue.value;
  const view = new DataView(bytes.buffer, bytes.byteOffset, VALUE_OFFSET);
  const flags = bytes[0]!;
  return {
    exists: (flags & EXISTS_FLAG) !== 0,
    value: (flags & HAS_VALUE_FLAG) === 0 ? undefined : bytes.subarray(VALUE_OFFSET),
    lease: view.getBigInt64(LEASE_OFFSET),
    doubt: DOUBTS[(flags >> DOUBT_SHIFT) & TWO_BITS],
    previous: PREVIOUS_STATES[(flags >> PREVIOUS_SHIFT) & TWO_BITS],
    revision: view.getFloat64(REVISION_OFFSET),
    key: keyValue.key,
    step: keyValue.modRevision,
  };
}
