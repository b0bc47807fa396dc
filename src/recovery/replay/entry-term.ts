/**
 * Finds the term of an entry in the log. That is needed for a database that does not store the term
 * of its consistent index, because etcd does so only since 3.5.
 */
import type { ReadDependencies } from "../../storage/wal/reading/reader.ts";
import { scanWal } from "../../storage/wal/scan.ts";

/**
 * Returns the term of an entry, or undefined if the log does not have the entry.
 *
 * @param index the index of an entry that is known to be committed
 */
export async function maybeTermOf(
  dependencies: ReadDependencies,
  walDir: string,
  index: number,
): Promise<number | undefined> {
  // The term of the entry that is at `index` so far. Until that entry is committed, a new leader
  // may overwrite it, or an earlier entry.
  let term: number | undefined;

  for await (const record of scanWal(dependencies, walDir, { fromIndex: index })) {
    if (record.kind === "entry") {
      const { entry } = record;
      if (entry.index < index) {
        term = undefined;
      } else if (entry.index === index) {
        term = entry.term;
      } else if (term === undefined) {
        // The log has skipped the entry.
        return undefined;
      }
    } else if (record.kind === "snapshot" && record.snapshot.index >= index) {
      // A leader's snapshot replaces the entries before it, too.
      return record.snapshot.index === index ? record.snapshot.term : undefined;
    } else if (record.kind === "state") {
      const isCommitted = record.hardState.commit >= index;
      if (isCommitted && term !== undefined) return term;
    }
  }
  return term;
}
