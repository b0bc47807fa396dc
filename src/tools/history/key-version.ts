/** A version of a key, as `walnut history` shows it. `key-history.ts` explains how it is found. */
import type { KeyRow } from "./match-versions.ts";
import type { TouchingEntry } from "./touching-entries.ts";

export interface KeyVersion {
  /** Undefined if only the log has this version, and the log was not replayed. */
  readonly revision: number | undefined;
  /**
   * The number of puts since the key was created, or 0 for a deletion. It is undefined if it is not
   * known.
   */
  readonly version: number | undefined;
  readonly deleted: boolean;
  /** Undefined for a deletion, and if the request alone does not show the value. */
  readonly value: Uint8Array | undefined;
  readonly lease: bigint | undefined;
  /** The log entry that made this version. It is undefined if it was purged, or is not certain. */
  readonly entry: TouchingEntry | undefined;
  /** False if the request may have been rejected, or if its conditions may not have been met. */
  readonly isCertain: boolean;
}

/**
 * Returns the version that a row of the database's `key` bucket holds. Such a version is always
 * certain.
 */
export function versionOfRow(row: KeyRow, entry: TouchingEntry | undefined): KeyVersion {
  const { revision, version, deleted, value, lease } = row;
  return {
    revision,
    version,
    deleted,
    value: deleted ? undefined : value,
    lease: deleted ? undefined : lease,
    entry,
    isCertain: true,
  };
}
