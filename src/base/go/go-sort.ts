/**
 * Sorts so that equal elements end up in the same order as with Go's `sort.Sort`.
 *
 * etcd sorts the key-values of a response with `sort.Sort`, which is not stable. From 13 elements
 * on, the order of equal elements depends on the algorithm. Clients see that order, and it decides
 * which elements a limit cuts off. So this file uses the same algorithm, pattern-defeating
 * quicksort, and makes the same decisions as Go 1.24. (Go 1.19 introduced the algorithm, with a
 * different shift register.)
 *
 * - A range of up to 12 elements is sorted by insertion.
 * - For a longer range, the pivot is the median of three elements. From 50 elements on, it is the
 *   median of three medians. If finding it needs no swap, the range is probably ascending. If it
 *   needs twelve swaps, the range is probably descending, and is reversed.
 * - In a range that is probably ascending, up to five misplaced elements are moved by insertion. If
 *   that sorts the range, it is not partitioned.
 * - If the pivot is not greater than the element before the range, the range is partitioned into
 *   the elements that equal the pivot and the greater elements.
 * - After an unbalanced partition, three elements in the middle are swapped with pseudo-random
 *   elements. After too many unbalanced partitions, heap sort takes over.
 *
 * The same input always gives the same result.
 */
import { runToCompletion, type CooperativeTask } from "../cooperative-task.ts";

/** A range of at most this length is sorted by insertion. */
const INSERTION_MAX = 12;
/**
 * From this length on, the pivot is a median of medians, and misplaced elements are moved by
 * insertion.
 */
const LONG_RANGE_MIN = 50;
/**
 * This many swaps in the choice of a pivot indicate a descending range: four medians, with three
 * swaps each.
 */
const SWAPS_DESCENDING = 12;
const REPAIRS_MAX = 5;
const TWO_64 = 1n << 64n;
/** By default, the sort pauses whenever these bits of its comparison count are zero. */
const STEP_MASK = 0x7ff;

/** An array, or a typed array. */
interface Sortable<Item> {
  readonly length: number;
  [index: number]: Item;
}

/**
 * Sorts in place and returns the array. `less` returns whether its first argument comes before the
 * second.
 */
export function goSort<Item>(items: Item[], less: (a: Item, b: Item) => boolean): Item[] {
  runToCompletion(goSortInSteps(items, less));
  return items;
}

/**
 * Like `goSort`, as a cooperative task. The elements must not change until the task has finished.
 *
 * @param isPauseDue Decides whether to pause, after each comparison in a long loop. It is for
 *   comparisons whose cost varies. By default, the task pauses after every 2,048 comparisons.
 */
export function* goSortInSteps<Item>(
  items: Sortable<Item>,
  less: (a: Item, b: Item) => boolean,
  isPauseDue?: () => boolean,
): CooperativeTask<void> {
  if (items.length > 1) {
    yield* new Sorter(items, less, isPauseDue).sort(0, items.length, bitLength(items.length));
  }
}

interface Pivot {
  readonly position: number;
  /** Whether the elements that were sampled for the pivot are now in ascending order. */
  readonly seemsAscending: boolean;
}

interface Partition {
  /** The position of the pivot. The smaller elements are before it, and all others after it. */
  readonly pivotPosition: number;
  /** Whether no element except the pivot had to move. */
  readonly wasPartitioned: boolean;
}

class Sorter<Item> {
  readonly #items: Sortable<Item>;
  readonly #less: (a: Item, b: Item) => boolean;
  readonly #customPauseCheck: (() => boolean) | undefined;
  /** The number of calls of `#isPauseDue`, most of which follow one comparison. */
  #comparisonCount = 0;

  constructor(
    items: Sortable<Item>,
    less: (a: Item, b: Item) => boolean,
    isPauseDue: (() => boolean) | undefined,
  ) {
    this.#items = items;
    this.#less = less;
    this.#customPauseCheck = isPauseDue;
  }

