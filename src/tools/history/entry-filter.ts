/**
 * Selects the requests of a log by key, user and lease, for `walnut log` and `walnut history`.
 * Decoding is slow, so the filter has two stages: `mayMatch` rules out most entries by their bytes,
 * and `matches` decides about the others once they are decoded.
 */
import { compareBytes } from "../../base/binary/bytes.ts";
import { type KeyInterval, overlaps } from "../../base/key-ranges.ts";
import { RequestField, type EntryParts } from "../../base/proto/entry-parts.ts";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { isPut, pathOf, intervalOfWrite } from "../../base/proto/txn-walk.ts";

/** A request is selected if it meets all options that are given. */
export interface FilterOptions {
  /**
   * Selects the requests that may change one of these keys. That includes the revocation of a lease
   * to which one of the keys was attached.
   */
  readonly keys?: KeyInterval;
  /** Selects the requests of the user with this name, which is in UTF-8. */
  readonly user?: Uint8Array;
  /** Selects the requests that grant or revoke this lease, or that attach a key to it. */
  readonly lease?: bigint;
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
    return this.#options.keys !== undefined || this.#options.lease !== undefined;
  }

  /** Decides by the bytes alone. False is final. True is final only if `needsRequest` is false. */
  mayMatch(parts: EntryParts, bytes: Uint8Array): boolean {
    const { user, keys, lease } = this.#options;
    if (user !== undefined) {
      const requestUser = bytes.subarray(parts.userStart, parts.userEnd);
      if (compareBytes(requestUser, user) !== 0) return false;
    }
    if (keys === undefined && lease === undefined) return true;
    if (parts.kind === RequestField.put && keys !== undefined) {
      return putMayMatch(parts, bytes, keys);
    }

    // `kind` is a field number of `InternalRaftRequest`. All requests that change keys or leases
    // have numbers in this range.
    return parts.kind >= RequestField.put && parts.kind <= RequestField.leaseRevoke;
  }

  /**
   * Decides about a request that has passed `mayMatch`. The filter learns the leases of the wanted
   * keys here, so it must see each such request, in the order of the log.
   */
  matches(request: InternalRaftRequest): boolean {
    const { keys, lease } = this.#options;
    const isKeyMatch = keys === undefined || this.#mayChangeKeys(request, keys);
    return isKeyMatch && (lease === undefined || concernsLease(request, lease));
  }

  #mayChangeKeys(request: InternalRaftRequest, keys: KeyInterval): boolean {
    if (request.leaseRevoke !== undefined) {
      // A revocation deletes the keys of its lease, so it counts if a wanted key was attached.
      const hadWantedKey = this.#leasesOfKeys.delete(request.leaseRevoke.ID);
      return hadWantedKey;
    }

    const writes = pathOf(request).writes.filter((write) => overlaps(intervalOfWrite(write), keys));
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
