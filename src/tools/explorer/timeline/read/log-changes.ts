/**
 * Turns the entries of a log into the changes behind the Timeline of `walnut open`. Each request
 * that can change keys gets a row with its time, its sender and what it did. All of that comes from
 * `readers/log/entries/`.
 */
import { EMPTY_BYTES } from "../../../../base/binary/bytes.ts";
import { WireError } from "../../../../base/binary/wire.ts";
import { RequestField } from "../../../../base/proto/entry-parts.ts";
import { decodePut } from "../../../../base/proto/fast/put.ts";
import { decodeTxn } from "../../../../base/proto/fast/txn.ts";
import type { InternalRaftRequest } from "../../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { decodeRaftRequest } from "../../../../base/proto/raft-request.ts";
import { isPut, pathOf, type Write } from "../../../../base/proto/txn-walk.ts";
import { mebibytes } from "../../../../base/units.ts";
import { releaseMemory } from "../../../../readers/database/buffer-collector.ts";
import type { EntryReceiver, Gap, LogEntry } from "../../../../readers/log/entries/log-entry.ts";
import type { ReadPosition, ScannedDamage } from "../../../../storage/wal/follow/log-reader.ts";
import type { DamageView } from "../views.ts";
import type { ChangeTables } from "./change-tables.ts";
import { Change, commonPrefix, trimToLastSlash } from "./change.ts";
import { outcomeView } from "./outcome-views.ts";
import { aimOf, partsOfRevocation, partsOfWrites } from "./request-parts.ts";
import type { SlicedRead } from "./sliced-read.ts";
import { TimeAccuracy } from "./time-accuracy.ts";

/**
 * Walnut puts the time of a request into its ID, but etcd does not. For etcd's entries, only a
 * lower and an upper bound of the time are known. The chart shows such a change midway between
 * them, but at most this long after the lower bound. The upper bound can be far too late, such as
 * the time at which the files were copied.
 */
const AXIS_DELAY_MS_MAX = 5_000;

/**
 * The entries of a chunk live long enough to reach the old generation of the heap, which V8 lets
 * grow far beyond what is in use. So all garbage is collected whenever this much of the log is
 * read.
 */
const LOG_BYTES_PER_COLLECTION = mebibytes(12);

/** The kinds of requests that change keys, or that say which keys a lease can have. */
const DECODED_KINDS: ReadonlySet<number> = new Set([
  RequestField.put,
  RequestField.txn,
  RequestField.deleteRange,
  RequestField.leaseGrant,
  RequestField.leaseRevoke,
]);

/** What is known of a log besides its changes. The fields are updated while the log is read. */
export class LogFacts {
  /** The indexes of the first and the last entry. They are 0 before any entry has been read. */
  first = 0;
  last = 0;
  /** Whether the revision after each change is known. */
  hasAllRevisions = true;
  /** Whether the member's record lacks the outcome of a committed request that concerns keys. */
  lacksRecord = false;

  readonly damage: DamageView[] = [];
  readonly gaps: Gap[] = [];
  /** The users who have sent the changes. */
  readonly users = new Set<string>();
  readonly timeAccuracy = new TimeAccuracy();
}

export function damageLocationText(segment: string, offset: number): string {
  return `${segment}, byte ${offset}`;
}

/** Receives the entries of a log, and fills the tables and the facts. */
export class ChangeReceiver implements EntryReceiver {
  readonly #tables: ChangeTables;
  readonly #facts: LogFacts;
  readonly #slices: SlicedRead;

  /**
   * The outcome of a large revocation does not name its keys. So each lease that the log has
   * granted has the common prefix of the keys that were put with it, which is undefined before the
   * first.
   */
  readonly #leasePrefixes = new Map<bigint, Uint8Array | undefined>();
  /** The time at which the chart shows the last change. No later change is shown before it. */
  #lastAxisTime = 0;
  #nextCollectionBytes = LOG_BYTES_PER_COLLECTION;

  constructor(tables: ChangeTables, facts: LogFacts, slices: SlicedRead) {
    this.#tables = tables;
    this.#facts = facts;
    this.#slices = slices;
  }

  onEntries(entries: readonly LogEntry[]): void {
    for (const entry of entries) {
      this.#facts.first ||= entry.index;
      this.#facts.last = entry.index;
      const request = maybeKeyRequestOf(entry);
      if (request === undefined) continue;
      if (entry.isCommitted && !entry.isRecorded) this.#facts.lacksRecord = true;
      this.#onRequest(entry, request);
    }
  }

  onGap(gap: Gap): void {
    this.#facts.gaps.push(gap);
    // The report of damage can come before the last entries ahead of it.
    const { damage } = this.#facts;
    if (gap.cause === "damage" && damage.length > 0) {
      damage.push({ ...damage.pop()!, index: gap.low - 1 });
    }
    // The missing entries may have attached any key to a lease.
    this.#leasePrefixes.clear();
  }