  /**
   * Sorts the range `[from, to)`. It is the counterpart of Go's `pdqsort`.
   *
   * @param unbalancedMax The number of unbalanced partitions after which heap sort takes over.
   */
  *sort(from: number, to: number, unbalancedMax: number): CooperativeTask<void> {
    let low = from;
    let high = to;
    let unbalancedLeft = unbalancedMax;
    // These two describe the previous partition.
    let wasBalanced = true;
    let wasPartitioned = true;

    while (high - low > INSERTION_MAX) {
      if (unbalancedLeft === 0) {
        yield* this.#heapSort(low, high);
        return;
      }
      if (!wasBalanced) {
        this.#breakPattern(low, high);
        unbalancedLeft--;
      }

      const pivot = yield* this.#choosePivot(low, high);
      if (wasBalanced && wasPartitioned && pivot.seemsAscending) {
        const isSorted = yield* this.#repair(low, high);
        if (isSorted) return;
      }

      // No element of the range is less than the element before the range. So if the pivot is not
      // greater than that element, it is a minimum, and its equals need no more sorting.
      const isPivotMinimum = low > 0 && !this.#isLess(low - 1, pivot.position);
      if (isPivotMinimum) {
        low = yield* this.#partitionEqual(low, high, pivot.position);
        continue;
      }

      const partition = yield* this.#partition(low, high, pivot.position);
      const middle = partition.pivotPosition;
      const leftLength = middle - low;
      const rightLength = high - middle;
      wasPartitioned = partition.wasPartitioned;
      wasBalanced = Math.min(leftLength, rightLength) >= Math.floor((high - low) / 8);

      // Recurse into the shorter side, and continue this loop with the longer side.
      if (leftLength < rightLength) {
        yield* this.sort(low, middle, unbalancedLeft);
        low = middle + 1;
      } else {
        yield* this.sort(middle + 1, high, unbalancedLeft);
        high = middle;
      }
    }
    this.#insertionSort(low, high);
  }

  /** Whether the task should pause. Each loop that may be long calls this once in each iteration. */
  #isPauseDue(): boolean {
    if (this.#customPauseCheck !== undefined) return this.#customPauseCheck();
    this.#comparisonCount++;
    return (this.#comparisonCount & STEP_MASK) === 0;
  }

  #isLess(a: number, b: number): boolean {
    return this.#less(this.#items[a]!, this.#items[b]!);
  }

