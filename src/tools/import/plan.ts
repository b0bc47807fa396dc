/**
 * What an import will do with each key, in the order of the keys. The plan also has the keys that
 * stay, because the cluster is compared with it again after the last write.
 *
 * Each key is one record in a spool. Its head is followed by the key, the old value and the new
 * one.
 *
 *     offset  type     field
 *     0       float64  mod revision
 *     8       float64  line
 *     16      int32    bytes of the key
 *     20      int32    bytes of the old value, or -1 for none
 *     24      int32    bytes of the new value, or -1 for none
 *     28      int32    index of the source's name
 *     32      uint8    index of the kind
 */
import { mebibytes } from "../../base/units.ts";
import { BufferCollector } from "../database-view/buffer-collector.ts";
import type { KeySource, SourcePair } from "./matches.ts";
import { Spool, type Temporary } from "./spool.ts";

const HEAD_BYTES = 33;
const NONE = -1;
/**
 * The fields around a key's comparison and write, and those around a transaction, with the user's
 * name.
 */
const CHANGE_OVERHEAD_BYTES = 48;
const REQUEST_OVERHEAD_BYTES = 512;
/** A batch of the source's keys ends at either of these limits. */
const BATCH_KEYS_MAX = 1024;
const BATCH_BYTES_MAX = mebibytes(1);

const WRITE_KINDS = ["create", "change", "delete"] as const;
const CHANGE_KINDS = [...WRITE_KINDS, "leased"] as const;
const KINDS = [...CHANGE_KINDS, "equal", "ignored"] as const;

/**
 * - `leased`: the source wants the key, but it has a lease in the cluster, so it cannot be written
 * - `ignored`: the source has the key with a lease, or only the cluster has it, with a lease
 */
type Kind = (typeof KINDS)[number];

export interface PlannedKey<Kinds extends Kind = Kind> {
  readonly kind: Kinds;
  readonly key: Uint8Array;
  /** The cluster's value, unless the key is `equal` or `ignored`. */
  readonly before: Uint8Array | undefined;
  /** The source's value. */
  readonly after: Uint8Array | undefined;
  /** Of `before`; 0 for a key that does not exist. */
  readonly modRevision: number;
  /** Which of several sources has the key. */
  readonly sourceName: string | undefined;
  /** In the source; 0 if that has no lines. */
  readonly line: number;
}

/** A key that the cluster does not have as the source has it. */
export type Change = PlannedKey<(typeof CHANGE_KINDS)[number]>;

/** The size of a transaction that the server takes. */
export interface Limits {
  readonly operations: number;
  readonly bytes: number;
}

/** What each response says of its cluster. */
export interface ClusterState {
  readonly clusterId: bigint;
  /** The newest one of the cluster. */
  readonly revision: number;
}

