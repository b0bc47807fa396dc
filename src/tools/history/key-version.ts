/** A version of a key, as `walnut history` shows it. `key-history.ts` explains how it is found. */
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { LogEntry } from "../../readers/log/entries/log-entry.ts";

/** The log entry that made a version. */
export interface VersionEntry extends Pick<
  LogEntry,
  "index" | "time" | "member" | "user" | "isExpiry"
> {
  readonly request: InternalRaftRequest;
}

export interface KeyVersion {
  /** Undefined if only the log has this version, and its outcome is partly open. */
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
  readonly entry: VersionEntry | undefined;
  /** False if the request may have been rejected, or if it may have left the key alone. */
  readonly isCertain: boolean;
}

/** A version from a database or a server. It is certain, but does not name its entry. */
export interface StoredVersion extends KeyVersion {
  readonly revision: number;
}

/** The fields that all deletions have in common. */
export const DELETION = { version: 0, deleted: true, value: undefined, lease: undefined } as const;

export function storedPut({ modRevision, version, value, lease }: KeyValue): StoredVersion {
  return {
    revision: modRevision,
    version,
    deleted: false,
    // The value may be a view of a much larger buffer.
    value: Uint8Array.from(value),
    lease,
    entry: undefined,
    isCertain: true,
  };
}

export function storedDeletion(revision: number): StoredVersion {
  return { ...DELETION, revision, entry: undefined, isCertain: true };
}
