/**
 * Prints any number of lines with few system calls. The caller adds lines, and awaits `flush`
 * whenever `isFull` is true, and once at the end.
 */
import { escapeLine } from "../../base/display/control-characters.ts";
import { writePacedOutput } from "../io/output.ts";

const WRITE_CHARACTERS = 64 * 1024;

export class LineWriter {
  #unwrittenText = "";

  /** Whether enough text for one write has been added, so that the caller should flush. */
  get isFull(): boolean {
    return this.#unwrittenText.length >= WRITE_CHARACTERS;
  }

  /** Buffers lines, with their control characters escaped. */
  add(lines: readonly string[]): void {
    for (const line of lines) this.#unwrittenText += `${escapeLine(line)}\n`;
  }

  /** Writes the buffered lines, and waits while the reader of the output is slow. */
  async flush(): Promise<void> {
    const text = this.#unwrittenText;
    this.#unwrittenText = "";
    if (text !== "") await writePacedOutput(text);
  }
}
