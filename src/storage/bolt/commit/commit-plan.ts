/**
 * The first step of a commit to the database file decides where each node will be written. It is
 * synchronous, and does not write to the file. `CommitQueue` carries the plan out later.
 */
import type { PageAllocator } from "../tree/bucket-tree.ts";
import type { FreeList } from "./free-list.ts";
import type { Node } from "../tree/node.ts";
import type { PageSet } from "../format/page-set.ts";
import type { State } from "../transaction.ts";
import type { PageChecksum } from "../format/tree-sum.ts";

/** The result of planning: everything that must be written to make the new state durable. */
export interface PlannedCommit {
  readonly state: State;
  /** The nodes to write, ordered by page id. */
  readonly nodes: readonly Node[];
  /**
   * The checksums of the pages that leave the tree. The commit subtracts them from the sum in the
   * meta page (`../format/tree-sum.ts`).
   */
  readonly freedChecksums: readonly PageChecksum[];
  /** The ids for the free list in the file; undefined if this commit writes no list. */
  readonly freeListIds: PageSet | undefined;
}

/** Allocates and frees the pages of one commit, and collects what it has done. */
export class CommitPlan implements PageAllocator {
  readonly txid: number;
  /** The nodes that have got pages so far. */
  readonly nodes: Node[] = [];
  readonly freedChecksums: PageChecksum[] = [];
  readonly #freeList: FreeList;
  readonly #pageSize: number;
  #highWater: number;

  constructor(freeList: FreeList, previous: State) {
    this.#freeList = freeList;
    this.txid = previous.meta.txid + 1;
    this.#pageSize = previous.meta.pageSize;
    this.#highWater = previous.meta.highWater;
  }

  /** The high water mark after the allocations so far. */
  get highWater(): number {
    return this.#highWater;
  }

  free(id: number, pageCount: number, checksum: PageChecksum): void {
    this.freedChecksums.push(checksum);
    this.#freeList.addPending(id, pageCount, this.txid);
  }

  /**
   * Allocates consecutive pages and returns the first id, like bbolt's `DB.allocate`. It takes the
   * lowest free pages, or else new pages at the end of the file.
   */
  allocate(pageCount: number): number {
    // The free list returns 0 if it has no run of that many pages.
    const freeId = this.#freeList.allocate(pageCount, this.txid);
    if (freeId !== 0) return freeId;

    const newId = this.#highWater;
    this.#highWater += pageCount;
    this.#freeList.recordAllocation(newId, this.txid);
    return newId;
  }

  assignPages(node: Node): void {
    node.pageCount = node.pageCountFor(this.#pageSize);
    node.id = this.allocate(node.pageCount);
    this.nodes.push(node);
  }
}
