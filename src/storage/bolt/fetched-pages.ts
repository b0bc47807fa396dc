/**
 * Pages that were read in the background, because a synchronous read would wait for the disk.
 *
 * Invariant: the owner calls `forget` when an id gets new contents. A read that began before that is not kept.
 */
import { readUint32LE } from "../../base/bytes.js";
import type { DiskFile } from "../../base/platform/disk.js";
import { mebibytes } from "../../base/units.js";

/** The log and the commits need threads of the same pool. */
const READS_AT_ONCE = 4;
/** Pages of one read at most, and the largest distance between two that are read together. */
const RUN_PAGES_MAX = 64;
const GAP_PAGES_MAX = 8;
/** Read after the last page of a run, whose size is not known yet. */
const TAIL_PAGES = 6;
/** The oldest pages are dropped above this size: their reader may have gone. */
const BYTES_MAX = mebibytes(32);
/** Position of the number of overflow pages in a header. */
const OVERFLOW_AT = 12;

/** Undefined bytes while it is read. */
interface Slot {
  bytes: Uint8Array | undefined;
  readonly done: Promise<void>;
}

export class FetchedPages {
  readonly #file: DiskFile;
  readonly #pageSize: number;
  readonly #slots = new Map<number, Slot>();
  #bytes = 0;
  /** Each lane does one read after the other. */
  readonly #lanes: Promise<void>[] = Array.from({ length: READS_AT_ONCE }, () => Promise.resolve());
  #runs = 0;

  constructor(file: DiskFile, pageSize: number) {
    this.#file = file;
    this.#pageSize = pageSize;
  }

  /** The page with its overflow pages, not checked yet. */
  get(id: number): Uint8Array | undefined {
    return this.#slots.size === 0 ? undefined : this.#slots.get(id)?.bytes;
  }

  forget(id: number): void {
    if (this.#slots.size === 0) return;
    this.#bytes -= this.#slots.get(id)?.bytes?.length ?? 0;
    this.#slots.delete(id);
  }

  /** Never rejects: a page that cannot be read is not kept. @param ids of pages that are durable in the file */
  async fetch(ids: ReadonlySet<number>, highWater: number): Promise<void> {
    const sorted = [...ids].filter((id) => !this.#slots.has(id)).sort((a, b) => a - b);
    for (let from = 0, to = 1; from < sorted.length; from = to++) {
      const isNear = (id: number): boolean =>
        id - sorted[to - 1]! <= GAP_PAGES_MAX && id - sorted[from]! < RUN_PAGES_MAX;
      while (to < sorted.length && isNear(sorted[to]!)) to++;
      this.#enqueue(sorted.slice(from, to), highWater);
    }
    await Promise.all(new Set([...ids].map((id) => this.#slots.get(id)!.done)));
  }

  #enqueue(ids: readonly number[], highWater: number): void {
    const lane = this.#runs++ % READS_AT_ONCE;
    const done: Promise<void> = this.#lanes[lane]!.then(async () => {
      const pages = await this.#read(ids, highWater).catch(() => []);
      for (const [at, id] of ids.entries()) if (this.#slots.get(id)?.done === done) this.#keep(id, pages[at]);
    });
    this.#lanes[lane] = done;
    for (const id of ids) this.#slots.set(id, { bytes: undefined, done });
  }

  #keep(id: number, bytes: Uint8Array | undefined): void {
    if (bytes === undefined) return this.forget(id);
    for (const [oldest, slot] of this.#slots) {
      if (this.#bytes <= BYTES_MAX) break;
      if (slot.bytes !== undefined) this.forget(oldest);
    }
    this.#slots.get(id)!.bytes = bytes;
    this.#bytes += bytes.length;
  }

  async #read(ids: readonly number[], highWater: number): Promise<(Uint8Array | undefined)[]> {
    const size = this.#pageSize;
    const first = ids[0]!;
    const run = await this.#readPages(first, Math.min(ids.at(-1)! + TAIL_PAGES, highWater));
    const pages: (Uint8Array | undefined)[] = [];
    for (const id of ids) {
      const start = (id - first) * size;
      const span = readUint32LE(run, start + OVERFLOW_AT) + 1;
      if (start + span * size <= run.length) pages.push(run.subarray(start, start + span * size));
      else
        pages.push(
          id + span <= highWater && span * size <= BYTES_MAX ? await this.#readPages(id, id + span) : undefined,
        );
    }
    return pages;
  }

  async #readPages(first: number, end: number): Promise<Uint8Array> {
    const bytes = new Uint8Array((end - first) * this.#pageSize);
    if ((await this.#file.read(bytes, first * this.#pageSize)) < bytes.length)
      throw new RangeError("the file is shorter");
    return bytes;
  }
}