  #swap(a: number, b: number): void {
    const item = this.#items[a]!;
    this.#items[a] = this.#items[b]!;
    this.#items[b] = item;
  }

  /** Moves an element down while it is less than the element before it, but not below `low`. */
  #moveDown(position: number, low: number): void {
    for (let i = position; i > low && this.#isLess(i, i - 1); i--) this.#swap(i, i - 1);
  }

  #insertionSort(low: number, high: number): void {
    for (let i = low + 1; i < high; i++) this.#moveDown(i, low);
  }

  *#heapSort(low: number, high: number): CooperativeTask<void> {
    const size = high - low;
    for (let root = Math.floor((size - 1) / 2); root >= 0; root--) {
      this.#siftDown(low, root, size);
      if (this.#isPauseDue()) yield;
    }
    for (let end = size - 1; end >= 0; end--) {
      this.#swap(low, low + end);
      this.#siftDown(low, 0, end);
      if (this.#isPauseDue()) yield;
    }
  }

  /**
   * Moves an element down in the max-heap that has `size` elements and begins at `low`. `from` is
   * the element's position in that heap.
   */
  #siftDown(low: number, from: number, size: number): void {
    for (let root = from; ;) {
      let child = 2 * root + 1;
      if (child >= size) return;
      if (child + 1 < size && this.#isLess(low + child, low + child + 1)) child++;
      if (!this.#isLess(low + root, low + child)) return;
      this.#swap(low + root, low + child);
      root = child;
    }
  }

  /** Chooses a pivot. If the range seems to be descending, it is reversed. */
  *#choosePivot(low: number, high: number): CooperativeTask<Pivot> {
    const quarter = Math.floor((high - low) / 4);
    const swaps = { count: 0 };
    let candidates = [low + quarter, low + 2 * quarter, low + 3 * quarter];
    if (high - low >= LONG_RANGE_MIN) {
      candidates = candidates.map((center) =>
        this.#median([center - 1, center, center + 1], swaps),
      );
    }
    const position = this.#median(candidates, swaps);
    if (swaps.count < SWAPS_DESCENDING) return { position, seemsAscending: swaps.count === 0 };

    yield* this.#reverse(low, high);
    return { position: high - 1 - (position - low), seemsAscending: true };
  }

  /**
   * Returns the position of the median of three elements. It counts the swaps that would sort the
   * three, but moves no element.
   */
  #median(positions: readonly number[], swaps: { count: number }): number {
    let [a, b, c] = positions as [number, number, number];
    if (this.#isLess(b, a)) {
      [a, b] = [b, a];
      swaps.count++;
    }
    if (this.#isLess(c, b)) {
      [b, c] = [c, b];
      swaps.count++;
    }
    if (this.#isLess(b, a)) {
      [a, b] = [b, a];
      swaps.count++;
    }
    return b;
  }

  *#reverse(low: number, high: number): CooperativeTask<void> {
    for (let [i, j] = [low, high - 1]; i < j; i++, j--) {
      this.#swap(i, j);
      if (this.#isPauseDue()) yield;
    }
  }

  /**
   * Moves a few misplaced elements of a long range, and returns whether the range is sorted
   * afterwards. A short range is only checked.
   */
  *#repair(low: number, high: number): CooperativeTask<boolean> {
    let position = low + 1;
    for (let repairs = 0; repairs < REPAIRS_MAX; repairs++) {
      while (position < high && !this.#isLess(position, position - 1)) {
        if (this.#isPauseDue()) yield;
        position++;
      }
      if (position === high) return true;
      if (high - low < LONG_RANGE_MIN) return false;

      this.#swap(position, position - 1);
      if (position - low >= 2) yield* this.#moveDownInSteps(position - 1);
      if (high - position >= 2) yield* this.#moveUpInSteps(position + 1, high);
    }
    return false;
  }

  /**
   * Moves an element down while it is less than the element before it. It stops at the beginning of
   * the current range at the latest, because no earlier element is greater.
   */
  *#moveDownInSteps(position: number): CooperativeTask<void> {
    for (let i = position; i > 0 && this.#isLess(i, i - 1); i--) {
      this.#swap(i, i - 1);
      if (this.#isPauseDue()) yield;
    }
  }

  /** Moves the element before `position` up while the element after it is less. */
  *#moveUpInSteps(position: number, high: number): CooperativeTask<void> {
    for (let i = position; i < high && this.#isLess(i, i - 1); i++) {
      this.#swap(i, i - 1);
      if (this.#isPauseDue()) yield;
    }
  }

  /** Moves the elements that are less than the pivot before it, and all other elements after it. */
  *#partition(low: number, high: number, pivot: number): CooperativeTask<Partition> {
    // The pivot waits at `low` until its position is known.
    this.#swap(low, pivot);
    let left = low + 1;
    let right = high - 1;
    let wasPartitioned = true;
    for (;;) {
      for (; left <= right && this.#isLess(left, low); left++) {
        if (this.#isPauseDue()) yield;
      }
      for (; left <= right && !this.#isLess(right, low); right--) {
        if (this.#isPauseDue()) yield;
      }
      if (left > right) break;

      this.#swap(left, right);
      left++;
      right--;
      wasPartitioned = false;
      if (this.#isPauseDue()) yield;
    }
    this.#swap(right, low);
    return { pivotPosition: right, wasPartitioned };
  }

  /**
   * Partitions a range in which no element is less than the pivot. The elements that equal the
   * pivot move to the front. Returns the position of the first greater element.
   */
  *#partitionEqual(low: number, high: number, pivot: number): CooperativeTask<number> {
    this.#swap(low, pivot);
    let left = low + 1;
    let right = high - 1;
    for (;;) {
      for (; left <= right && !this.#isLess(low, left); left++) {
        if (this.#isPauseDue()) yield;
      }
      for (; left <= right && this.#isLess(low, right); right--) {
        if (this.#isPauseDue()) yield;
      }
      if (left > right) return left;

      this.#swap(left, right);
      left++;
      right--;
      if (this.#isPauseDue()) yield;
    }
  }

  /**
   * Swaps three elements in the middle of a range with pseudo-random elements. The generator is a
   * xorshift register, seeded with the length of the range.
   */
  #breakPattern(low: number, high: number): void {
    const length = high - low;
    const modulus = 2 ** bitLength(length);
    let register = BigInt(length);
    const middle = low + Math.floor(length / 4) * 2;
    for (let position = middle - 1; position <= middle + 1; position++) {
      register ^= (register << 13n) % TWO_64;
      register ^= register >> 7n;
      register ^= (register << 17n) % TWO_64;
      const chosen = Number(register % BigInt(modulus));
      this.#swap(position, low + (chosen >= length ? chosen - length : chosen));
    }
  }
}

/** Returns the number of binary digits of a positive integer below 2^32. */
function bitLength(value: number): number {
  return 32 - Math.clz32(value);
}
