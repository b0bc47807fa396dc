/**
 * Reads the root page of a bbolt transaction, for the salvage of a damaged `db` (`../salvage.ts`).
 * The root page lists the buckets. The small buckets, which are all buckets except `key`, are read
 * here, too. `state.ts` reads the bucket `key`.
 */
import { readUint64BE } from "../../../base/binary/bytes.ts";
import { bytesFromLatin1, latin1FromBytes } from "../../../base/binary/text.ts";
import { BoltError } from "../../../storage/bolt/errors.ts";
import { readBucketHeader } from "../../../storage/bolt/format/format.ts";
import { PageSet } from "../../../storage/bolt/format/page-set.ts";
import { Page } from "../../../storage/bolt/format/page.ts";
import type { DamagedFile, TreePart } from "../../../storage/bolt/salvage/damaged-file.ts";
import { parseInlineBucket } from "../../../storage/bolt/tree/inline-bucket.ts";
import { BUCKETS } from "../../../storage/mvcc/backend/backend.ts";
import { META_KEYS } from "../../../storage/mvcc/backend/meta-keys.ts";
import { isRevisionKey, mainOf } from "../../../storage/mvcc/revisions/revision.ts";
import { isRowOfBucket, type SmallBucket } from "./small-buckets.ts";

/** The page ID that stands for the leaf of an inline bucket, which lies inside its parent page. */
export const INLINE_PAGE_ID = 0;

/** A page that cannot be used. */
export interface PageDamage {
  readonly page: number;
  /** The bucket to which the page belongs. Null for a page that describes the whole file. */
  readonly bucket: string | null;
  /** One sentence that names the file, the page and the fault. */
  readonly detail: string;
}

/** How far a transaction had applied the log and compacted its history, from the bucket `meta`. */
export interface StoredProgress {
  /** The index of the last applied entry (etcd's consistent index), or 0 if it is unknown. */
  readonly appliedIndex: number;
  /** The term of that entry, or 0 if it is unknown. */
  readonly term: number;
  /**
   * The revision of the last compaction that was requested, or 0 without one. Rows up to this
   * revision may have been removed. "The last compaction" in this module means this revision.
   */
  readonly scheduledCompaction: number;
  /** The revision of the last compaction that has finished. It is at most `scheduledCompaction`. */
  readonly finishedCompaction: number;
}

/** The buckets of a transaction, of which only the small buckets have been read. */
export interface Root extends StoredProgress {
  readonly smallBuckets: ReadonlyMap<string, SmallBucket>;
  /** The value of the bucket `key` in the root page: its header, and its leaf if it is inline. */
  readonly keyBucket: Uint8Array;
  /** The damaged pages of the small buckets. */
  readonly damage: readonly PageDamage[];
  /** The intact pages that were reached. `readState` adds the pages of the bucket `key`. */
  readonly usedPages: PageSet;
}

/** Whether `readRoot` has succeeded. */
export function isRoot(result: Root | PageDamage | undefined): result is Root {
  return result !== undefined && "smallBuckets" in result;
}

/**
 * Reads a root page and the small buckets. Returns the damage instead if the list of the buckets or
 * the bucket `meta` is damaged, because the transaction cannot be used without them.
 */
export function readRoot(file: DamagedFile, rootId: number): Root | PageDamage {
  const usedPages = new PageSet(file.pages);
  const bucketValues = new Map<string, Uint8Array>();
  for (const { id, leaf, error } of file.walk(rootId, usedPages)) {
    if (error !== undefined) return { page: id, bucket: null, detail: error.detail };
    for (let i = 0; i < leaf.count; i++) {
      if (!leaf.isBucketAt(i)) continue;
      bucketValues.set(latin1FromBytes(leaf.keyAt(i)), leaf.valueAt(i).slice());
    }
  }

  const damage: PageDamage[] = [];
  const smallBuckets = new Map<string, SmallBucket>();
  for (const [name, value] of bucketValues) {
    if (name === BUCKETS.key) continue;
    const parts = walkBucket(file, name, value, usedPages);
    smallBuckets.set(name, readSmallBucket(file, rootId, name, parts, damage));
  }

  const keyBucket = bucketValues.get(BUCKETS.key);
  const meta = smallBuckets.get(BUCKETS.meta);
  if (keyBucket === undefined || meta?.isComplete !== true || hasDamagedName(smallBuckets)) {
    return pageDamage(
      file,
      rootId,
      null,
      "the list of the buckets, or the bucket meta, is damaged",
    );
  }
  return { ...progressOf(meta), smallBuckets, keyBucket, damage, usedPages };
}

