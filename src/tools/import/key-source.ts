/**
 * The form in which `walnut import` and `walnut diff` read any input, or source: a file, a
 * directory, a database or a running cluster. All of them become a sorted stream of key-values.
 */
import { locationOf } from "../../readers/key-files/errors.ts";
import type { KeyAndValue } from "../../readers/key-files/key-value.ts";

export interface SourceKeyValue extends KeyAndValue {
  /**
   * 0 if the key has no lease. Any other number only means that it has a lease, since temporary
   * files do not keep the lease's ID.
   */
  readonly lease: bigint;
  /** The line of the key, if the source is a file. */
  readonly line?: number;
  /** The name of the source that has the key, if it is a file or was merged with others. */
  readonly sourceName?: string | undefined;
}

export interface KeySource {
  /** The name of the source in messages, such as its path or URL. */
  readonly name: string;
  /**
   * The key-values in ascending order of the keys, except in a file that `sortedSource` has not
   * sorted yet. No batch is empty. They can be read once.
   */
  readonly batches: AsyncGenerator<readonly SourceKeyValue[]>;
  /**
   * Whether the key belongs to a hidden file, such as `.env`, that was skipped while a directory
   * was read. Such a key does not count as missing from the source. The result is valid only after
   * the first batch has been read.
   */
  readonly isLeftOut?: ((key: Uint8Array) => boolean) | undefined;
}

/**
 * Describes where a key comes from, such as `flags.yaml, line 3`.
 *
 * @param defaultName the name of the source, for a key that has no `sourceName`
 */
export function locationOfKey(
  defaultName: string,
  { sourceName, line }: Pick<SourceKeyValue, "sourceName" | "line">,
): string {
  return locationOf(sourceName ?? defaultName, line ?? 0);
}
