/**
 * Decodes field blocks (RFC 7541, sections 3 and 6).
 *
 * Once its first call has filled the dynamic table, a gRPC client sends the same few bytes for each
 * call of a method. So the decoder caches the blocks that have not changed the table. When the same
 * bytes arrive again before the table changes, it returns the same `FieldBlock` without decoding.
 *
 * Invariants:
 *
 * - After any input, the table matches that of the other side's encoder, unless `HpackError` was
 *   thrown or the block is `abandoned`. In both cases the connection must end.
 * - A list above the limits is still decoded, because the table needs its fields, but the fields
 *   are discarded, and the block is `overLimit`. Far above the limits, decoding stops, and the
 *   block is `abandoned`.
 * - The memory is bounded: the table, `CACHE_SLOTS` small blocks, and the current block.
 */
import { latin1FromBytes } from "../../base/binary/text.ts";
import { CodedError } from "../../base/errors.ts";
import { FieldBlock } from "./fields.ts";
import {
  ADDED_LITERAL_PATTERN,
  ADDED_LITERAL_PREFIX_BITS,
  HUFFMAN_PATTERN,
  INDEXED_PATTERN,
  INDEXED_PREFIX_BITS,
  PLAIN_LITERAL_PREFIX_BITS,
  SIZE_UPDATE_PATTERN,
  SIZE_UPDATE_PREFIX_BITS,
  STRING_PREFIX_BITS,
} from "./hpack-format.ts";
import { DynamicTable, ENTRY_OVERHEAD_BYTES, STATIC_COUNT, STATIC_TABLE } from "./hpack-table.ts";
import { huffmanTextMax, readHuffman } from "./huffman.ts";

/** The bytes are not a valid field block for this connection. */
export class HpackError extends CodedError<"HTTP2_COMPRESSION"> {
  override readonly name = "HpackError";

  constructor(detail: string) {
    super("HTTP2_COMPRESSION", detail);
  }
}

/** Limits of a decoder. Sizes are in bytes. */
export interface HpackDecoderLimits {
  /** The size limit of the dynamic table, which is this side's SETTINGS_HEADER_TABLE_SIZE. */
  readonly tableBytesMax: number;
  /** The size limit of a list, in which each field counts with 32 additional bytes. */
  readonly listBytesMax: number;
  /** The limit for the number of fields in a list. */
  readonly fieldsMax: number;
}

/**
 * A list is also limited to this size, plus `LIST_BYTES_PER_ENCODED_BYTE` for each byte of its
 * block. So a list can be large only if many bytes were sent, and not through repeated references
 * to the table (a "header bomb").
 */
const LIST_BYTES_ALLOWED = 65_536;
const LIST_BYTES_PER_ENCODED_BYTE = 8;

/**
 * A block is abandoned above this multiple of a limit, so that a header bomb costs no more time
 * than a large list.
 */
const ABANDON_FACTOR = 4;

/** The number of cached blocks, a power of two. A client calls few methods, with one block each. */
const CACHE_SLOTS = 32;
/** A block is cached only up to these sizes, before and after decoding. */
const CACHED_BLOCK_BYTES_MAX = 512;
const CACHED_LIST_BYTES_MAX = 2_048;

interface CachedBlock {
  /** The encoded block. */
  readonly bytes: Uint8Array;
  /** The epoch of the table in which these bytes decode to `block`. */
  readonly epoch: number;
  readonly block: FieldBlock;
}

const NO_BYTES = new Uint8Array(0);

/** All decoders share this buffer for Huffman decoding. A longer string gets a temporary buffer. */
const scratchBuffer = new Uint8Array(32_768);

