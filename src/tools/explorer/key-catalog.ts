/**
 * The catalog is an index that `walnut open` builds for its lists and searches of keys. It has all
 * keys of a database in sorted order, with their sizes but without values.
 *
 * A database is ordered by revision, so finding the keys below one prefix takes a pass over the
 * whole file. The first request for keys makes that pass and builds the catalog. Later requests
 * read the catalog instead. A large catalog is kept in a temporary file.
 */
import { hasPrefix } from "../../base/key-ranges.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { mebibytes } from "../../base/units.ts";
import type { DatabaseFile } from "../../readers/database/database-file.ts";
import { KeyRun } from "../../readers/database/key-run.ts";
import type { KeyHistory } from "../../readers/database/key-sorter.ts";
import type { ReadOptions } from "../../readers/database/key-value-source.ts";
import { RunFile } from "../../readers/database/run-file.ts";

const MEMORY_BYTES_MAX = mebibytes(16);
const BATCH_KEYS_MAX = 1_000;

/** Close it after use. */
export class KeyCatalog {
  /** The sorted keys, each with a summary of its versions (`readers/database/key-run.ts`). */
  readonly #run: KeyRun;
  /** Holds the parts of `#run` that do not fit into memory. */
  readonly #file: RunFile;

  private constructor(run: KeyRun, file: RunFile) {
    this.#run = run;
    this.#file = file;
  }

  /**
   * Builds the catalog in one pass over the database.
   *
   * @param directory where the temporary file is created. The file has no name there.
   * @param memoryBytesMax the size above which the keys are moved to that file
   */
  static async read(
    disk: Disk,
    directory: string,
    database: Pick<DatabaseFile, "histories">,
    onProgress: (done: number, total: number) => void,
    memoryBytesMax: number = MEMORY_BYTES_MAX,
  ): Promise<KeyCatalog> {
    const run = new KeyRun();
    const file = new RunFile(disk, directory, memoryBytesMax);
    try {
      for await (const histories of database.histories({}, onProgress)) {
        for (const history of histories) run.add(history.key, history);
        await file.spillIfNeeded([run]);
      }
      // `seal` finishes the last block of keys, which a reader would otherwise not see.
      run.seal();
      return new KeyCatalog(run, file);
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Yields the keys with the prefix in sorted batches, as `DatabaseFile.histories` does. */
  async *histories({ prefix }: Pick<ReadOptions, "prefix"> = {}): AsyncGenerator<
    readonly KeyHistory[]
  > {
    // The argument orders the runs of a merge. It does not matter here, because there is one run.
    const reader = this.#run.reader(0);
    let batch: KeyHistory[] = [];

    let hasKey = await reader.load();
    while (hasKey) {
      if (hasPrefix(reader.key, prefix, 0, reader.keyLength)) {
        batch.push({ key: reader.key.slice(0, reader.keyLength), ...reader.summary });
      } else if (prefix !== undefined && reader.compareKey(prefix, prefix.length) > 0) {
        // The keys are sorted, so no later key has the prefix.
        break;
      }

      if (batch.length >= BATCH_KEYS_MAX) {
        yield batch;
        batch = [];
      }

      // `next` moves within the loaded block. Only the step to the next block has to wait.
      hasKey = reader.next();
      if (!hasKey) hasKey = await reader.load();
    }
    if (batch.length > 0) yield batch;
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}
