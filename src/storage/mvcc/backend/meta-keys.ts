/**
 * The keys of the bucket `meta`, in which a `db` describes itself. The keys that begin with
 * `walnut` are Walnut's own, and all others are etcd's. `docs/internals/formats/db.md` describes
 * the values.
 */
import { bytesFromLatin1 } from "../../../base/binary/text.ts";

export const META_BUCKET = "meta";

/** All callers share these arrays, so nobody may change their bytes. */
export const META_KEYS = {
  /** The index of the last log entry whose effects the file contains, as 8 big-endian bytes. */
  consistentIndex: bytesFromLatin1("consistent_index"),
  /** The term of the entry at the consistent index, in the same form. etcd 3.4 does not store it. */
  term: bytesFromLatin1("term"),
  /** The voters and learners as of the consistent index, as JSON. */
  confState: bytesFromLatin1("confState"),
  /** The version of the file's format, such as `3.6.0`. etcd 3.5 does not store it. */
  storageVersion: bytesFromLatin1("storageVersion"),
  /** The revision of the last compaction that has been requested. */
  scheduledCompaction: bytesFromLatin1("scheduledCompactRev"),
  /** The revision of the last compaction that has finished. */
  finishedCompaction: bytesFromLatin1("finishedCompactRev"),
  /**
   * Says that the file's compact revision is only a stand-in, because the real compact revision is
   * unknown. It exists only in the temporary copy that tools make to read a damaged file.
   */
  unknownCompaction: bytesFromLatin1("walnutUnknownCompactRev"),
  /**
   * Says that this file was rebuilt from the readable part of a damaged `db` (`recovery/salvage/`),
   * and that an `auth enable` may have been lost. The key stays until an operator has decided about
   * authentication. etcd ignores it.
   */
  lostAuth: bytesFromLatin1("walnutLostAuth"),
} as const;
