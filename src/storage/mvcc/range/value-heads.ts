/**
 * Speeds up a `Range` request that sorts by value. The head of a value is a number made of its
 * first bytes, after the prefix that all values share. The sort compares the heads, which are
 * adjacent in memory, and reads two values only if their heads are equal.
 *
 * Invariant: a value with a smaller head is smaller.
 */
import type { CooperativeTask } from "../../../base/cooperative-task.ts";

/** A JavaScript number can hold this many bytes exactly. */
const HEAD_BYTES = 6;
/** The search for a shared prefix ends here. For a longer prefix, comparing the values is faster. */
const PREFIX_BYTES_MAX = 128;
const VALUES_PER_STEP = 512;

/** Returns the head of each of `count` values. There must be at least one value. */
export function* headsOf(
  count: number,
  valueAt: (position: number) => Uint8Array,
): CooperativeTask<Float64Array> {
  const firstValue = valueAt(0);
  let prefixBytes = Math.min(firstValue.length, PREFIX_BYTES_MAX);
  for (let position = 1; position < count && prefixBytes > 0; position++) {
    prefixBytes = sharedPrefixBytes(firstValue, valueAt(position), prefixBytes);
    if (position % VALUES_PER_STEP === 0) yield;
  }

  const heads = new Float64Array(count);
  for (let position = 0; position < count; position++) {
    heads[position] = headOf(valueAt(position), prefixBytes);
    if (position % VALUES_PER_STEP === VALUES_PER_STEP - 1) yield;
  }
  return heads;
}

/** Returns the length of the prefix that two values share, up to `bytesMax <= a.length`. */
function sharedPrefixBytes(a: Uint8Array, b: Uint8Array, bytesMax: number): number {
  const end = Math.min(bytesMax, b.length);
  let length = 0;
  while (length < end && a[length] === b[length]) length++;
  return length;
}

/** Reads the bytes from `start` on as a big-endian number. A short value is padded with zeros. */
function headOf(value: Uint8Array, start: number): number {
  let head = 0;
  for (let offset = start; offset < start + HEAD_BYTES; offset++) {
    const byte = offset < value.length ? value[offset]! : 0;
    head = head * 256 + byte;
  }
  return head;
}
