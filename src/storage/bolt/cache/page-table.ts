/**
 * The page cache's map from page ids to pages. It uses arrays instead of a `Map`, because ids are
 * dense, and this is the most frequent lookup of all. The arrays are small blocks, because creating
 * or growing one array for all pages of a large file would block the event loop.
 */
import type { TreePage } from "../format/page.ts";

const BLOCK_BITS = 10;
const BLOCK_PAGES = 1 << BLOCK_BITS;
/** Stands for every block that has never had a page. `set` replaces it with a copy before it writes. */
const EMPTY_BLOCK: (TreePage | undefined)[] = Array.from({ length: BLOCK_PAGES }, () => undefined);

export class PageTable {
  readonly #blocks: (TreePage | undefined)[][] = [];
  #end = 0;

  /** One more than the highest id that was ever set. */
  get end(): number {
    return this.#end;
  }

  get(id: number): TreePage | undefined {
    return id < this.#end ? this.#blocks[id >>> BLOCK_BITS]![id & (BLOCK_PAGES - 1)] : undefined;
  }

  set(id: number, page: TreePage | undefined): void {
    const blocks = this.#blocks;
    const block = id >>> BLOCK_BITS;
    while (blocks.length <= block) blocks.push(EMPTY_BLOCK);
    if (blocks[block] === EMPTY_BLOCK) blocks[block] = EMPTY_BLOCK.slice();
    blocks[block]![id & (BLOCK_PAGES - 1)] = page;
    if (id >= this.#end) this.#end = id + 1;
  }
}
