/**
 * Repairs the small buckets during the salvage of a damaged `db` (`salvage.ts`). These are all
 * buckets except `key`: leases, users, members and so on. Readable rows are kept, and lost rows are
 * replaced where a server cannot do without them. A replacement may come from the log or from a
 * donor, which is another copy of the same database, such as a backup.
 *
 * Invariant: a salvage never silently gives clients more access than they had. If authentication
 * may be lost, the report says so, and a mark in the database keeps a member from starting on it
 * until an operator has decided.
 */
import { equalBytes, uint64Bytes } from "../../base/binary/bytes.ts";
import { latin1FromBytes, utf8FromText } from "../../base/binary/text.ts";
import { Lease } from "../../base/proto/generated/leasepb/lease.ts";
import { encodeConfStateJson } from "../../storage/membership/conf-state-json.ts";
import {
  decodeMember,
  encodeMember,
  memberIdText,
  type Member,
} from "../../storage/membership/member.ts";
import { alignStorageVersion } from "../../storage/membership/storage-version.ts";
import { confStateOfMembers, withPromotions } from "../../storage/membership/stored-members.ts";
import { BUCKETS } from "../../storage/mvcc/backend/backend.ts";
import { META_KEYS } from "../../storage/mvcc/backend/meta-keys.ts";
import { AUTH_KEYS, leaseKeyOf, type SmallBucket } from "./file/small-buckets.ts";
import type { State } from "./file/state.ts";
import type { Survey } from "./file/survey.ts";
import type { LogFacts } from "./log/log-facts.ts";
import type { TableLoss } from "./report.ts";
import { votersOf } from "./stored-membership.ts";

/** What the other files of a data directory say about the cluster. */
export interface KnownCluster {
  readonly members: readonly Member[];
  readonly clusterVersion: string | undefined;
}

/** The TTL for a lease whose own TTL is lost. It is long enough for the holder to renew the lease. */
const FALLBACK_LEASE_SECONDS = 3_600;
const ROOT_USER = "root";
const CLUSTER_VERSION_KEY = "clusterVersion";

/**
 * The small buckets of the new database. After the constructor they have the rows that are certain.
 * `repair` adds the replacements, once the keys are known.
 */
export class BucketRepair {
  /** The rows of each bucket, by their keys as latin1 text. */
  readonly buckets = new Map<string, Map<string, Uint8Array>>();
  /** What `repair` has reported. */
  readonly losses: TableLoss[] = [];
  /** Set by `repair` if authentication is off, although it was on, or may have been. */
  opensAccess = false;

  /** The names of the buckets that lack rows, or may lack some. */
  readonly #incompleteBuckets = new Set<string>();
  readonly #survey: Survey;
  /** Other states of the same history, the newest first. */
  readonly #donors: readonly State[];

  constructor(survey: Survey, donors: readonly State[]) {
    this.#survey = survey;
    this.#donors = donors.toSorted((a, b) => b.appliedIndex - a.appliedIndex);

    const { state, age } = survey;
    const names =
      age === "none"
        ? Object.values(BUCKETS).filter((name) => name !== BUCKETS.key)
        : state.smallBuckets.keys();
    for (const name of names) {
      const bucket = bestCopyOf(name, state, donors);
      this.buckets.set(name, new Map(bucket?.rows));
      if (bucket?.isComplete !== true) this.#incompleteBuckets.add(name);
    }

    // The keys are newer than these buckets, so they may have other leases and another index.
    if (age === "outdated") {
      this.#incompleteBuckets.add(BUCKETS.lease);
      this.#incompleteBuckets.add(BUCKETS.meta);
    }
  }

  /** Whether a bucket has lost no row. `repair` does not change the result. */
  isComplete(name: string): boolean {
    return !this.#incompleteBuckets.has(name);
  }

  hasLease(id: bigint): boolean {
    return this.#rowsOf(BUCKETS.lease).has(leaseKeyOf(id));
  }

