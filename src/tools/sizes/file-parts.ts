/** The categories into which `walnut sizes` and `walnut open` divide the bytes of a database file. */

/** The size of each category, in bytes. Together they are the size of the file. */
export interface FileParts {
  /** The newest versions of the keys that exist. */
  readonly live: number;
  /** Older versions, and deleted keys. A compaction removes them. */
  readonly history: number;
  /** The unused space in the leaf pages of the keys, and the branch pages above them. */
  readonly overhead: number;
  /** The buckets of leases, users, members and so on, and the pages that describe the file itself. */
  readonly other: number;
  /** Free pages, which new data will use first. A defragmentation removes them. */
  readonly free: number;
  /** The end of the file, reserved for growth. */
  readonly reserved: number;
}

/** Each category with its label, in the order in which they are shown. */
export const FILE_PARTS = [
  ["live", "newest values"],
  ["history", "older versions and deleted keys"],
  ["overhead", "partly filled pages"],
  ["other", "leases, users, members and other tables"],
  ["free", "free pages"],
  ["reserved", "reserved for growth"],
] as const satisfies readonly (readonly [keyof FileParts, string])[];
