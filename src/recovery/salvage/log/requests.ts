/**
 * Reads the requests in a member's log, for the salvage of its damaged `db` (`../salvage.ts`).
 *
 * An entry holds a request, but not its result: it does not say whether a transaction's condition
 * held, or which revision it made. So this file tells only what an entry may have written.
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import { CodedError } from "../../../base/errors.ts";
import { hasKey, type KeyRange } from "../../../base/key-ranges.ts";
import { decodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { PutRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { decodeRaftRequest } from "../../../base/proto/raft-request.ts";
import { EntryType, type Entry } from "../../../base/proto/raft.ts";
import { isPut, pathOf } from "../../../base/proto/txn-walk.ts";
import type { LogHistory } from "../../../storage/wal/history/log-history.ts";
import type { IndexRange } from "../../../storage/wal/index-ranges.ts";
import type { ReadDependencies } from "../../../storage/wal/reading/reader.ts";
import { readCommitted } from "../../replay/committed-entries.ts";
import type { Pace } from "../pace.ts";
import type { Row } from "../row.ts";

/** The log of the member whose `db` is damaged: its directory, and which entries it has. */
export interface SalvageLog {
  readonly walDir: string;
  readonly history: Pick<
    LogHistory,
    "ranges" | "lastIndex" | "restoredAt" | "snapshots" | "termAt"
  >;
}

/** A log entry with its decoded request. */
export interface RequestEntry {
  readonly index: number;
  /** The size of the encoded request. */
  readonly bytes: number;
  readonly request: InternalRaftRequest;
  /** The request's puts. For a transaction, these are the puts of all its branches. */
  readonly puts: readonly PutRequest[];
  /** The ranges that the request deletes, also from all branches. */
  readonly deletions: readonly KeyRange[];
}

/** Whether an entry can make a revision. Revoking a lease can, because it deletes the lease's keys. */
export function mayWrite({ puts, deletions, request }: RequestEntry): boolean {
  return puts.length + deletions.length > 0 || request.leaseRevoke !== undefined;
}

/** Returns a function that tells whether an entry can have made this row. */
export function entryMatcherFor({ stored, isDeletion }: Row): (entry: RequestEntry) => boolean {
  const { key, value } = decodeKeyValue(stored);
  if (isDeletion) {
    return ({ deletions, request }) =>
      request.leaseRevoke !== undefined || deletions.some((range) => hasKey(range, key));
  }
  return ({ puts }) =>
    puts.some(
      (put) => equalBytes(put.key, key) && (put.ignoreValue || equalBytes(put.value, value)),
    );
}

/**
 * Returns the unbroken range of entries that contains `appliedIndex`, or begins right after it.
 * Returns undefined if the log has no such range.
 */
export function logRangeAround(
  { history }: SalvageLog,
  appliedIndex: number,
): IndexRange | undefined {
  return history.ranges.find(({ low, high }) => low <= appliedIndex + 1 && appliedIndex <= high);
}

/**
 * Whether the log continues a state with this applied index, up to its last entry and without a
 * gap. It never continues a state from before a restore, because the restored keys are in no
 * entry.
 */
export function isContinuedByLog(log: SalvageLog | undefined, appliedIndex: number): boolean {
  if (log === undefined || appliedIndex < log.history.restoredAt) return false;
  return logRangeAround(log, appliedIndex)?.high === log.history.lastIndex;
}

/** Reads one unbroken range of a log. It keeps no entries: each call reads them from the disk. */
export class RequestReader {
  readonly range: IndexRange;
  readonly #dependencies: ReadDependencies;
  readonly #walDir: string;
  readonly #pace: Pace;

  constructor(dependencies: ReadDependencies, walDir: string, range: IndexRange, pace: Pace) {
    this.#dependencies = dependencies;
    this.#walDir = walDir;
    this.range = range;
    this.#pace = pace;
  }

  /**
   * Whether an entry from `firstIndex` on may have written the page that holds a row. It may have
   * made the row, or it may be a compaction, which rewrites pages.
   */
  async mayHaveWrittenPageOf(row: Row, firstIndex: number): Promise<boolean> {
    const mayHaveMadeRow = entryMatcherFor(row);
    let isFound = false;
    await this.visit(firstIndex, (entry) => {
      if (isFound) return;
      isFound = entry.request.compaction !== undefined || mayHaveMadeRow(entry);
    });
    return isFound;
  }

  /**
   * Calls `visitor` for each entry with a request, from `firstIndex` on. Entries that are not
   * committed yet are included, because a start may commit them.
   *
   * @returns the index of the last entry that was read. A damaged record ends the reading early
   */
  async visit(firstIndex: number, visitor: (entry: RequestEntry) => void): Promise<number> {
    let lastReadIndex = Math.max(firstIndex, this.range.low) - 1;
    const batches = readCommitted(this.#dependencies, this.#walDir, {
      after: { index: lastReadIndex, term: 0 },
      onProgress: (done, total) => this.#pace.report("log", done, total),
    });

    for (;;) {
      // The generator yields the committed entries, and returns the uncommitted entries.
      const batch = await batches.next();
      const entries = batch.done === true ? batch.value.uncommitted : batch.value;
      for (const entry of entries) {
        const requestEntry = maybeRequestEntry(entry);
        if (requestEntry !== undefined) visitor(requestEntry);
        lastReadIndex = entry.index;
      }
      if (batch.done === true) return lastReadIndex;
    }
  }
}

/** Decodes an entry. Returns undefined unless it has a request of the v3 API. */
function maybeRequestEntry({ type, index, data }: Entry): RequestEntry | undefined {
  if (type !== EntryType.normal || data.length === 0) return undefined;
  const request = maybeDecodeRequest(data);
  if (request === undefined) return undefined;

  const { writes } = pathOf(request);
  const deletions = writes.filter((write) => "rangeEnd" in write);
  return { index, bytes: data.length, request, puts: writes.filter(isPut), deletions };
}

function maybeDecodeRequest(data: Uint8Array): InternalRaftRequest | undefined {
  try {
    const decoded = decodeRaftRequest(data);
    return decoded.kind === "v2" ? undefined : decoded.request;
  } catch (error) {
    // No server has applied a request that does not decode.
    if (error instanceof CodedError) return undefined;
    throw error;
  }
}
