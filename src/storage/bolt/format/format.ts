/**
 * The constants and codecs of bbolt's file format, version 2: the page header, the meta page and
 * the bucket header. All integers are little endian. `docs/internals/formats/bolt.md` has the byte
 * tables and a worked example.
 *
 * Walnut adds two things, in bytes that bbolt ignores: the seal (`SEAL_BYTES`) and the tree sum
 * (`tree-sum.ts`).
 *
 * Page ids, transaction ids and sequences have 64 bits on disk. `readUint64LE` converts them to a
 * `number`, which is exact up to 2^53. A larger value stays at least that large, so every
 * comparison with a limit rejects it.
 */
import { readUint32LE, writeUint32LE } from "../../../base/binary/bytes.ts";
import { crc32c } from "../../../base/binary/crc32c.ts";
import { invariant } from "../../../base/errors.ts";
import type { BoltErrorCode } from "../errors.ts";

export const MAGIC = 0xed0c_daed;
const VERSION = 2;

/** Every page begins with a header: id (8 bytes), kind (2), count of elements (2), overflow (4). */
export const PAGE_HEADER_BYTES = 16;
export const KIND_AT = 8;
export const COUNT_AT = 10;
/** The offset of the number of _overflow pages_: the further pages into which a page continues. */
export const OVERFLOW_AT = 12;
/**
 * The size of an element, which describes one key of a branch or leaf. A key's offset is relative
 * to the start of its element.
 */
export const ELEMENT_BYTES = 16;
/** A branch's element has the key's offset (4 bytes), the key's size (4) and the child's id (8). */
export const BRANCH_KEY_SIZE_AT = 4;
export const BRANCH_CHILD_AT = 8;
/** A leaf's element has the flags, the key's offset, the key's size and the value's size (4 each). */
export const LEAF_KEY_OFFSET_AT = 4;
export const LEAF_KEY_SIZE_AT = 8;
export const LEAF_VALUE_SIZE_AT = 12;
/** Size of a bucket's header, which is the value of its key: root page (8), sequence (8). */
export const BUCKET_HEADER_BYTES = 16;
const BUCKET_SEQUENCE_AT = 8;

/** The offsets of the fields in a meta page, which follow the page header. */
const META_AT = PAGE_HEADER_BYTES;
const VERSION_AT = META_AT + 4;
const PAGE_SIZE_AT = META_AT + 8;
const FLAGS_AT = META_AT + 12;
const ROOT_AT = META_AT + 16;
const SEQUENCE_AT = META_AT + 24;
const FREE_LIST_AT = META_AT + 32;
const HIGH_WATER_AT = META_AT + 40;
const TXID_AT = META_AT + 48;
/** The checksum of bbolt, which covers the bytes from `META_AT` up to itself. */
const META_CHECKSUM_AT = META_AT + 56;
/** End of the bytes of a meta page that bbolt's format defines. */
export const META_OF_BBOLT_END = META_CHECKSUM_AT + 8;
/**
 * The offset of `Meta.treeSum`. The 8 bytes before it are the seal that stores `Meta.isAllSealed`.
 * That seal takes 0 in place of a page's id.
 */
const TREE_SUM_AT = META_OF_BBOLT_END + 8;
/**
 * The end of the used bytes of a meta page. The tree sum (4 bytes) is followed by a seal (8) over
 * the whole meta, which ties the sum to this transaction.
 */
export const META_END = TREE_SUM_AT + 12;
/**
 * The seal of the tree sum takes one of these numbers in place of a page's id. The choice between
 * them stores `TreeSum.isAdopted`.
 */
const SUM_SEAL_ID = { original: 1, adopted: 2 } as const;

/**
 * The size of the seal. It takes the last bytes of the page, or of its last overflow page. It
 * consists of a mark that depends on the page's id, and then the CRC-32C of all bytes before.
 *
 * bbolt neither reads nor keeps these bytes. A page that bbolt writes has no mark, and is read
 * without this check.
 */
