/**
 * Detects that a source of `walnut import` or `walnut diff`, such as a file or a cluster, has no
 * keys. Keys with a lease do not count, because they are never imported.
 *
 * An empty source usually comes from a wrong prefix, or from a command that failed to write the
 * file. After a merge with other sources nobody would notice it, and the keys that it is meant to
 * supply would count as deleted. So each source is watched separately.
 */
import { ImportError } from "./errors.ts";
import type { KeySource, SourceKeyValue } from "./key-source.ts";

/** A source that has no key without a lease. */
export interface EmptySource {
  readonly name: string;
  /** The prefix below which the source was read. It is empty if all keys were read. */
  readonly prefix: string;
  readonly hasLeasedKeys: boolean;
}

/** Passes the source's batches through, and calls `onEmpty` at their end if the source is empty. */
export async function* reportIfEmpty(
  { name, batches }: KeySource,
  prefix: string,
  onEmpty: (empty: EmptySource) => void,
): AsyncGenerator<readonly SourceKeyValue[]> {
  let hasAnyKey = false;
  let hasKeyToImport = false;
  for await (const batch of batches) {
    hasAnyKey = true;
    hasKeyToImport ||= batch.some(({ lease }) => lease === 0n);
    yield batch;
  }
  if (!hasKeyToImport) onEmpty({ name, prefix, hasLeasedKeys: hasAnyKey });
}

/**
 * Decides whether an import may go on with an empty source. Returns a note for the user, unless the
 * source has keys with a lease.
 *
 * @throws ImportError if the import prunes, or if no key of the source begins with the prefix
 */
export function checkEmptyImportSource(empty: EmptySource, isPruning: boolean): string | undefined {
  if (isPruning) {
    throw emptySourceError(
      empty,
      ", so --prune would delete the keys that this source is meant to supply",
    );
  }
  if (empty.hasLeasedKeys) return undefined;
  if (empty.prefix !== "") throw emptySourceError(empty);
  return `${empty.name} has no keys`;
}

/**
 * Decides whether a diff may go on with an empty source, among `sourceCount` merged sources.
 *
 * @throws ImportError if no key of the source begins with the prefix, and the keys of other sources
 *   would conceal that nothing of this source was compared
 */
export function checkEmptyDiffSource(empty: EmptySource, sourceCount: number): void {
  const isEmptiedByPrefix = empty.prefix !== "" && !empty.hasLeasedKeys;
  if (sourceCount > 1 && isEmptiedByPrefix) throw emptySourceError(empty);
}

/** @param effect a clause that says what would follow, such as `, so --prune would …` */
function emptySourceError({ name, prefix }: EmptySource, effect = ""): ImportError {
  if (prefix === "") {
    const advice = "check the command that has made it, or leave it out";
    return new ImportError("IMPORT_REFUSED", { finding: `${name} has no keys${effect}`, advice });
  }
  const finding = `${name} has no keys for ${JSON.stringify(prefix)}${effect}`;
  const advice = "check --prefix; to put its keys below a prefix, use --dest-prefix or PATH=PREFIX";
  return new ImportError("IMPORT_REFUSED", { finding, advice });
}
