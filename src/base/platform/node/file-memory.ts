/**
 * Implements `FileMemory` by mapping a file that has no name. The kernel writes its pages to the
 * disk when it needs the memory for something else, and reads them again when they are used. Node
 * has no such function, so this calls `mmap` in the C library.
 */
import { closeSync, openSync, rmSync } from "node:fs";
import { mebibytes } from "../../units.ts";
import type { FileMemory } from "../file-memory.ts";
import { posixFallocate } from "./files/allocate.ts";
import { cLibrary, type NativeFunction } from "./libc.ts";

/** The file grows, and is mapped, in chunks of this size. A larger block gets a multiple of it. */
const CHUNK_BYTES = mebibytes(64);
/** The default of `ProcessBudget.ordinaryBytes`, so that small tables need no file. */
const ORDINARY_BYTES = mebibytes(16);
/** Each block begins at a multiple of this many bytes. */
const ALIGNMENT = 64;

// Constants of Linux.
const READ_AND_WRITE = 3;
const MAP_SHARED = 1;
const MADV_NORMAL = 0;
const MADV_RANDOM = 1;
const MADV_REMOVE = 9;

/** How much memory is allocated in the process before the file is used. */
export interface ProcessBudget {
  /** The allowance for blocks of any kind. */
  readonly ordinaryBytes?: number;
  /**
   * A separate allowance for blocks with the pattern `scattered`. They use it before
   * `ordinaryBytes`.
   */
  readonly scatteredBytes?: number;
}

/**
 * Creates a `FileMemory`. It falls back to the memory of the process where the file cannot be
 * mapped, because of the operating system, a missing native library or a full disk.
 *
 * @param path where the file is created. It is unlinked as soon as it is open.
 */
export function openFileMemory(
  path: string,
  { ordinaryBytes = ORDINARY_BYTES, scatteredBytes = 0 }: ProcessBudget = {},
): FileMemory {
  const chunks = new MappedChunks(path);
  let usedOrdinaryBytes = 0;
  let usedScatteredBytes = 0;
  return {
    allocate: (bytes, pattern) => {
      if (pattern === "scattered" && usedScatteredBytes + bytes <= scatteredBytes) {
        usedScatteredBytes += bytes;
        return new ArrayBuffer(bytes);
      }
      if (usedOrdinaryBytes + bytes > ordinaryBytes) {
        const mapped = chunks.take(bytes);
        if (mapped !== undefined) return mapped;
      }
      usedOrdinaryBytes += bytes;
      return new ArrayBuffer(bytes);
    },
    expectReads: () => chunks.expectReads(),
    close: () => chunks.close(),
  };
}

/** The mapped file. It hands out consecutive blocks, and never reuses one. */
class MappedChunks {
  readonly #path: string;
  #descriptor: number | undefined;
  readonly #chunks: { readonly address: number; readonly bytes: number }[] = [];
  #fileBytes = 0;
  /** The unused addresses of the last chunk are `[#next, #end)`. */
  #next = 0;
  #end = 0;
  /** False after a mapping has failed, and after `close`. */
  #isUsable = true;

  constructor(path: string) {
    this.#path = path;
  }

  /** Returns a block of zeros, or undefined if the file cannot provide one. */
  take(bytes: number): ArrayBuffer | undefined {
    if (!this.#isUsable) return undefined;
    if (this.#next + bytes > this.#end) {
      const chunkBytes = Math.ceil(bytes / CHUNK_BYTES) * CHUNK_BYTES;
      const address = this.#map(chunkBytes);
      if (address === undefined) {
        this.#isUsable = false;
        return undefined;
      }
      this.#chunks.push({ address, bytes: chunkBytes });
      this.#fileBytes += chunkBytes;
      this.#next = address;
      this.#end = address + chunkBytes;
    }

    const start = this.#next;
    this.#next += Math.ceil(bytes / ALIGNMENT) * ALIGNMENT;
    return cLibrary().koffi.view(start, bytes);
  }

  /**
   * Withdraws the advice for random access, under which the kernel also evicts pages that are used
   * often.
   */
  expectReads(): void {
    for (const { address, bytes } of this.#chunks) mapping().advise(address, bytes, MADV_NORMAL);
  }

  /** Frees the memory and the file's space. The addresses stay valid, and read as zeros. */
  close(): void {
    this.#isUsable = false;
    for (const { address, bytes } of this.#chunks) mapping().advise(address, bytes, MADV_REMOVE);
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    this.#descriptor = undefined;
  }

  /** Extends the file by a chunk, and maps it. Returns its address, or undefined if a step fails. */
  #map(bytes: number): number | undefined {
    const allocate = posixFallocate();
    if (allocate === undefined) return undefined;
    if (this.#descriptor === undefined) {
      try {
        this.#descriptor = openSync(this.#path, "w+", 0o600);
        rmSync(this.#path);
      } catch {
        // The caller falls back to the memory of the process.
        return undefined;
      }
    }

    // Allocate the space first, because a write to a page without disk space would kill the
    // process.
    const offset = this.#fileBytes;
    if (allocate(this.#descriptor, offset, bytes) !== 0) return undefined;
    const address = mapping().map(0, bytes, READ_AND_WRITE, MAP_SHARED, this.#descriptor, offset);
    if (address === -1) return undefined;

    // Without this advice, Linux caches the file in units of up to 2 MiB, and writes a whole unit
    // for each number that changes. A kernel that rejects the advice only writes more.
    mapping().advise(address, bytes, MADV_RANDOM);
    return address;
  }
}

interface MappingCalls {
  readonly map: NativeFunction;
  readonly advise: NativeFunction;
}

let loaded: MappingCalls | undefined;

/** Returns `mmap` and `madvise`, which are declared at their first use. */
function mapping(): MappingCalls {
  const { declare } = cLibrary();
  loaded ??= {
    map: declare(
      "intptr_t mmap(intptr_t address, size_t length, int protection, int flags, int fd, int64_t offset)",
    ),
    advise: declare("int madvise(intptr_t address, size_t length, int advice)"),
  };
  return loaded;
}
