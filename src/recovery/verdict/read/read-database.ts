/**
 * Reads the `db` of a stopped member, without changing it, for `walnut doctor` and autopilot. It
 * decodes everything that a starting member decodes, in the same order, so it finds the same damage
 * and reports the same error.
 */
import { Alarms } from "../../../server/alarm/alarms.ts";
import { CodedError } from "../../../base/errors.ts";
import { SLICE_MS_MAX } from "../../../base/limits.ts";
import { utf8FromText } from "../../../base/binary/text.ts";
import type { BoltError } from "../../../storage/bolt/errors.ts";
import { openBolt } from "../../../storage/bolt/open.ts";
import type { ReadTransaction } from "../../../storage/bolt/transaction.ts";
import {
  databaseFacts,
  type DatabaseFacts,
} from "../../../storage/data-directory/database-facts.ts";
import { type ReadableTable, tableOf } from "../../../storage/data-directory/database-file.ts";
import { rejectOldRoot } from "../../../storage/data-directory/old-root.ts";
import { loadProgress } from "../../../storage/data-directory/progress.ts";
import { decodeMember, type Member } from "../../../storage/membership/member.ts";
import { readClusterVersion } from "../../../storage/membership/storage-version.ts";
import { withPromotions } from "../../../storage/membership/stored-members.ts";
import { BUCKETS } from "../../../storage/mvcc/backend/backend.ts";
import { readCompactionMarks } from "../../../storage/mvcc/compaction/compaction-marks.ts";
import {
  misplacedRowError,
  RevisionSequence,
} from "../../../storage/mvcc/revisions/revision-sequence.ts";
import { mainOf, revisionBytes, subOf } from "../../../storage/mvcc/revisions/revision.ts";
import { readStoredRevision } from "../../../storage/mvcc/revisions/stored-revision.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import { StoredKeyValue } from "../../../base/proto/fast/stored-key-value.ts";
import { Lease } from "../../../base/proto/generated/leasepb/lease.ts";
import type { AlarmMember } from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { ConfState } from "../../../base/proto/raft.ts";
import type { Refusal } from "../refusal.ts";

/** What a database that can be opened says about itself. */
export interface DatabaseContent {
  /** The facts from which a start decides. */
  readonly facts: DatabaseFacts;
  /** The members whose records can be decoded. */
  readonly members: readonly Member[];
  readonly confState: ConfState | undefined;
  readonly clusterVersion: string | undefined;
  /**
   * Whether every page has a checksum. etcd writes none, and earlier releases of Walnut did not
   * record whether etcd had written to the file.
   */
  readonly hasAllChecksums: boolean;
  /**
   * Since when the sum of the page checksums rules out a lost write: since the file was empty
   * (`original`), since the sum was added to an existing file (`adopted`), or not at all.
   */
  readonly pageSum: "original" | "adopted" | "none";

  // The remaining fields come from a scan of all rows. They are 0 or empty if `db` is damaged.

  /** The newest revision of the keys. */
  readonly revision: number;
  /** The revision of the last compaction, or 0 if there was none. */
  readonly compactRevision: number;
  /** The alarms that were active at the consistent index. */
  readonly alarms: readonly AlarmMember[];
  /** The revision after the first gap in the revisions, if there is a gap. */
  readonly firstGap?: number | undefined;
}

/** The state of the file `db`. `bytes` is its size. */
export type DatabaseReading =
  /** `locked` means that a server has the file open. */
  | { readonly state: "missing" | "empty" | "locked"; readonly bytes: number }
  /** A start rejects the file, or cannot open it for writing. */
  | {
      readonly state: "damaged";
      readonly bytes: number;
      readonly refusal: Refusal;
      /** Set if the file can be opened, and a start notices the damage only later. */
      readonly content: DatabaseContent | undefined;
    }
  | { readonly state: "ok"; readonly bytes: number; readonly content: DatabaseContent };

type ScannedContent = Pick<DatabaseContent, "revision" | "compactRevision" | "alarms" | "firstGap">;

const CACHE_BYTES = 32 * 1024 * 1024;
const ROWS_PER_CLOCK_CHECK = 256;

/**
 * Reads and checks a database. Damage is a result, and not an error.
 *
 * @param onProgress called with the number of rows of the bucket `key` that were read so far
 * @param txid the transaction to read. By default, it is the newest transaction
 */
export async function readDatabase(
  platform: Pick<Platform, "disk" | "clock" | "log">,
  path: string,
  onProgress?: (rowCount: number) => void,
  txid?: number,
): Promise<DatabaseReading> {
  const stat = await platform.disk.stat(path);
  if (stat === undefined) return { state: "missing", bytes: 0 };
  const bytes = stat.size;
  if (bytes === 0) return { state: "empty", bytes };

  let content: DatabaseContent | undefined;
  let wrongSum: BoltError | undefined;
  try {
    // A start opens the file for writing, so it fails for a file that may only be read.
    const writableFile = await platform.disk.open(path, "write");
    await writableFile.close();

    const database = await openBolt(platform, path, {
      readOnly: true,
      // In a file that is only read, this rule changes nothing, and only reports a wrong sum.
      pageSum: "replace",
      cacheBytes: CACHE_BYTES,
      ...(txid === undefined ? {} : { txid }),
    });
    wrongSum = database.replacedSum;
    const read = database.beginRead();
    try {
      const table = tableOf(read);
      content = readMetadata(table, read);
      rejectOldRoot(path, read);
      const scanned = await scanTables(platform, path, table, read, onProgress);
      if (wrongSum !== undefined) return damagedReading(bytes, wrongSum);
      return { state: "ok", bytes, content: { ...content, ...scanned } };
    } finally {
      read.end();
      await database.close();
    }
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    if (error instanceof DiskError) {
      const detail = `cannot open ${path}: ${error.message}`;
      return damagedReading(bytes, { code: "DATA_DIR_UNUSABLE", detail });
    }
    if (error.code === "BOLT_LOCKED") return { state: "locked", bytes };
    // A start stops at a wrong sum, so it would not have met this error.
    if (wrongSum !== undefined) return damagedReading(bytes, wrongSum);
    return damagedReading(bytes, error, content);
  }
}

