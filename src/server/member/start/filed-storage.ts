/**
 * raft's storage after a start on a log that is too large for the memory: the data of its entries is still in the segments.
 *
 * Invariant: no entry needs a segment that the log has released. The log releases segments only after a snapshot, which either replaces all entries
 * or is created here first; and entries that are applied or sent have their data with them.
 */
import { type ConfState, type Entry, entrySize, type Snapshot } from "../../../base/proto/raft.js";
import { MemoryStorage } from "../../../raft/index.js";
import { dataBytesOf, FiledEntry } from "../../../storage/wal/filed-entry.js";

/** An empty storage that suits these entries. @param keptBytesMax of the filed entries before a snapshot, for slow followers */
export function storageFor(entries: readonly Entry[], keptBytesMax: number): MemoryStorage {
  const last = entries.findLast((entry) => entry instanceof FiledEntry);
  return last === undefined ? new MemoryStorage() : new FiledStorage(last.index, keptBytesMax);
}

class FiledStorage extends MemoryStorage {
  readonly #lastFiled: number;
  readonly #keptBytesMax: number;

  constructor(lastFiled: number, keptBytesMax: number) {
    super();
    this.#lastFiled = lastFiled;
    this.#keptBytesMax = keptBytesMax;
  }

  /** Without a limit, several entries are returned as they are: that is for a search which keeps none of them. */
  override entries(low: number, high: number, maxBytes: number): Entry[] {
    if (low > this.#lastFiled || (maxBytes === Infinity && high - low > 1)) return super.entries(low, high, maxBytes);
    const found: Entry[] = [];
    for (let index = low, bytes = 0; index < high; index++) {
      const stored = this.#entryAt(index);
      if (index > low && bytes + dataBytesOf(stored) > maxBytes) break; // spares the read
      const entry = { type: stored.type, term: stored.term, index, data: stored.data };
      bytes += entrySize(entry);
      if (index > low && bytes > maxBytes) break;
      found.push(entry);
    }
    return found;
  }

  /** A snapshot without data is not saved, and releases no segment. */
  override createSnapshot(index: number, confState?: ConfState, data?: Uint8Array): Snapshot {
    const snapshot = super.createSnapshot(index, confState, data);
    if (data === undefined) return snapshot;
    for (let at = Math.min(index, this.#lastFiled), bytes = 0; at >= this.firstIndex(); at--) {
      const entry = this.#entryAt(at);
      bytes += dataBytesOf(entry);
      if (bytes > this.#keptBytesMax) this.compact(at);
      else if (entry instanceof FiledEntry) entry.detach();
    }
    return snapshot;
  }

  #entryAt(index: number): Entry {
    return super.entries(index, index + 1, Infinity)[0]!;
  }
}
