/**
 * Encodes and decodes the blocks of the record. A block has a header, and the outcomes of
 * consecutive entries. docs/internals/formats/outcomes.md has the bytes.
 */
import {
  concatBytes,
  readUint32LE,
  readUint64LE,
  writeUint32LE,
  writeUint64LE,
} from "../../base/binary/bytes.ts";
import { crc32c, crc32cSigned } from "../../base/binary/crc32c.ts";
import { latin1FromBytes, bytesFromLatin1 } from "../../base/binary/text.ts";
import { WireError, WireReader, WireWriter } from "../../base/binary/wire.ts";
import type { Entry } from "../../base/proto/raft.ts";
import { kibibytes, mebibytes } from "../../base/units.ts";
import type { Outcome } from "./outcome.ts";

const VERSION = 1;

/** The offsets of the header's fields. The checksum at offset 0 covers the rest of the block. */
const HEADER = {
  bodyBytes: 4,
  version: 8,
  entryCount: 12,
  firstIndex: 16,
  revisionBefore: 24,
  entriesChecksum: 32,
} as const;
const HEADER_BYTES = 36;
const CHECKSUM_BYTES = 4;

/**
 * A block is full when it has reached one of these limits. A reader holds the entries of a block
 * until it has seen them all, and the writer rewrites a block until it is full.
 */
export const BLOCK_ENTRIES_MAX = 1_024;
const BLOCK_ENTRY_BYTES_MAX = mebibytes(1);
const BLOCK_BODY_BYTES_MAX = kibibytes(4);

/** An outcome begins with a varint that has these flags, and the forms of its two lists. */
const HAS_CHANGES = 0x01;
const BRANCHES_SHIFT = 1;
const FOUND_COUNTS_SHIFT = 3;
const HAS_DELETED_KEYS = 0x20;
const OMITS_DELETED_KEYS = 0x40;
/** A rejection begins with this number plus the position of its code among those of the block. */
const REJECTED = 0x80;

/** The forms of a list of numbers. Only a `long` list takes further bytes. */
const ListForm = { empty: 0, zero: 1, one: 2, long: 3 } as const;
const LIST_FORM_MASK = 3;
/** The lists of the forms that are not long. All decoded outcomes share them. */
const SHORT_COUNTS: readonly (readonly number[])[] = [[], [0], [1]];
const SHORT_BRANCHES: readonly (readonly boolean[])[] = [[], [false], [true]];
const NO_KEYS: readonly Uint8Array[] = [];

/** An odd number, so that multiplying by it loses no bit. It is the prime of the hash FNV. */
const CHECKSUM_FACTOR = 0x0100_0193;

/** Returns the checksum of one entry, as a signed integer. */
export function checksumOfEntry({ term, data }: Pick<Entry, "term" | "data">): number {
  return crc32cSigned(term | 0, data);
}

/**
 * Continues the checksum of a block's entries, which begins with 0. It is made of the checksums of
 * single entries, so that a reader need not keep an entry's data until it has found the block.
 */
export function continueChecksum(checksum: number, entryChecksum: number): number {
  return (Math.imul(checksum, CHECKSUM_FACTOR) + entryChecksum) | 0;
}

/** Collects the outcomes of one block. It can encode the block at any time, and then go on. */
export class BlockEncoder {
  readonly #firstIndex: number;
  readonly #revisionBefore: number;
  readonly #body = new WireWriter();
  /** The codes of the rejections so far. A block spells each code only once. */
  readonly #codes: string[] = [];
  #entryCount = 0;
  #entryBytes = 0;
  #entriesChecksum = 0;

  constructor(firstIndex: number, revisionBefore: number) {
    this.#firstIndex = firstIndex;
    this.#revisionBefore = revisionBefore;
  }

  get sizeBytes(): number {
    return HEADER_BYTES + this.#body.length;
  }

  get isFull(): boolean {
    return (
      this.#entryCount >= BLOCK_ENTRIES_MAX ||
      this.#entryBytes >= BLOCK_ENTRY_BYTES_MAX ||
      this.#body.length >= BLOCK_BODY_BYTES_MAX
    );
  }

  /** Adds the next entry. Its index and its revision must continue those of the block. */
  add(entry: Entry, outcome: Outcome): void {
    this.#entryCount++;
    this.#entryBytes += entry.data.length;
    this.#entriesChecksum = continueChecksum(this.#entriesChecksum, checksumOfEntry(entry));
    if (outcome.rejection === undefined) this.#addEffects(outcome);
    else this.#addRejection(outcome.rejection);
  }

