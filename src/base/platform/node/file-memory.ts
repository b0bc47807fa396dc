/**
 * Memory that is mapped from a file without a name. The kernel writes pages of it to the disk when it needs memory for something else, and reads
 * them again when they are used. Node has no such function, so `mmap` is called in the C library.
 */
import { closeSync, openSync, rmSync } from "node:fs";
import { mebibytes } from "../../units.js";
import type { FileMemory } from "../file-memory.js";
import { posixFallocate } from "./allocate.js";
import { cLibrary, type NativeFunction } from "./libc.js";

/** Bytes that are mapped at once. */
const CHUNK_BYTES = mebibytes(64);
/** Small tables stay in the memory of the process. */
const ORDINARY_BYTES = mebibytes(16);
/** Blocks begin at whole numbers of this size. */
const ALIGNMENT = 64;

// Constants of Linux.
const READ_AND_WRITE = 3;
const MAP_SHARED = 1;
const MADV_REMOVE = 9;

/**
 * Where the file cannot be mapped, because of the operating system, a missing native library or a full disk, the memory is that of the process.
 *
 * @param path for the file, which has this name only for a moment
 * @param ordinaryBytes how much is allocated in the process before the file is used
 */
export function openFileMemory(path: string, ordinaryBytes = ORDINARY_BYTES): FileMemory {
  const chunks = new MappedChunks(path);
  let ordinary = 0;
  return {
    allocate: (bytes) => {
      if (ordinary + bytes > ordinaryBytes) {
        const mapped = chunks.take(bytes);
        if (mapped !== undefined) return mapped;
      }
      ordinary += bytes;
      return new ArrayBuffer(bytes);
    },
    close: () => chunks.close(),
  };
}

class MappedChunks {
  readonly #path: string;
  #descriptor: number | undefined;
  readonly #addresses: number[] = [];
  /** Bytes used of the last chunk. */
  #used = CHUNK_BYTES;
  #isPossible = true;

  constructor(path: string) {
    this.#path = path;
  }

  take(bytes: number): ArrayBuffer | undefined {
    if (bytes > CHUNK_BYTES || !this.#isPossible) return undefined;
    if (this.#used + bytes > CHUNK_BYTES) {
      const address = this.#map();
      if (address === undefined) {
        this.#isPossible = false;
        return undefined;
      }
      this.#addresses.push(address);
      this.#used = 0;
    }
    const start = this.#addresses.at(-1)! + this.#used;
    this.#used += Math.ceil(bytes / ALIGNMENT) * ALIGNMENT;
    return cLibrary().koffi.view(start, bytes);
  }

  /** The addresses stay valid, and read as zeros. */
  close(): void {
    this.#isPossible = false;
    this.#used = CHUNK_BYTES;
    for (const address of this.#addresses) mapping().advise(address, CHUNK_BYTES, MADV_REMOVE);
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    this.#descriptor = undefined;
  }

  /** Returns the address of a new chunk; undefined if there cannot be one. */
  #map(): number | undefined {
    const allocate = posixFallocate();
    if (allocate === "none") return undefined;
    if (this.#descriptor === undefined) {
      try {
        this.#descriptor = openSync(this.#path, "w+", 0o600);
        rmSync(this.#path);
      } catch {
        return undefined;
      }
    }
    const offset = this.#addresses.length * CHUNK_BYTES;
    // A write to a page without space on the disk would end the process.
    if (allocate(this.#descriptor, offset, CHUNK_BYTES) !== 0) return undefined;
    const address = mapping().map(0, CHUNK_BYTES, READ_AND_WRITE, MAP_SHARED, this.#descriptor, offset);
    return address === -1 ? undefined : address;
  }
}

let loaded: { readonly map: NativeFunction; readonly advise: NativeFunction } | undefined;

function mapping(): NonNullable<typeof loaded> {
  const { declare } = cLibrary();
  loaded ??= {
    map: declare("intptr_t mmap(intptr_t address, size_t length, int protection, int flags, int fd, int64_t offset)"),
    advise: declare("int madvise(intptr_t address, size_t length, int advice)"),
  };
  return loaded;
}
