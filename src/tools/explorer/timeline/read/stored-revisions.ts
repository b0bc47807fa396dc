/** Makes a change of each revision in a database, for the Timeline of `walnut open`. */
import { decodeKeyValue } from "../../../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../../../base/proto/generated/mvccpb/kv.ts";
import type { DatabaseFile } from "../../../../readers/database/database-file.ts";
import type { ChangeTables } from "./change-tables.ts";
import { Change } from "./change.ts";

/** The revision of a database in which no key has ever been written. */
const EMPTY_REVISION = 1;

/** The change of one key. The version is 0 for a deletion, as in the event of a watch. */
export type KeyEvent = Pick<KeyValue, "key" | "modRevision" | "version">;

/** Returns the oldest revision of which the database has all changes. */
export function oldestRevision({ compactRevision }: DatabaseFile): number {
  return Math.max(EMPTY_REVISION, compactRevision) + 1;
}

/** Adds the revisions from `first` to `last`, both included, to the tables. */
export async function readRevisions(
  database: DatabaseFile,
  tables: ChangeTables,
  first: number,
  last: number,
): Promise<void> {
  // If the file turns out to be damaged, the same revisions are read again from its salvaged copy.
  tables.removeFrom(first);
  const collector = new RevisionCollector(tables);

  // The database has a row for each key that a revision changed.
  reading: for await (const rows of database.rows(first)) {
    for (const { modRevision, isDeletion, stored } of rows) {
      if (modRevision > last) break reading;
      const { key, version } = decodeKeyValue(stored);
      collector.add({ key, modRevision, version: isDeletion ? 0 : version });
    }
  }
  collector.flush();
}

/** Collects the events of each revision into a change. They must come in their order. */
export class RevisionCollector {
  readonly #tables: ChangeTables;
  #change: Change | undefined;

  constructor(tables: ChangeTables) {
    this.#tables = tables;
  }

  add({ key, modRevision, version }: KeyEvent): void {
    if (this.#change?.revision !== modRevision) {
      this.flush();
      this.#change = new Change(modRevision);
      this.#change.revision = modRevision;
      this.#change.hasChanges = true;
    }

    const part = new Change(modRevision);
    part.key = key;
    if (version === 0) part.deletes = 1;
    else if (version === 1) part.creates = 1;
    else part.updates = 1;
    this.#tables.addPart(this.#change, part);
  }

  /** Appends the last revision to the tables. */
  flush(): void {
    if (this.#change !== undefined) this.#tables.push(this.#change);
    this.#change = undefined;
  }
}
