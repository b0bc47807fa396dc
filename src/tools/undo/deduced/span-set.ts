/** A set of keys that is given as spans. */
import type { KeySpan } from "../../../storage/mvcc/index.js";

/** Greater than every key, which has one character per byte. */
const NO_END = "\u0100";

export class SpanSet {
  /** Sorted, and neither overlapping nor adjacent. */
  readonly #spans: { readonly low: string; readonly high: string }[] = [];

  add(span: KeySpan): void {
    let [low, high] = boundsOf(span);
    if (low >= high) return;
    const first = this.#firstEndingFrom(low);
    let next = first;
    for (; next < this.#spans.length && this.#spans[next]!.low <= high; next++) {
      const other = this.#spans[next]!;
      if (other.low < low) low = other.low;
      if (other.high > high) high = other.high;
    }
    this.#spans.splice(first, next - first, { low, high });
  }

  /** Whether every key of the span is in the set. */
  covers(span: KeySpan): boolean {
    const [low, high] = boundsOf(span);
    const found = this.#spans[this.#firstEndingFrom(high)];
    return low >= high || (found !== undefined && found.low <= low);
  }

  #firstEndingFrom(key: string): number {
    let [low, high] = [0, this.#spans.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#spans[middle]!.high < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

export function hasKey(span: KeySpan, key: string): boolean {
  const [low, high] = boundsOf(span);
  return low <= key && key < high;
}

/** Whether a key of the span begins with the prefix. */
export function overlapsPrefix(span: KeySpan, prefix: string): boolean {
  const [low, high] = boundsOf(span);
  return low < prefix + NO_END && prefix < high;
}

function boundsOf({ key, end }: KeySpan): [low: string, high: string] {
  return [key, end === undefined ? `${key}\0` : end === "" ? NO_END : end];
}
