/**
 * Knows which pages a commit may overwrite. It is the counterpart of bbolt's `freelist`, but keeps
 * the ids in bit sets.
 *
 * A page that a transaction frees is first _pending_. The previous tree still contains it, and the
 * last durable meta page or an open read transaction may need that tree. The page becomes _free_
 * when no readable state contains it any more. The list in the file has free and pending pages
 * alike, because after a restart nobody reads an older state.
 *
 * Invariants: pages 0 and 1 are never free or pending, and no page is freed twice.
 */
import { invariant } from "../../../base/errors.ts";
import { COUNT_OVERFLOW, FIRST_DATA_PAGE, PAGE_HEADER_BYTES } from "../format/format.ts";
import { PAGE_ID_BYTES, type PageSet } from "../format/page-set.ts";

/**
 * The number of pages in one block of `#allocationTxids`. Growing a single array for a large file
 * would block the event loop.
 */
const BLOCK_PAGES = 1_024;

/** The pending pages of one transaction. The three arrays have one entry for each page. */
interface PendingPages {
  readonly ids: number[];
  /** The number of pages that each page takes, including its overflow pages. */
  readonly pageCounts: number[];
  /** The transaction that had allocated each page; 0 if that was before the file was opened. */
  readonly allocationTxids: number[];
}

export class FreeList {
  readonly #free: PageSet;
  readonly #freeOrPending: PageSet;
  /** The pending pages, by the id of the transaction that freed them. */
  readonly #pendingByTxid = new Map<number, PendingPages>();
  /**
   * The transaction that allocated each page since the file was opened, in blocks by page id. A
   * reader of an older state cannot see such a page, and so does not keep it pending.
   */
  readonly #allocationTxids = new Map<number, Float64Array>();
  /**
   * For each number of consecutive pages, the id below which there is no such run; `Infinity` if
   * there is none at all. It is valid until more pages become free.
   */
  readonly #searchStarts = new Map<number, number>();

  constructor(free: PageSet) {
    this.#free = free;
    this.#freeOrPending = free.copy();
  }

  /** The number of pages that may be overwritten now. */
  get freePages(): number {
    return this.#free.count;
  }

  /** The number of freed pages that may still be read. */
  get pendingPages(): number {
    return this.#freeOrPending.count - this.#free.count;
  }

  isFree(id: number): boolean {
    return this.#free.has(id);
  }

  /** The size that the list would now have in the file, without its page checksum. */
  get encodedBytes(): number {
    const idCount = this.#freeOrPending.count;
    // A count that is too large for the header takes the space of one more id.
    const slotCount = idCount < COUNT_OVERFLOW ? idCount : idCount + 1;
    return PAGE_HEADER_BYTES + PAGE_ID_BYTES * slotCount;
  }

  /**
   * Allocates the lowest run of consecutive free pages to a transaction. Returns the first id, or 0
   * if there is no such run. bbolt's free list of the type `array` chooses the same run. Its type
   * `hashmap`, which etcd uses by default, takes any run that is long enough.
   */
  allocate(pageCount: number, txid: number): number {
    const searchStart = this.#searchStarts.get(pageCount) ?? 0;
    if (searchStart === Infinity || this.#free.count < pageCount) return 0;
    const id = this.#free.findRun(searchStart, pageCount);
    if (id === 0) {
      this.#searchStarts.set(pageCount, Infinity);
      return 0;
    }

    this.#searchStarts.set(pageCount, id + pageCount);
    for (let i = 0; i < pageCount; i++) {
      this.#free.delete(id + i);
      this.#freeOrPending.delete(id + i);
    }
    this.recordAllocation(id, txid);
    return id;
  }

  /** Records which transaction has allocated a page. `allocate` does this itself. */
  recordAllocation(id: number, txid: number): void {
    const block = this.#allocationTxids.getOrInsertComputed(Math.floor(id / BLOCK_PAGES), newBlock);
    block[id % BLOCK_PAGES] = txid;
  }

  /**
   * Makes a page pending, because the transaction `txid` no longer uses it. It is bbolt's
   * `freelist.free`.
   */
  addPending(id: number, pageCount: number, txid: number): void {
    invariant(id >= FIRST_DATA_PAGE, () => `page ${id} freed: it is a meta page`);
    const pending = this.#pendingByTxid.getOrInsertComputed(txid, noPendingPages);
    for (let i = 0; i < pageCount; i++) {
      const wasInUse = this.#freeOrPending.add(id + i);
      invariant(wasInUse, () => `page ${id + i} freed twice`);
    }

    const block = this.#allocationTxids.get(Math.floor(id / BLOCK_PAGES));
    pending.ids.push(id);
    pending.pageCounts.push(pageCount);
    pending.allocationTxids.push(block?.[id % BLOCK_PAGES] ?? 0);
  }

  /**
   * Frees the pending pages that no readable state contains, like bbolt's `freelist.release` and
   * `releaseRange`. A page that transaction S allocated and transaction T freed is in the states
   * `[S, T)`.
   *
   * @param durableTxid the last durable state. It and all later states may still be read
   * @param readerTxids the states of the open read transactions
   * @param onFree called for each page that has become free, including overflow pages
   */
  release(durableTxid: number, readerTxids: readonly number[], onFree: (id: number) => void): void {
    let hasFreedAny = false;
    for (const [freeingTxid, pending] of this.#pendingByTxid) {
      if (freeingTxid > durableTxid) continue;

      const stillPending = noPendingPages();
      for (let i = 0; i < pending.ids.length; i++) {
        const id = pending.ids[i]!;
        const pageCount = pending.pageCounts[i]!;
        const allocationTxid = pending.allocationTxids[i]!;
        const hasReader = readerTxids.some((txid) => txid >= allocationTxid && txid < freeingTxid);
        if (hasReader) {
          stillPending.ids.push(id);
          stillPending.pageCounts.push(pageCount);
          stillPending.allocationTxids.push(allocationTxid);
          continue;
        }
        hasFreedAny = true;
        for (let freedId = id; freedId < id + pageCount; freedId++) {
          this.#free.add(freedId);
          onFree(freedId);
        }
      }

      if (stillPending.ids.length === 0) this.#pendingByTxid.delete(freeingTxid);
      else this.#pendingByTxid.set(freeingTxid, stillPending);
    }
    if (hasFreedAny) this.#searchStarts.clear();
  }

  /** Returns a copy of the free and pending pages, which is what the list in the file contains. */
  snapshot(): PageSet {
    return this.#freeOrPending.copy();
  }
}

function newBlock(): Float64Array {
  return new Float64Array(BLOCK_PAGES);
}

function noPendingPages(): PendingPages {
  return { ids: [], pageCounts: [], allocationTxids: [] };
}