export const SEAL_BYTES = 8;
const SEAL_MARK = 0x5741_4c4e;
/** An odd multiplier, derived from the golden ratio, so that every id has a different mark. */
const SEAL_ID_MULTIPLIER = 0x9e37_79b1;

/** Kinds of pages, as in the header's flags. A page has exactly one. */
export const PageKind = { branch: 0x01, leaf: 0x02, meta: 0x04, freeList: 0x10 } as const;

/** Flag of a leaf element whose value is a bucket's header (and inline page). */
export const BUCKET_FLAG = 0x01;

/** The limits that bbolt enforces on a put. */
export const KEY_BYTES_MAX = 32_768;
export const VALUE_BYTES_MAX = 2 ** 31 - 2;

/**
 * bbolt uses the page size of the operating system: 4 KiB, and on some machines 16 or 64 KiB. Tests
 * use smaller pages.
 */
export const PAGE_BYTES_DEFAULT = 4096;
export const PAGE_BYTES_MIN = 1024;
export const PAGE_BYTES_MAX = 65_536;

/** Number of pages of a new file: two meta pages, an empty free list, an empty root leaf. */
export const INITIAL_PAGES = 4;

/** Pages 0 and 1 are the meta pages. No pointer leads to them, so the id 0 can stand for "none". */
export const FIRST_DATA_PAGE = 2;

/** A count of 0xFFFF in a free list's header means that the actual count is stored before the ids. */
export const COUNT_OVERFLOW = 0xffff;

/**
 * The most levels of a tree. A deeper tree is taken to contain a cycle: even with only two children
 * per branch, it would have 2^32 pages, or 16 TiB.
 */
export const DEPTH_MAX = 32;

invariant(META_END <= PAGE_BYTES_MIN, "a meta fits into the smallest page");
invariant(
  (PAGE_BYTES_MAX * 2) / (ELEMENT_BYTES + 1) < COUNT_OVERFLOW,
  "a page's count of elements cannot overflow, even before it is split",
);

const TWO_32 = 0x1_0000_0000;

export function readUint16LE(bytes: Uint8Array, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8);
}

function writeUint16LE(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
}

/** Reads a 64-bit integer; inexact over 2^53, but never smaller than 2^53 then. */
export function readUint64LE(bytes: Uint8Array, at: number): number {
  return readUint32LE(bytes, at + 4) * TWO_32 + readUint32LE(bytes, at);
}

export function writeUint64LE(bytes: Uint8Array, at: number, value: number): void {
  writeUint32LE(bytes, at, value >>> 0);
  writeUint32LE(bytes, at + 4, Math.floor(value / TWO_32));
}

/** Writes the header of a page. `pageCount` includes the page itself and its overflow pages. */
export function writePageHeader(
  bytes: Uint8Array,
  header: {
    readonly id: number;
    readonly kind: number;
    readonly count: number;
    readonly pageCount: number;
  },
): void {
  writeUint64LE(bytes, 0, header.id);
  writeUint16LE(bytes, KIND_AT, header.kind);
  writeUint16LE(bytes, COUNT_AT, header.count);
  writeUint32LE(bytes, OVERFLOW_AT, header.pageCount - 1);
}

function sealMark(id: number): number {
  return (SEAL_MARK ^ Math.imul(id, SEAL_ID_MULTIPLIER)) >>> 0;
}

/** Seals a page whose last `SEAL_BYTES` bytes are unused. */
export function sealPage(bytes: Uint8Array, id: number): void {
  const at = bytes.length - SEAL_BYTES;
  writeUint32LE(bytes, at, sealMark(id));
  writeUint32LE(bytes, at + 4, crc32c(0, bytes.subarray(0, at + 4)));
}

/**
 * Whether a page has a seal, which may be intact or broken.
 *
 * @param end the offset in `bytes` at which the page ends. Its beginning need not be in `bytes`
 */
export function hasSealMark(bytes: Uint8Array, id: number, end = bytes.length): boolean {
  return readUint32LE(bytes, end - SEAL_BYTES) === sealMark(id);
}