/**
 * Whether a bucket has an unknown name while a known bucket is missing. Without this check, `auth`
 * with a flipped bit in its name would look like a bucket that was never created.
 */
function hasDamagedName(smallBuckets: ReadonlyMap<string, SmallBucket>): boolean {
  const knownNames: readonly string[] = Object.values(BUCKETS);
  const hasUnknownName = smallBuckets.keys().some((name) => !knownNames.includes(name));
  const lacksKnownName = knownNames.some((name) => name !== BUCKETS.key && !smallBuckets.has(name));
  return hasUnknownName && lacksKnownName;
}

function progressOf({ rows }: SmallBucket): StoredProgress {
  const read = (key: Uint8Array, decode: (bytes: Uint8Array, offset: number) => number): number => {
    const value = rows.get(latin1FromBytes(key));
    return value === undefined ? 0 : decode(value, 0);
  };
  const finishedCompaction = read(META_KEYS.finishedCompaction, mainOf);
  return {
    appliedIndex: read(META_KEYS.consistentIndex, readUint64BE),
    term: read(META_KEYS.term, readUint64BE),
    scheduledCompaction: Math.max(finishedCompaction, read(META_KEYS.scheduledCompaction, mainOf)),
    finishedCompaction,
  };
}

/**
 * Returns the leaves and damaged pages of a bucket, as `DamagedFile.walk` does. An inline bucket
 * has at most one leaf, with `INLINE_PAGE_ID`.
 *
 * @param value the bucket's value in the root page
 */
export function walkBucket(
  file: DamagedFile,
  name: string,
  value: Uint8Array,
  usedPages: PageSet,
): Iterable<TreePart> {
  const { root } = readBucketHeader(value);
  if (root !== INLINE_PAGE_ID) {
    const isKey = name === BUCKETS.key ? (key: Uint8Array) => isRevisionKey(key) : undefined;
    return file.walk(root, usedPages, isKey);
  }

  const position = { id: INLINE_PAGE_ID, depth: 0, low: undefined };
  try {
    const pages = { path: file.path, pageSize: file.pageSize, highWater: file.pages };
    const leaf = parseInlineBucket(pages, bytesFromLatin1(name), value);
    return leaf instanceof Page ? [{ ...position, leaf }] : [];
  } catch (error) {
    if (!(error instanceof BoltError)) throw error;
    return [{ ...position, error }];
  }
}

/** Copies the valid rows of a small bucket, and appends its damaged pages to `damage`. */
function readSmallBucket(
  file: DamagedFile,
  rootId: number,
  name: string,
  parts: Iterable<TreePart>,
  damage: PageDamage[],
): SmallBucket {
  const rows = new Map<string, Uint8Array>();
  const earlierDamageCount = damage.length;
  for (const { id, leaf, error } of parts) {
    const page = id === INLINE_PAGE_ID ? rootId : id;
    if (error !== undefined) {
      damage.push({ page, bucket: name, detail: error.detail });
      continue;
    }

    let hasInvalidRow = false;
    for (let i = 0; i < leaf.count; i++) {
      const key = leaf.keyAt(i);
      const value = leaf.valueAt(i);
      if (!leaf.isBucketAt(i) && isRowOfBucket(name, key, value)) {
        rows.set(latin1FromBytes(key), value.slice());
      } else {
        hasInvalidRow = true;
      }
    }
    if (hasInvalidRow) damage.push(invalidRowDamage(file, page, name));
  }
  return { rows, isComplete: damage.length === earlierDamageCount };
}

/** Describes a leaf that is well formed, but has a row that does not decode. */
export function invalidRowDamage(file: DamagedFile, page: number, bucket: string): PageDamage {
  return pageDamage(file, page, bucket, `a row of the bucket ${bucket} does not decode`);
}

/** Describes a damaged page. `fault` becomes the end of the sentence in `detail`. */
export function pageDamage(
  { path }: DamagedFile,
  page: number,
  bucket: string | null,
  fault: string,
): PageDamage {
  return { page, bucket, detail: `${path} page ${page}: ${fault}` };
}
