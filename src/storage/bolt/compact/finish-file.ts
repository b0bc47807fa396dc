/**
 * Completes the database file that a defragmentation or a salvage builds, after a `TreeBuilder` has
 * written its trees.
 */
import type { DiskFile } from "../../../base/platform/disk.ts";
import { grownBytes, mapBytes } from "../commit/file-growth.ts";
import {
  encodeMeta,
  PAGE_HEADER_BYTES,
  PageKind,
  SEQUENCE_ZERO,
  writePageHeader,
} from "../format/format.ts";
import type { PageAppender } from "./page-appender.ts";

export interface FinishOptions {
  /** The root page of the root bucket. */
  readonly root: number;
  /**
   * The meta pages store the sum of the page checksums, which detects a lost write. True marks that
   * sum as _adopted_: it cannot show a write that the source had lost before the sum was first
   * computed (`TreeSum.isAdopted`).
   */
  readonly isAdopted: boolean;
  /**
   * An amount by which the stored sum of the page checksums is deliberately wrong, so that a copy
   * still shows a lost write of its source. See `compactBolt`.
   */
  readonly sumError?: number;
  /** bbolt's `InitialMmapSize`, which affects the size of the file. See `DatabaseSettings`. */
  readonly initialMapBytes?: number | undefined;
}

/** Writes an empty free list and both meta pages, and makes the contents of the file durable. */
export async function finishFile(
  file: DiskFile,
  pages: PageAppender,
  { root, isAdopted, sumError = 0, initialMapBytes = 0 }: FinishOptions,
): Promise<void> {
  // 1. Take the sum before the free list is appended, because that page does not count.
  const treeSum = { value: (pages.sum + sumError) | 0, isAdopted };
  const freeList = pages.append(PAGE_HEADER_BYTES, (bytes, id, pageCount) =>
    writePageHeader(bytes, { id, kind: PageKind.freeList, count: 0, pageCount }),
  );
  await pages.finish();

  // 2. Give the file the size to which bbolt would grow it.
  const { pageSize, highWater } = pages;
  const neededBytes = (highWater + 1) * pageSize;
  const mappedBytes = mapBytes(Math.max(neededBytes, initialMapBytes));
  await file.truncate(grownBytes(highWater * pageSize, neededBytes, mappedBytes));

  // 3. Write the meta pages. One sync is enough, because nobody uses the file before it is
  //    complete.
  for (const txid of [0, 1]) {
    const bytes = new Uint8Array(pageSize);
    encodeMeta(bytes, txid, {
      pageSize,
      root,
      sequence: SEQUENCE_ZERO,
      freeList,
      highWater,
      txid,
      // The appender has ended every page with a checksum, which is called its seal.
      isAllSealed: true,
      treeSum,
    });
    await file.write([bytes], txid * pageSize);
  }
  await file.sync();
}
