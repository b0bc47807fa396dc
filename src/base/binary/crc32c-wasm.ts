/**
 * Calculates CRC-32C in WebAssembly. From about fifty bytes on, which is the size of most records,
 * this is several times as fast as lookup tables in JavaScript
 * (docs/decisions/storage.md#checksums).
 *
 * The module has no source file in another language, and no compiled file. It is assembled at run
 * time from the instructions at the end of this file, so the code that runs can be read here.
 *
 * A CRC is the remainder of a division by a polynomial, and adding a multiple of the polynomial to
 * the message does not change that remainder. ("Adding" means XOR here.) The function `crc` uses
 * this in two phases:
 *
 * 1. It _folds_ most of the input into the last bytes. Modulo the polynomial, x^290 equals x^136 +
 *    x^113 + x^107 + x^32 + 1. So a bit can be removed from the message by adding it to the bits
 *    that come 154, 177, 183, 258 and 290 positions later. That needs only shifts and XORs, on
 *    sixteen bytes at a time. The initial state is folded into the message, too.
 * 2. It processes the remaining 16 to 52 bytes with sixteen lookup tables, sixteen bytes at a time
 *    ("slicing-by-16").
 *
 * A long input that is a copy, and so may be overwritten, first passes through the function
 * `shorten`. The equation also holds for x^8 in place of x. The distances are then whole bytes, and
 * folding needs no shifts.
 *
 * WebAssembly can read only its own memory. Such a memory contains, in this order:
 *
 * - the sixteen tables of 1 KiB each, which `crc32c.ts` calculates;
 * - 16 zeros;
 * - 64 bytes for the remainder of the input after folding;
 * - the bytes of the memory's owner;
 * - 64 bytes of padding, because the code may read past the end of its input.
 */
import {
  add,
  and,
  assembleModule,
  type Code,
  constant,
  get,
  joinHalves,
  lessOrEqual,
  loadByte,
  loadVector,
  loadWord,
  loopWhile,
  set,
  shiftHalvesLeft,
  shiftHalvesRight,
  shiftLeft,
  shiftRight,
  storeVector,
  subtract,
  VECTOR_BYTES,
  vectorOfWord,
  when,
  xor,
  xorVectors,
  zeroVector,
} from "./wasm-code.ts";

/**
 * The parts of the global `WebAssembly` that this file uses. TypeScript's ES library does not
 * declare them.
 */
interface WebAssemblyInterface {
  readonly Module: new (bytes: Uint8Array) => object;
  /** `initial` is the size in pages. */
  readonly Memory: new (size: { readonly initial: number }) => Memory;
  readonly Instance: new (
    module: object,
    imports: Readonly<Record<string, Readonly<Record<string, Memory>>>>,
  ) => { readonly exports: Readonly<Record<string, unknown>> };
}

interface Memory {
  readonly buffer: ArrayBuffer;
}

/**
 * An exported function of the module. It processes the bytes at the addresses `[start, end)`.
 * `state` is the checksum so far, with its bits inverted.
 */
type WasmFunction = (state: number, start: number, end: number) => number;

/** Continues a checksum over all of `bytes`, and returns it as a signed 32-bit integer. */
export type WasmCrc32c = (crc: number, bytes: Uint8Array) => number;

const PAGE_BYTES = 64 * 1024;
const TABLE_BYTES = 1024;
const TABLE_COUNT = 16;

/** The size of the area to which the remainder of the input is copied after folding. */
const REMAINDER_VECTORS = 4;
const REMAINDER_ADDRESS = TABLE_COUNT * TABLE_BYTES + VECTOR_BYTES;
const REMAINDER_BYTES = REMAINDER_VECTORS * VECTOR_BYTES;
/** The address at which the bytes of the memory's owner begin. */
const OWNER_ADDRESS = REMAINDER_ADDRESS + REMAINDER_BYTES;

/**
 * How far ahead a removed part of the input is added: in bits for `crc`, and in bytes for
 * `shorten`.
 */
const FOLD_DISTANCES = [154, 177, 183, 258, 290];
const DISTANCE_MAX = FOLD_DISTANCES.at(-1)!;
/** A shorter input gains nothing from `shorten`. */
const SHORTENED_BYTES_MIN = 3 * DISTANCE_MAX;

/**
 * Where a copied input begins in the owner's bytes. The bytes before it are zeros, which `shorten`
 * reads.
 */
