/**
 * Reads pages from the database file. A page that the operating system has cached is read at once.
 * For any other page, a non-blocking read stops with a _miss_, and the page is read in the
 * background, which is called a _fetch_. `../page-miss.ts` explains how a reader waits for it.
 *
 * The file counts as _cold_ for a while after a miss or a slow read. Fetched pages are kept while
 * it is cold, so that repeated work finds all the pages that it has waited for.
 *
 * Some systems cannot tell what they have cached. There, only the time of a read shows that the
 * file is cold, and large ranges then fetch their pages in advance. Other reads block: on a busy
 * host any read may seem slow, and a needless miss costs an iteration of the event loop.
 *
 * The owner must call `forget` when an id gets new contents. The result of a fetch that began
 * before that call is then discarded.
 */
import { readUint32LE } from "../../../base/binary/bytes.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { mebibytes } from "../../../base/units.ts";
import { OVERFLOW_AT } from "../format/format.ts";
import type { TreePage } from "../format/page.ts";
import { isInUrgentWork, isNonBlocking, PageMiss } from "../page-miss.ts";
import type { PageLocation } from "../format/parse-page.ts";
import { ReadQueue } from "./read-queue.ts";
import { fetchWholePage, readWholePage } from "./whole-page.ts";

/**
 * Pages that lie close together form a _batch_, and are fetched with one read. A batch spans at
 * most `BATCH_PAGES_MAX` pages, and its ids are at most `GAP_PAGES_MAX` apart.
 */
const BATCH_PAGES_MAX = 64;
const GAP_PAGES_MAX = 8;
/** A batch's last page may have overflow pages, so this many pages are read from its id on. */
const TAIL_PAGES = 6;
/**
 * After a miss, a traversal fetches up to this many children of the branch, from the missing one
 * on.
 */
const PREFETCH_PAGES_MAX = 32;

/** Fetched pages may take a quarter of the cache's size, but within these limits. */
const KEPT_BYTES_MIN = mebibytes(4);
const KEPT_BYTES_MAX = mebibytes(32);

/** A synchronous read that takes this long has waited for the disk. */
const SLOW_READ_MS = 1;
/** The same limit for a fetch, whose time includes an iteration of the event loop. */
const SLOW_FETCH_MS = 40;
/** How long the file stays cold after a miss or a slow read. */
const COLD_MS = 2_000;

/**
 * Aborts `readWholePage` at bytes that are not cached. It never leaves this file: `read` catches
 * it.
 */
const NOT_CACHED = new PageMiss(Promise.resolve());

/** A page with its overflow pages, which is not checked yet, or the reason why it could not be read. */
type FetchResult = Uint8Array | { readonly error: unknown };

interface PageFetch {
  /** Undefined until the page has been read. */
  result: FetchResult | undefined;
  /** Resolves when the page's batch has been read. It also identifies that batch. */
  readonly batchDone: Promise<void>;
}

export class FetchedPages {
  readonly #file: DiskFile;
  readonly #locationOf: (id: number) => PageLocation;
  readonly #clock: Pick<Clock, "now">;

  /** The fetches that are queued, running or finished, by page id, oldest first. */
  readonly #fetches = new Map<number, PageFetch>();
  /** The size of the pages in `#fetches`. Above the limit, the oldest pages are dropped. */
  #keptBytes = 0;
  readonly #keptBytesMax: number;

  readonly #queue = new ReadQueue();
  /**
   * The batches that wait in the queue and are not urgent. Urgent work, such as applying entries
   * (`urgently` in `../page-miss.ts`), does not wait for such a batch, but starts a second fetch of
   * the page that it needs.
   */
  readonly #waitingOrdinaryBatches = new Set<Promise<void>>();
  #nextBatchNumber = 0;
  /** The time at which each running batch began, by its number, oldest first. */
  readonly #runningBatches = new Map<number, number>();
  #coldUntil = -Infinity;

