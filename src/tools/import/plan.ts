/**
 * The plan of `walnut import` says what must happen to each key so that the cluster equals the
 * source, such as a file (`make-plan.ts`). It is in ascending order of the keys. It also has the
 * keys that stay as they are, because `checkResult` compares the cluster with them again.
 *
 * A plan can be larger than the memory, so each key is a record in a `Spool`, a buffer that moves
 * to a temporary file when it grows. A record has this header, in little-endian, and then the key,
 * the old value and the new value:
 *
 *     offset  type     field
 *     0       float64  mod revision
 *     8       float64  line
 *     16      int32    bytes of the key
 *     20      int32    bytes of the old value, or -1 for none
 *     24      int32    bytes of the new value, or -1 for none
 *     28      int32    index into the names of the sources
 *     32      uint8    index into `KINDS`
 */
import { mebibytes } from "../../base/units.ts";
import { BufferCollector } from "../../readers/database/buffer-collector.ts";
import type { KeySource, SourceKeyValue } from "./key-source.ts";
import { Spool, type TemporaryDirectory } from "./spool.ts";

const HEADER_BYTES = 33;
/** The length that a record has for a value that does not exist. */
const NO_VALUE = -1;

/**
 * An upper estimate of the bytes that protobuf adds to the write of one key, and to its guard: the
 * comparison of the key's mod revision.
 */
const CHANGE_OVERHEAD_BYTES = 48;
/** An upper estimate of the bytes around a whole transaction, which include the user's name. */
const REQUEST_OVERHEAD_BYTES = 512;

/** A batch of the source's keys ends at either of these limits. */
const BATCH_KEYS_MAX = 1024;
const BATCH_BYTES_MAX = mebibytes(1);

const WRITE_KINDS = ["create", "change", "delete"] as const;
const CHANGE_KINDS = [...WRITE_KINDS, "leased"] as const;
const KINDS = [...CHANGE_KINDS, "equal", "ignored"] as const;

/**
 * What the plan does with a key:
 *
 * - `create`, `change`, `delete`: The key is written.
 * - `leased`: The source wants the key, but it has a lease in the cluster. The key is not written,
 *   and the import fails at its end.
 * - `equal`: The cluster already has the source's value.
 * - `ignored`: The key has a lease in the source, or only the cluster has it, with a lease.
 */
type Kind = (typeof KINDS)[number];

export interface PlannedKey<Kinds extends Kind = Kind> {
  readonly kind: Kinds;
  readonly key: Uint8Array;
  /** The cluster's value. Undefined if it has none, or if the key is `equal` or `ignored`. */
  readonly before: Uint8Array | undefined;
  /** The source's value. Undefined if the source lacks the key. */
  readonly after: Uint8Array | undefined;
  /** The key's mod revision in the cluster, or 0 if the cluster lacks the key. */
  readonly modRevision: number;
  /** The name of the source that has the key, if several sources were merged. */
  readonly sourceName: string | undefined;
  /** The line of the key in its source, or 0 if the source has no lines. */
  readonly line: number;
}

/** A key that differs between the source and the cluster: a write, or a `leased` key. */
export type Change = PlannedKey<(typeof CHANGE_KINDS)[number]>;

/** The largest transaction, as etcd's `--max-txn-ops` and `--max-request-bytes` limit it. */
export interface TxnLimits {
  readonly operations: number;
  readonly bytes: number;
}

/** What the header of a response says about the cluster. */
export interface ClusterState {
  readonly clusterId: bigint;
  /** The cluster's current revision. */
  readonly revision: number;
}

/** Which keys of the cluster the plan covers, besides the keys of the source. */
export interface PlanScope {
  /** A prefix below which the cluster should have no other keys than the source has. */
  readonly prune: Uint8Array | undefined;
  /** Whether a key below that prefix is spared, although the source lacks it. */
  readonly isLeftOut: KeySource["isLeftOut"];
}