  onDamage({ segment, offset, why }: ScannedDamage): void {
    const place = damageLocationText(segment, offset);
    this.#facts.damage.push({ index: this.#facts.last, place, reason: why });
  }

  async onPause({ bytesRead, bytesTotal }: ReadPosition): Promise<boolean> {
    if (bytesRead >= this.#nextCollectionBytes) {
      this.#nextCollectionBytes = bytesRead + LOG_BYTES_PER_COLLECTION;
      releaseMemory();
    }
    await this.#slices.pause("Reading the log", bytesRead, bytesTotal);
    return true;
  }

  #onRequest(entry: LogEntry, request: Partial<InternalRaftRequest>): void {
    const { index, outcome } = entry;
    const { leaseGrant, leaseRevoke } = request;
    if (leaseGrant !== undefined) {
      if (outcome.verdict === "applied") this.#leasePrefixes.set(leaseGrant.ID, undefined);
      return;
    }

    if (leaseRevoke !== undefined) {
      const change = new Change(index);
      change.kind = "revoke";
      const prefix = this.#leasePrefixes.get(leaseRevoke.ID) ?? EMPTY_BYTES;
      if (outcome.verdict !== "rejected") this.#leasePrefixes.delete(leaseRevoke.ID);
      this.#addChange(entry, change, partsOfRevocation(index, trimToLastSlash(prefix), outcome));
      return;
    }

    // These are the writes of all branches. A transaction that only reads is no change.
    const { writes } = pathOf(request);
    if (writes.length === 0) return;
    for (const write of writes) this.#noteLease(write);

    // A request without parts has changed nothing, and shows the key of its first write.
    const change = aimOf(index, writes[0]!);
    if (writes.length > 1) change.kind = "mixed";
    this.#addChange(entry, change, partsOfWrites(index, request, outcome));
  }

  #noteLease(write: Write): void {
    if (!isPut(write) || !this.#leasePrefixes.has(write.lease)) return;
    // The key is copied, because a view would keep a chunk of the log in memory.
    const prefix = this.#leasePrefixes.get(write.lease) ?? new Uint8Array(write.key);
    this.#leasePrefixes.set(write.lease, commonPrefix(prefix, write.key));
  }

  /** Gives a change its parts and the facts of its entry, and appends it to the table. */
  #addChange(entry: LogEntry, change: Change, parts: readonly Change[]): void {
    const { time, member, user, outcome } = entry;
    const facts = this.#facts;
    for (const part of parts) this.#tables.addPart(change, part);

    change.outcome = outcomeView(outcome, entry.parts?.kind === RequestField.txn);
    change.hasChanges = outcome.hasChanges === true;
    change.revision = outcome.revision ?? 0;
    if (outcome.revision === undefined) facts.hasAllRevisions = false;

    const widthMs = time.before - time.after;
    const delayMs = Math.min(Math.floor(widthMs / 2), AXIS_DELAY_MS_MAX);
    this.#lastAxisTime = Math.max(this.#lastAxisTime, time.after + delayMs);
    change.after = time.after;
    change.before = time.before;
    change.axisTime = this.#lastAxisTime;
    facts.timeAccuracy.add(widthMs);

    change.member = member?.name ?? "";
    change.user = user;
    if (user !== "") facts.users.add(user);
    this.#tables.push(change);
  }
}

/** Whether the Timeline uses an entry's outcome. No other entry is worth a replay. */
export function needsOutcome({ parts }: LogEntry): boolean {
  return parts !== undefined && DECODED_KINDS.has(parts.kind);
}

/** Decodes a request of `DECODED_KINDS`, and returns undefined for any other entry. */
function maybeKeyRequestOf({ parts, data }: LogEntry): Partial<InternalRaftRequest> | undefined {
  if (parts === undefined || !DECODED_KINDS.has(parts.kind)) return undefined;

  // Puts and transactions have fast decoders. What these do not accept goes to the general decoder.
  const { kind, start, end } = parts;
  const put = kind === RequestField.put ? decodePut(data, start, end) : undefined;
  if (put !== undefined) return { put };
  const txn = kind === RequestField.txn ? decodeTxn(data, start, end) : undefined;
  if (txn !== undefined) return { txn };
  return maybeDecodeRequest(data);
}

/** Returns undefined for a request of the v2 API, and for malformed bytes, which no server applies. */
export function maybeDecodeRequest(data: Uint8Array): InternalRaftRequest | undefined {
  try {
    const decoded = decodeRaftRequest(data);
    return decoded.kind === "v3" ? decoded.request : undefined;
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
