/**
 * Finds out which requests the server has rejected. It applies each request to four tables in a
 * `KnownState`: users and roles, alarms, leases, and members. The result is the request's mark
 * (`marks.ts`). Permissions and members are checked with the server's own code.
 *
 * The mark `admitted` means that no permission check and no alarm has rejected the request, which
 * may still have failed for another reason. The mark `unconditional` belongs to a request that is
 * never rejected, and so does not depend on the tables.
 *
 * The tables usually come from a database. They are exact for the entries after that database's
 * last entry. For earlier entries, they are only presumed to have been the same (`admission.ts`).
 */
import { CodedError } from "../../../base/errors.ts";
import { AUTH_CHANGES } from "../../../base/proto/auth-changes.ts";
import { RequestField } from "../../../base/proto/entry-parts.ts";
import { decodePutEntry } from "../../../base/proto/fast/put.ts";
import { decodeTxnEntry } from "../../../base/proto/fast/txn.ts";
import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmType,
  type AlarmRequest,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { decodeConfChange } from "../../../base/proto/raft.ts";
import { isPut, type KeyRequest, pathOf } from "../../../base/proto/txn-walk.ts";
import { maybeRequestIn } from "../../../recovery/inference/entry-request.ts";
import { isGeneratedLease } from "../../../recovery/inference/writes.ts";
import { NO_TOKENS } from "../../../recovery/replay/state-machine.ts";
import { ANONYMOUS, type Caller } from "../../../server/auth/caller.ts";
import { AuthError } from "../../../server/auth/errors.ts";
import type { RequestChecks } from "../../../server/auth/request-checks.ts";
import { LEASE_SECONDS_MAX } from "../../../server/lease/leases.ts";
import {
  AuthApplier,
  callerOf,
  isAuthRequest,
} from "../../../server/member/tables/auth-applier.ts";
import { costOfTxn } from "../../../server/member/tables/quota.ts";
import { NO_OWNER, type KnownState, type LeaseFacts } from "./known-state.ts";
import { isRejected, type Mark, type Marks } from "./marks.ts";

/**
 * The mark of a request, or `diverges` if these tables may differ from what really happened. That
 * is mostly so where the result depends on the program or the version that applied the request.
 */
type Verdict = Mark | "diverges";

/** Whether a field of `InternalRaftRequest` belongs to authentication, users or roles. */
export function isAuthKind(kind: number): boolean {
  return kind >= RequestField.authEnable && kind < RequestField.clusterVersionSet;
}

export class AdmissionTables {
  readonly state: KnownState;
  /** Whether the log has reached the state's index. Until then, the tables are presumed. */
  isExact: boolean;
  /**
   * The last entry whose changes are in the tables. If a new leader replaces that entry, the
   * changes cannot be taken back.
   */
  lastChangeIndex: number;
  /**
   * Whether etcd may have applied the next request. etcd 3.5 can skip all permission checks while
   * an alarm is active. The caller sets this before each request.
   */
  mayBeEtcd = true;

  readonly #marks: Marks;
  readonly #authApplier: AuthApplier;
  #areMembersKnown = true;

  // These fields describe the current request.
  #index = 0;
  #caller: Caller = ANONYMOUS;
  /** Whether the permission check would have needed the keys of a lease, which are not known. */
  #lacksLeaseKeys = false;

  // These fields matter only while the tables are presumed.
  /** The marks from this entry on rest on the presumption. */
  #presumedFromIndex: number;
  /**
   * Whether the header of some request has had the database's auth revision. The users and roles
   * have then not changed between that request and the database.
   */
  #isAuthCurrent = false;
  /** The alarms that entries have raised or cleared, by their member and their type. */
  readonly #seenAlarms = new Set<string>();
  /** For each lease that is presumed to be older than the log, the entries that attached keys to it. */
  readonly #putsByPresumedLease = new Map<bigint, number[]>();