const SCRATCH_OFFSET = Math.ceil(DISTANCE_MAX / VECTOR_BYTES) * VECTOR_BYTES;
/**
 * The longest copy that fits into a memory of one page. A longer input is copied in parts of this
 * size.
 */
export const SCRATCH_BYTES = PAGE_BYTES - OWNER_ADDRESS - REMAINDER_BYTES - SCRATCH_OFFSET;

const IMPORT_NAME = "walnut";

/**
 * The module, which is compiled at its first use. It stays undefined if WebAssembly is missing or
 * not allowed.
 */
let compiledModule: object | undefined;

/**
 * A WebAssembly memory with an instance of the module, which checksums bytes in that memory.
 *
 * The memory never grows, because growing would detach its views. Once any view has been detached,
 * V8 checks for that before each access to any typed array in the process.
 */
export class WasmCrc32cMemory {
  /** The part of the memory that the owner may use. */
  readonly bytes: Uint8Array;
  readonly #crc: WasmFunction;
  readonly #shorten: WasmFunction;

  private constructor({ buffer }: Memory, crc: WasmFunction, shorten: WasmFunction) {
    this.bytes = new Uint8Array(
      buffer,
      OWNER_ADDRESS,
      buffer.byteLength - OWNER_ADDRESS - REMAINDER_BYTES,
    );
    this.#crc = crc;
    this.#shorten = shorten;
  }

  /**
   * Creates a memory with at least `capacity` bytes for its owner, or returns undefined if that is
   * not possible.
   *
   * @param tables Sixteen tables of 256 entries. Table k has the effect on the checksum of a byte
   *   that is followed by k more bytes.
   */
  static make(tables: Int32Array, capacity: number): WasmCrc32cMemory | undefined {
    const { WebAssembly } = globalThis as { WebAssembly?: WebAssemblyInterface };
    if (WebAssembly === undefined) return undefined;
    try {
      compiledModule ??= new WebAssembly.Module(moduleBytes());
      const memory = new WebAssembly.Memory({
        initial: Math.ceil((OWNER_ADDRESS + capacity + REMAINDER_BYTES) / PAGE_BYTES),
      });
      new Int32Array(memory.buffer, 0, TABLE_COUNT * 256).set(tables);
      const { exports } = new WebAssembly.Instance(compiledModule, { [IMPORT_NAME]: { memory } });
      return new WasmCrc32cMemory(
        memory,
        exports["crc"] as WasmFunction,
        exports["shorten"] as WasmFunction,
      );
    } catch {
      // Code generation may be forbidden, or memory may be short. The caller then uses the tables
      // in JavaScript.
      return undefined;
    }
  }

  /** Continues a checksum over `bytes[start, end)`, and returns it as a signed 32-bit integer. */
  crc32c(crc: number, start: number, end: number): number {
    return ~this.#crc(~crc, OWNER_ADDRESS + start, OWNER_ADDRESS + end);
  }

  /**
   * Continues a checksum over at most `SCRATCH_BYTES` that lie outside of this memory. The copy
   * overwrites `bytes` from `SCRATCH_OFFSET` on. The bytes before that offset must be zero.
   */
  crc32cOfCopy(crc: number, source: Uint8Array): number {
    this.bytes.set(source, SCRATCH_OFFSET);
    const start = OWNER_ADDRESS + SCRATCH_OFFSET;
    const end = start + source.length;
    if (source.length < SHORTENED_BYTES_MIN) return ~this.#crc(~crc, start, end);

    // `shorten` folds the state into the bytes, so `crc` begins with the state 0.
    const shortenedStart = this.#shorten(~crc, start, end);
    return ~this.#crc(0, shortenedStart, end - DISTANCE_MAX);
  }
}

/**
 * Creates a checksum function for any array, which copies its input into a memory of its own.
 * Returns undefined if WebAssembly is not available.
 */
export function makeWasmCrc32c(tables: Int32Array): WasmCrc32c | undefined {
  const memory = WasmCrc32cMemory.make(tables, SCRATCH_OFFSET + SCRATCH_BYTES);
  if (memory === undefined) return undefined;
  return (crc, bytes) => {
    if (bytes.length <= SCRATCH_BYTES) return memory.crc32cOfCopy(crc, bytes);
    let chained = crc;
    for (let offset = 0; offset < bytes.length; offset += SCRATCH_BYTES) {
      chained = memory.crc32cOfCopy(chained, bytes.subarray(offset, offset + SCRATCH_BYTES));
    }
    return chained;
  };
}

