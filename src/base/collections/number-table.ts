/**
 * A hash table with 32-bit integer keys, for entries that are added and removed all the time, such
 * as the running calls of a server.
 *
 * A `Map` would keep deleted values alive. V8 only marks deletions in a map's table, and creates a
 * new table when the old table is full. The old table, with all that it held, then refers to the
 * new table. Once any of these tables is in the old generation, even if it is unreachable, it keeps
 * everything that is added later alive until the next full collection. With a thousand running
 * calls, that was every call ever made, and a third of all garbage was copied twice. In this table,
 * a deletion clears the slot at once.
 *
 * The table uses open addressing with linear probing. The search for a key begins at its home slot.
 * When a slot becomes free, later entries move into it, so no tombstones are needed. The table
 * doubles when it is half full. It halves when less than an eighth is in use, down to
 * `SLOTS_KEPT`.
 *
 * Invariant: there is no free slot between the home slot of a key and the slot that holds the key.
 */
import { invariant } from "../errors.ts";

const SLOTS_MIN = 16;
/**
 * The table does not shrink below this size. Calls end in batches, so a smaller table would shrink
 * and grow again for each batch.
 */
const SLOTS_KEPT = 2_048;
/**
 * 2^32 divided by the golden ratio. Multiplying by it spreads consecutive keys over the table, and
 * also keys at equal distances.
 */
const HASH_MULTIPLIER = 0x9e37_79b1;

export class NumberTable<Value extends object> {
  #keys = new Int32Array(SLOTS_MIN);
  /** The value in each slot. A slot is free if its value is undefined. */
  #values: (Value | undefined)[] = emptySlots(SLOTS_MIN);
  /** The upper bits of a multiplied key are its home slot. This shift drops the other bits. */
  #shift = Math.clz32(SLOTS_MIN - 1);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** Returns the value of a key, which must be a signed 32-bit integer. */
  get(key: number): Value | undefined {
    const keys = this.#keys;
    const values = this.#values;
    const mask = keys.length - 1;
    for (let slot = this.#homeSlotOf(key); ; slot = (slot + 1) & mask) {
      const value = values[slot];
      if (value === undefined || keys[slot] === key) return value;
    }
  }

  /** Adds a value. The key must not be in the table yet. */
  add(key: number, value: Value): void {
    invariant(key === (key | 0), () => `the key ${key} is not a 32-bit integer`);
    if ((this.#size + 1) * 2 > this.#keys.length) this.#resize(this.#keys.length * 2);
    this.#insert(key, value);
    this.#size++;
  }

  #insert(key: number, value: Value): void {
    const keys = this.#keys;
    const values = this.#values;
    const mask = keys.length - 1;
    let slot = this.#homeSlotOf(key);
    for (; values[slot] !== undefined; slot = (slot + 1) & mask) {
      invariant(keys[slot] !== key, () => `the key ${key} already exists`);
    }
    keys[slot] = key;
    values[slot] = value;
  }

  /** Removes and returns the value of a key. */
  delete(key: number): Value | undefined {
    const keys = this.#keys;
    const values = this.#values;
    const mask = keys.length - 1;
    for (let slot = this.#homeSlotOf(key); ; slot = (slot + 1) & mask) {
      const value = values[slot];
      if (value === undefined) return undefined;
      if (keys[slot] !== key) continue;

      this.#closeGap(slot);
      this.#size--;
      const shouldShrink = this.#size * 8 < keys.length && keys.length > SLOTS_KEPT;
      if (shouldShrink) this.#resize(keys.length / 2);
      return value;
    }
  }

  /**
   * Returns the values in ascending order of their keys. The result is a copy, so the table may
   * change while the caller iterates.
   */
  values(): Value[] {
    const slots: number[] = [];
    this.#values.forEach((value, slot) => {
      if (value !== undefined) slots.push(slot);
    });
    slots.sort((a, b) => this.#keys[a]! - this.#keys[b]!);
    return slots.map((slot) => this.#values[slot]!);
  }

  /** Like `values`, but in any order, which is much faster for a large table. */
  unorderedValues(): Value[] {
    return this.#values.filter((value) => value !== undefined);
  }

  /** Checks the invariants. Only tests call this. */
  check(): void {
    let size = 0;
    this.#values.forEach((value, slot) => {
      if (value === undefined) return;
      size++;
      invariant(this.get(this.#keys[slot]!) === value, "a value is found by its key");
    });
    invariant(size === this.#size, "the size is right");
    invariant(this.#values.length === this.#keys.length, "each slot has a key and a value");
  }

  #homeSlotOf(key: number): number {
    return Math.imul(key, HASH_MULTIPLIER) >>> this.#shift;
  }

  /** Frees a slot. Later entries that a search would no longer reach move into the gap. */
  #closeGap(freedSlot: number): void {
    const keys = this.#keys;
    const values = this.#values;
    const mask = keys.length - 1;
    let gap = freedSlot;
    for (let slot = (gap + 1) & mask; values[slot] !== undefined; slot = (slot + 1) & mask) {
      const home = this.#homeSlotOf(keys[slot]!);
      // An entry must not move before its home slot. The distances wrap around the end of the
      // table.
      const isHomeAfterGap = ((slot - home) & mask) < ((slot - gap) & mask);
      if (isHomeAfterGap) continue;
      keys[gap] = keys[slot]!;
      values[gap] = values[slot];
      gap = slot;
    }
    values[gap] = undefined;
  }

  #resize(slots: number): void {
    const keys = this.#keys;
    const values = this.#values;
    this.#keys = new Int32Array(slots);
    this.#values = emptySlots(slots);
    this.#shift = Math.clz32(slots - 1);
    for (let slot = 0; slot < keys.length; slot++) {
      const value = values[slot];
      if (value !== undefined) this.#insert(keys[slot]!, value);
      // The old array must not keep the value alive.
      values[slot] = undefined;
    }
  }
}

/** Returns an array of `undefined` that has no holes, unlike `new Array(slots)`. */
function emptySlots<Value>(slots: number): (Value | undefined)[] {
  const values: (Value | undefined)[] = [];
  while (values.length < slots) values.push(undefined);
  return values;
}