  /** @param firstIndex the first entry that the tables will follow */
  constructor(state: KnownState, marks: Marks, firstIndex: number) {
    this.state = state;
    this.isExact = state.index === firstIndex - 1;
    this.lastChangeIndex = firstIndex - 1;
    this.#marks = marks;
    this.#presumedFromIndex = firstIndex;
    this.#authApplier = new AuthApplier(state.auth, NO_TOKENS, {
      maybeKeyOutside: (lease) => this.#onLeaseKeysNeeded(lease),
    });
  }

  /** Makes the tables exact. Call it when the log has reached the database's last entry. */
  confirm(index: number): void {
    this.isExact = true;
    this.lastChangeIndex = index;
    this.state.forgetUncertainLeases();
  }

  /**
   * Resets the presumed marks before `endIndex` to `unknown`. It does nothing if the tables are
   * exact.
   */
  withdrawMarks(endIndex: number): void {
    if (this.isExact) return;
    while (this.#presumedFromIndex < endIndex) {
      const index = this.#presumedFromIndex;
      if (this.#marks.of(index) !== "unconditional") this.#marks.set(index, "unknown");
      this.#presumedFromIndex++;
    }
    this.#putsByPresumedLease.clear();
    this.state.forgetRequestedLeases();
  }

  /** Applies a change of the members, and returns its mark. */
  followConfChange(index: number, data: Uint8Array): Mark {
    if (!this.isExact || !this.#areMembersKnown) return "unknown";
    this.lastChangeIndex = index;
    try {
      const change = decodeConfChange(data);
      const rejection = this.state.members.validate(change, index);
      if (rejection === undefined) {
        this.state.members.apply(change, undefined);
        return "applied";
      }
      if (rejection.code !== "MEMBER_TOO_MANY_LEARNERS") return `rejected:${rejection.code}`;
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
    }

    // The change cannot be decoded, or it depends on `--max-learners`, which the log does not have.
    this.#areMembersKnown = false;
    return "unknown";
  }

  /**
   * Applies a request, and returns the verdict on it.
   *
   * @param kind the field of `InternalRaftRequest` that is set in `data`
   */
  followRequest(index: number, kind: number, data: Uint8Array): Verdict {
    this.#index = index;

    const keyRequest = maybeDecodeFast(kind, data);
    if (keyRequest !== undefined) {
      this.#setCaller(keyRequest.caller ?? ANONYMOUS);
      return this.#onKeyRequest(keyRequest);
    }

    const request = maybeRequestIn(data);
    if (request === undefined) return "unknown";
    this.#setCaller(callerOf(request));
    if (request.alarm !== undefined) return this.#onAlarm(request.alarm);
    if (isAuthKind(kind)) return this.#onAuthRequest(request);
    if (this.state.alarms.has(AlarmType.CORRUPT)) return "rejected:SERVER_CORRUPT";
    // A compaction fails if its revision is compacted or in the future. The tables cannot tell.
    if (request.compaction !== undefined) return "admitted";
    if (request.leaseGrant !== undefined) {
      return this.#onLeaseGrant(request.leaseGrant, request.header?.ID ?? 0n);
    }
    if (request.leaseRevoke !== undefined) return this.#onLeaseRevoke(request.leaseRevoke.ID);
    return this.#onKeyRequest(request);
  }

  #setCaller(caller: Caller): void {
    this.#caller = caller;
    if (caller.revision === this.state.auth.revision) this.#isAuthCurrent = true;
  }

  #onAlarm({ action, memberID, alarm }: AlarmRequest): Mark {
    const isChange = action === AlarmAction.ACTIVATE || action === AlarmAction.DEACTIVATE;
    if (!isChange || alarm === AlarmType.NONE) return "unconditional";

    // Before its first change, an alarm may have differed from the database's alarm.
    const alarmKey = `${memberID} ${alarm}`;
    if (!this.#seenAlarms.has(alarmKey)) this.withdrawMarks(this.#index);
    this.#seenAlarms.add(alarmKey);

    this.lastChangeIndex = this.#index;
    if (action === AlarmAction.ACTIVATE) {
      this.state.alarms.raise({ memberID, alarm });
    } else {
      this.state.alarms.clear({ memberID, alarm });
    }
    return "unconditional";
  }

  #onAuthRequest(request: InternalRaftRequest): Verdict {
    const { auth } = this.state;
    const isChange = AUTH_CHANGES.some((kind) => request[kind] !== undefined);

    // A read of users or roles is never shown, so its mark does not matter.
    if (!isChange && request.authenticate === undefined) return "applied";

    // Presumed tables may already contain this change. For `authEnable`, that is so even if the
    // auth revision is current, because enabling does not change that revision.
    const mayBeInTables = !this.#isAuthCurrent || request.authEnable !== undefined;
    if (isChange && !this.isExact && mayBeInTables) {
      const mayAffectEarlierMarks = auth.isEnabled || request.authDisable !== undefined;
      if (mayAffectEarlierMarks) this.withdrawMarks(this.#index);
      return "unknown";
    }

    const verdict = this.#checkPermission(() =>
      this.#authApplier.checkAdmin(request, this.#caller),
    );
    if (verdict !== "admitted") return verdict;

    // `isAuthRequest` is false for a request that has a password instead of its hash. Only etcd
    // before 3.5 writes such a request, and Walnut's applier cannot apply it.
    if (!isAuthRequest(request)) return "diverges";

    const revisionBefore = auth.revision;
    try {
      this.#authApplier.apply(request, this.#caller, this.#index);
    } catch (error) {
      return rejectionOf(error);
    }
    if (isChange) this.lastChangeIndex = this.#index;

    // If presumed tables have accepted a change, the database lacks it, and contradicts the log.
    return this.isExact || auth.revision === revisionBefore ? "applied" : "diverges";
  }

  #onLeaseGrant(
    { ID, TTL }: { readonly ID: bigint; readonly TTL: number },
    requestId: bigint,
  ): Mark {
    if (this.state.alarms.has(AlarmType.NOSPACE)) return "rejected:SERVER_NO_SPACE";
    if (TTL > LEASE_SECONDS_MAX) return "rejected:LEASE_TTL_TOO_LARGE";
    const exists = this.#existsBeforeGrantOrRevoke(ID);
    if (exists === true) return "rejected:LEASE_EXISTS";

    // The lease exists now, even if this grant has failed because the lease existed before. It is
    // certainly new if the server has generated its ID.
    const isNew = exists === false || isGeneratedLease(ID, requestId);
    this.#setLease(ID, { exists: true, owner: isNew ? NO_OWNER : undefined });
    return isNew ? "applied" : "admitted";
  }

  #onLeaseRevoke(lease: bigint): Verdict {
    const verdict = this.#checkPermission((checks) => checks?.leaseWrite(this.#caller, lease));
    if (isRejection(verdict)) return verdict;
    const exists = this.#existsBeforeGrantOrRevoke(lease);

    if (verdict !== "admitted") {
      // It is not known whether the caller was allowed to revoke the lease.
      this.#setLease(lease, { exists: exists === false ? false : undefined });
      return verdict;
    }
    if (exists === false) return "rejected:LEASE_NOT_FOUND";
    this.#setLease(lease, { exists: false });
    return exists === true ? "applied" : "admitted";
  }

  /** Judges a put, a deletion or a transaction. */
  #onKeyRequest(request: KeyRequest): Verdict {
    const { alarms, auth } = this.state;
    const { put, deleteRange, txn } = request;

    // 1. Check the alarms. Under NOSPACE, every version rejects at least the puts that etcd 3.5
    //    rejects.
    if (alarms.has(AlarmType.CORRUPT)) return "rejected:SERVER_CORRUPT";
    const isFull = alarms.has(AlarmType.NOSPACE);
    if (isFull) {
      const txnCost = txn === undefined ? 0 : costOfTxn(txn, { clusterVersion: "3.5.0" });
      if (put !== undefined || txnCost > 0) return "rejected:SERVER_NO_SPACE";
    }

    // 2. Check the permissions.
    let verdict: Verdict = "admitted";
    if (auth.isEnabled) {
      verdict = this.#checkPermission((checks) => {
        if (put !== undefined) checks!.put(this.#caller, put);
        else if (txn !== undefined) checks!.txn(this.#caller, txn);
        else if (deleteRange !== undefined) checks!.deleteRange(this.#caller, deleteRange);
      });
    }
    if (isRejection(verdict)) return verdict;

    // 3. Whether NOSPACE also rejects puts in nested transactions depends on the version.
    if (isFull && txn !== undefined && costOfTxn(txn) > 0) {
      verdict = this.mayBeEtcd ? "diverges" : "unknown";
    }

    // 4. Check the leases. A plain put, the most common request, cannot fail any more.
    const isPlainPut = put?.lease === 0n && !put.ignoreValue && !put.ignoreLease;
    const markIfAdmitted = isPlainPut ? "applied" : this.#followPuts(request);
    return verdict === "admitted" ? markIfAdmitted : verdict;
  }

  /**
   * Notes the leases that a request's puts use, and returns its mark for the case that it is
   * admitted.
   */
  #followPuts(request: KeyRequest): Mark {
    // Without the keys, either branch is possible, unless a transaction has no compares.
    let hasCompares = false;
    const { writes, readsAtRevision } = pathOf(request, ({ compare }) => {
      if (compare.length === 0) return true;
      hasCompares = true;
      return undefined;
    });

    // A read at a given revision fails if that revision is compacted or in the future. A put that
    // keeps the value or the lease fails if its key is missing.
    let mayFail = readsAtRevision;
    let usesMissingLease = false;
    for (const write of writes) {
      if (!isPut(write)) continue;
      if (write.ignoreValue || write.ignoreLease) mayFail = true;
      if (write.lease === 0n) continue;
      const leaseExists = this.#attachKey(write.lease);
      if (leaseExists === undefined) mayFail = true;
      if (leaseExists === false) usesMissingLease = true;
    }

    if (mayFail) return "admitted";
    if (usesMissingLease) return hasCompares ? "admitted" : "rejected:LEASE_NOT_FOUND";
    return "applied";
  }

  /**
   * Notes that the caller may attach a key to a lease. Returns whether that lease exists, if that
   * is known.
   *
   * The `owner` of a lease is the only caller that has attached keys to it. It is `NO_OWNER` until
   * a key is attached, and undefined if the keys may be anybody's (`known-state.ts`).
   */
  #attachKey(lease: bigint): boolean | undefined {
    const { exists, owner } = this.#factsOfLease(lease);
    if (!this.isExact && this.state.isStoredOnly(lease)) {
      this.#putsByPresumedLease.getOrInsert(lease, []).push(this.#index);
    }

    const changesOwner = exists !== false && owner !== undefined && owner !== this.#callerAsOwner();
    if (changesOwner) {
      // A lease with the keys of two callers has no single owner.
      const newOwner = owner === NO_OWNER ? this.#callerAsOwner() : undefined;
      this.state.setLease(lease, { exists, owner: newOwner }, this.isExact);
    }
    return exists;
  }

  /**
   * Runs one of the server's permission checks, and returns `admitted` if the check has passed.
   *
   * @param check gets undefined while authentication is disabled
   */
  #checkPermission(check: (checks: RequestChecks | undefined) => void): Verdict {
    const mayHaveBeenSkipped = this.mayBeEtcd && this.state.alarms.list().length > 0;
    this.#lacksLeaseKeys = false;
    try {
      check(this.#authApplier.checks);
    } catch (error) {
      const rejection = rejectionOf(error);
      return mayHaveBeenSkipped ? "diverges" : rejection;
    }
    if (!this.#lacksLeaseKeys) return "admitted";
    return mayHaveBeenSkipped ? "diverges" : "unknown";
  }

  /**
   * Called when a check asks for a key of a lease that the caller may not write. The keys are not
   * known, so none is returned. That is right if the lease has no keys, or only the caller's keys.
   */
  #onLeaseKeysNeeded(lease: bigint): undefined {
    const { exists, owner } = this.#factsOfLease(lease);
    const mayHaveOtherKeys =
      exists !== false && owner !== NO_OWNER && owner !== this.#callerAsOwner();
    if (mayHaveOtherKeys) this.#lacksLeaseKeys = true;
  }

  /**
   * Whether a lease exists just before the current request grants or revokes it, if that is known.
   *
   * Such a request ends the presumption that a lease of the database is older than the log, because
   * the database may have the lease from a grant in the log. The earlier puts with that lease may
   * then have failed, so their marks are lowered to `admitted`.
   */
  #existsBeforeGrantOrRevoke(lease: bigint): boolean | undefined {
    if (this.isExact || !this.state.isStoredOnly(lease)) return this.#factsOfLease(lease).exists;

    for (const index of this.#putsByPresumedLease.get(lease) ?? []) {
      if (this.#marks.of(index) === "applied") this.#marks.set(index, "admitted");
    }
    this.#putsByPresumedLease.delete(lease);
    return undefined;
  }

  #factsOfLease(lease: bigint): LeaseFacts {
    return this.state.lease(lease, this.isExact);
  }

  #setLease(lease: bigint, facts: LeaseFacts): void {
    this.lastChangeIndex = this.#index;
    this.state.setLease(lease, facts, this.isExact);
  }

  /** Names the caller together with the auth revision, so that new permissions make a new owner. */
  #callerAsOwner(): string {
    const { auth } = this.state;
    return `${auth.isEnabled ? auth.revision : "-"} ${this.#caller.username}`;
  }
}

/** Decodes the common forms of puts and transactions. Returns undefined for any other request. */
function maybeDecodeFast(
  kind: number,
  data: Uint8Array,
): ReturnType<typeof decodePutEntry | typeof decodeTxnEntry> {
  if (kind === RequestField.put) return decodePutEntry(data);
  if (kind === RequestField.txn) return decodeTxnEntry(data);
  return undefined;
}

function isRejection(verdict: Verdict): boolean {
  return verdict !== "diverges" && isRejected(verdict);
}

/** Returns the mark for an `AuthError`, and throws any other error. */
function rejectionOf(error: unknown): Mark {
  if (error instanceof AuthError) return `rejected:${error.code}`;
  throw error;
}
