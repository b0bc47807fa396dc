/**
 * Loads a state when a file is opened and its meta page is chosen. It finds the free pages of the
 * state, as bbolt's `DB.loadFreelist` does, and checks or adopts the tree sum
 * (`format/tree-sum.ts`).
 *
 * Both may need a walk of the whole tree, which takes long for a large file. A file that has both a
 * free list and a tree sum is walked only if a quicker check of that sum fails.
 *
 * To _adopt_ a sum is to compute it from the pages as they are, for example in a file from etcd,
 * which stores none.
 */
import type { Log } from "../../base/platform/log.ts";
import { checkFile, type CheckedFile, type CheckSource } from "./check/check.ts";
import { BoltError } from "./errors.ts";
import { FIRST_DATA_PAGE, type Meta } from "./format/format.ts";
import { FreeList } from "./commit/free-list.ts";
import { parseFreeListPage } from "./format/free-list-page.ts";
import { PageSet } from "./format/page-set.ts";
import { locationOf } from "./format/parse-page.ts";
import type { State } from "./transaction.ts";
import { sumUsedPages } from "./check/used-pages-sum.ts";
import { fetchWholePage } from "./cache/whole-page.ts";

/**
 * Asks for the tree sum to be verified when a file is opened, and says what to do if it is wrong.
 *
 * - `check` rejects the file.
 * - `replace` accepts the file, and adopts the sum of its pages. It still rejects any other
 *   corruption that it sees.
 *
 * Without a rule, a wrong sum is rejected only if the search for free pages walks the tree anyway.
 */
export type PageSumRule = "check" | "replace";

export interface LoadOptions {
  readonly readOnly: boolean;
  /**
   * Whether to search for the free pages of a file that has no free list. Otherwise it may appear
   * to have no free pages.
   */
  readonly searchesFreePages: boolean;
  readonly pageSum: PageSumRule | undefined;
}

/** A state that is ready for use. */
export interface LoadedState {
  /** If the file is opened for writing, the meta may have an adopted sum that is not written yet. */
  readonly state: State;
  readonly freeList: FreeList;
  /** The error `BOLT_PAGE_SUM` that the rule `replace` has suppressed, if any. */
  readonly replacedSum: BoltError | undefined;
}

/** @throws BoltError `BOLT_FREE_LIST`, `BOLT_PAGE_SUM` and the codes for corrupt pages; DiskError */
export function loadState(
  source: CheckSource,
  options: LoadOptions,
  log: Log,
): Promise<LoadedState> {
  const { meta } = source;
  if (meta.freeList !== undefined) return loadWithFreeList(source, meta.freeList, options);

  const checksSum = options.pageSum !== undefined && meta.treeSum !== undefined;
  if (options.searchesFreePages || checksSum) return loadBySearch(source, options, log);

  const freeList = new FreeList(new PageSet(0));
  return Promise.resolve({
    state: { meta, freeListPageCount: 0 },
    freeList,
    replacedSum: undefined,
  });
}

/**
 * Loads a state without a free list: every page that its tree does not use is free. bbolt does the
 * same in `DB.freepages`.
 */
async function loadBySearch(
  source: CheckSource,
  options: LoadOptions,
  log: Log,
): Promise<LoadedState> {
  const { path, clock, meta } = source;
  const startedAt = clock.now();
  const checked = await checkFile(source);
  log.info("bolt file without a free list: searched for free pages", {
    path,
    pages: meta.highWater,
    took: `${Math.round(clock.now() - startedAt)}ms`,
  });

  // The pages below a corrupt page would seem free, and later commits would overwrite them.
  const hasCorruptPage = checked.sum === undefined;
  if (hasCorruptPage) {
    const detail = `it has no free list, and the search for free pages failed: ${checked.errors[0]!.detail}`;
    throw new BoltError("BOLT_FREE_LIST", { path }, detail);
  }

  const { meta: newMeta, replacedSum } = verifyOrAdoptSum(meta, checked, options);
  const freeList = new FreeList(unusedPages(path, checked.used, meta.highWater));
  return { state: { meta: newMeta, freeListPageCount: 0 }, freeList, replacedSum };
}

/** Returns all data pages of a file that are not in `used`. */
function unusedPages(path: string, used: PageSet, highWater: number): PageSet {
  const unused = new PageSet(highWater);
  for (let id = FIRST_DATA_PAGE; id < highWater; id++) {
    if (!used.has(id)) unused.add(id);
  }
  if (unused.count + used.count !== highWater - FIRST_DATA_PAGE) {
    throw new BoltError("BOLT_FREE_LIST", { path }, "pages in use are outside the file");
  }
  return unused;
}

async function loadWithFreeList(
  source: CheckSource,
  freeListId: number,
  options: LoadOptions,
): Promise<LoadedState> {
  const { file, path, meta } = source;

  // 1. Read the free list.
  const location = locationOf(path, meta, freeListId);
  const bytes = await fetchWholePage(file, location, meta.highWater);
  const { set, pageCount: freeListPageCount } = parseFreeListPage(bytes, location, meta.highWater);
  const freeList = new FreeList(set);

  // 2. Decide whether the tree must be walked: to adopt a sum, or because the quick check fails.
  let needsWalk = false;
  if (meta.treeSum === undefined) {
    needsWalk = !options.readOnly;
  } else if (options.pageSum !== undefined) {
    const quickSum = await sumUsedPages(source, freeList, freeListPageCount);
    needsWalk = quickSum !== meta.treeSum.value;
  }
  if (!needsWalk) return { state: { meta, freeListPageCount }, freeList, replacedSum: undefined };

  // 3. Walk the tree. If the file has no stored sum, the walk only computes one and rejects
  //    nothing, because bbolt would open the file. A page that is neither used nor free does no
  //    harm.
  const checked = await checkFile(source);
  const corruption = checked.errors.find(
    ({ code }) => code !== "BOLT_PAGE_SUM" && code !== "BOLT_PAGE_LOST",
  );
  if (meta.treeSum !== undefined && corruption !== undefined) throw corruption;
  const { meta: newMeta, replacedSum } = verifyOrAdoptSum(meta, checked, options);
  return { state: { meta: newMeta, freeListPageCount }, freeList, replacedSum };
}

/**
 * Applies the `PageSumRule` to the result of a walk, and returns the meta to use. In a writable
 * file, that meta adopts the sum that the walk has found, unless it has the same sum already.
 *
 * @throws BoltError `BOLT_PAGE_SUM`
 */
function verifyOrAdoptSum(
  meta: Meta,
  { sum, errors }: CheckedFile,
  { readOnly, pageSum }: LoadOptions,
): { readonly meta: Meta; readonly replacedSum: BoltError | undefined } {
  const wrongSum = errors.find(({ code }) => code === "BOLT_PAGE_SUM");
  if (wrongSum !== undefined && pageSum !== "replace") throw wrongSum;

  const adoptsSum = !readOnly && sum !== undefined && sum !== meta.treeSum?.value;
  if (!adoptsSum) return { meta, replacedSum: wrongSum };
  return { meta: { ...meta, treeSum: { value: sum, isAdopted: true } }, replacedSum: wrongSum };
}