/** Decodes the field blocks that one connection receives (RFC 7541, sections 3 and 6). */
export class HpackDecoder {
  readonly #limits: HpackDecoderLimits;
  readonly #table: DynamicTable;
  /** The cached blocks, by the hash of their bytes. A new block replaces the block in its slot. */
  readonly #cache: (CachedBlock | undefined)[] = Array.from(
    { length: CACHE_SLOTS },
    () => undefined,
  );

  /** The block that is being decoded. Its unread bytes are `[#at, #end)`. */
  #bytes: Uint8Array = NO_BYTES;
  #at = 0;
  #end = 0;

  /** The list of that block so far. Its size and count include the discarded fields. */
  #names: string[] = [];
  #values: string[] = [];
  #listBytes = 0;
  #fieldCount = 0;
  /** The size limit of that list, which depends on the size of the block. */
  #listBytesMax = 0;
  #isOverLimit = false;

  constructor(limits: HpackDecoderLimits) {
    this.#limits = limits;
    this.#table = new DynamicTable(limits.tableBytesMax);
  }

  /** The size of the dynamic table. Only tests read it. */
  get tableBytes(): number {
    return this.#table.bytes;
  }

  /**
   * Decodes the block in the range `[start, end)` of `bytes`.
   *
   * @throws HpackError if the block is invalid
   */
  decode(bytes: Uint8Array, start: number, end: number): FieldBlock {
    const epoch = this.#table.epoch;
    const slot = hashRange(bytes, start, end) & (CACHE_SLOTS - 1);
    const cached = this.#cache[slot];
    const isCurrent = cached !== undefined && cached.epoch === epoch;
    if (isCurrent && equalsRange(cached.bytes, bytes, start, end)) return cached.block;

    const block = this.#readBlock(bytes, start, end);

    const isSmall =
      end - start <= CACHED_BLOCK_BYTES_MAX && block.listBytes <= CACHED_LIST_BYTES_MAX;
    const hasChangedTable = epoch !== this.#table.epoch;
    if (isSmall && !block.abandoned && !hasChangedTable) {
      this.#cache[slot] = { bytes: bytes.slice(start, end), epoch, block };
    }
    return block;
  }

  #readBlock(bytes: Uint8Array, start: number, end: number): FieldBlock {
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
    this.#names = [];
    this.#values = [];
    this.#listBytes = 0;
    this.#fieldCount = 0;
    this.#listBytesMax = Math.min(
      this.#limits.listBytesMax,
      LIST_BYTES_ALLOWED + (end - start) * LIST_BYTES_PER_ENCODED_BYTE,
    );
    this.#isOverLimit = false;

    while (this.#at < end && !this.#isAbandoned) {
      const firstByte = bytes[this.#at]!;
      if (firstByte >= INDEXED_PATTERN) {
        this.#readIndexedField();
      } else if (firstByte >= ADDED_LITERAL_PATTERN) {
        this.#readLiteralField(ADDED_LITERAL_PREFIX_BITS, true);
      } else if (firstByte >= SIZE_UPDATE_PATTERN) {
        this.#readSizeUpdate();
      } else {
        this.#readLiteralField(PLAIN_LITERAL_PREFIX_BITS, false);
      }
    }

    const block = new FieldBlock(
      this.#names,
      this.#values,
      this.#listBytes,
      this.#isOverLimit,
      this.#isAbandoned,
    );
    // The decoder must not keep the input or the fields alive.
    this.#bytes = NO_BYTES;
    this.#names = [];
    this.#values = [];
    return block;
  }

  get #isAbandoned(): boolean {
    return (
      this.#listBytes > this.#listBytesMax * ABANDON_FACTOR ||
      this.#fieldCount > this.#limits.fieldsMax * ABANDON_FACTOR
    );
  }

  #readIndexedField(): void {
    const index = this.#readInteger(INDEXED_PREFIX_BITS);
    if (index === 0) throw new HpackError("index 0 is invalid");

    if (index <= STATIC_COUNT) {
      const [name, value] = STATIC_TABLE[index - 1]!;
      this.#addField(name, value);
    } else {
      const position = this.#dynamicPosition(index);
      this.#addField(this.#table.nameAt(position), this.#table.valueAt(position));
    }
  }

  #readLiteralField(prefixBits: number, addsToTable: boolean): void {
    const nameIndex = this.#readInteger(prefixBits);
    const name = nameIndex === 0 ? this.#readString() : this.#nameAtIndex(nameIndex);
    const value = this.#readString();
    if (addsToTable) this.#table.add(name, value);
    this.#addField(name, value);
  }

  #nameAtIndex(index: number): string {
    if (index <= STATIC_COUNT) return STATIC_TABLE[index - 1]![0];
    return this.#table.nameAt(this.#dynamicPosition(index));
  }

  /** Converts an index beyond the static table to a position in the dynamic table, and checks it. */
  #dynamicPosition(index: number): number {
    const position = index - STATIC_COUNT - 1;
    if (position >= this.#table.count) {
      throw new HpackError(
        `index ${index} is not in the table, which ends at ${STATIC_COUNT + this.#table.count}`,
      );
    }
    return position;
  }

  /**
   * Reads a new size for the table (section 6.3). It is allowed only before the first field of a
   * block, and only up to the size in this side's SETTINGS.
   */
  #readSizeUpdate(): void {
    if (this.#fieldCount > 0) throw new HpackError("a table size update after a field");

    const size = this.#readInteger(SIZE_UPDATE_PREFIX_BITS);
    if (size > this.#limits.tableBytesMax) {
      throw new HpackError(`a table of ${size} bytes, the limit is ${this.#limits.tableBytesMax}`);
    }
    this.#table.resize(size);
  }

  /** Adds a field to the list. Once the list exceeds a limit, all its fields are only counted. */
  #addField(name: string, value: string): void {
    this.#listBytes += name.length + value.length + ENTRY_OVERHEAD_BYTES;
    this.#fieldCount++;
    if (this.#isOverLimit) return;

    if (this.#listBytes > this.#listBytesMax || this.#names.length >= this.#limits.fieldsMax) {
      this.#isOverLimit = true;
      this.#names = [];
      this.#values = [];
      return;
    }
    this.#names.push(name);
    this.#values.push(value);
  }

  /** Reads an integer (section 5.1). No valid block needs more than 28 bits after the prefix. */
  #readInteger(prefixBits: number): number {
    const prefixMax = (1 << prefixBits) - 1;
    let value = this.#bytes[this.#at++]! & prefixMax;
    if (value < prefixMax) return value;

    // The rest follows in groups of seven bits, lowest first. The eighth bit means "more follows".
    for (let shift = 0; shift <= 21; shift += 7) {
      if (this.#at >= this.#end) throw new HpackError("the block ends within a number");
      const byte = this.#bytes[this.#at++]!;
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw new HpackError("a number of more than 28 bits");
  }

  /** Reads a string (section 5.2), and returns its bytes as latin1. */
  #readString(): string {
    if (this.#at >= this.#end) throw new HpackError("the block ends before a text");
    const isHuffmanCoded = this.#bytes[this.#at]! >= HUFFMAN_PATTERN;
    const length = this.#readInteger(STRING_PREFIX_BITS);
    const start = this.#at;
    if (length > this.#end - start) {
      throw new HpackError(
        `a text of ${length} bytes, but the block has only ${this.#end - start} left`,
      );
    }
    this.#at = start + length;
    if (!isHuffmanCoded) return latin1FromBytes(this.#bytes, start, this.#at);

    const lengthMax = huffmanTextMax(length);
    const target = lengthMax > scratchBuffer.length ? new Uint8Array(lengthMax) : scratchBuffer;
    const decodedLength = readHuffman(this.#bytes, start, this.#at, target);
    if (decodedLength === -1) throw new HpackError("an invalid Huffman code");
    return latin1FromBytes(target, 0, decodedLength);
  }
}

/** Hashes `[start, end)` with FNV-1a, and mixes the high bits into the low bits that select a slot. */
function hashRange(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c_9dc5;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ bytes[at]!, 0x0100_0193);
  return hash ^ (hash >>> 15);
}

/** Returns whether the range `[start, end)` of `bytes` equals `expected`. */
function equalsRange(expected: Uint8Array, bytes: Uint8Array, start: number, end: number): boolean {
  if (expected.length !== end - start) return false;
  for (let i = 0; i < expected.length; i++) {
    if (expected[i] !== bytes[start + i]) return false;
  }
  return true;
}
