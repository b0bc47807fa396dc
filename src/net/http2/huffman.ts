/**
 * HPACK's Huffman code (RFC 7541, section 5.2 and appendix B). A "text" here is a string of bytes
 * as latin1, and a "symbol" is one byte value or the end-of-string symbol EOS.
 *
 * The code is canonical: if the symbols are sorted by the length of their codes and then by value,
 * their codes are consecutive. So this file lists only the lengths, and computes the codes.
 *
 * The decoder is a state machine that reads four bits at a time. Its states are the 256 inner nodes
 * of the code's binary tree. No code is shorter than five bits, so four bits complete at most one
 * symbol.
 *
 * A valid encoding never contains EOS, and its padding consists of fewer than eight one-bits. Any
 * other encoding is a COMPRESSION_ERROR.
 */

/** The length of the code of each byte value. */
// prettier-ignore
const CODE_BITS: readonly number[] = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 28,
  6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10,
  13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6,
  15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28,
  20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24,
  22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23,
  26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27,
  20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26,
];

const EOS = 256;
const EOS_CODE = 0x3fff_ffff;
const EOS_BITS = 30;

/** The code of each byte value, in the low `CODE_BITS` bits. */
const CODES = computeCodes();

function computeCodes(): Uint32Array {
  const sortedSymbols = CODE_BITS.map((_, symbol) => symbol).sort(
    (a, b) => CODE_BITS[a]! - CODE_BITS[b]! || a - b,
  );
  const codes = new Uint32Array(256);
  let code = 0;
  let bits = 0;
  for (const symbol of sortedSymbols) {
    code <<= CODE_BITS[symbol]! - bits;
    bits = CODE_BITS[symbol]!;
    codes[symbol] = code;
    code++;
  }
  return codes;
}

/**
 * An inner node of the code's tree, with its children for the bits 0 and 1. A child is the index of
 * another inner node, or the negative number `~symbol` for a leaf. The root has the index 0.
 */
type TreeNode = [number | undefined, number | undefined];

const COMPLETES_SYMBOL = 1 << 16;
const IS_INVALID = 1 << 17;

/**
 * The transitions of the decoder, at the index `node * 16 + nibble`. Each transition is an integer:
 *
 * - Bits 0 to 7 are the next node.
 * - Bits 8 to 15 are the completed symbol, if `COMPLETES_SYMBOL` is set.
 * - `IS_INVALID` is set if the nibble completes EOS.
 */
const TRANSITIONS = new Int32Array(256 * 16);

/** Has 1 for each node at which a text may end: the root, and up to seven one-bits below it. */
const MAY_END_AT = new Uint8Array(256);

fillDecoderTables();

function fillDecoderTables(): void {
  const tree: TreeNode[] = [[undefined, undefined]];
  for (let symbol = 0; symbol < 256; symbol++) {
    addToTree(tree, symbol, CODES[symbol]!, CODE_BITS[symbol]!);
  }
  addToTree(tree, EOS, EOS_CODE, EOS_BITS);

  for (let node = 0; node < tree.length; node++) {
    for (let nibble = 0; nibble < 16; nibble++) {
      TRANSITIONS[node * 16 + nibble] = computeTransition(tree, node, nibble);
    }
  }

  let paddingNode = 0;
  for (let paddingBits = 0; paddingBits < 8; paddingBits++) {
    MAY_END_AT[paddingNode] = 1;
    paddingNode = tree[paddingNode]![1]!;
  }
}

/** Adds the leaf of a symbol, and the inner nodes that are missing on the path to it. */
function addToTree(tree: TreeNode[], symbol: number, code: number, bits: number): void {
  let node = 0;
  for (let i = bits - 1; i > 0; i--) {
    const bit = (code >>> i) & 1;
    let child = tree[node]![bit];
    if (child === undefined) {
      child = tree.length;
      tree.push([undefined, undefined]);
      tree[node]![bit] = child;
    }
    node = child;
  }
  tree[node]![code & 1] = ~symbol;
}

/** Follows four bits through the tree, and returns the entry for `TRANSITIONS`. */
function computeTransition(tree: readonly TreeNode[], startNode: number, nibble: number): number {
  let node = startNode;
  let symbolBits = 0;
  for (let i = 3; i >= 0; i--) {
    const child = tree[node]![(nibble >>> i) & 1]!;
    if (child >= 0) {
      node = child;
      continue;
    }
    const symbol = ~child;
    if (symbol === EOS) return IS_INVALID;
    symbolBits = COMPLETES_SYMBOL | (symbol << 8);
    node = 0;
  }
  return symbolBits | node;
}

/** Returns the size of a text after encoding, in bytes. */
export function huffmanLength(text: string): number {
  let bits = 0;
  for (let i = 0; i < text.length; i++) bits += CODE_BITS[text.charCodeAt(i) & 0xff]!;
  return (bits + 7) >>> 3;
}

/** Encodes a text at offset `at`, and returns the offset after it. */
export function writeHuffman(buffer: Uint8Array, at: number, text: string): number {
  let end = at;
  // Up to seven bits wait here until they fill a byte.
  let pending = 0;
  let pendingBits = 0;
  const writeBits = (code: number, count: number): void => {
    pending = (pending << count) | code;
    pendingBits += count;
    while (pendingBits >= 8) {
      pendingBits -= 8;
      buffer[end++] = pending >>> pendingBits;
    }
    pending &= 0xff;
  };

  for (let i = 0; i < text.length; i++) {
    const symbol = text.charCodeAt(i) & 0xff;
    const code = CODES[symbol]!;
    const count = CODE_BITS[symbol]!;
    if (count > 15) {
      // A code has up to 30 bits. Write it in two halves, so that `pending` fits into 32 bits.
      writeBits(code >>> 15, count - 15);
      writeBits(code & 0x7fff, 15);
    } else {
      writeBits(code, count);
    }
  }

  // Pad the last byte with one-bits.
  if (pendingBits > 0) writeBits(0xff >>> pendingBits, 8 - pendingBits);
  return end;
}

/**
 * Decodes the range `[start, end)` of `bytes` into `target`, which must have `huffmanTextMax`
 * bytes. Returns the length of the text, or -1 if the encoding is invalid.
 */
export function readHuffman(
  bytes: Uint8Array,
  start: number,
  end: number,
  target: Uint8Array,
): number {
  let node = 0;
  let length = 0;
  // The flags are the highest bits of a transition, so one comparison tests for both of them.
  for (let at = start; at < end; at++) {
    const byte = bytes[at]!;
    const high = TRANSITIONS[node * 16 + (byte >>> 4)]!;
    if (high >= COMPLETES_SYMBOL) {
      if (high >= IS_INVALID) return -1;
      target[length++] = high >>> 8;
    }

    const low = TRANSITIONS[(high & 0xff) * 16 + (byte & 0xf)]!;
    if (low >= COMPLETES_SYMBOL) {
      if (low >= IS_INVALID) return -1;
      target[length++] = low >>> 8;
    }
    node = low & 0xff;
  }
  return MAY_END_AT[node] === 1 ? length : -1;
}

/** Returns the longest text that this many bytes can encode. The shortest code has five bits. */
export function huffmanTextMax(encodedBytes: number): number {
  return Math.ceil((encodedBytes * 8) / 5);
}