  /** Whether authentication or an alarm may be on, either of which makes a server reject entries. */
  get mayRejectEntries(): boolean {
    const mayBeAuthOn = this.#isAuthStoredAsOn() || !this.isComplete(BUCKETS.auth);
    return mayBeAuthOn || this.#rowsOf(BUCKETS.alarm).size > 0;
  }

  /**
   * Replaces what the incomplete buckets lack, and adds a loss for each of them.
   *
   * @param usedLeases the leases to which keys of the new database are attached
   */
  repair(log: LogFacts, usedLeases: Iterable<bigint>, cluster: KnownCluster | undefined): void {
    if (!this.isComplete(BUCKETS.lease)) this.#repairLeases(log, new Set(usedLeases));
    this.#repairAuth(log);
    // The mark is in the database itself, so it also reaches a member that is restored from it.
    if (this.opensAccess) this.setMeta(META_KEYS.lostAuth, Uint8Array.of(1));
    if (!this.isComplete(BUCKETS.members)) this.#repairMembers(cluster);
    if (!this.isComplete(BUCKETS.cluster)) this.#repairClusterVersion(cluster);
    if (!this.isComplete(BUCKETS.meta)) this.#repairMeta();

    const reportedBuckets = new Set(this.losses.map(({ bucket }) => bucket));
    for (const bucket of this.#incompleteBuckets.difference(reportedBuckets)) {
      this.losses.push({ bucket, text: `Rows of the bucket ${bucket} may be lost.` });
    }
  }

  /** Sets a key of the bucket `meta`. */
  setMeta(key: Uint8Array, value: Uint8Array): void {
    this.#rowsOf(BUCKETS.meta).set(latin1FromBytes(key), value);
  }