  /**
   * The file as `readWholePage` sees it. In a non-blocking read, a short count means that the bytes
   * are not cached, and must not be reported as a truncated file.
   */
  readonly #abortingFile: Pick<DiskFile, "readNow"> = {
    readNow: (into, offset) => {
      const count = this.readNow(into, offset);
      if (count < into.length && isNonBlocking()) NOT_CACHED.throw();
      return count;
    },
  };

  /** @param cacheBytes the size of the page cache, from which the limit for fetched pages follows */
  constructor(
    file: DiskFile,
    locationOf: (id: number) => PageLocation,
    cacheBytes: number,
    clock: Pick<Clock, "now">,
  ) {
    this.#file = file;
    this.#locationOf = locationOf;
    this.#keptBytesMax = Math.min(Math.max(cacheBytes / 4, KEPT_BYTES_MIN), KEPT_BYTES_MAX);
    this.#clock = clock;
  }

  /** Whether a read has had to wait for the disk lately, or a running fetch is already slow. */
  get isCold(): boolean {
    const now = this.#clock.now();
    if (now < this.#coldUntil) return true;
    if (this.#runningBatches.size === 0) return false;
    const oldestStartedAt = this.#runningBatches.values().next().value!;
    return now - oldestStartedAt >= SLOW_FETCH_MS;
  }

  /** The number of the oldest batch that is being read; undefined if there is none. */
  get pendingRead(): number | undefined {
    return this.#runningBatches.keys().next().value;
  }

  // Synchronous reads

  /**
   * Like `DiskFile.readNow`. A non-blocking read ends before the first byte that is not cached, if
   * the operating system can tell which bytes it has cached.
   */
  readNow(into: Uint8Array, offset: number): number {
    if (isNonBlocking()) {
      const count = this.#file.readCached?.(into, offset);
      if (count !== undefined) return count;
    }
    const startedAt = this.#clock.now();
    const count = this.#file.readNow(into, offset);
    this.#markColdIfSlow(startedAt, SLOW_READ_MS);
    return count;
  }

  /**
   * Like `readWholePage`. Returns undefined if a non-blocking read would have to wait for the disk,
   * and the caller then calls `throwMiss`.
   */
  read(location: PageLocation, highWater: number, scratch?: Uint8Array): Uint8Array | undefined {
    try {
      return readWholePage(this.#abortingFile, location, highWater, scratch);
    } catch (error) {
      if (error !== NOT_CACHED) throw error;
      if (!this.isCold) this.#coldUntil = this.#clock.now() + COLD_MS;
      return undefined;
    }
  }

  #markColdIfSlow(startedAt: number, slowMs: number): void {
    const now = this.#clock.now();
    if (now - startedAt >= slowMs) this.#coldUntil = now + COLD_MS;
  }

  // The results of fetches

  /** Whether the fetch of a page has finished, so that `get` has the page or its error. */
  has(id: number): boolean {
    return this.#fetches.get(id)?.result !== undefined;
  }

  /**
   * Returns a fetched page with its overflow pages, which is not checked yet; undefined if there is
   * none.
   *
   * @throws the error of the page's fetch. That happens once, so the next reader tries the disk
   *   again
   */
  get(id: number): Uint8Array | undefined {
    if (this.#fetches.size === 0) return undefined;
    const result = this.#fetches.get(id)?.result;
    if (result === undefined) {
      this.dropUnlessCold();
      return undefined;
    }
    if (result instanceof Uint8Array) return result;
    this.forget(id);
    throw result.error;
  }

  /** Discards the fetch of a page, whether or not it has finished. */
  forget(id: number): void {
    if (this.#fetches.size === 0) return;
    const result = this.#fetches.get(id)?.result;
    if (result instanceof Uint8Array) this.#keptBytes -= result.length;
    this.#fetches.delete(id);
  }

  /** Discards all fetched pages, if the file is no longer cold and no fetch is running. */
  dropUnlessCold(): void {
    if (this.#fetches.size === 0 || this.#runningBatches.size > 0 || this.isCold) return;
    for (const [id, { result }] of this.#fetches) {
      if (result !== undefined) this.forget(id);
    }
  }

  // Fetching

  /**
   * Begins to fetch a page that `read` could not return, and throws the `PageMiss` for it.
   *
   * @param parent for a traversal, the branch that has the page at `index`. Its next children are
   *   prefetched, except those for which `isCached` returns true
   */
  throwMiss(
    id: number,
    highWater: number,
    parent?: TreePage,
    index = 0,
    isCached?: (id: number) => boolean,
  ): never {
    const miss = new PageMiss(this.fetch([id], highWater), parent?.keyAt(index));

    const siblingIds: number[] = [];
    if (parent !== undefined) {
      const endIndex = Math.min(index + PREFETCH_PAGES_MAX, parent.count);
      for (let siblingIndex = index + 1; siblingIndex < endIndex; siblingIndex++) {
        const sibling = parent.childAt(siblingIndex);
        // A child that is not a page id is a changed copy of a page, and is in memory already.
        if (typeof sibling === "number" && isCached?.(sibling) !== true) siblingIds.push(sibling);
      }
    }
    void this.fetch(siblingIds, highWater, true);
    return miss.throw();
  }

  /**
   * Reads pages in the background, and resolves when that has ended. It never rejects: `get` throws
   * the error of a failed read.
   *
   * @param ids pages that are durable in the file
   * @param isPrefetch whether nobody needs the pages yet. A page is then left out if it is too
   *   large for its batch, or cannot be read
   */
  async fetch(ids: Iterable<number>, highWater: number, isPrefetch = false): Promise<void> {
    const newIds = [...ids].filter((id) => this.#needsFetch(id, isPrefetch));
    for (const batch of groupIntoBatches(newIds)) this.#enqueue(batch, highWater, isPrefetch);

    const batchesDone = new Set([...ids].map((id) => this.#fetches.get(id)!.batchDone));
    await Promise.all(batchesDone);
  }

  #needsFetch(id: number, isPrefetch: boolean): boolean {
    const existing = this.#fetches.get(id);
    if (existing === undefined) return true;
    // A prefetch must not replace a waiting fetch, because a prefetch may skip a page that a get
    // needs.
    const mayOvertake = isInUrgentWork() && !isPrefetch;
    return mayOvertake && this.#waitingOrdinaryBatches.has(existing.batchDone);
  }

  /** Queues the read of one batch, and registers it as the fetch of its pages. */
  #enqueue(ids: readonly number[], highWater: number, isPrefetch: boolean): void {
    const batchNumber = this.#nextBatchNumber;
    this.#nextBatchNumber++;
    // While the batch waits or runs, a page may be forgotten, or taken over by an urgent batch.
    const isStillWanted = (id: number): boolean => this.#fetches.get(id)?.batchDone === batchDone;

    const readPages = async (): Promise<void> => {
      this.#waitingOrdinaryBatches.delete(batchDone);
      const startedAt = this.#clock.now();
      this.#runningBatches.set(batchNumber, startedAt);

      // 1. Try one read for all pages. Its error is dropped, because step 2 finds out which page
      //    cannot be read.
      let pages: (Uint8Array | undefined)[] = [];
      if (ids.length > 1 || isPrefetch) {
        pages = await this.#readBatch(ids, highWater).catch(() => []);
      }

      // 2. Read each remaining page on its own, if somebody waits for it.
      for (const [position, id] of ids.entries()) {
        let result: FetchResult | undefined = pages[position];
        if (result === undefined && !isPrefetch && isStillWanted(id)) {
          result = await this.#readSinglePage(id, highWater);
        }
        if (!isStillWanted(id)) continue;
        if (result === undefined) this.forget(id);
        else this.#keep(id, result);
      }

      this.#runningBatches.delete(batchNumber);
      this.#markColdIfSlow(startedAt, SLOW_FETCH_MS);
    };

    const batchDone: Promise<void> = this.#queue.run(isInUrgentWork(), readPages);
    if (!isInUrgentWork()) this.#waitingOrdinaryBatches.add(batchDone);
    for (const id of ids) this.#fetches.set(id, { result: undefined, batchDone });
  }

  /** Stores the result of a fetch, after dropping the oldest pages if too many are kept. */
  #keep(id: number, result: FetchResult): void {
    for (const [oldestId, oldest] of this.#fetches) {
      if (this.#keptBytes <= this.#keptBytesMax) break;
      if (oldest.result !== undefined) this.forget(oldestId);
    }
    this.#fetches.get(id)!.result = result;
    if (result instanceof Uint8Array) this.#keptBytes += result.length;
  }

  #readSinglePage(id: number, highWater: number): Promise<FetchResult> {
    return fetchWholePage(this.#file, this.#locationOf(id), highWater).catch((error: unknown) => ({
      error,
    }));
  }

  /** Reads a batch with one read. The result has undefined for each page that reaches past it. */
  async #readBatch(ids: readonly number[], highWater: number): Promise<(Uint8Array | undefined)[]> {
    const { id: firstId, offset, pageSize } = this.#locationOf(ids[0]!);
    const endId = Math.min(ids.at(-1)! + TAIL_PAGES, highWater);
    const bytes = new Uint8Array((endId - firstId) * pageSize);
    const readBytes = await this.#file.read(bytes, offset);
    return ids.map((id) => {
      const start = (id - firstId) * pageSize;
      const pageCount = readUint32LE(bytes, start + OVERFLOW_AT) + 1;
      const end = start + pageCount * pageSize;
      return end <= readBytes ? bytes.slice(start, end) : undefined;
    });
  }
}

/** Sorts page ids, and groups those that are close enough for one read. */
function groupIntoBatches(ids: readonly number[]): number[][] {
  const batches: number[][] = [];
  for (const id of ids.toSorted((a, b) => a - b)) {
    const batch = batches.at(-1);
    const fitsBatch =
      batch !== undefined &&
      id - batch.at(-1)! <= GAP_PAGES_MAX &&
      id - batch[0]! < BATCH_PAGES_MAX;
    if (fitsBatch) batch.push(id);
    else batches.push([id]);
  }
  return batches;
}
