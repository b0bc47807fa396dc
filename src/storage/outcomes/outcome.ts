/**
 * The record of outcomes. An entry of the log is a request, and does not say what the request did.
 * Only a replay from an earlier state can tell, and a member that has purged its log has no such
 * state. So a member writes down the outcome of each entry that it applies.
 *
 * The record is derived data. Nothing waits for it, it is never synced, and no start, repair or
 * verdict reads it. So it may have gaps, and it may be left from another history. A reader
 * therefore believes a _block_ of outcomes only if the block's checksums fit both the block and the
 * entries.
 *
 * - `format.ts` encodes and decodes a block (docs/internals/formats/outcomes.md).
 * - `files.ts` names the files.
 * - `writer.ts` fills the blocks for a member, and `file-writer.ts` writes and purges the files.
 * - `reader.ts` finds the outcomes of given entries.
 */

/** What one entry of the log did. An entry that is no request for keys has only empty lists. */
export interface Outcome {
  /**
   * The code of the error, such as `LEASE_NOT_FOUND`, if the entry was rejected and so had no
   * effect. A request that exceeded the quota was applied, although its client got an error.
   */
  readonly rejection: string | undefined;
  /**
   * For each transaction that ran, whether its compares were true. A transaction comes before the
   * transactions that are nested in it.
   */
  readonly branches: readonly boolean[];
  /**
   * For each write that ran, in order, the number of keys that it found. A put has 0 if it created
   * its key, and otherwise 1. A deletion or the revocation of a lease has the keys that it
   * deleted.
   */
  readonly foundCounts: readonly number[];
  /**
   * The keys that deletions with a `range_end` and revocations deleted, in order. The request
   * itself does not name them. It is undefined if the record had no room for them.
   */
  readonly deletedKeys: readonly Uint8Array[] | undefined;
  /** Whether the entry changed a key, and so made a revision. */
  readonly hasChanges: boolean;
  /** The store's revision after the entry. */
  readonly revision: number;
}
