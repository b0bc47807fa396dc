/**
 * The temporary file of `KeySorter`, the external merge sort for the keys of a database. The sorted
 * lists that wait to be merged are called runs (`key-run.ts`). They are spilled to this unlinked
 * file when they take too much memory. The file is created by the first spill, so a small database
 * never needs one.
 */
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import type { KeyRun } from "./key-run.ts";
import { createTemporaryFile } from "./temporary-file.ts";

export class RunFile {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #memoryBytesMax: number;
  #file: DiskFile | undefined;
  #fileEnd = 0;

  /** @param memoryBytesMax The memory that all runs together may take. */
  constructor(disk: Disk, directory: string, memoryBytesMax: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#memoryBytesMax = memoryBytesMax;
  }

  /** Moves all runs to the file if together they exceed the memory limit. */
  async spillIfNeeded(runs: readonly KeyRun[]): Promise<void> {
    let memoryBytes = 0;
    for (const run of runs) memoryBytes += run.memoryBytes;
    if (memoryBytes <= this.#memoryBytesMax) return;

    this.#file ??= await createTemporaryFile(this.#disk, this.#directory);
    for (const run of runs) {
      if (run.memoryBytes > 0) this.#fileEnd = await run.moveTo(this.#file, this.#fileEnd);
    }
  }

  /** Frees the file. The runs that were spilled cannot be read afterwards. */
  async close(): Promise<void> {
    await this.#file?.close();
  }
}
