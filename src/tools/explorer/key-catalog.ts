/**
 * The keys of a database with their sizes, in the order of the keys. The first view of the keys
 * makes it, so that those of other prefixes need not read the database again. A long one is in a
 * temporary file.
 */
import { mebibytes } from "../../base/units.ts";
import type { DatabaseFile } from "../database-view/database-file.ts";
import type { KeyHistory } from "../database-view/key-sorter.ts";
import { hasPrefix, type ReadOptions } from "../database-view/key-value-source.ts";
import { KeyRun } from "../database-view/key-run.ts";
import { RunFile } from "../database-view/run-file.ts";
import type { Disk } from "../../base/platform/disk.ts";

const MEMORY_MAX = mebibytes(16);
const BATCH_KEYS = 1_000;

export class KeyCatalog {
  readonly #run: KeyRun;
  readonly #file: RunFile;

  private constructor(run: KeyRun, file: RunFile) {
    this.#run = run;
    this.#file = file;
  }

  /**
   * @param folder for the temporary file, which has no name
   * @param memoryMax bytes from which the keys are moved to that file
   */
  static async read(
    disk: Disk,
    folder: string,
    database: Pick<DatabaseFile, "histories">,
    onProgress: (done: number, total: number) => void,
    memoryMax: number = MEMORY_MAX,
  ): Promise<KeyCatalog> {
    const run = new KeyRun();
    const file = new RunFile(disk, folder, memoryMax);
    try {
      for await (const histories of database.histories({}, onProgress)) {
        for (const history of histories) run.add(history.key, history);
        await file.spillIfNeeded([run]);
      }
      run.seal();
      return new KeyCatalog(run, file);
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** The same as those of the database. */
  async *histories({ prefix }: Pick<ReadOptions, "prefix"> = {}): AsyncGenerator<
    readonly KeyHistory[]
  > {
    const reader = this.#run.reader(0);
    let batch: KeyHistory[] = [];
    for (let isKey = await reader.load(); isKey; isKey = reader.next() || (await reader.load())) {
      // All keys with the prefix are before it.
      if (hasPrefix(reader.key, 0, reader.keyLength, prefix)) {
        batch.push({ key: reader.key.slice(0, reader.keyLength), ...reader.facts });
      } else if (prefix !== undefined && reader.compareKey(prefix, prefix.length) > 0) break;
      if (batch.length < BATCH_KEYS) continue;
      yield batch;
      batch = [];
    }
    if (batch.length > 0) yield batch;
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}
