/**
 * Finds the store revision at a log entry, or at a write shortly before it, for commands that are
 * given a time (`tools/history/command/entry-up-to.ts`). That works even if the log cannot be
 * replayed because its beginning is purged, since the member's database may still have the history
 * of the keys. The search takes the last writes up to the entry, and looks for each of them in the
 * history of a key that it has written.
 */
import { EntryParts, RequestField } from "../../base/proto/entry-parts.ts";
import type { RequestOp } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { EntryType } from "../../base/proto/raft.ts";
import { decodeRaftRequest } from "../../base/proto/raft-request.ts";
import { IgnoringReceiver, LogReader } from "../../storage/wal/follow/log-reader.ts";
import type { EntryFields } from "../../storage/wal/format/entry-fields.ts";
import { readKeyHistory } from "./key-history.ts";
import type { LogSource, HistoryOptions } from "../../readers/log/log-source.ts";
import type { TouchingDependencies } from "./touching-entries.ts";

/** At most this many writes are tried, newest first. Each attempt reads the whole log. */
const TRIED_WRITES_MAX = 5;
/** The writes are taken from this many entries. */
const SEARCHED_ENTRIES = 100;

/**
 * Returns the last entry up to `index` whose revision is certain, with that revision. Returns
 * undefined if none of the last writes has a certain revision.
 */
export async function revisionUpTo(
  dependencies: TouchingDependencies,
  source: LogSource,
  index: number,
  options: HistoryOptions,
): Promise<{ readonly index: number; readonly revision: number } | undefined> {
  const collector = new LastWriteCollector(index);
  const fromIndex = Math.max(0, index - SEARCHED_ENTRIES);
  await new LogReader(dependencies, source.walDir, collector).read({ fromIndex });

  for (const write of collector.writes.slice(-TRIED_WRITES_MAX).reverse()) {
    const { versions } = await readKeyHistory(dependencies, source, write.key, options);
    const revision = versions.find(
      ({ entry, isCertain }) => isCertain && entry?.index === write.index,
    )?.revision;
    if (revision !== undefined) return { index: write.index, revision };
  }
  return undefined;
}

/** Collects the puts, deletions and transactions among the last entries up to an index. */
class LastWriteCollector extends IgnoringReceiver {
  /** The entries, oldest first, each with one key that it may have changed. */
  writes: { readonly index: number; readonly key: Uint8Array }[] = [];
  readonly #lastIndex: number;
  readonly #parts = new EntryParts();
  #commitIndex = 0;

  constructor(lastIndex: number) {
    super();
    this.#lastIndex = lastIndex;
  }

  override onEntry({ type, index, dataStart, dataEnd }: EntryFields, bytes: Uint8Array): void {
    if (index > this.#lastIndex || index <= this.#lastIndex - SEARCHED_ENTRIES) return;

    // Drop the writes that a new leader has replaced.
    this.writes = this.writes.filter((write) => write.index < index);

    if (type !== EntryType.normal || !this.#parts.read(bytes, dataStart, dataEnd)) return;
    // The field numbers from `put` to `txn` are those of puts, deletions and transactions.
    if (this.#parts.kind < RequestField.put || this.#parts.kind > RequestField.txn) return;
    const decoded = decodeRaftRequest(bytes.slice(dataStart, dataEnd));
    if (decoded.kind !== "v3") return;
    const { put, deleteRange, txn } = decoded.request;
    const key = put?.key ?? deleteRange?.key ?? maybeFirstWrittenKey(txn?.success ?? []);
    if (key !== undefined) this.writes.push({ index, key });
  }

  override onCommit(index: number): void {
    this.#commitIndex = Math.max(this.#commitIndex, index);
  }

  /** Ends the reading once the last index is committed, because no leader can replace it then. */
  override onPause(): Promise<boolean> {
    return Promise.resolve(this.#commitIndex < this.#lastIndex);
  }
}

function maybeFirstWrittenKey(operations: readonly RequestOp[]): Uint8Array | undefined {
  for (const { request } of operations) {
    if (request?.$case === "requestPut" || request?.$case === "requestDeleteRange") {
      return request.value.key;
    }
  }
  return undefined;
}
