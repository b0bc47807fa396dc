/**
 * A minimal assembler for WebAssembly, with only the instructions that `crc32c-wasm.ts` needs.
 *
 * Each function returns the bytes of some instructions. WebAssembly is a stack machine, so the code
 * of the operands comes before the operator. The numbers are those of the WebAssembly core
 * specification, chapter 5 ("Binary Format"). Vector instructions need version 2.0.
 */

/** A sequence of bytes of a module. */
export type Code = readonly number[];

export const VECTOR_BYTES = 16;

/** "\0asm", and version 1 of the binary format. */
const MAGIC_AND_VERSION = [0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00];
const Section = { type: 1, import: 2, function: 3, export: 7, code: 10 } as const;
const ExternalKind = { function: 0, memory: 2 } as const;
const Type = { i32: 0x7f, v128: 0x7b, function: 0x60, emptyBlock: 0x40 } as const;

const Op = {
  loop: 0x03,
  if: 0x04,
  end: 0x0b,
  branch: 0x0c,
  localGet: 0x20,
  localSet: 0x21,
  i32Load: 0x28,
  i32LoadByte: 0x2d,
  i32Const: 0x41,
  i32LessOrEqualUnsigned: 0x4d,
  i32Add: 0x6a,
  i32Subtract: 0x6b,
  i32And: 0x71,
  i32Xor: 0x73,
  i32ShiftLeft: 0x74,
  i32ShiftRightUnsigned: 0x76,
} as const;

const VectorOp = {
  load: [0xfd, 0x00],
  store: [0xfd, 0x0b],
  constant: [0xfd, 0x0c],
  shuffle: [0xfd, 0x0d],
  replaceI32: [0xfd, 0x1c],
  xor: [0xfd, 0x51],
  shiftLeftI64: [0xfd, 0xcb, 0x01],
  shiftRightI64: [0xfd, 0xcd, 0x01],
} as const;

/**
 * The alignment that each load and store declares: 2^0 bytes, because an input may begin at any
 * address.
 */
const UNALIGNED = 0;

// ---- Modules ----

/** A module whose functions all take three 32-bit integers and return one. */
interface ModuleSource {
  /** The module imports its memory as the field `memory` of the import object with this name. */
  readonly importName: string;
  /** The number of 32-bit locals of each function. Their indexes follow those of the parameters. */
  readonly integerLocals: number;
  /** The number of vector locals of each function. Their indexes follow those of the 32-bit locals. */
  readonly vectorLocals: number;
  /** The body of each function, by the name under which it is exported. */
  readonly functions: Readonly<Record<string, Code>>;
}

export function assembleModule(source: ModuleSource): Uint8Array {
  const names = Object.keys(source.functions);
  const bodies = Object.values(source.functions);

  const signature = [Type.function, 3, Type.i32, Type.i32, Type.i32, 1, Type.i32];
  // The memory has no maximum size, and at least one page.
  const memoryImport = [...name(source.importName), ...name("memory"), ExternalKind.memory, 0, 1];
  const signatureIndexes = names.map(() => [0]);
  const exports = names.map((text, index) => [...name(text), ExternalKind.function, index]);
  const locals = [2, source.integerLocals, Type.i32, source.vectorLocals, Type.v128];
  const functions = bodies.map((body) => withLength([...locals, ...body, Op.end]));

  return Uint8Array.from([
    ...MAGIC_AND_VERSION,
    ...section(Section.type, [signature]),
    ...section(Section.import, [memoryImport]),
    ...section(Section.function, signatureIndexes),
    ...section(Section.export, exports),
    ...section(Section.code, functions),
  ]);
}

function section(id: number, items: readonly Code[]): Code {
  return [id, ...withLength([items.length, ...items.flat()])];
}

function name(text: string): Code {
  return withLength(Array.from(text, (character) => character.charCodeAt(0)));
}

function withLength(content: Code): Code {
  return [...unsigned(content.length), ...content];
}

/** Encodes an integer as unsigned LEB128: seven bits in each byte, the lowest bits first. */
function unsigned(value: number): Code {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...unsigned(value >>> 7)];
}