/**
 * Checks a page against its seal. `whole` means that its bytes are as they were written, `broken`
 * that they have changed, and `none` that the page has no seal.
 */
export function readSeal(bytes: Uint8Array, id: number): "none" | "whole" | "broken" {
  const at = bytes.length - SEAL_BYTES;
  if (!hasSealMark(bytes, id)) return "none";
  return readUint32LE(bytes, at + 4) === crc32c(0, bytes.subarray(0, at + 4)) ? "whole" : "broken";
}

/** Returns the name of a page's kind, for messages. */
export function describeKind(kind: number): string {
  for (const [name, value] of Object.entries(PageKind)) {
    if (value === kind) return name;
  }
  return `unknown kind 0x${kind.toString(16).padStart(2, "0")}`;
}

/** A 64-bit integer in two halves of 32 bits, which keeps it exact over 2^53. */
interface Uint64Halves {
  readonly low: number;
  readonly high: number;
}

/** A bucket's sequence. It is kept in halves, so that a value over 2^53 survives a rewrite. */
export type Sequence = Uint64Halves;

export const SEQUENCE_ZERO: Sequence = { low: 0, high: 0 };

export function sequenceToNumber(sequence: Sequence): number {
  return sequence.high * TWO_32 + sequence.low;
}

export function sequenceFromNumber(value: number): Sequence {
  return { low: value >>> 0, high: Math.floor(value / TWO_32) };
}

/**
 * The sum of the checksums of all branches and leaves in one committed version of the database. It
 * detects a write that the disk has lost (`tree-sum.ts`).
 */
export interface TreeSum {
  /** The sum modulo 2^32, as a signed integer. */
  readonly value: number;
  /**
   * Whether the sum was first computed from the pages of an existing file, which may have lost a
   * write before that. Otherwise the sum covers all writes since the file was empty.
   */
  readonly isAdopted: boolean;
}

/** The contents of a meta page, which describe one committed state. It is bbolt's `meta`. */
export interface Meta {
  readonly pageSize: number;
  /** The leaf or branch page of the root bucket, whose keys are the names of the buckets. */
  readonly root: number;
  /** The sequence of the root bucket. */
  readonly sequence: Sequence;
  /**
   * The first page of the free list; undefined when its writer did not keep one (bbolt's
   * NoFreelistSync).
   */
  readonly freeList: number | undefined;
  /** The high water mark, which is the first page id that was never used. */
  readonly highWater: number;
  /** The id of the transaction that created this state. The meta is written to page `txid % 2`. */
  readonly txid: number;
  /**
   * Whether Walnut has written every page, so that a page without a seal is damaged. It is stored
   * as a seal of the meta's bytes, right after them. bbolt writes zeros there with each commit,
   * which is exactly when pages without a seal appear.
   */
  readonly isAllSealed?: boolean | undefined;
  /**
   * The sum of the checksums of the state's tree. bbolt, and Walnut before 0.7.0, erase it with
   * each commit. A commit sets it only when it has encoded its pages, so a state that is not
   * durable yet may lack it.
   */
  treeSum?: TreeSum | undefined;
}

export type DecodedMeta =
  | { readonly kind: "meta"; readonly meta: Meta }
  | { readonly kind: "damaged"; readonly code: BoltErrorCode; readonly why: string };

/**
 * Decodes and checks a meta page. It makes the checks of bbolt's `meta.validate`, and also rejects
 * values that no file can have.
 *
 * @param bytes the beginning of the page. Fewer than `META_END` bytes count as damage
 */
