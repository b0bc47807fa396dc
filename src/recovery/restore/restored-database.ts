/**
 * Turns a snapshot into the `db` of a restored member.
 *
 * The keys, leases, users and roles stay as they are. The members are replaced, and the consistent
 * index and the term are set to those of the new log. The database keeps the version of the cluster
 * that saved the snapshot, unless `emulate` asks for an older version.
 */
import { uint64Bytes } from "../../base/binary/bytes.ts";
import { latin1FromBytes, utf8FromText } from "../../base/binary/text.ts";
import { CodedError } from "../../base/errors.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Platform } from "../../base/platform/platform.ts";
import type { EtcdVersion } from "../../base/versions/server.ts";
import { openBolt } from "../../storage/bolt/open.ts";
import type { WriteTransaction } from "../../storage/bolt/transaction.ts";
import { writableTableOf } from "../../storage/data-directory/database-file.ts";
import {
  CLUSTER_BUCKET,
  MEMBERS_BUCKET,
  MEMBERS_REMOVED_BUCKET,
} from "../../storage/membership/buckets.ts";
import { decodeMember, encodeMember, memberIdText } from "../../storage/membership/member.ts";
import { memberKey } from "../../storage/membership/membership.ts";
import { prepareRestoredVersion } from "../../storage/membership/storage-version.ts";
import { BUCKETS } from "../../storage/mvcc/backend/backend.ts";
import { META_KEYS } from "../../storage/mvcc/backend/meta-keys.ts";
import type { NewCluster } from "./cluster.ts";
import { RestoreError } from "./errors.ts";
import { ACCEPT_LOSS, describeWrongSum, findingsIn, type Findings } from "./findings.ts";
import {
  bumpedRevision,
  REVISION_BUMP,
  writeRevisionBump,
} from "../revision-bump/revision-bump.ts";
import { copyDatabase, type Digest } from "./snapshot-file.ts";
import { checkSnapshotVersion } from "./snapshot-version.ts";

/** The options of a restore that concern `db`. */
export interface DatabaseOptions {
  /** The path of the snapshot file. */
  readonly snapshot: string;
  /** Accepts a snapshot whose SHA-256 is missing or wrong. */
  readonly skipHashCheck: boolean;
  /** Accepts a snapshot whose page checksums prove a lost write. */
  readonly acceptLoss?: boolean | undefined;
  /**
   * How to raise the revision above every revision that clients of the lost cluster have seen. The
   * new revision is marked as compacted, so that watchers learn that they have missed changes.
   *
   * - A number is added to the revision. 0 keeps the revision and its history.
   * - `auto` takes the revision from the clock. It fails for several members
   *   (`recovery/revision-bump/bump-flags.ts`).
   * - `fixed` adds `REVISION_BUMP`. It is for several members that cannot be given a number, and
   *   protects only the first recovery after the snapshot.
   */
  readonly bumpRevision: number | "auto" | "fixed";
  /** The version to which a snapshot of a newer version is converted. */
  readonly emulate?: EtcdVersion | undefined;
}

/** The revision bump that a restore has made. */
export interface AppliedBump {
  /** The revision of the new cluster. */
  readonly revision: number;
  /** How far that is above the revision of the snapshot. */
  readonly by: number;
}

interface RestoredDatabase {
  /** The peer URLs of the members in the snapshot. */
  readonly formerPeerUrls: string[];
  readonly findings: Findings;
  readonly bump: AppliedBump | undefined;
}

/** The members of the cluster that saved the snapshot. */
interface FormerMembers {
  /** In hexadecimal. They include the IDs of removed members. */
  readonly ids: string[];
  /** The URLs of the members that were not removed. */
  readonly peerUrls: string[];
}

type WritableBucket = ReturnType<WriteTransaction["createBucketIfNotExists"]>;

/** The term of the entries with which the log of a restored member begins. */
export const FIRST_TERM = 1;
/** The jump of the term: more elections than a cluster can have had since it saved the snapshot. */
const TERM_BUMP = 1_000_000;
/** A stored term that reaches this limit is treated as damage. */
const TERM_MAX = 2 ** 48;

/**
 * Copies the snapshot to `path`, checks the copy, and adapts it to the new cluster.
 *
 * @throws RestoreError if the snapshot is missing, damaged or too new
 */
