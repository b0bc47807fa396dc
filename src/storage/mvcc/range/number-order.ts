/**
 * Finds the ascending order of many integers, with a radix sort. It takes linear time, and can
 * pause at any point. A range uses it to read its keys in the order of their revisions.
 */
import type { CooperativeTask } from "../../../base/cooperative-task.ts";

/** One pass of the radix sort handles a digit of this many bits. */
const DIGIT_BITS = 11;
const RADIX = 1 << DIGIT_BITS;

/** A loop pauses when these bits of its position are all set: once for 16,384 numbers. */
const STEP_MASK = 0x3fff;

/**
 * Up to this many numbers get the built-in sort, because the tables of a radix sort would take more
 * time than the numbers do. It must be a power of two.
 */
const FEW_NUMBERS_MAX = 1_024;

/**
 * Returns the positions of `numbers[0, count)`, sorted so that their numbers ascend. Equal numbers
 * keep their order. Returns undefined if the numbers already ascend.
 *
 * @param numbers fewer than 2^32 integers in `[0, 2^53)`. They are not changed.
 */
export function* orderInSteps(
  numbers: Float64Array,
  count: number,
): CooperativeTask<Uint32Array | undefined> {
  let least = Infinity;
  let greatest = 0;
  let previous = -1;
  let isAscending = true;
  for (let position = 0; position < count; position++) {
    const number = numbers[position]!;
    if (number < previous) isAscending = false;
    if (number < least) least = number;
    if (number > greatest) greatest = number;
    previous = number;
    if ((position & STEP_MASK) === STEP_MASK) yield;
  }
  if (isAscending) return undefined;

  const canPackPositions = (greatest - least + 1) * FEW_NUMBERS_MAX <= Number.MAX_SAFE_INTEGER;
  if (count <= FEW_NUMBERS_MAX && canPackPositions) return orderOfFew(numbers, count, least);
  return yield* radixOrder(numbers, count, least, greatest);
}

/** Sorts by one digit after another, from the lowest digit up. Subtracting `least` saves passes. */
function* radixOrder(
  numbers: Float64Array,
  count: number,
  least: number,
  greatest: number,
): CooperativeTask<Uint32Array> {
  let order = new Uint32Array(count);
  let nextOrder = new Uint32Array(count);
  for (let position = 0; position < count; position++) {
    order[position] = position;
    if ((position & STEP_MASK) === STEP_MASK) yield;
  }

  for (let digitWeight = 1; digitWeight <= greatest - least; digitWeight *= RADIX) {
    // Multiplying by this power of two works as a right shift, also for more than 32 bits.
    const scale = 1 / digitWeight;

    // 1. Count how often each digit occurs.
    const starts = new Uint32Array(RADIX + 1);
    for (let position = 0; position < count; position++) {
      const digit = lowestDigitOf((numbers[position]! - least) * scale);
      starts[digit + 1]!++;
      if ((position & STEP_MASK) === STEP_MASK) yield;
    }

    // 2. Add up the counts, so that `starts[digit]` is where that digit begins in `nextOrder`.
    for (let digit = 1; digit < RADIX; digit++) starts[digit]! += starts[digit - 1]!;

    // 3. Distribute the positions. Equal digits keep the order of the pass before.
    for (let rank = 0; rank < count; rank++) {
      const position = order[rank]!;
      const digit = lowestDigitOf((numbers[position]! - least) * scale);
      const nextRank = starts[digit]!;
      nextOrder[nextRank] = position;
      starts[digit] = nextRank + 1;
      if ((rank & STEP_MASK) === STEP_MASK) yield;
    }
    [order, nextOrder] = [nextOrder, order];
  }
  return order;
}

/** Packs each position into the lowest bits of its number, and sorts the packed numbers. */
function orderOfFew(numbers: Float64Array, count: number, least: number): Uint32Array {
  const packed = new Float64Array(count);
  for (let position = 0; position < count; position++) {
    packed[position] = (numbers[position]! - least) * FEW_NUMBERS_MAX + position;
  }
  packed.sort();

  const order = new Uint32Array(count);
  for (let rank = 0; rank < count; rank++) order[rank] = packed[rank]! & (FEW_NUMBERS_MAX - 1);
  return order;
}

/** The number may be large or have a fraction: `&` uses the lower 32 bits of its integer part. */
function lowestDigitOf(number: number): number {
  return number & (RADIX - 1);
}
