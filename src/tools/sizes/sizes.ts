/**
 * Finds out what fills a database, for `walnut sizes`. It assigns every byte of the file to one
 * category (`file-parts.ts`), and finds the prefixes and the keys that take the most space.
 */
import { hasPrefix } from "../../base/key-ranges.ts";
import type { BoltFileReport } from "../../storage/bolt/check/offline.ts";
import type { DatabaseFile } from "../../readers/database/database-file.ts";
import type { FileParts } from "./file-parts.ts";
import type { KeyHistory } from "../../readers/database/key-sorter.ts";
import { addHistory, type KeyAmount, type PrefixPart, PrefixSizes } from "./prefix-sizes.ts";

/** A saved snapshot ends with a checksum of this size, after its last page. */
const SHA256_BYTES = 32;

export interface SizesReport {
  /** The size of the file. */
  readonly bytes: number;
  readonly file: FileParts;
  readonly revision: number;
  /** The revision of the last compaction, or 0 if there was none. */
  readonly compactRevision: number;
  /** False if damage has made the revision of the last compaction unreadable. */
  readonly isCompactionKnown: boolean;
  /** The number of keys that exist. */
  readonly keys: number;
  /** The number of stored versions, including the versions of deleted keys. */
  readonly versions: number;
  readonly prefixes: readonly PrefixPart[];
  /** The keys with the most versions, in descending order. Keys with one version are left out. */
  readonly mostVersions: readonly KeyHistory[];
  /** The keys with the largest newest values, in descending order. */
  readonly largestValues: readonly KeyHistory[];
  /** Whether the alarm NOSPACE is active, so that the cluster rejects writes. */
  readonly hasSpaceAlarm: boolean;
  /** The number of inconsistencies in the file. If there are any, the figures may be too low. */
  readonly problems: number;
}

export interface SizesOptions {
  /**
   * Only keys with this prefix count for `prefixes`, `mostVersions` and `largestValues`. The other
   * figures always describe the whole file.
   */
  readonly prefix?: Uint8Array;
  /** The number of `/` after `prefix` at which the keys are split. See `PrefixSizes`. */
  readonly depth?: number;
  /** The maximum length of `prefixes`. */
  readonly partsMax: number;
  /** The maximum length of `mostVersions` and of `largestValues`. */
  readonly keysMax: number;
  /** Called with the work that is done and the total work, in the same unit. */
  readonly onProgress?: (done: number, total: number) => void;
}

/** The members of `DatabaseFile` that `measureSizes` uses. */
export type SizedDatabase = Pick<
  DatabaseFile,
  "pages" | "histories" | "revision" | "compactRevision" | "isCompactionKnown" | "hasSpaceAlarm"
>;

/** Measures a database. It reads the whole file twice: first its pages, and then its keys. */
export async function measureSizes(
  database: SizedDatabase,
  options: SizesOptions,
): Promise<SizesReport> {
  const { prefix, depth, partsMax, keysMax, onProgress = (): void => undefined } = options;
  const progressFrom = (startPercent: number) => (done: number, total: number) =>
    onProgress(startPercent + (done / total) * 50, 100);

  const pages = await database.pages(progressFrom(0));

  const prefixes = new PrefixSizes(prefix, depth);
  const mostVersions = new TopKeys(keysMax, ({ versions }) => (versions > 1 ? versions : 0));
  const largestValues = new TopKeys(keysMax, ({ isDeletion, valueBytes }) =>
    isDeletion ? 0 : valueBytes,
  );
  const total: KeyAmount = { keys: 0, versions: 0, liveBytes: 0, historyBytes: 0 };
  for await (const histories of database.histories({}, progressFrom(50))) {
    for (const history of histories) {
      addHistory(total, history);
      if (!hasPrefix(history.key, prefix)) continue;
      prefixes.add(history);
      mostVersions.add(history);
      largestValues.add(history);
    }
  }

  return {
    bytes: pages.fileBytes,
    file: filePartsOf(pages, total),
    revision: database.revision,
    compactRevision: database.compactRevision,
    isCompactionKnown: database.isCompactionKnown,
    keys: total.keys,
    versions: total.versions,
    prefixes: prefixes.parts(partsMax),
    mostVersions: mostVersions.keys,
    largestValues: largestValues.keys,
    hasSpaceAlarm: database.hasSpaceAlarm,
    problems: pages.problems.length,
  };
}

/** Divides the file into categories, from the report on its pages and the total of its keys. */
function filePartsOf(report: BoltFileReport, { liveBytes, historyBytes }: KeyAmount): FileParts {
  const allPagesBytes = report.pages * report.pageSize;
  const freeBytes = report.freePages * report.pageSize;
  const rowBytes = liveBytes + historyBytes;

  // An inline bucket has no pages of its own. Its rows are in the page that lists the buckets.
  const keyBucket = report.buckets.find(({ path }) => path.length === 1 && path[0] === "key");
  const keyBucketBytes = keyBucket?.inline === true ? rowBytes : (keyBucket?.usedBytes ?? 0);

  const trailingBytes = report.fileBytes - allPagesBytes;
  const checksumBytes = trailingBytes === SHA256_BYTES ? trailingBytes : 0;
  return {
    live: liveBytes,
    history: historyBytes,
    overhead: keyBucketBytes - rowBytes,
    other: allPagesBytes - freeBytes - keyBucketBytes + checksumBytes,
    free: freeBytes,
    reserved: trailingBytes - checksumBytes,
  };
}

/** Keeps the keys with the highest scores. A key with the score 0 is never kept. */
class TopKeys {
  readonly #countMax: number;
  readonly #scoreOf: (history: KeyHistory) => number;
  readonly #keys: KeyHistory[] = [];

  constructor(countMax: number, scoreOf: (history: KeyHistory) => number) {
    this.#countMax = countMax;
    this.#scoreOf = scoreOf;
  }

  /** The kept keys, with the highest score first. */
  get keys(): readonly KeyHistory[] {
    return this.#keys;
  }

  add(history: KeyHistory): void {
    const score = this.#scoreOf(history);
    const lowestOfFullList = this.#keys[this.#countMax - 1];
    const isTooLow = lowestOfFullList !== undefined && score <= this.#scoreOf(lowestOfFullList);
    if (score === 0 || isTooLow) return;

    const position = this.#keys.findIndex((kept) => this.#scoreOf(kept) < score);
    this.#keys.splice(position < 0 ? this.#keys.length : position, 0, history);
    if (this.#keys.length > this.#countMax) this.#keys.pop();
  }
}