/** Call `add` for all keys, then `seal`. After that, the plan can be read any number of times. */
export class ImportPlan {
  /** The number of keys of each kind. */
  readonly counts: Record<Kind, number> = {
    create: 0,
    change: 0,
    delete: 0,
    leased: 0,
    equal: 0,
    ignored: 0,
  };
  readonly scope: PlanScope;
  /** The limits by which `transactions` divides the writes. `makePlan` may lower them. */
  limits: TxnLimits;
  /** The cluster's state before the plan read it. Undefined if there was no key to read. */
  start: ClusterState | undefined;

  #undoRequestBytes = 0;
  /** The names that the records refer to by index. */
  readonly #sourceNames: (string | undefined)[] = [];
  readonly #indexBySourceName = new Map<string | undefined, number>();
  readonly #spool: Spool;
  /** Runs the garbage collector now and then, so that the buffers of old records are freed. */
  readonly #collector = new BufferCollector();

  constructor(temporary: TemporaryDirectory, limits: TxnLimits, scope: PlanScope) {
    this.#spool = new Spool(temporary);
    this.limits = limits;
    this.scope = scope;
  }

  /** The number of keys to create, change or delete. */
  get writeCount(): number {
    return this.counts.create + this.counts.change + this.counts.delete;
  }

  /** The size of the largest request that `walnut undo` would need to write one old value back. */
  get undoRequestBytes(): number {
    return this.#undoRequestBytes;
  }

  /** Appends keys. They must follow all earlier keys in order. */
  async add(keys: readonly PlannedKey[]): Promise<void> {
    const size = keys.reduce((sum, planned) => sum + recordBytesOf(planned), 0);
    const records = Buffer.allocUnsafe(size);
    let offset = 0;
    for (const planned of keys) {
      this.#count(planned);
      this.#encode(planned, records, offset);
      offset += recordBytesOf(planned);
    }

    this.#spool.append(records);
    await this.#spool.spillIfNeeded();
    this.#collector.countBytesRead(size);
  }

  /** Makes the plan readable. Call it after the last `add`. */
  seal(): Promise<void> {
    return this.#spool.seal();
  }

  /** Yields the keys that differ between the source and the cluster. */
  changes(): Generator<Change> {
    return this.#keysOf(CHANGE_KINDS);
  }

  /** Yields the writes in as few transactions as the limits allow. Their `before` is dropped. */
  *transactions(): Generator<readonly Change[]> {
    let batch: Change[] = [];
    let bytes = REQUEST_OVERHEAD_BYTES;
    for (const change of this.#keysOf(WRITE_KINDS)) {
      const isFull =
        batch.length === this.limits.operations ||
        bytes + requestBytesOf(change) > this.limits.bytes;
      if (isFull && batch.length > 0) {
        yield batch;
        batch = [];
        bytes = REQUEST_OVERHEAD_BYTES;
      }
      batch.push(withoutOldValue(change));
      bytes += requestBytesOf(change);
    }
    if (batch.length > 0) yield batch;
  }

  /**
   * Yields the plan's copy of the source. The source itself cannot be read again: it may be a pipe,
   * or a file that has changed.
   */
  *sourceBatches(): Generator<readonly SourceKeyValue[]> {
    let batch: SourceKeyValue[] = [];
    let bytes = 0;
    for (const planned of this.#keysOf(KINDS)) {
      if (planned.after === undefined) continue;
      batch.push({
        key: planned.key,
        value: planned.after,
        // The plan does not keep a lease's ID. Any number other than 0 says that there is a lease.
        lease: planned.kind === "ignored" ? 1n : 0n,
      });
      bytes += recordBytesOf(planned);
      if (batch.length < BATCH_KEYS_MAX && bytes < BATCH_BYTES_MAX) continue;
      yield batch;
      batch = [];
      bytes = 0;
    }
    if (batch.length > 0) yield batch;
  }

  /** Releases the temporary file. */
  close(): Promise<void> {
    return this.#spool.close();
  }

