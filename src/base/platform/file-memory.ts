/**
 * Memory that the operating system can page out to a file. Offline commands keep their tables in
 * it, because those may grow larger than the memory that a command should take.
 */
import type { Allocate } from "../collections/allocate.ts";

export interface FileMemory {
  /** Returns memory that is filled with zeros. It must not be used after `close`. */
  readonly allocate: Allocate;
  /** Hints that the memory is mostly read from now on. This only affects how the file is cached. */
  expectReads(): void;
  /** Releases the memory and the space of the file. */
  close(): void;
}