// ---- The code of the module ----

/** The indexes of the locals of both functions. The first three are the parameters. */
const Local = {
  state: 0,
  /** The address of the next input byte. */
  cursor: 1,
  end: 2,
  /** The first of four 32-bit words. */
  word: 3,
  /** The vector that `foldVector` is removing from the input. */
  vector: 7,
  // Bits that have been folded, but not yet added to the input, wait in the following locals.
  // `evenN` is to be added to the vector that lies N vectors after the cursor. `oddN` is to be
  // added eight bytes before that vector, so only the second half of `odd0` is still needed.
  even0: 8,
  even1: 9,
  odd0: 10,
  odd1: 11,
  odd2: 12,
} as const;

/**
 * The fold distances from 128 bits on, less 128. A bit moves by this much, and then by one whole
 * vector.
 */
const SHIFTS_ONE_AHEAD = [154 - 128, 177 - 128, 183 - 128];
/**
 * The fold distances from 256 bits on, less 256. A bit moves by this much, and then by two whole
 * vectors.
 */
const SHIFTS_TWO_AHEAD = [258 - 256, 290 - 256];
/** A vector can be folded only if at least this many bytes follow it. */
const BYTES_AFTER_FOLD_MIN = Math.ceil(DISTANCE_MAX / 8);

function moduleBytes(): Uint8Array {
  return assembleModule({
    importName: IMPORT_NAME,
    integerLocals: 4,
    vectorLocals: 6,
    functions: { crc: crcFunction(), shorten: shortenFunction() },
  });
}

/** The body of `crc`, which returns the state after the input. It does not change the input. */
function crcFunction(): Code {
  return [
    ...when(hasBytesLeft(VECTOR_BYTES), [
      ...set(Local.even0, vectorOfWord(get(Local.state))),
      ...loopWhile(hasBytesLeft(VECTOR_BYTES + BYTES_AFTER_FOLD_MIN), foldVector()),
      ...copyRemainder(),
      ...loopWhile(hasBytesLeft(1), processSixteenBytes()),
    ]),
    // Only an input that is shorter than one vector has bytes left here.
    ...loopWhile(hasBytesLeft(1), processOneByte()),
    ...get(Local.state),
  ];
}

/**
 * The body of `shorten`, which overwrites the input. It reduces the state and the input to about
 * `DISTANCE_MAX` bytes with the same checksum, and returns their address. These bytes end
 * `DISTANCE_MAX` bytes before the end of the input.
 */
function shortenFunction(): Code {
  const cursor = get(Local.cursor);
  // The current vector, plus the earlier bytes that are folded into it.
  const foldedVector = xorVectors(
    loadVector(cursor, DISTANCE_MAX),
    ...FOLD_DISTANCES.map((distance) => loadVector(cursor, DISTANCE_MAX - distance)),
  );

  return [
    // 1. Add the state to the first bytes.
    ...storeVector(cursor, 0, xorVectors(loadVector(cursor, 0), vectorOfWord(get(Local.state)))),

    // 2. Fold in place. The cursor stays `DISTANCE_MAX` bytes behind the current vector, because
    //    the offset of a load cannot be negative.
    ...set(Local.cursor, subtract(cursor, constant(DISTANCE_MAX))),
    ...loopWhile(hasBytesLeft(2 * DISTANCE_MAX + VECTOR_BYTES), [
      ...storeVector(cursor, DISTANCE_MAX, foldedVector),
      ...advance(VECTOR_BYTES),
    ]),

    // 3. The last bytes are the result, so they must not be folded into each other. Move each
    //    vector to an address that has been read for the last time, and leave zeros behind.
    ...set(Local.word, cursor),
    ...loopWhile(hasBytesLeft(DISTANCE_MAX + 1), [
      ...storeVector(cursor, 0, foldedVector),
      ...storeVector(cursor, DISTANCE_MAX, zeroVector()),
      ...advance(VECTOR_BYTES),
    ]),
    ...get(Local.word),
  ];
}

/**
 * Removes the vector at the cursor from the input, by folding it into the locals `evenN` and
 * `oddN`.
 *
 * A shift works on each 64-bit half of a vector. The bits that stay in their half go to an `even`
 * local. The bits that are shifted out belong eight bytes later, and go to an `odd` local.
 */