  encode(): Uint8Array {
    const bytes = concatBytes([new Uint8Array(HEADER_BYTES), this.#body.view()]);
    writeUint32LE(bytes, HEADER.bodyBytes, this.#body.length);
    writeUint32LE(bytes, HEADER.version, VERSION);
    writeUint32LE(bytes, HEADER.entryCount, this.#entryCount);
    writeUint64LE(bytes, HEADER.firstIndex, this.#firstIndex);
    writeUint64LE(bytes, HEADER.revisionBefore, this.#revisionBefore);
    writeUint32LE(bytes, HEADER.entriesChecksum, this.#entriesChecksum >>> 0);
    writeUint32LE(bytes, 0, crc32c(0, bytes.subarray(CHECKSUM_BYTES)));
    return bytes;
  }

  #addEffects({ branches, foundCounts, deletedKeys, hasChanges }: Outcome): void {
    const body = this.#body;
    const branchesForm = formOf(branches);
    const foundCountsForm = formOf(foundCounts);
    let flags = (branchesForm << BRANCHES_SHIFT) | (foundCountsForm << FOUND_COUNTS_SHIFT);
    if (hasChanges) flags |= HAS_CHANGES;
    if (deletedKeys === undefined) flags |= OMITS_DELETED_KEYS;
    else if (deletedKeys.length > 0) flags |= HAS_DELETED_KEYS;

    body.varint(flags);
    if (branchesForm === ListForm.long) writeList(body, branches);
    if (foundCountsForm === ListForm.long) writeList(body, foundCounts);
    if (deletedKeys === undefined || deletedKeys.length === 0) return;
    body.varint(deletedKeys.length);
    for (const key of deletedKeys) body.varint(key.length).raw(key);
  }

  #addRejection(code: string): void {
    const position = this.#codes.indexOf(code);
    if (position >= 0) {
      this.#body.varint(REJECTED + position);
      return;
    }
    this.#body.varint(REJECTED + this.#codes.length);
    this.#body.varint(code.length).raw(bytesFromLatin1(code));
    this.#codes.push(code);
  }
}

function formOf(list: readonly (number | boolean)[]): number {
  if (list.length === 0) return ListForm.empty;
  const first = Number(list[0]);
  if (list.length > 1 || first > 1) return ListForm.long;
  return first === 0 ? ListForm.zero : ListForm.one;
}

function writeList(body: WireWriter, list: readonly (number | boolean)[]): void {
  body.varint(list.length);
  for (const item of list) body.varint(Number(item));
}

/** A block whose own checksum is right. Whether it describes a given log is still open. */
export interface Block {
  readonly firstIndex: number;
  readonly entryCount: number;
  readonly revisionBefore: number;
  /** What `continueChecksum` gives for the entries that the block describes. */
  readonly entriesChecksum: number;
  readonly body: Uint8Array;
  /** The block is `[start, end)` of its file. */
  readonly start: number;
  readonly end: number;
}

/**
 * Returns the intact blocks among the bytes of a file. It skips a damaged block by its length. If
 * that length is damaged, the later blocks are lost.
 *
 * @param fileOffset where `bytes` begin in the file, which must be the start of a block
 */
export function decodeBlocks(bytes: Uint8Array, fileOffset = 0): Block[] {
  const blocks: Block[] = [];
  let offset = 0;
  while (offset + HEADER_BYTES <= bytes.length) {
    const end = offset + HEADER_BYTES + readUint32LE(bytes, offset + HEADER.bodyBytes);
    if (end > bytes.length) break;
    const block = bytes.subarray(offset, end);
    const isIntact =
      readUint32LE(block, HEADER.version) === VERSION &&
      readUint32LE(block, 0) === crc32c(0, block.subarray(CHECKSUM_BYTES));
    if (isIntact) blocks.push(decodeHeader(block, fileOffset + offset));
    offset = end;
  }
  return blocks;
}

function decodeHeader(block: Uint8Array, start: number): Block {
  return {
    firstIndex: readUint64LE(block, HEADER.firstIndex),
    entryCount: readUint32LE(block, HEADER.entryCount),
    revisionBefore: readUint64LE(block, HEADER.revisionBefore),
    entriesChecksum: readUint32LE(block, HEADER.entriesChecksum) | 0,
    body: block.subarray(HEADER_BYTES),
    start,
    end: start + block.length,
  };
}

/**
 * Returns the outcomes of all entries of a block.
 *
 * @throws WireError if the body is malformed, although its checksum is right
 */
export function decodeOutcomes({ body, entryCount, revisionBefore }: Block): Outcome[] {
  const reader = new WireReader(body);
  const codes: string[] = [];
  const outcomes: Outcome[] = [];
  let revision = revisionBefore;
  while (outcomes.length < entryCount) {
    const flags = reader.varint();
    const outcome =
      flags >= REJECTED
        ? rejectedOutcome(readCode(reader, flags - REJECTED, codes), revision)
        : readEffects(reader, flags, revision);
    outcomes.push(outcome);
    revision = outcome.revision;
  }
  return outcomes;
}

/** Returns the code at a position of `codes`. The next free position announces a new code. */
function readCode(reader: WireReader, position: number, codes: string[]): string {
  if (position === codes.length) codes.push(latin1FromBytes(reader.bytes()));
  const code = codes[position];
  if (code === undefined) throw new WireError("WIRE_MALFORMED", `a block has no code ${position}`);
  return code;
}

function rejectedOutcome(rejection: string, revision: number): Outcome {
  return {
    rejection,
    branches: SHORT_BRANCHES[ListForm.empty]!,
    foundCounts: SHORT_COUNTS[ListForm.empty]!,
    deletedKeys: NO_KEYS,
    hasChanges: false,
    revision,
  };
}

function readEffects(reader: WireReader, flags: number, revisionBefore: number): Outcome {
  const branches =
    SHORT_BRANCHES[(flags >> BRANCHES_SHIFT) & LIST_FORM_MASK] ??
    readList(reader, () => reader.bool());
  const foundCounts =
    SHORT_COUNTS[(flags >> FOUND_COUNTS_SHIFT) & LIST_FORM_MASK] ??
    readList(reader, () => reader.varint());

  let deletedKeys = (flags & OMITS_DELETED_KEYS) === 0 ? NO_KEYS : undefined;
  if ((flags & HAS_DELETED_KEYS) !== 0) {
    // The keys are copies, so that a kept outcome does not keep its whole file in memory.
    deletedKeys = readList(reader, () => new Uint8Array(reader.bytes()));
  }

  const hasChanges = (flags & HAS_CHANGES) !== 0;
  const revision = hasChanges ? revisionBefore + 1 : revisionBefore;
  return { rejection: undefined, branches, foundCounts, deletedKeys, hasChanges, revision };
}

function readList<Item>(reader: WireReader, readItem: () => Item): Item[] {
  const items: Item[] = [];
  for (let remaining = reader.varint(); remaining > 0; remaining--) items.push(readItem());
  return items;
}