  /** Adds a key to `counts` and to `undoRequestBytes`. */
  #count(planned: PlannedKey): void {
    const { kind, key, before } = planned;
    this.counts[kind]++;
    if (before === undefined || !isWrite(planned)) return;
    const requestBytes = REQUEST_OVERHEAD_BYTES + requestBytesOf({ key, after: before });
    this.#undoRequestBytes = Math.max(this.#undoRequestBytes, requestBytes);
  }

  /** Writes the record of a key into `records`. */
  #encode(planned: PlannedKey, records: Buffer, offset: number): void {
    const { kind, key, before, after, modRevision, sourceName, line } = planned;
    const sourceIndex = this.#indexBySourceName.getOrInsert(sourceName, this.#sourceNames.length);
    this.#sourceNames[sourceIndex] = sourceName;

    records.writeDoubleLE(modRevision, offset);
    records.writeDoubleLE(line, offset + 8);
    records.writeInt32LE(key.length, offset + 16);
    records.writeInt32LE(before?.length ?? NO_VALUE, offset + 20);
    records.writeInt32LE(after?.length ?? NO_VALUE, offset + 24);
    records.writeInt32LE(sourceIndex, offset + 28);
    records[offset + 32] = KINDS.indexOf(kind);

    const keyEnd = offset + HEADER_BYTES + key.length;
    records.set(key, offset + HEADER_BYTES);
    if (before !== undefined) records.set(before, keyEnd);
    if (after !== undefined) records.set(after, keyEnd + (before?.length ?? 0));
  }

  /** Decodes the records of the given kinds. It stops after the last such record. */
  *#keysOf<Kinds extends Kind>(kinds: readonly Kinds[]): Generator<PlannedKey<Kinds>> {
    const keyCount = kinds.reduce((sum, kind) => sum + this.counts[kind], 0);
    let offset = 0;
    for (let foundCount = 0; foundCount < keyCount;) {
      const header = this.#spool.read(offset, HEADER_BYTES);
      const kind = KINDS[header[32]!] as Kinds;
      const beforeBytes = header.readInt32LE(20);
      const afterBytes = header.readInt32LE(24);
      const keyEnd = header.readInt32LE(16);
      const beforeEnd = keyEnd + Math.max(beforeBytes, 0);
      const body = this.#spool.read(offset + HEADER_BYTES, beforeEnd + Math.max(afterBytes, 0));
      offset += HEADER_BYTES + body.length;
      this.#collector.countBytesRead(HEADER_BYTES + body.length);

      if (!kinds.includes(kind)) continue;
      foundCount++;
      yield {
        kind,
        key: body.subarray(0, keyEnd),
        before: beforeBytes === NO_VALUE ? undefined : body.subarray(keyEnd, beforeEnd),
        after: afterBytes === NO_VALUE ? undefined : body.subarray(beforeEnd),
        modRevision: header.readDoubleLE(0),
        sourceName: this.#sourceNames[header.readInt32LE(28)],
        line: header.readDoubleLE(8),
      };
    }
  }
}

export function isWrite({ kind }: PlannedKey): boolean {
  return kind === "create" || kind === "change" || kind === "delete";
}

/** Returns the most bytes that a write adds to a request. Its guard repeats the key. */
export function requestBytesOf({ key, after }: Pick<PlannedKey, "key" | "after">): number {
  return 2 * key.length + (after?.length ?? 0) + CHANGE_OVERHEAD_BYTES;
}

function recordBytesOf({ key, before, after }: PlannedKey): number {
  return HEADER_BYTES + key.length + (before?.length ?? 0) + (after?.length ?? 0);
}

/**
 * Drops the old value, so that a small transaction that replaces or deletes large values takes
 * little memory. The key and the new value are copied, because they share the old value's buffer.
 */
function withoutOldValue(change: Change): Change {
  if (change.before === undefined) return change;
  const after = change.after === undefined ? undefined : Buffer.from(change.after);
  return { ...change, key: Buffer.from(change.key), before: undefined, after };
}
