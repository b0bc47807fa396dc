/**
 * Selects the requests of a log by key, namespace, user and lease, for `walnut log` and `walnut
 * history`. Decoding is slow, so the filter has two stages: `mayMatch` rules out most entries by
 * their bytes, and `matches` decides about the others once they are decoded.
 */
import { compareBytes, EMPTY_BYTES } from "../../base/binary/bytes.ts";
import { type KeyInterval, overlaps } from "../../base/key-ranges.ts";
import { RequestField, type EntryParts } from "../../base/proto/entry-parts.ts";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { isPut, pathOf, intervalOfWrite, type Write } from "../../base/proto/txn-walk.ts";
import type { Statements } from "../../readers/log/entries/known-outcome.ts";
import type { LogEntry } from "../../readers/log/entries/log-entry.ts";
import { mayChangeNamespace } from "./kubernetes/namespace-filter.ts";

/** A request is selected if it meets all options that are given. */
export interface FilterOptions {
  /**
   * Selects the requests that may change one of these keys. That includes the revocation of a lease
   * to which one of the keys was attached.
   */
  readonly keys?: KeyInterval | undefined;
  /** Selects in the same way by the keys of a Kubernetes namespace and of the objects in it. */
  readonly namespace?: string | undefined;
  readonly user?: string | undefined;
  /** Selects the requests that grant or revoke this lease, or that attach a key to it. */
  readonly lease?: bigint | undefined;
}

/** The protobuf tag of `PutRequest.key`, which is usually the first field of a put. */
const PUT_KEY_TAG = 0x0a;
const ONE_BYTE_VARINT_MAX = 0x7f;

export class EntryFilter {
  readonly #options: FilterOptions;
  /** The leases to which the requests so far have attached one of the wanted keys. */
  readonly #leasesOfKeys = new Set<bigint>();

  constructor(options: FilterOptions) {
    this.#options = options;
  }

  /** Whether `mayMatch` is not enough, so that a request must be decoded and passed to `matches`. */
  get needsRequest(): boolean {
    return this.#selectsKeys || this.#options.lease !== undefined;
  }

  get #selectsKeys(): boolean {
    return this.#options.keys !== undefined || this.#options.namespace !== undefined;
  }

  /** Decides by the bytes alone. False is final. True is final only if `needsRequest` is false. */
  mayMatch({ parts, data, user: entryUser }: LogEntry): boolean {
    const { user, keys } = this.#options;
    if (user !== undefined && user !== entryUser) return false;
    if (!this.needsRequest) return true;
    if (parts === undefined) return false;
    if (parts.kind === RequestField.put && keys !== undefined) {
      return putMayMatch(parts, data, keys);
    }

    // `kind` is a field number of `InternalRaftRequest`. All requests that change keys or leases
    // have numbers in this range.
    return parts.kind >= RequestField.put && parts.kind <= RequestField.leaseRevoke;
  }

  /**
   * Decides about a request that has passed `mayMatch`. The filter learns the leases of the wanted
   * keys here, so it must see each such request, in the order of the log.
   */
  matches(request: InternalRaftRequest, outcome: Statements): boolean {
    const { lease } = this.#options;
    const isKeyMatch = !this.#selectsKeys || this.#mayChangeKeys(request, outcome);
    return isKeyMatch && (lease === undefined || concernsLease(request, lease));
  }

  /** Whether a put or a deletion can change a selected key. */
  selectsWrite(write: Write): boolean {
    const { keys, namespace } = this.#options;
    if (keys !== undefined && !overlaps(intervalOfWrite(write), keys)) return false;
    return namespace === undefined || mayChangeNamespace(write, namespace);
  }

  #mayChangeKeys(request: InternalRaftRequest, { deletedKeys = [] }: Statements): boolean {
    if (request.leaseRevoke !== undefined) {
      // A revocation deletes the keys of its lease. They may have been attached before the log.
      const hadWantedKey = this.#leasesOfKeys.delete(request.leaseRevoke.ID);
      return (
        hadWantedKey ||
        deletedKeys.some((key) => this.selectsWrite({ key, rangeEnd: EMPTY_BYTES, prevKv: false }))
      );
    }

    const writes = pathOf(request).writes.filter((write) => this.selectsWrite(write));
    for (const write of writes) {
      if (isPut(write) && write.lease !== 0n) this.#leasesOfKeys.add(write.lease);
    }
    return writes.length > 0;
  }
}

/** Tests the key of a put in place. A put with a long key or an unusual encoding must be decoded. */
function putMayMatch(
  { start, end }: EntryParts,
  bytes: Uint8Array,
  { low, high }: KeyInterval,
): boolean {
  const keyLength = bytes[start + 1]!;
  const keyStart = start + 2;
  const keyEnd = keyStart + keyLength;
  const isSimple =
    bytes[start] === PUT_KEY_TAG && keyLength <= ONE_BYTE_VARINT_MAX && keyEnd <= end;
  if (!isSimple) return true;

  const key = bytes.subarray(keyStart, keyEnd);
  return compareBytes(key, low) >= 0 && (high === undefined || compareBytes(key, high) < 0);
}

function concernsLease(request: InternalRaftRequest, lease: bigint): boolean {
  if (request.leaseGrant !== undefined) return request.leaseGrant.ID === lease;
  if (request.leaseRevoke !== undefined) return request.leaseRevoke.ID === lease;
  if (request.put !== undefined) return request.put.lease === lease;
  return pathOf(request).writes.some((write) => isPut(write) && write.lease === lease);
}