  /** Returns the rows of a bucket. If the database has no such bucket, changes to them are lost. */
  #rowsOf(name: string): Map<string, Uint8Array> {
    return this.buckets.get(name) ?? new Map<string, Uint8Array>();
  }

  /** Returns the value of a key in the newest donor that has it. */
  #findInDonors(name: string, key: string): Uint8Array | undefined {
    return this.#donors
      .map(({ smallBuckets }) => smallBuckets.get(name)?.rows.get(key))
      .find((value) => value !== undefined);
  }

  /** Creates each lost lease that has keys again, because those keys would otherwise never expire. */
  #repairLeases(log: LogFacts, usedLeases: ReadonlySet<bigint>): void {
    let createdCount = 0;
    let unknownTtlCount = 0;
    for (const id of usedLeases) {
      if (this.hasLease(id)) continue;
      const ttl = log.leaseTtls.get(id) ?? this.#ttlInOtherPages(id);
      const lease = { ID: id, TTL: ttl ?? FALLBACK_LEASE_SECONDS, RemainingTTL: 0 };
      this.#rowsOf(BUCKETS.lease).set(leaseKeyOf(id), Lease.encode(lease).finish());
      createdCount++;
      if (ttl === undefined) unknownTtlCount++;
    }

    let text = `Leases without keys may be lost. Lost leases that have keys and were created again: ${createdCount}.`;
    if (unknownTtlCount > 0) {
      text += ` For ${unknownTtlCount} of them the time to live is not known, and is now ${FALLBACK_LEASE_SECONDS} seconds.`;
    }
    this.losses.push({ bucket: BUCKETS.lease, text });
  }

  /** Returns the TTL of a lease according to a donor, or to an unreachable page of the file. */
  #ttlInOtherPages(id: bigint): number | undefined {
    const key = leaseKeyOf(id);
    const stored =
      this.#findInDonors(BUCKETS.lease, key) ?? this.#survey.unreachableLeases.get(key);
    return stored === undefined ? undefined : Lease.decode(stored).TTL;
  }

  /**
   * Repairs the three buckets of authentication, and sets `opensAccess`.
   *
   * Lost users and roles are not taken from older copies, which may have permissions that were
   * revoked since. The user `root` is the exception, because nobody can manage users without it.
   */
  #repairAuth(log: LogFacts): void {
    const isSettingKnown =
      this.isComplete(BUCKETS.auth) || this.#rowsOf(BUCKETS.auth).has(AUTH_KEYS.enabled);
    const wasOn = isSettingKnown ? this.#isAuthStoredAsOn() : this.#hasEvidenceOfAuth(log);

    if (!this.isComplete(BUCKETS.authUsers)) this.#repairUsers(isSettingKnown && wasOn);
    if (!this.isComplete(BUCKETS.authRoles)) {
      const text = `Roles may be lost. Left: ${this.#rowsOf(BUCKETS.authRoles).size}. A lost role permits nothing.`;
      this.losses.push({ bucket: BUCKETS.authRoles, text });
    }

    if (this.isComplete(BUCKETS.auth)) {
      // An outdated state may be from before authentication was enabled.
      this.opensAccess = this.#survey.age === "outdated" && !wasOn && log.showsAuthEnabled;
    } else {
      this.#repairAuthSettings(isSettingKnown, wasOn);
    }
  }

  #isAuthStoredAsOn(): boolean {
    return this.#rowsOf(BUCKETS.auth).get(AUTH_KEYS.enabled)?.[0] === 1;
  }

  #hasRootUser(): boolean {
    return this.#rowsOf(BUCKETS.authUsers).has(ROOT_USER);
  }

  /** Whether anything suggests that authentication was on, for a file that has lost the setting. */
  #hasEvidenceOfAuth(log: LogFacts): boolean {
    const isOnInDonor = this.#findInDonors(BUCKETS.auth, AUTH_KEYS.enabled)?.[0] === 1;
    return log.showsAuthEnabled || this.#hasRootUser() || isOnInDonor;
  }

  /** Takes a lost user `root` from a donor, and reports that users may be lost. */
  #repairUsers(isAuthKnownToBeOn: boolean): void {
    const users = this.#rowsOf(BUCKETS.authUsers);
    const isRootLost = !this.#hasRootUser();
    const donatedRoot = isRootLost ? this.#findInDonors(BUCKETS.authUsers, ROOT_USER) : undefined;
    if (donatedRoot !== undefined) users.set(ROOT_USER, donatedRoot);

    let text = `Users may be lost. Left: ${users.size}. A lost user cannot log in.`;
    if (donatedRoot !== undefined) {
      text += " The user root is from an older copy, with the password that it had there.";
    } else if (isRootLost && isAuthKnownToBeOn) {
      text +=
        " Authentication stays on, and root is lost: without a backup as a further source, nobody may be able to manage users.";
    }
    this.losses.push({ bucket: BUCKETS.authUsers, text });
  }

  /** Fills the bucket `auth`. A lost setting becomes "on" only if the user `root` is left. */
  #repairAuthSettings(isSettingKnown: boolean, wasOn: boolean): void {
    const isOn = wasOn && (isSettingKnown || this.#hasRootUser());
    this.opensAccess = !isSettingKnown && !isOn;

    const settings = this.#rowsOf(BUCKETS.auth);
    settings.set(AUTH_KEYS.enabled, Uint8Array.of(isOn ? 1 : 0));
    if (!settings.has(AUTH_KEYS.revision)) settings.set(AUTH_KEYS.revision, uint64Bytes(1));

    let text: string;
    if (!this.opensAccess) {
      text = `The settings of authentication are damaged. It is ${isOn ? "on" : "off"}, and clients must log in again.`;
    } else if (wasOn) {
      text = "Authentication was on, but root is lost.";
    } else {
      text = "It is not known whether authentication was on.";
    }
    this.losses.push({ bucket: BUCKETS.auth, text });
  }

  /** Adds the missing members from `cluster`, or without it from the newest donor. */
  #repairMembers(cluster: KnownCluster | undefined): void {
    const rows = this.#rowsOf(BUCKETS.members);
    const donorRows = this.#donors[0]?.smallBuckets.get(BUCKETS.members)?.rows;
    for (const member of cluster?.members ?? decodeMembers(donorRows)) {
      const key = memberIdText(member.id);
      if (!rows.has(key)) rows.set(key, encodeMember(member));
    }
    this.losses.push({
      bucket: BUCKETS.members,
      text: `The members are from other files, and may be outdated. Known members: ${rows.size}.`,
    });
  }

  /** Takes a lost cluster version from `cluster`, or else from a donor. */
  #repairClusterVersion(cluster: KnownCluster | undefined): void {
    const rows = this.#rowsOf(BUCKETS.cluster);
    if (rows.has(CLUSTER_VERSION_KEY)) return;
    const version =
      cluster?.clusterVersion === undefined
        ? this.#findInDonors(BUCKETS.cluster, CLUSTER_VERSION_KEY)
        : utf8FromText(cluster.clusterVersion);
    if (version !== undefined) rows.set(CLUSTER_VERSION_KEY, version);
  }

  /** Makes the bucket `meta` agree with the state, the members and the cluster version. */
  #repairMeta(): void {
    const { state, age } = this.#survey;
    const members = withPromotions(decodeMembers(this.#rowsOf(BUCKETS.members)), votersOf(state));
    if (state.appliedIndex > 0) {
      this.setMeta(META_KEYS.consistentIndex, uint64Bytes(state.appliedIndex));
    }
    if (state.term > 0) this.setMeta(META_KEYS.term, uint64Bytes(state.term));
    if (members.length > 0) {
      this.setMeta(META_KEYS.confState, encodeConfStateJson(confStateOfMembers(members)));
    }

    const clusterVersion = this.#rowsOf(BUCKETS.cluster).get(CLUSTER_VERSION_KEY);
    if (clusterVersion !== undefined) {
      alignStorageVersion(
        {
          get: (name, key) => this.#rowsOf(name).get(latin1FromBytes(key)),
          put: (name, key, value) => void this.#rowsOf(name).set(latin1FromBytes(key), value),
          delete: (name, key) => void this.#rowsOf(name).delete(latin1FromBytes(key)),
        },
        latin1FromBytes(clusterVersion),
      );
    }

    const text =
      age === "none"
        ? "No list of the buckets is left: all keys are from a scan, which also finds pages that were free."
        : "Leases, users, roles, members and whether authentication is on are those of an earlier transaction: later changes of them are lost.";
    this.losses.push({ bucket: BUCKETS.meta, text });
  }
}

