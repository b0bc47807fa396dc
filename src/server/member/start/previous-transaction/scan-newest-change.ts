/**
 * Finds the newest change of a key in any page of `db`, without following the tree. If a
 * transaction has lost its root page, only its leaf pages show how far it had come.
 */
import type { Platform } from "../../../../base/platform/platform.ts";
import { runInSlices } from "../../../../base/platform/slices.ts";
import type { CooperativeTask } from "../../../../base/cooperative-task.ts";
import { PageSet } from "../../../../storage/bolt/format/page-set.ts";
import type { Page } from "../../../../storage/bolt/format/page.ts";
import { DamagedFile } from "../../../../storage/bolt/salvage/damaged-file.ts";
import { mainOf } from "../../../../storage/mvcc/revisions/revision.ts";
import { hasOnlyValidRows } from "../../../../storage/mvcc/revisions/stored-revision.ts";
import { changeOf, type StoredChange } from "../keys-against-log/stored-changes.ts";

export interface NewestChange {
  readonly revision: number;
  readonly change: StoredChange;
}

/**
 * Returns the change with the highest revision in the file, or undefined if no page has a revision
 * above `afterRevision`.
 *
 * @throws DiskError
 */
export async function readNewestChange(
  { disk, clock }: Pick<Platform, "disk" | "clock">,
  path: string,
  afterRevision: number,
): Promise<NewestChange | undefined> {
  const file = await disk.open(path, "read");
  try {
    const damagedFile = new DamagedFile(file, path, await file.size());
    return await runInSlices(scanPages(damagedFile, afterRevision), clock);
  } finally {
    await file.close();
  }
}

/** A cooperative task that looks at every page, and may pause after each page. */
function* scanPages(
  file: DamagedFile,
  afterRevision: number,
): CooperativeTask<NewestChange | undefined> {
  let newest: NewestChange | undefined;
  for (const { page } of file.scan(new PageSet(0))) {
    if (page !== undefined && isLeafOfRevisions(page)) {
      const candidate = lastChangeOf(page);
      if (candidate.revision > (newest?.revision ?? afterRevision)) newest = candidate;
    }
    yield;
  }
  return newest;
}

/** Whether a page is a leaf of the bucket `key`, judged by its content. */
function isLeafOfRevisions(page: Page): boolean {
  return page.leaf && page.count > 0 && hasOnlyValidRows(page);
}

/** Returns the newest change in a leaf. The rows are sorted by revision, so it is the last row. */
function lastChangeOf(leaf: Page): NewestChange {
  const revisionKey = leaf.keyAt(leaf.count - 1);
  const change = changeOf(revisionKey, leaf.valueAt(leaf.count - 1));

  // The fault that has destroyed the root may also have hit an overflow page with part of the
  // value.
  const mayBeTorn = change.kind === "put" && leaf.pageCount > 1;
  return {
    revision: mainOf(revisionKey),
    change: mayBeTorn ? { ...change, value: undefined } : change,
  };
}
