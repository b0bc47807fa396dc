/**
 * The in-memory step of `KeySorter`, which sorts the keys of a database. It is a stable sort for
 * many keys with long common prefixes. Comparing whole keys would read those prefixes again and
 * again. So this is a radix sort from the most significant digit, where a digit is a word of four
 * bytes: it sorts the keys by the word after their common prefix, and then sorts each group with an
 * equal word in the same way.
 *
 * A key's word and the key's index are packed into one number of 53 bits. A `Float64Array` holds
 * such numbers exactly, and sorts them natively, without a callback:
 *
 *     four bytes, padded with zeros (32 bits) | how many of them the key has (3 bits) | index (18 bits)
 *
 * The padding makes `a` and `a\0` look equal, and the three bits of length put `a` first. The index
 * makes the sort stable.
 */

/** The number of keys that can be sorted at once, since an index must fit into 18 bits. */
export const SORTED_KEYS_MAX = 2 ** 18;
const WORD_BYTES = 4;
/** Multiplying by this number makes space for the three bits of a word's length. */
const LENGTH_FACTOR = 2 ** 3;

/** The keys `order[low, high)`, which are equal in their first `depth` bytes and not yet sorted. */
interface UnsortedGroup {
  readonly low: number;
  readonly high: number;
  readonly depth: number;
}

/**
 * Returns the indexes of the keys, in ascending order of the keys. Equal keys keep their order. Key
 * `n` is `keys[starts[n], starts[n + 1])`.
 */
export function sortKeys(keys: DataView, starts: Uint32Array, count: number): Uint32Array {
  const order = new Uint32Array(count);
  for (let i = 0; i < count; i++) order[i] = i;
  const packed = new Float64Array(count);

  const groups: UnsortedGroup[] = count < 2 ? [] : [{ low: 0, high: count, depth: 0 }];
  for (let group = groups.pop(); group !== undefined; group = groups.pop()) {
    const { low, high } = group;

    // 1. Sort the group by the first word in which its keys can differ.
    const depth = commonPrefixLength(keys, starts, order, group);
    for (let i = low; i < high; i++) {
      const index = order[i]!;
      const word = wordAt(keys, starts[index]! + depth, starts[index + 1]!);
      packed[i] = word * SORTED_KEYS_MAX + index;
    }
    packed.subarray(low, high).sort();

    // 2. Unpack the indexes. Keys with the same word form a new group, unless they end in that
    //    word.
    let position = low;
    while (position < high) {
      const firstPosition = position;
      const word = Math.floor(packed[position]! / SORTED_KEYS_MAX);
      const packedWord = word * SORTED_KEYS_MAX;
      while (position < high && packed[position]! - packedWord < SORTED_KEYS_MAX) {
        order[position] = packed[position]! - packedWord;
        position++;
      }

      if (position - firstPosition > 1 && word % LENGTH_FACTOR === WORD_BYTES) {
        groups.push({ low: firstPosition, high: position, depth: depth + WORD_BYTES });
      }
    }
  }
  return order;
}

/** Returns the length of the prefix that all keys of a group share, which is at least its `depth`. */
function commonPrefixLength(
  keys: DataView,
  starts: Uint32Array,
  order: Uint32Array,
  { low, high, depth }: UnsortedGroup,
): number {
  const firstStart = starts[order[low]!]!;
  let length = starts[order[low]! + 1]! - firstStart;
  for (let i = low + 1; i < high && length > depth; i++) {
    const start = starts[order[i]!]!;
    const limit = Math.min(length, starts[order[i]! + 1]! - start);
    length = depth;
    while (length < limit && keys.getUint8(firstStart + length) === keys.getUint8(start + length)) {
      length++;
    }
  }
  return length;
}

/** Packs the first four bytes of `keys[start, end)`, and how many of them exist, into 35 bits. */
function wordAt(keys: DataView, start: number, end: number): number {
  if (end - start >= WORD_BYTES) return keys.getUint32(start) * LENGTH_FACTOR + WORD_BYTES;
  let bytes = 0;
  for (let at = start; at < start + WORD_BYTES; at++) {
    bytes = bytes * 256 + (at < end ? keys.getUint8(at) : 0);
  }
  return bytes * LENGTH_FACTOR + end - start;
}