export function decodeMeta(bytes: Uint8Array): DecodedMeta {
  if (bytes.length < META_END) {
    return damagedMeta("BOLT_TRUNCATED", `the meta page is cut off after ${bytes.length} bytes`);
  }
  const magic = readUint32LE(bytes, META_AT);
  if (magic !== MAGIC) {
    const why = `not a bolt file: magic 0x${hex32(magic)}, expected 0x${hex32(MAGIC)}`;
    return damagedMeta("BOLT_INVALID_META", why);
  }
  const version = readUint32LE(bytes, VERSION_AT);
  if (version !== VERSION) {
    return damagedMeta("BOLT_VERSION", `format version ${version}, only ${VERSION} is supported`);
  }

  const computed = checksum(bytes, META_AT, META_CHECKSUM_AT);
  const stored = readHalves(bytes, META_CHECKSUM_AT);
  if (stored.low !== computed.low || stored.high !== computed.high) {
    return damagedMeta(
      "BOLT_CHECKSUM",
      `meta checksum ${hex64(stored)}, expected ${hex64(computed)}`,
    );
  }

  const meta: Meta = {
    pageSize: readUint32LE(bytes, PAGE_SIZE_AT),
    root: readUint64LE(bytes, ROOT_AT),
    sequence: readHalves(bytes, SEQUENCE_AT),
    freeList: isAllOnes(bytes, FREE_LIST_AT) ? undefined : readUint64LE(bytes, FREE_LIST_AT),
    highWater: readUint64LE(bytes, HIGH_WATER_AT),
    txid: readUint64LE(bytes, TXID_AT),
    isAllSealed: readSeal(bytes.subarray(META_AT, TREE_SUM_AT), 0) === "whole",
    treeSum: decodeTreeSum(bytes),
  };
  const why = findInvalidField(meta);
  return why === undefined ? { kind: "meta", meta } : damagedMeta("BOLT_INVALID_META", why);
}

function damagedMeta(code: BoltErrorCode, why: string): DecodedMeta {
  return { kind: "damaged", code, why };
}

/** Returns the tree sum of a meta page; undefined if no valid seal vouches for it. */
function decodeTreeSum(bytes: Uint8Array): TreeSum | undefined {
  const isSealedAs = (id: number): boolean =>
    readSeal(bytes.subarray(META_AT, META_END), id) === "whole";
  const isAdopted = isSealedAs(SUM_SEAL_ID.adopted);
  if (!isAdopted && !isSealedAs(SUM_SEAL_ID.original)) return undefined;
  return { value: readUint32LE(bytes, TREE_SUM_AT) | 0, isAdopted };
}

/** Describes the first field whose value no file can have; undefined if all are possible. */
function findInvalidField(meta: Meta): string | undefined {
  const { pageSize, highWater, txid, root, freeList } = meta;
  const pageSizeFault = describeInvalidPageSize(pageSize);
  if (pageSizeFault !== undefined) return pageSizeFault;
  if (!Number.isSafeInteger(highWater * pageSize)) return `high water mark ${highWater}`;
  if (!Number.isSafeInteger(txid)) return `transaction id ${txid}`;

  const isOutsideData = (id: number): boolean => id < FIRST_DATA_PAGE || id >= highWater;
  if (isOutsideData(root)) return `root page ${root}, pages are [2, ${highWater})`;
  if (freeList !== undefined && isOutsideData(freeList)) {
    return `free list on page ${freeList}, pages are [2, ${highWater})`;
  }
  return undefined;
}

/** Says why a page size is not supported; undefined if it is. */
export function describeInvalidPageSize(pageSize: number): string | undefined {
  const isPowerOfTwo = Number.isSafeInteger(pageSize) && (pageSize & (pageSize - 1)) === 0;
  if (isPowerOfTwo && pageSize >= PAGE_BYTES_MIN && pageSize <= PAGE_BYTES_MAX) return undefined;
  return `page size ${pageSize}, not a power of two in [${PAGE_BYTES_MIN}, ${PAGE_BYTES_MAX}]`;
}

