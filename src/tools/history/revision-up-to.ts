/**
 * Finds the revision at an entry without a replay, for a log whose beginning was purged: `db` then
 * still has the history of the keys.
 */
import { EntryParts, RequestField } from "../../base/proto/entry-parts.ts";
import type { RequestOp } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { EntryType } from "../../base/proto/raft.ts";
import { decodeRaftRequest } from "../../base/proto/raft-request.ts";
import { IgnoringReceiver, LogReader } from "../../storage/wal/follow/log-reader.ts";
import type { EntryFields } from "../../storage/wal/format/entry-fields.ts";
import { readKeyHistory, type HistoryOptions } from "./key-history.ts";
import type { LogSource } from "./log-source.ts";
import type { TouchingDependencies } from "./touching-entries.ts";

/** Requests that are tried, from the last one back. The log is read once for each. */
const TRIED_MAX = 5;
/** They are looked for among so many entries. */
const ENTRIES_BACK = 100;

/**
 * The last entry up to `index` whose revision is certain; undefined if none of the last requests
 * has one.
 */
export async function revisionUpTo(
  d: TouchingDependencies,
  source: LogSource,
  index: number,
  options: HistoryOptions,
): Promise<{ readonly index: number; readonly revision: number } | undefined> {
  const writes = new LastWrites(index);
  await new LogReader(d, source.walDir, writes).read({
    fromIndex: Math.max(0, index - ENTRIES_BACK),
  });
  for (const write of writes.found.slice(-TRIED_MAX).reverse()) {
    const { versions } = await readKeyHistory(d, source, write.key, options);
    const revision = versions.find(
      ({ entry, isCertain }) => isCertain && entry?.index === write.index,
    )?.revision;
    if (revision !== undefined) return { index: write.index, revision };
  }
  return undefined;
}

class LastWrites extends IgnoringReceiver {
  /** With a key that each may have changed. */
  found: { readonly index: number; readonly key: Uint8Array }[] = [];
  readonly #last: number;
  readonly #parts = new EntryParts();
  #commit = 0;

  constructor(last: number) {
    super();
    this.#last = last;
  }

  override onEntry({ type, index, dataStart, dataEnd }: EntryFields, bytes: Uint8Array): void {
    if (index > this.#last || index <= this.#last - ENTRIES_BACK) return;
    // A new leader has replaced the others.
    this.found = this.found.filter((write) => write.index < index);
    if (type !== EntryType.normal || !this.#parts.read(bytes, dataStart, dataEnd)) return;
    if (this.#parts.kind < RequestField.put || this.#parts.kind > RequestField.txn) return;
    const decoded = decodeRaftRequest(bytes.slice(dataStart, dataEnd));
    if (decoded.kind !== "v3") return;
    const { put, deleteRange, txn } = decoded.request;
    const key =
      (put ?? deleteRange)?.key ?? txn?.success.map(changedKey).find((each) => each !== undefined);
    if (key !== undefined) this.found.push({ index, key });
  }

  override onCommit(index: number): void {
    this.#commit = Math.max(this.#commit, index);
  }

  override onPause(): Promise<boolean> {
    return Promise.resolve(this.#commit < this.#last);
  }
}

function changedKey({ request }: RequestOp): Uint8Array | undefined {
  return request?.$case === "requestPut" || request?.$case === "requestDeleteRange"
    ? request.value.key
    : undefined;
}