function damagedReading(
  bytes: number,
  { code, detail }: Pick<Refusal, "code" | "detail">,
  content?: DatabaseContent,
): DatabaseReading {
  return { state: "damaged", bytes, refusal: { code, detail }, content };
}

/** Reads the part of the content that needs no scan of the rows. */
function readMetadata(table: ReadableTable, read: ReadTransaction): DatabaseContent {
  // These facts come first, because only they can make a start fail before it reads the log.
  const facts = databaseFacts(table);
  const members = table
    .keys(BUCKETS.members)
    .flatMap((key) => maybeMember(() => table.get(BUCKETS.members, key)!) ?? []);
  return {
    facts,
    members: withPromotions(members, facts.voters),
    confState: loadProgress(table).confState,
    clusterVersion: readClusterVersion(table),
    revision: 0,
    compactRevision: 0,
    alarms: [],
    hasAllChecksums: read.state.meta.isAllSealed === true,
    pageSum: pageSumOf(read),
  };
}

function pageSumOf(read: ReadTransaction): DatabaseContent["pageSum"] {
  const { treeSum } = read.state.meta;
  if (treeSum === undefined) return "none";
  return treeSum.isAdopted ? "adopted" : "original";
}

/** Decodes the stored records of members, and skips any malformed record. */
export function decodeReadableMembers(records: readonly Uint8Array[]): Member[] {
  return records.flatMap((record) => maybeMember(() => record) ?? []);
}

/**
 * Returns a member, or undefined if its record cannot be read or decoded. A start does not read the
 * members in `db`, so such a record is no reason to reject the file.
 */
function maybeMember(readRecord: () => Uint8Array): Member | undefined {
  try {
    return decodeMember(readRecord());
  } catch (error) {
    if (error instanceof CodedError) return undefined;
    throw error;
  }
}

/**
 * Decodes the leases, the keys and the alarms, in the order in which a start loads them.
 *
 * @throws CodedError at the first damage
 */
async function scanTables(
  { clock }: Pick<Platform, "clock">,
  path: string,
  table: ReadableTable,
  read: ReadTransaction,
  onProgress: ((rowCount: number) => void) | undefined,
): Promise<ScannedContent> {
  // 1. Decode the leases.
  table.forEach(BUCKETS.lease, undefined, undefined, (_, storedLease) => {
    Lease.decode(storedLease);
  });

  // 2. Decode the keys, one time slice after the other, and check the order of their revisions.
  const marks = readCompactionMarks({ get: (bucket, key) => table.get(bucket, key), path });
  const compactRevision = Math.max(marks.finished ?? 0, marks.scheduled ?? 0);
  const sequence = new RevisionSequence(compactRevision);
  const keyValue = new StoredKeyValue();
  const rows = read.bucket(utf8FromText(BUCKETS.key));
  let revision = 1;
  let rowCount = 0;
  let nextKey = rows === undefined ? undefined : revisionBytes(1, 0);
  while (nextKey !== undefined) {
    const startedAt = clock.now();
    const rowCountBefore = rowCount;
    let firstUnreadKey: Uint8Array | undefined;
    rows!.forEachLent(nextKey, (key, keyStart, keyEnd, value, valueStart, valueEnd) => {
      // Every slice must make progress, although reading its first page may take longer than a
      // slice.
      const mayPause = rowCount > rowCountBefore && rowCount % ROWS_PER_CLOCK_CHECK === 0;
      if (mayPause && clock.now() - startedAt >= SLICE_MS_MAX) {
        firstUnreadKey = key.slice(keyStart, keyEnd);
        return false;
      }

      readStoredRevision(path, key, keyStart, keyEnd, value, valueStart, valueEnd, keyValue);
      revision = mainOf(key, keyStart);
      const sub = subOf(key, keyStart);
      sequence.advance(revision, sub, valueEnd - valueStart);
      if (sequence.hasGoneBack) throw misplacedRowError(path, revision, sub);
      rowCount++;
      return true;
    });
    onProgress?.(rowCount);
    nextKey = firstUnreadKey;
    if (nextKey !== undefined) await clock.yield();
  }

  // 3. Decode the alarms.
  const alarms = new Alarms({ ...table, put: () => undefined, delete: () => undefined }).list();
  return {
    revision: Math.max(revision, compactRevision),
    compactRevision,
    alarms,
    firstGap: sequence.firstGap,
  };
}