/** Encodes the meta page `id` into a page of zeros, like bbolt's `meta.write`. */
export function encodeMeta(bytes: Uint8Array, id: number, meta: Meta): void {
  invariant(findInvalidField(meta) === undefined, () => `meta: ${findInvalidField(meta)}`);

  // Write the fields of bbolt.
  writePageHeader(bytes, { id, kind: PageKind.meta, count: 0, pageCount: 1 });
  writeUint32LE(bytes, META_AT, MAGIC);
  writeUint32LE(bytes, VERSION_AT, VERSION);
  writeUint32LE(bytes, PAGE_SIZE_AT, meta.pageSize);
  writeUint32LE(bytes, FLAGS_AT, 0);
  writeUint64LE(bytes, ROOT_AT, meta.root);
  writeHalves(bytes, SEQUENCE_AT, meta.sequence);
  if (meta.freeList === undefined) bytes.fill(0xff, FREE_LIST_AT, FREE_LIST_AT + 8);
  else writeUint64LE(bytes, FREE_LIST_AT, meta.freeList);
  writeUint64LE(bytes, HIGH_WATER_AT, meta.highWater);
  writeUint64LE(bytes, TXID_AT, meta.txid);
  writeHalves(bytes, META_CHECKSUM_AT, checksum(bytes, META_AT, META_CHECKSUM_AT));

  // Write Walnut's additions. Each seal covers all fields before it.
  if (meta.isAllSealed === true) sealPage(bytes.subarray(META_AT, TREE_SUM_AT), 0);
  if (meta.treeSum === undefined) return;
  writeUint32LE(bytes, TREE_SUM_AT, meta.treeSum.value >>> 0);
  const sealId = meta.treeSum.isAdopted ? SUM_SEAL_ID.adopted : SUM_SEAL_ID.original;
  sealPage(bytes.subarray(META_AT, META_END), sealId);
}

/**
 * Computes bbolt's checksum of a meta page: the 64-bit FNV-1a hash of `[start, end)`.
 *
 * It needs no `bigint`, because the prime is 2^40 + 0x1b3. Multiplying a half by that is a shift,
 * and a product that stays below 2^53.
 */
function checksum(bytes: Uint8Array, start: number, end: number): Uint64Halves {
  // These are the two halves of FNV's initial value, the offset basis.
  let low = 0x8422_2325;
  let high = 0xcbf2_9ce4;
  for (let at = start; at < end; at++) {
    low = (low ^ bytes[at]!) >>> 0;
    const product = low * 0x1b3;
    const carry = Math.floor(product / TWO_32);
    high = (high * 0x1b3 + carry + ((low << 8) >>> 0)) % TWO_32;
    low = product >>> 0;
  }
  return { low, high };
}

/**
 * Reads the header of a bucket from the value of its key. The root is 0 if the bucket is inline,
 * and its only leaf then follows the header in that value.
 */
export function readBucketHeader(value: Uint8Array): { root: number; sequence: Sequence } {
  return {
    root: readUint64LE(value, 0),
    sequence: readHalves(value, BUCKET_SEQUENCE_AT),
  };
}

export function writeBucketHeader(value: Uint8Array, root: number, sequence: Sequence): void {
  writeUint64LE(value, 0, root);
  writeHalves(value, BUCKET_SEQUENCE_AT, sequence);
}

/** Whether all bits of a 64-bit integer are set, which is how a meta says that it has no free list. */
function isAllOnes(bytes: Uint8Array, at: number): boolean {
  return readUint32LE(bytes, at) === 0xffff_ffff && readUint32LE(bytes, at + 4) === 0xffff_ffff;
}

function readHalves(bytes: Uint8Array, at: number): Uint64Halves {
  return { low: readUint32LE(bytes, at), high: readUint32LE(bytes, at + 4) };
}

function writeHalves(bytes: Uint8Array, at: number, { low, high }: Uint64Halves): void {
  writeUint32LE(bytes, at, low);
  writeUint32LE(bytes, at + 4, high);
}

/** Formats an unsigned 32-bit integer as eight hexadecimal digits. */
export function hex32(value: number): string {
  return value.toString(16).padStart(8, "0");
}

function hex64({ low, high }: Uint64Halves): string {
  return hex32(high) + hex32(low);
}
