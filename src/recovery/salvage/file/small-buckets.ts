/**
 * The small buckets of a `db` are all buckets except `key`: leases, users, members and so on. The
 * salvage of a damaged `db` (`../salvage.ts`) holds them in memory. This file knows the format of
 * their rows, because etcd's pages have no checksum: a row that does not decode may be the only
 * trace of damage.
 */
import { readUint64BE } from "../../../base/binary/bytes.ts";
import { CodedError } from "../../../base/errors.ts";
import { latin1FromBytes, utf8FromText } from "../../../base/binary/text.ts";
import { Role, User } from "../../../base/proto/generated/authpb/auth.ts";
import { AlarmMember } from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import { Lease } from "../../../base/proto/generated/leasepb/lease.ts";
import { META_KEYS } from "../../../storage/mvcc/backend/meta-keys.ts";
import { decodeConfStateJson } from "../../../storage/membership/conf-state-json.ts";
import { decodeMember, memberIdText } from "../../../storage/membership/member.ts";
import { BUCKETS } from "../../../storage/mvcc/backend/backend.ts";
import { isRevisionKey } from "../../../storage/mvcc/revisions/revision.ts";

/** What is left of a small bucket. */
export interface SmallBucket {
  /** The values by their keys, which are latin1 text. */
  readonly rows: ReadonlyMap<string, Uint8Array>;
  /** Whether every page and row of the bucket was readable. */
  readonly isComplete: boolean;
}

/** The keys of the bucket `auth`. */
export const AUTH_KEYS = { enabled: "authEnabled", revision: "authRevision" } as const;

/** Returns the key of a lease in the bucket `lease`, as latin1 text. */
export function leaseKeyOf(id: bigint): string {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigInt64(0, id);
  return latin1FromBytes(bytes);
}

/** Whether a key and a value have the format of the rows of this small bucket. */
export function isRowOfBucket(bucket: string, key: Uint8Array, value: Uint8Array): boolean {
  try {
    return hasFormat(bucket, key, value);
  } catch (error) {
    // The decoders throw for malformed bytes.
    if (error instanceof CodedError) return false;
    throw error;
  }
}

/** Decodes the row. Where the value repeats its key, as an ID or a name, the two must agree. */
function hasFormat(bucket: string, key: Uint8Array, value: Uint8Array): boolean {
  const name = latin1FromBytes(key);
  switch (bucket) {
    case BUCKETS.meta:
      return isMetaRow(name, value);
    case BUCKETS.lease:
      return key.length === 8 && leaseKeyOf(Lease.decode(value).ID) === name;
    case BUCKETS.alarm:
      return AlarmMember.decode(key).alarm > 0;
    case BUCKETS.members:
      return memberIdText(decodeMember(value).id) === name;
    case BUCKETS.auth:
      return isAuthRow(name, value);
    case BUCKETS.authUsers:
      return latin1NameOf(User.decode(value).name) === name;
    case BUCKETS.authRoles:
      return latin1NameOf(Role.decode(value).name) === name;
    default:
      // The format is not checked, except that the row must not be from the bucket `key`.
      return !isRevisionKey(key);
  }
}

function latin1NameOf(name: string | Uint8Array): string {
  return latin1FromBytes(typeof name === "string" ? utf8FromText(name) : name);
}

function isAuthRow(name: string, value: Uint8Array): boolean {
  if (name === AUTH_KEYS.enabled) return value.length === 1 && value[0]! <= 1;
  return name === AUTH_KEYS.revision && value.length === 8;
}

function isMetaRow(name: string, value: Uint8Array): boolean {
  const isOneOf = (...keys: Uint8Array[]): boolean =>
    keys.some((key) => latin1FromBytes(key) === name);
  if (isOneOf(META_KEYS.consistentIndex, META_KEYS.term)) {
    return value.length === 8 && readUint64BE(value, 0) >= 0;
  }
  if (isOneOf(META_KEYS.scheduledCompaction, META_KEYS.finishedCompaction)) {
    return isRevisionKey(value);
  }
  if (isOneOf(META_KEYS.confState)) return Array.isArray(decodeConfStateJson(value).voters);
  return isOneOf(META_KEYS.storageVersion);
}