/**
 * Returns a bucket of the damaged file. If the bucket has lost rows, and a donor is certain to have
 * an intact copy with the same content, returns that copy instead.
 */
function bestCopyOf(name: string, state: State, donors: readonly State[]): SmallBucket | undefined {
  const ownBucket = state.smallBuckets.get(name);
  if (ownBucket?.isComplete === true) return ownBucket;

  for (const donor of donors) {
    const donorBucket = donor.smallBuckets.get(name);
    if (donorBucket?.isComplete === true && hasSameBucket(name, state, donor)) return donorBucket;
  }
  return ownBucket;
}

/**
 * Whether a donor must have the same rows in a bucket as the state had. That holds if both have
 * applied the same entries. For users and roles, it is enough that the auth revision is the same.
 * It never holds for `meta`, which also records how far each file has been compacted.
 */
function hasSameBucket(name: string, state: State, donor: State): boolean {
  if (name === BUCKETS.meta) return false;

  const isIndexKnown = state.smallBuckets.size > 0 && state.appliedIndex > 0;
  if (isIndexKnown && donor.appliedIndex === state.appliedIndex) return true;

  if (name !== BUCKETS.authUsers && name !== BUCKETS.authRoles) return false;
  const ownRevision = authRevisionOf(state);
  const donorRevision = authRevisionOf(donor);
  if (ownRevision === undefined || donorRevision === undefined) return false;
  return equalBytes(ownRevision, donorRevision);
}

function authRevisionOf({ smallBuckets }: State): Uint8Array | undefined {
  return smallBuckets.get(BUCKETS.auth)?.rows.get(AUTH_KEYS.revision);
}

function decodeMembers(rows: ReadonlyMap<string, Uint8Array> | undefined): Member[] {
  return Array.from(rows?.values() ?? [], (row) => decodeMember(row));
}
