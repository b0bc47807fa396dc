/**
 * Inspects a file that no server has open, for `walnut db check` and `walnut db stats`. These are
 * the counterparts of the commands `bbolt check` and `bbolt stats`. They never write.
 */
import { requireFields } from "../../../base/input/required-fields.ts";
import {
  checkFile,
  problemOf,
  type BoltProblem,
  type BucketFigures,
  type OnProgress,
} from "./check.ts";
import type { BoltDependencies } from "../database-inputs.ts";
import { BoltError } from "../errors.ts";
import { openFile } from "../open.ts";

/** The result of checking a database file. Sizes are in bytes. */
export interface BoltFileReport {
  readonly path: string;
  readonly problems: readonly BoltProblem[];
  readonly fileBytes: number;
  readonly pageSize: number;
  readonly txid: number;
  /** The number of pages that were ever used, which is the high water mark. */
  readonly pages: number;
  readonly freePages: number;
  readonly buckets: readonly BucketFigures[];
}

type OfflineDependencies = Pick<BoltDependencies, "disk" | "clock">;

/**
 * Checks a whole file, under a shared lock. An empty result means that it is consistent.
 *
 * @throws BoltError `BOLT_LOCKED`; DiskError
 */
export async function checkBolt(
  dependencies: OfflineDependencies,
  path: string,
  onProgress?: OnProgress,
): Promise<BoltProblem[]> {
  try {
    const report = await inspect(dependencies, path, onProgress);
    return [...report.problems];
  } catch (error) {
    // Corruption that keeps the file from being opened is a result, too. A lock is not.
    if (!(error instanceof BoltError) || error.code === "BOLT_LOCKED") throw error;
    return [problemOf(error)];
  }
}

/**
 * Returns the statistics of a file, for each bucket, and the problems found.
 *
 * @throws BoltError when not even its beginning can be read; DiskError
 */
export function boltStats(
  dependencies: OfflineDependencies,
  path: string,
  onProgress?: OnProgress,
): Promise<BoltFileReport> {
  return inspect(dependencies, path, onProgress);
}

async function inspect(
  dependencies: OfflineDependencies,
  path: string,
  onProgress?: OnProgress,
): Promise<BoltFileReport> {
  requireFields("the platform", dependencies, ["disk", "clock"]);
  // The check below counts the free pages and verifies the sum of the page checksums, so opening
  // the file need not do either.
  const opened = await openFile(dependencies, path, {
    readOnly: true,
    searchesFreePages: false,
    pageSum: undefined,
  });
  try {
    const { meta } = opened.state;
    const source = { file: opened.file, path, clock: dependencies.clock, meta };
    const { problems, buckets, freePages } = await checkFile(source, onProgress);
    const { damagedMeta } = opened;
    if (damagedMeta !== undefined) {
      const detail = `${damagedMeta.detail}; the state may lack the last commit`;
      problems.unshift({ ...problemOf(damagedMeta), detail });
    }
    return {
      path,
      problems,
      fileBytes: opened.fileBytes,
      pageSize: meta.pageSize,
      txid: meta.txid,
      pages: meta.highWater,
      freePages,
      buckets,
    };
  } finally {
    await opened.file.close();
  }
}
