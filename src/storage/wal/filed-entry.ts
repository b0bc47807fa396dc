/** An entry of a log that is too large for the memory. Its data stays in the segment, and is read and checked at each access. */
import { crc32c } from "../../base/binary/crc32c.js";
import { describeError } from "../../base/errors.js";
import type { Entry, EntryType } from "../../base/proto/raft.js";
import { WalError } from "./errors.js";
import type { OpenSegment } from "./reader.js";

export class FiledEntry implements Entry {
  readonly type: EntryType;
  readonly term: number;
  readonly index: number;
  /** The length of `data`. */
  readonly size: number;
  /** The segment, or the data after `detach`. */
  #source: OpenSegment | Uint8Array;
  readonly #offset: number;
  readonly #crc: number;

  /** @param offset of the entry's data in the segment, which must stay open until `detach` */
  constructor({ type, term, index, data }: Entry, segment: OpenSegment, offset: number) {
    this.type = type;
    this.term = term;
    this.index = index;
    this.size = data.length;
    this.#source = segment;
    this.#offset = offset;
    this.#crc = crc32c(0, data) | 0;
  }

  /** @throws WalError `WAL_READ_IO` */
  get data(): Uint8Array {
    if (this.#source instanceof Uint8Array) return this.#source;
    const { file, name } = this.#source;
    const data = new Uint8Array(this.size);
    try {
      if (file.readNow(data, this.#offset) === this.size && (crc32c(0, data) | 0) === this.#crc) return data;
      throw new Error("its bytes have changed since the start");
    } catch (error) {
      throw new WalError(
        "WAL_READ_IO",
        `${name}, byte ${this.#offset}: entry ${this.index} cannot be read again (${describeError(error)}); check the disk and start again`,
        { segment: name, offset: this.#offset },
        { cause: error },
      );
    }
  }

  /** Keeps the data in memory from now on, so that the segment can be closed. */
  detach(): void {
    this.#source = this.data;
  }
}

/** The length of an entry's data, without reading it. */
export function dataBytesOf(entry: Entry): number {
  return entry instanceof FiledEntry ? entry.size : entry.data.length;
}