export async function writeRestoredDatabase(
  dependencies: Pick<Platform, "disk" | "clock" | "log"> & { readonly sha256: () => Digest },
  path: string,
  cluster: NewCluster,
  options: DatabaseOptions,
): Promise<RestoredDatabase> {
  const { snapshot, bumpRevision } = options;
  await copyDatabase(dependencies, snapshot, path, options.skipHashCheck);

  // Commits need no sync, because `close` syncs, and the file is not in use before that.
  const boltOptions = { create: false, sync: false, pageSum: "replace" } as const;
  const database = await openBolt(dependencies, path, boltOptions);
  try {
    // 1. Check the copy.
    checkSnapshotVersion(database, snapshot);
    const findings = await findingsIn(dependencies, database, { path: snapshot });
    if (findings.wrongSum !== undefined && options.acceptLoss !== true) {
      throw new RestoreError("RESTORE_SNAPSHOT_INVALID", {
        finding: describeWrongSum(snapshot),
        advice: `Restore another member's snapshot or an older one. ${ACCEPT_LOSS}`,
      });
    }

    // 2. Replace the members, bump the revision, and set the version.
    const transaction = database.beginWrite();
    const formerMembers = readFormerMembers(transaction);
    replaceMembers(transaction, cluster);
    let bump: AppliedBump | undefined;
    if (bumpRevision !== 0) {
      bump = applyBump(transaction, dependencies.clock, bumpRevision);
    }
    const meta = transaction.createBucketIfNotExists(utf8FromText(BUCKETS.meta));
    prepareRestoredVersion(writableTableOf(transaction), options.emulate);

    // 3. Store the term of the first election, which `Backend.restoredTerm` reads. Then move the
    //    database to the end of the new log.
    const formerTerm = readFormerTerm(meta);
    meta.setSequence(continuesTerms(formerMembers, cluster) ? formerTerm + TERM_BUMP : 0);
    meta.put(META_KEYS.consistentIndex, uint64Bytes(cluster.members.length));
    meta.put(META_KEYS.term, uint64Bytes(FIRST_TERM));

    await transaction.commit();
    return { formerPeerUrls: formerMembers.peerUrls, findings, bump };
  } finally {
    await database.close();
  }
}

function readFormerMembers(transaction: WriteTransaction): FormerMembers {
  const former: FormerMembers = { ids: [], peerUrls: [] };
  for (const name of [MEMBERS_BUCKET, MEMBERS_REMOVED_BUCKET]) {
    transaction.bucket(utf8FromText(name))?.forEach(undefined, undefined, (key, value) => {
      former.ids.push(latin1FromBytes(key));
      try {
        if (name === MEMBERS_BUCKET) former.peerUrls.push(...decodeMember(value).peerUrls);
      } catch (error) {
        // A malformed record must not prevent the restore, which replaces it anyway.
        if (!(error instanceof CodedError)) throw error;
      }
    });
  }
  return former;
}

function replaceMembers(transaction: WriteTransaction, { members }: NewCluster): void {
  const membersBucket = emptyBucket(transaction, MEMBERS_BUCKET);
  emptyBucket(transaction, MEMBERS_REMOVED_BUCKET);
  transaction.createBucketIfNotExists(utf8FromText(CLUSTER_BUCKET));
  for (const member of members) membersBucket.put(memberKey(member.id), encodeMember(member));
}

/** Deletes all keys of a bucket, or creates the bucket if it is missing. */
function emptyBucket(transaction: WriteTransaction, name: string): WritableBucket {
  const bucket = transaction.createBucketIfNotExists(utf8FromText(name));
  const keys: Uint8Array[] = [];
  bucket.forEach(undefined, undefined, (key) => {
    keys.push(key.slice());
  });
  for (const key of keys) bucket.delete(key);
  return bucket;
}

function applyBump(
  transaction: WriteTransaction,
  clock: Clock,
  requestedBump: DatabaseOptions["bumpRevision"],
): AppliedBump {
  let formerRevision = 0;
  const revision = writeRevisionBump(transaction, (lastRevision) => {
    formerRevision = lastRevision;
    if (requestedBump === "auto") return bumpedRevision(lastRevision, clock);
    return lastRevision + (requestedBump === "fixed" ? REVISION_BUMP : requestedBump);
  });
  return { revision, by: revision - formerRevision };
}

/**
 * A restored cluster may get the same cluster ID as the former cluster, and the term must not fall
 * under one cluster ID. Returns whether the first election must therefore use a term above those of
 * the former cluster.
 */
function continuesTerms(former: FormerMembers, { members }: NewCluster): boolean {
  // The cluster ID is a hash of the initial members' IDs, and a cluster never forgets the ID of a
  // member. So a new ID proves a new cluster ID, unless a salvaged file has lost all its members.
  const mayKeepClusterId =
    former.ids.length === 0 || members.every(({ id }) => former.ids.includes(memberIdText(id)));

  // If the new cluster omits some former members, those may still be running. They would mistake
  // the high term for a term of their own cluster.
  const leavesMembersOut =
    former.peerUrls.length > members.flatMap(({ peerUrls }) => peerUrls).length;

  return mayKeepClusterId && !leavesMembersOut;
}

/**
 * Returns the highest term that the snapshot knows: that of its last entry, or the term that an
 * earlier restore has chosen. A term counts as 0 if it is damaged, or missing, as in etcd 3.4.
 */
function readFormerTerm(meta: WritableBucket): number {
  const appliedTerm = meta.get(META_KEYS.term)?.reduce((term, byte) => term * 256 + byte, 0) ?? 0;
  const restoredTerm = meta.sequence;
  return Math.max(0, ...[appliedTerm, restoredTerm].filter((term) => term < TERM_MAX));
}