/**
 * Encodes a non-negative integer as signed LEB128. Bit 6 of the last byte is the sign, so it must
 * be 0.
 */
function signed(value: number): Code {
  return value < 0x40 ? [value] : [(value & 0x7f) | 0x80, ...signed(value >>> 7)];
}

// ---- Locals and control flow ----

export const get = (local: number): Code => [Op.localGet, local];
export const set = (local: number, value: Code): Code => [...value, Op.localSet, local];

/** Runs `body` if `condition` is true. */
export function when(condition: Code, body: Code): Code {
  return [...condition, Op.if, Type.emptyBlock, ...body, Op.end];
}

/** Repeats `body` while `condition` is true. The condition is checked before each iteration. */
export function loopWhile(condition: Code, body: Code): Code {
  // A branch counts blocks from the inside: the `if` is block 0, and the loop around it is block 1.
  const repeat = [Op.branch, 1];
  return [Op.loop, Type.emptyBlock, ...when(condition, [...body, ...repeat]), Op.end];
}

// ---- 32-bit integers ----

export const constant = (value: number): Code => [Op.i32Const, ...signed(value)];
export const xor = (left: Code, right: Code): Code => [...left, ...right, Op.i32Xor];
export const and = (left: Code, right: Code): Code => [...left, ...right, Op.i32And];
export const add = (left: Code, right: Code): Code => [...left, ...right, Op.i32Add];
export const subtract = (left: Code, right: Code): Code => [...left, ...right, Op.i32Subtract];

/** Compares two unsigned integers. */
export function lessOrEqual(left: Code, right: Code): Code {
  return [...left, ...right, Op.i32LessOrEqualUnsigned];
}

export function shiftLeft(value: Code, bits: number): Code {
  return [...value, ...constant(bits), Op.i32ShiftLeft];
}

/** Shifts zeros in, like JavaScript's `>>>`. */
export function shiftRight(value: Code, bits: number): Code {
  return [...value, ...constant(bits), Op.i32ShiftRightUnsigned];
}

/**
 * Loads the four bytes at `address + offset`. As in all loads and stores, the offset cannot be
 * negative.
 */
export function loadWord(address: Code, offset: number): Code {
  return [...address, Op.i32Load, UNALIGNED, ...unsigned(offset)];
}

export function loadByte(address: Code): Code {
  return [...address, Op.i32LoadByte, UNALIGNED, ...unsigned(0)];
}

// ---- Vectors of 16 bytes ----

export function loadVector(address: Code, offset: number): Code {
  return [...address, ...VectorOp.load, UNALIGNED, ...unsigned(offset)];
}

export function storeVector(address: Code, offset: number, vector: Code): Code {
  return [...address, ...vector, ...VectorOp.store, UNALIGNED, ...unsigned(offset)];
}

export function zeroVector(): Code {
  return [...VectorOp.constant, ...Array.from({ length: VECTOR_BYTES }, () => 0)];
}

/** Creates a vector that begins with a 32-bit integer, and continues with zeros. */
export function vectorOfWord(word: Code): Code {
  return [...zeroVector(), ...word, ...VectorOp.replaceI32, 0];
}

/** Creates a vector from the second half of `first` and the first half of `second`. */
export function joinHalves(first: Code, second: Code): Code {
  const byteIndexes = Array.from({ length: VECTOR_BYTES }, (_, i) => VECTOR_BYTES / 2 + i);
  return [...first, ...second, ...VectorOp.shuffle, ...byteIndexes];
}

/** Combines one or more vectors with XOR. */
export function xorVectors(...vectors: readonly Code[]): Code {
  return vectors.reduce((left, right) => [...left, ...right, ...VectorOp.xor]);
}

/** Shifts each 64-bit half of a vector separately. */
export function shiftHalvesLeft(vector: Code, bits: number): Code {
  return [...vector, ...constant(bits), ...VectorOp.shiftLeftI64];
}

/** Shifts each 64-bit half of a vector separately, and shifts zeros in. */
export function shiftHalvesRight(vector: Code, bits: number): Code {
  return [...vector, ...constant(bits), ...VectorOp.shiftRightI64];
}