/** Which keys of the cluster the plan is about, besides those of the source. */
export interface PlanScope {
  /** The prefix below which the source has all keys that the cluster should have. */
  readonly prune: Uint8Array | undefined;
  readonly isLeftOut: KeySource["isLeftOut"];
}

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
  limits: Limits;
  /** The cluster before the plan read it. It is undefined if the source has no key to compare. */
  start: ClusterState | undefined;
  #undoRequestBytes = 0;
  readonly #sourceNames: (string | undefined)[] = [];
  readonly #spool: Spool;
  readonly #collector = new BufferCollector();

  constructor(temporary: Temporary, limits: Limits, scope: PlanScope) {
    this.#spool = new Spool(temporary);
    this.limits = limits;
    this.scope = scope;
  }

  get writes(): number {
    return this.counts.create + this.counts.change + this.counts.delete;
  }

  /** The size of a request that writes the largest of the old values back. */
  get undoRequestBytes(): number {
    return this.#undoRequestBytes;
  }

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
    await this.#spool.relieve();
    this.#collector.countBytesRead(size);
  }

  /** Call it after the last `add`. */
  seal(): Promise<void> {
    return this.#spool.seal();
  }

  changes(): Generator<Change> {
    return this.#keysOf(CHANGE_KINDS);
  }

  /** The writes, in as few transactions as the limits allow. */
  *transactions(): Generator<readonly Change[]> {
    let batch: Change[] = [];
    let bytes = REQUEST_OVERHEAD_BYTES;
    for (const change of this.#keysOf(WRITE_KINDS)) {
      const isFull =
        batch.length === this.limits.operations || bytes + bytesOf(change) > this.limits.bytes;
      if (isFull && batch.length > 0) {
        yield batch;
        batch = [];
        bytes = REQUEST_OVERHEAD_BYTES;
      }
      batch.push(withoutOldValue(change));
      bytes += bytesOf(change);
    }
    if (batch.length > 0) yield batch;
  }

  /**
   * The keys of the source once more, in batches. A pipe cannot be read twice, and a file may
   * change.
   */
  *sourcePairs(): Generator<readonly SourcePair[]> {
    let batch: SourcePair[] = [];
    let bytes = 0;
    for (const planned of this.#keysOf(KINDS)) {
      if (planned.after === undefined) continue;
      batch.push({
        key: planned.key,
        value: planned.after,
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

  close(): Promise<void> {
    return this.#spool.close();
  }

  #count(planned: PlannedKey): void {
    const { kind, key, before } = planned;
    this.counts[kind]++;
    if (before === undefined || !isWrite(planned)) return;
    const requestBytes = REQUEST_OVERHEAD_BYTES + bytesOf({ key, after: before });
    this.#undoRequestBytes = Math.max(this.#undoRequestBytes, requestBytes);
  }

  #encode(planned: PlannedKey, records: Buffer, offset: number): void {
    const { kind, key, before, after, modRevision, sourceName, line } = planned;
    if (!this.#sourceNames.includes(sourceName)) this.#sourceNames.push(sourceName);
    records.writeDoubleLE(modRevision, offset);
    records.writeDoubleLE(line, offset + 8);
    records.writeInt32LE(key.length, offset + 16);
    records.writeInt32LE(before?.length ?? NONE, offset + 20);
    records.writeInt32LE(after?.length ?? NONE, offset + 24);
    records.writeInt32LE(this.#sourceNames.indexOf(sourceName), offset + 28);
    records[offset + 32] = KINDS.indexOf(kind);
    const keyEnd = offset + HEAD_BYTES + key.length;
    records.set(key, offset + HEAD_BYTES);
    if (before !== undefined) records.set(before, keyEnd);
    if (after !== undefined) records.set(after, keyEnd + (before?.length ?? 0));
  }

  *#keysOf<Kinds extends Kind>(kinds: readonly Kinds[]): Generator<PlannedKey<Kinds>> {
    const keyCount = kinds.reduce((sum, kind) => sum + this.counts[kind], 0);
    let offset = 0;
    for (let foundCount = 0; foundCount < keyCount;) {
      const head = this.#spool.read(offset, HEAD_BYTES);
      const kind = KINDS[head[32]!] as Kinds;
      const beforeBytes = head.readInt32LE(20);
      const afterBytes = head.readInt32LE(24);
      const keyEnd = head.readInt32LE(16);
      const beforeEnd = keyEnd + Math.max(beforeBytes, 0);
      const body = this.#spool.read(offset + HEAD_BYTES, beforeEnd + Math.max(afterBytes, 0));
      offset += HEAD_BYTES + body.length;
      this.#collector.countBytesRead(HEAD_BYTES + body.length);
      if (!kinds.includes(kind)) continue;
      foundCount++;
      yield {
        kind,
        key: body.subarray(0, keyEnd),
        before: beforeBytes === NONE ? undefined : body.subarray(keyEnd, beforeEnd),
        after: afterBytes === NONE ? undefined : body.subarray(beforeEnd),
        modRevision: head.readDoubleLE(0),
        sourceName: this.#sourceNames[head.readInt32LE(28)],
        line: head.readDoubleLE(8),
      };
    }
  }
}

export function isWrite({ kind }: PlannedKey): boolean {
  return kind === "create" || kind === "change" || kind === "delete";
}

/** What a write takes in a request, at most. Its key is sent twice. */
export function bytesOf({ key, after }: Pick<PlannedKey, "key" | "after">): number {
  return 2 * key.length + (after?.length ?? 0) + CHANGE_OVERHEAD_BYTES;
}

function recordBytesOf({ key, before, after }: PlannedKey): number {
  return HEAD_BYTES + key.length + (before?.length ?? 0) + (after?.length ?? 0);
}

/**
 * A transaction that replaces or deletes large values is small, and so must be its memory. The key
 * and the new value are copied, because they share their buffer with the old value.
 */
function withoutOldValue(change: Change): Change {
  if (change.before === undefined) return change;
  const after = change.after && Buffer.from(change.after);
  return { ...change, key: Buffer.from(change.key), before: undefined, after };
}
