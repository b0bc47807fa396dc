/**
 * Condenses the replicated content of a `db` into a few numbers, by which `walnut doctor` and
 * `walnut diff` compare members. They are the same for all members that have applied the same
 * entries, so they leave out whatever may differ between sound members.
 */
import { readUint64BE } from "../../../base/binary/bytes.ts";
import { crc32c, crc32cOfRange } from "../../../base/binary/crc32c.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import { runInSlices } from "../../../base/platform/slices.ts";
import { StoredKeyValue } from "../../../base/proto/fast/stored-key-value.ts";
import { Role, User } from "../../../base/proto/generated/authpb/auth.ts";
import { latin1FromBytes, utf8FromText } from "../../../base/binary/text.ts";
import type { ReadTransaction } from "../../../storage/bolt/transaction.ts";
import { databasePoint } from "../../../storage/data-directory/database-facts.ts";
import {
  type ReadableTable,
  tableOf,
  withDatabaseFile,
} from "../../../storage/data-directory/database-file.ts";
import { scanBucket } from "../../../storage/mvcc/backend/bucket-scan.ts";
import { BUCKETS } from "../../../storage/mvcc/backend/backend.ts";
import { readCompactionMarks } from "../../../storage/mvcc/compaction/compaction-marks.ts";
import { isTombstoneKey, mainOf } from "../../../storage/mvcc/revisions/revision.ts";

/** The revision of a database, and a checksum for each part of its content. */
export interface ContentDigest {
  readonly revision: number;
  /** The checksum of the keys at the compact revision, and of every change after that. */
  readonly keys: number;
  /** The checksum of the leases' IDs. Their remaining times depend on each member's flags. */
  readonly leases: number;
  /** The checksum of the users and roles. It omits passwords, which etcd 3.4 salts per member. */
  readonly auth: number;
}

/**
 * Calculates the digest of a database that no server has open.
 *
 * @param compactRevision the history up to this revision is ignored. It must be the same for all
 *   members that are compared, and at least the compact revision of the file
 * @throws BoltError, WireError for a damaged file
 */
export function readDigest(
  platform: Pick<Platform, "disk" | "clock">,
  path: string,
  compactRevision: number,
): Promise<ContentDigest> {
  return withDatabaseFile(platform, path, async (read) => {
    const table = tableOf(read);
    const { finished = 0 } = readCompactionMarks({ get: table.get, path });
    const isCompacted = finished >= compactRevision;
    return {
      revision: databasePoint(read).revision,
      keys: await keysChecksum(platform.clock, read, compactRevision, isCompacted),
      leases: table.keys(BUCKETS.lease).reduce((crc, id) => crc32c(crc, id), 0),
      auth: authChecksum(table),
    };
  });
}

/**
 * Returns the sum of the CRCs of the rows that a compaction at `compactRevision` keeps. It is a
 * sum, so that an old version of a key can be subtracted again when the scan meets a newer
 * version.
 *
 * @param isCompacted whether that compaction has finished in this file, so that no key has several
 *   old versions
 */
async function keysChecksum(
  clock: Clock,
  read: ReadTransaction,
  compactRevision: number,
  isCompacted: boolean,
): Promise<number> {
  const rows = read.bucket(utf8FromText(BUCKETS.key));
  if (rows === undefined) return 0;

  const keyValue = new StoredKeyValue();
  // For each key, the CRC of its last version so far that is not above the compact revision.
  const oldCrcByKey = new Map<string, number>();
  let total = 0;
  const scan = scanBucket(rows, (key, keyStart, keyEnd, value, valueStart, valueEnd) => {
    // An old deletion counts as 0, because versions of etcd differ in whether a compaction keeps
    // the deletions of its own revision. So does the empty row of an old revision bump.
    const isOld = mainOf(key, keyStart) <= compactRevision;
    const isIgnored = isOld && (isTombstoneKey(key, keyStart, keyEnd) || valueStart === valueEnd);
    const crc = isIgnored
      ? 0
      : crc32cOfRange(crc32cOfRange(0, key, keyStart, keyEnd), value, valueStart, valueEnd);

    if (isOld && !isCompacted) {
      keyValue.read(value, valueStart, valueEnd);
      const keyText = latin1FromBytes(keyValue.bytes, keyValue.keyStart, keyValue.keyEnd);
      total = (total - (oldCrcByKey.get(keyText) ?? 0)) | 0;
      oldCrcByKey.set(keyText, crc);
    }
    total = (total + crc) | 0;
    return true;
  });
  await runInSlices(scan, clock);
  return total >>> 0;
}

function authChecksum(table: ReadableTable): number {
  const storedRevision = table.get(BUCKETS.auth, utf8FromText("authRevision"));
  const revision = Math.max(1, storedRevision === undefined ? 0 : readUint64BE(storedRevision, 0));
  const isEnabled = table.get(BUCKETS.auth, utf8FromText("authEnabled"))?.[0] === 1;
  let crc = crc32c(0, utf8FromText(`${isEnabled} ${revision}`));

  table.forEach(BUCKETS.authUsers, undefined, undefined, (name, storedUser) => {
    const { roles } = User.decode(storedUser);
    crc = crc32c(crc, name);
    crc = crc32c(crc, utf8FromText(JSON.stringify(roles)));
  });
  table.forEach(BUCKETS.authRoles, undefined, undefined, (_, storedRole) => {
    crc = crc32c(crc, Role.encode(Role.decode(storedRole)).finish());
  });
  return crc;
}

/** Returns a phrase for each part in which `own` differs from `other`, and none if they are equal. */
export function differencesOf(own: ContentDigest, other: ContentDigest): string[] {
  const differences: string[] = [];
  if (own.revision !== other.revision) {
    differences.push(`revision ${own.revision} instead of ${other.revision}`);
  } else if (own.keys !== other.keys) {
    differences.push("other keys or values");
  }
  if (own.leases !== other.leases) differences.push("other leases");
  if (own.auth !== other.auth) differences.push("other users or roles");
  return differences;
}
