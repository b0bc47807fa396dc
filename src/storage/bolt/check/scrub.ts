/**
 * A _scrub_ checks the pages of a running member's database file in the background, a few at a
 * time.
 *
 * `checkFile` holds one state for its whole run. If it ran slowly in the background, no freed page
 * could be reused meanwhile, and the file would grow. A scrub holds a state for only one step. Each
 * step begins at the root of the durable state, and continues at the key where the previous step
 * ended.
 *
 * The price is that a scrub cannot account for all pages. It also does not enter the buckets that
 * are nested in top-level buckets.
 */
import { compareBytes } from "../../../base/binary/bytes.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { BoltError } from "../errors.ts";
import { decodeMeta, META_END, readBucketHeader, type Meta } from "../format/format.ts";
import { branchIndex, type TreePage } from "../format/page.ts";
import { checkKeyRange, checkPageDepth, locationOf, parsePage } from "../format/parse-page.ts";
import { fetchWholePage } from "../cache/whole-page.ts";

/** The file, and its durable state. That state must stay readable during a step. */
export interface ScrubSource {
  readonly file: DiskFile;
  readonly meta: Meta;
  /** Tells whether the step should end, given the number of bytes that it has read. */
  readonly isOver: (bytes: number) => boolean;
}

/** One pass over a file. The caller calls `step` until `isDone` is true. */
export class Scrub {
  isDone = false;
  /** The name of the bucket in which the next step begins; empty before the first bucket. */
  #bucketName: Uint8Array = new Uint8Array(0);
  /** The key at which the next step begins; undefined for the beginning of the bucket. */
  #nextKey: Uint8Array | undefined;
  /**
   * How many more bytes may be read of this bucket; undefined until it is begun. A bucket may grow
   * faster than it is read. So the limit is the size that the file had when the scrub began the
   * bucket.
   */
  #bytesLeftForBucket: number | undefined;

  /**
   * Checks the next pages, until `source.isOver` ends the step. Returns the number of bytes read.
   *
   * @throws BoltError for corruption; DiskError
   */
  async step(source: ScrubSource): Promise<number> {
    await checkMetaIsStored(source);
    const reader = new CheckingReader(source);
    const isStepOver = (): boolean => source.isOver(reader.readBytes);
    const stateBytes = source.meta.highWater * source.meta.pageSize;

    for (const { name, rootId } of await reader.listBuckets()) {
      const order = compareBytes(name, this.#bucketName);
      if (order < 0) continue;
      if (order > 0) this.#beginBucket(name);

      const bytesLeft = this.#bytesLeftForBucket ?? stateBytes;
      const readBytesBefore = reader.readBytes;
      this.#nextKey = await reader.readLeaves(rootId, this.#nextKey, isStepOver);
      this.#bytesLeftForBucket = bytesLeft - (reader.readBytes - readBytesBefore);

      const continuesInBucket = this.#nextKey !== undefined && this.#bytesLeftForBucket > 0;
      if (continuesInBucket) return reader.readBytes;
    }
    this.isDone = true;
    return reader.readBytes;
  }

  #beginBucket(name: Uint8Array): void {
    this.#bucketName = name;
    this.#nextKey = undefined;
    this.#bytesLeftForBucket = undefined;
  }
}

/**
 * Checks that a meta page in the file has the durable state, or a later state. No more can be
 * required: the other meta page may be half written right now, and later commits may have replaced
 * both.
 */
async function checkMetaIsStored({ file, meta }: ScrubSource): Promise<void> {
  const bytes = new Uint8Array(meta.pageSize + META_END);
  const count = await file.read(bytes, 0);
  for (const offset of [0, meta.pageSize]) {
    const decoded = decodeMeta(bytes.subarray(offset, Math.min(offset + META_END, count)));
    if (decoded.kind !== "meta") continue;
    const stored = decoded.meta;
    const isSameState = stored.txid === meta.txid && stored.root === meta.root;
    if (isSameState || stored.txid > meta.txid) return;
  }
  throw new BoltError("BOLT_INVALID_META", { path: file.path }, "no meta page has the last commit");
}

interface TopLevelBucket {
  readonly name: Uint8Array;
  readonly rootId: number;
}

/** Reads the pages of one step from the file, and checks each of them. */
class CheckingReader {
  readBytes = 0;
  readonly #source: ScrubSource;

  constructor(source: ScrubSource) {
    this.#source = source;
  }

  /** Returns the top-level buckets in order, except the inline buckets, which have no pages. */
  async listBuckets(): Promise<TopLevelBucket[]> {
    const buckets: TopLevelBucket[] = [];
    await this.readLeaves(this.#source.meta.root, undefined, (leaf) => {
      for (let index = 0; index < leaf.count; index++) {
        if (!leaf.isBucketAt(index)) continue;
        const rootId = readBucketHeader(leaf.valueAt(index)).root;
        if (rootId !== 0) buckets.push({ name: leaf.keyAt(index), rootId });
      }
      return false;
    });
    return buckets;
  }

  /**
   * Reads the leaves of a tree in order, beginning with the leaf of the key `from`.
   *
   * @param stopsAfter called with each leaf. If it returns true, no further leaf is read
   * @returns the key that leads to the next leaf; undefined at the end of the tree
   */
  readLeaves(
    rootId: number,
    from: Uint8Array | undefined,
    stopsAfter: (leaf: TreePage) => boolean,
  ): Promise<Uint8Array | undefined> {
    let isStopped = false;
    const visit = async (
      id: number,
      depth: number,
      low?: Uint8Array,
      high?: Uint8Array,
    ): Promise<Uint8Array | undefined> => {
      const page = await this.#readPage(id, depth, low, high);
      if (page.leaf) {
        isStopped = stopsAfter(page);
        return undefined;
      }

      const firstIndex = from === undefined ? 0 : branchIndex(page.search(from));
      for (let index = firstIndex; index < page.count; index++) {
        const childLow = page.keyAt(index);
        if (isStopped) return childLow;
        const childHigh = index + 1 < page.count ? page.keyAt(index + 1) : high;
        const nextKey = await visit(page.childAt(index) as number, depth + 1, childLow, childHigh);
        if (nextKey !== undefined) return nextKey;
      }
      return undefined;
    };
    return visit(rootId, 0);
  }

  /** Reads and checks a page whose keys must be in `[low, high)`. */
  async #readPage(
    id: number,
    depth: number,
    low: Uint8Array | undefined,
    high: Uint8Array | undefined,
  ): Promise<TreePage> {
    const { file, meta } = this.#source;
    const location = locationOf(file.path, meta, id);
    checkPageDepth(location, depth);
    const bytes = await fetchWholePage(file, location, meta.highWater);
    const page = parsePage(location, bytes, meta.highWater);
    checkKeyRange(location, page, low, high);
    this.readBytes += page.pageCount * meta.pageSize;
    return page;
  }
}
