/**
 * Reads how far a `db` has applied the log. The values are in the bucket `meta`, and are committed
 * in the same transaction as the effects of the entries.
 */
import type { BucketTable } from "../../base/collections/bucket-table.ts";
import { readUint64BE } from "../../base/binary/bytes.ts";
import { decodeConfStateJson } from "../membership/conf-state-json.ts";
import { META_BUCKET, META_KEYS } from "../mvcc/backend/meta-keys.ts";
import type { ConfState } from "../../base/proto/raft.ts";

/** The last entry whose effects `db` contains. A field is 0 if the file does not store it. */
export interface AppliedIndex {
  readonly consistentIndex: number;
  readonly term: number;
}

/** The last entry whose effects `db` contains, and raft's configuration as `db` stores it. */
export interface Progress extends AppliedIndex {
  /**
   * Undefined if `db` stores no configuration. After a restore it still describes the old cluster,
   * so use `confStateOfDatabase` (`recovery/replay/configuration.ts`) for the actual voters.
   */
  readonly confState: ConfState | undefined;
}

/** Reads the consistent index and its term, like etcd's `ReadConsistentIndex`. */
export function loadAppliedIndex(table: Pick<BucketTable, "get">): AppliedIndex {
  return {
    consistentIndex: readMetaNumber(table, META_KEYS.consistentIndex),
    term: readMetaNumber(table, META_KEYS.term),
  };
}

/** Reads the consistent index, its term and raft's configuration. A new `db` has none of them. */
export function loadProgress(table: Pick<BucketTable, "get">): Progress {
  const confStateJson = table.get(META_BUCKET, META_KEYS.confState);
  return {
    ...loadAppliedIndex(table),
    confState: confStateJson === undefined ? undefined : decodeConfStateJson(confStateJson),
  };
}

function readMetaNumber(table: Pick<BucketTable, "get">, key: Uint8Array): number {
  const value = table.get(META_BUCKET, key);
  return value === undefined ? 0 : readUint64BE(value, 0);
}