function foldVector(): Code {
  const vector = get(Local.vector);
  const keptBits = (shift: number): Code => shiftHalvesLeft(vector, shift);
  const carriedBits = (shift: number): Code => shiftHalvesRight(vector, 64 - shift);
  return [
    ...set(Local.vector, currentVector()),
    ...set(Local.even0, xorVectors(get(Local.even1), ...SHIFTS_ONE_AHEAD.map(keptBits))),
    ...set(Local.even1, xorVectors(...SHIFTS_TWO_AHEAD.map(keptBits))),
    ...set(Local.odd0, get(Local.odd1)),
    ...set(Local.odd1, xorVectors(get(Local.odd2), ...SHIFTS_ONE_AHEAD.map(carriedBits))),
    ...set(Local.odd2, xorVectors(...SHIFTS_TWO_AHEAD.map(carriedBits))),
    ...advance(VECTOR_BYTES),
  ];
}

/** Returns the vector at the cursor, plus the bits that have been folded into it. */
function currentVector(): Code {
  return xorVectors(inputVector(0), get(Local.even0), joinHalves(get(Local.odd0), get(Local.odd1)));
}

/**
 * Copies the rest of the input to `REMAINDER_ADDRESS`, adds the folded bits, and makes that copy
 * the new input.
 */
function copyRemainder(): Code {
  const vectors = [
    currentVector(),
    xorVectors(inputVector(1), get(Local.even1), joinHalves(get(Local.odd1), get(Local.odd2))),
    xorVectors(inputVector(2), joinHalves(get(Local.odd2), zeroVector())),
    inputVector(3),
  ];
  const address = constant(REMAINDER_ADDRESS);
  const length = subtract(get(Local.end), get(Local.cursor));
  const paddingLength = and(subtract(address, get(Local.end)), constant(VECTOR_BYTES - 1));
  return [
    ...vectors.flatMap((vector, i) =>
      storeVector(constant(REMAINDER_ADDRESS + i * VECTOR_BYTES), 0, vector),
    ),
    ...set(Local.end, add(length, address)),
    // Begin in the zeros before the copy, so that the length is a multiple of sixteen. Leading
    // zeros do not change the state 0, and the initial state has been folded into the input.
    ...set(Local.cursor, subtract(address, paddingLength)),
    ...set(Local.state, constant(0)),
  ];
}

/**
 * Loads four words, adds the state to the first word, and combines the table entries of all sixteen
 * bytes.
 */
function processSixteenBytes(): Code {
  const cursor = get(Local.cursor);
  const words = [0, 1, 2, 3].map((i) => Local.word + i);
  const effects = words.map((word, i) => effectOfWord(word, 12 - 4 * i));
  return [
    ...set(words[0]!, xor(get(Local.state), loadWord(cursor, 0))),
    ...words.slice(1).flatMap((word, i) => set(word, loadWord(cursor, 4 * (i + 1)))),
    ...set(Local.state, effects.reduce(xor)),
    ...advance(16),
  ];
}

function processOneByte(): Code {
  const tableIndex = xor(get(Local.state), loadByte(get(Local.cursor)));
  return [
    ...set(Local.state, xor(tableEntry(0, tableIndex, 0), shiftRight(get(Local.state), 8))),
    ...advance(1),
  ];
}

/**
 * Returns the effect on the state of the word in a local, if `followingBytes` bytes come after that
 * word.
 */
function effectOfWord(local: number, followingBytes: number): Code {
  return [0, 1, 2, 3].map((i) => tableEntry(followingBytes + 3 - i, get(local), i)).reduce(xor);
}

/**
 * Loads the entry of a table for one byte of a word. An entry has four bytes, so the byte is
 * extracted already multiplied by four.
 */
function tableEntry(table: number, word: Code, byteIndex: number): Code {
  const shifted = byteIndex === 0 ? shiftLeft(word, 2) : shiftRight(word, 8 * byteIndex - 2);
  return loadWord(and(shifted, constant(0xff * 4)), table * TABLE_BYTES);
}

function inputVector(vectorsAhead: number): Code {
  return loadVector(get(Local.cursor), vectorsAhead * VECTOR_BYTES);
}

/** Tests whether at least `count` bytes lie between the cursor and the end. */
function hasBytesLeft(count: number): Code {
  return lessOrEqual(add(get(Local.cursor), constant(count)), get(Local.end));
}

function advance(count: number): Code {
  return set(Local.cursor, add(get(Local.cursor), constant(count)));
}
