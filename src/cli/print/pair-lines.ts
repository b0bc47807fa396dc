/** Prints keys and values as lines, many in one write: with millions of lines, a system call for each would take most of the time. */
import type { KeyValue } from "../../base/proto/index.js";
import { hexEscaped } from "../command-line/go-text.js";

/** Bytes that are gathered before they are written. */
const WRITE_BYTES = 64 * 1024;
const LINE_END = Buffer.from("\n");

/** Gathers the lines. */
export class PairLines {
  readonly #out: (data: Uint8Array) => void;
  readonly #hex: boolean;
  #lines: Uint8Array[] = [];
  #bytes = 0;

  constructor(out: (data: Uint8Array) => void, hex: boolean) {
    this.#out = out;
    this.#hex = hex;
  }

  add({ key, value }: KeyValue, valueOnly = false): void {
    if (!valueOnly) this.#add(key);
    this.#add(value);
  }

  #add(line: Uint8Array): void {
    const shown = this.#hex ? Buffer.from(hexEscaped(line)) : line;
    this.#lines.push(shown, LINE_END);
    this.#bytes += shown.length + 1;
    if (this.#bytes >= WRITE_BYTES) this.end();
  }

  /** Writes the remaining lines. */
  end(): void {
    if (this.#bytes > 0) this.#out(Buffer.concat(this.#lines, this.#bytes));
    this.#lines = [];
    this.#bytes = 0;
  }
}
