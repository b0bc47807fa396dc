/**
 * The two tables of HPACK (RFC 7541, section 2.3), through which a block can refer to a field by an
 * index. The static table is fixed (appendix A). The dynamic table holds fields that were recently
 * sent in one direction of a connection, and the encoder and the decoder each keep a copy of it.
 *
 * Indexes 1 to 61 refer to the static table. Index 62 is the newest entry of the dynamic table, so
 * each new entry shifts the indexes of the older entries.
 */

// prettier-ignore
export const STATIC_TABLE: readonly (readonly [name: string, value: string])[] = [
  [":authority", ""],
  [":method", "GET"],
  [":method", "POST"],
  [":path", "/"],
  [":path", "/index.html"],
  [":scheme", "http"],
  [":scheme", "https"],
  [":status", "200"],
  [":status", "204"],
  [":status", "206"],
  [":status", "304"],
  [":status", "400"],
  [":status", "404"],
  [":status", "500"],
  ["accept-charset", ""],
  ["accept-encoding", "gzip, deflate"],
  ["accept-language", ""],
  ["accept-ranges", ""],
  ["accept", ""],
  ["access-control-allow-origin", ""],
  ["age", ""],
  ["allow", ""],
  ["authorization", ""],
  ["cache-control", ""],
  ["content-disposition", ""],
  ["content-encoding", ""],
  ["content-language", ""],
  ["content-length", ""],
  ["content-location", ""],
  ["content-range", ""],
  ["content-type", ""],
  ["cookie", ""],
  ["date", ""],
  ["etag", ""],
  ["expect", ""],
  ["expires", ""],
  ["from", ""],
  ["host", ""],
  ["if-match", ""],
  ["if-modified-since", ""],
  ["if-none-match", ""],
  ["if-range", ""],
  ["if-unmodified-since", ""],
  ["last-modified", ""],
  ["link", ""],
  ["location", ""],
  ["max-forwards", ""],
  ["proxy-authenticate", ""],
  ["proxy-authorization", ""],
  ["range", ""],
  ["referer", ""],
  ["refresh", ""],
  ["retry-after", ""],
  ["server", ""],
  ["set-cookie", ""],
  ["strict-transport-security", ""],
  ["transfer-encoding", ""],
  ["user-agent", ""],
  ["vary", ""],
  ["via", ""],
  ["www-authenticate", ""],
];

export const STATIC_COUNT = STATIC_TABLE.length;

/** An entry counts with the bytes of its name and value, and this many more (section 4.1). */
export const ENTRY_OVERHEAD_BYTES = 32;

function entryBytes(name: string, value: string): number {
  return name.length + value.length + ENTRY_OVERHEAD_BYTES;
}

/** A dynamic table. It evicts its oldest entries, so that `bytes <= bytesMax` always holds. */
export class DynamicTable {
  /**
   * The entries, as a ring buffer. The arrays grow only as they are filled, because a short
   * connection has few entries.
   */
  #names: string[] = [];
  #values: string[] = [];
  /** The capacity of the ring. It is a power of two, so that a mask can wrap an index. */
  #slotCount = 1;
  /** The slot for the next entry. The newest entry is in the slot before it. */
  #nextSlot = 0;

  #count = 0;
  #bytes = 0;
  #bytesMax: number;
  #epoch = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#createRing(bytesMax);
  }

  /** The number of entries. */
  get count(): number {
    return this.#count;
  }

  /** The size of all entries, with their overhead. */
  get bytes(): number {
    return this.#bytes;
  }

  get bytesMax(): number {
    return this.#bytesMax;
  }

  /**
   * A counter that increases whenever the meaning of an index may have changed. A cached block is
   * valid only in the epoch in which it was encoded or decoded.
   */
  get epoch(): number {
    return this.#epoch;
  }

  /** Returns the name of an entry. `position` is 0 for the newest, and must be less than `count`. */
  nameAt(position: number): string {
    return this.#names[this.#slotOf(position)]!;
  }

  /** Returns the value of an entry. `position` is the same as for `nameAt`. */
  valueAt(position: number): string {
    return this.#values[this.#slotOf(position)]!;
  }

  /** Adds an entry. An entry that is larger than the table empties it, and is not added. */
  add(name: string, value: string): void {
    this.#epoch++;
    const bytes = entryBytes(name, value);
    this.#evictDownTo(this.#bytesMax - bytes);
    if (bytes > this.#bytesMax) return;

    this.#names[this.#nextSlot] = name;
    this.#values[this.#nextSlot] = value;
    this.#nextSlot = (this.#nextSlot + 1) & (this.#slotCount - 1);
    this.#count++;
    this.#bytes += bytes;
  }

  /** Changes the size limit, and evicts entries if necessary. It always begins a new epoch. */
  resize(bytesMax: number): void {
    this.#epoch++;
    this.#evictDownTo(bytesMax);
    this.#bytesMax = bytesMax;
    if (this.#slotCount * ENTRY_OVERHEAD_BYTES >= bytesMax) return;

    // The ring is too small for the new limit, so move the entries to a larger ring.
    const newestFirst = Array.from(
      { length: this.#count },
      (_, position) => [this.nameAt(position), this.valueAt(position)] as const,
    );
    this.#createRing(bytesMax);
    for (const [name, value] of newestFirst.toReversed()) {
      this.#names[this.#nextSlot] = name;
      this.#values[this.#nextSlot] = value;
      this.#nextSlot++;
    }
  }

  #slotOf(position: number): number {
    return (this.#nextSlot - 1 - position) & (this.#slotCount - 1);
  }

  /** Replaces the ring by an empty ring that can hold the most entries that fit into `bytesMax`. */
  #createRing(bytesMax: number): void {
    while (this.#slotCount * ENTRY_OVERHEAD_BYTES < bytesMax) this.#slotCount *= 2;
    this.#names = [];
    this.#values = [];
    this.#nextSlot = 0;
  }

  /** Removes the oldest entries until the table has at most this size, or is empty. */
  #evictDownTo(bytes: number): void {
    while (this.#count > 0 && this.#bytes > bytes) {
      const oldestSlot = this.#slotOf(this.#count - 1);
      this.#bytes -= entryBytes(this.#names[oldestSlot]!, this.#values[oldestSlot]!);
      this.#names[oldestSlot] = "";
      this.#values[oldestSlot] = "";
      this.#count--;
    }
  }
}
