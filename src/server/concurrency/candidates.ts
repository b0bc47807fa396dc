/**
 * The queue behind locks and elections: keys `name/LEASE`, with the lease ID in hexadecimal, ordered by create
 * revision. The oldest key owns the lock or the leadership. A key is removed by its owner, or when its lease ends.
 *
 *     name/17   created at 5    owner
 *     name/2a   created at 9    waits until the key created at 5 is deleted
 *     name/08   created at 12   waits until the key created at 9 is deleted, then checks again: 9 may have given up before 5
 *
 * Each candidate waits only for the one directly before it, so that a deletion wakes one waiter. All keys below
 * `name/` count, including those of names that begin with `name/`. The keys have etcd's format: etcd's clients create
 * such keys themselves and compete with those created here.
 */
import { concatBytes } from "../../base/bytes.js";
import { CodedError, invariant } from "../../base/errors.js";
import { bytesFromLatin1, latin1FromBytes } from "../../base/text.js";
import type { ResponseHeader } from "../../base/proto/generated/etcdserverpb/header.js";
import type { RangeResponse, ResponseOp } from "../../base/proto/generated/etcdserverpb/kv.js";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.js";
import { AuthError } from "../auth/index.js";
import type { CallContext } from "../member/contract.js";
import { Changes } from "./changes.js";
import { ConcurrencyError } from "./errors.js";
import type { GrantedKeys } from "./granted-keys.js";
import {
  deleteOp,
  getKey,
  getNewestUpTo,
  getOldest,
  isCreatedAt,
  isModifiedAt,
  putOp,
  rangeOp,
  type Requests,
  touchOp,
  withoutSignal,
} from "./requests.js";

const SEPARATOR = bytesFromLatin1("/");
/** The byte after the separator: the end of the range of a name's keys. */
const AFTER_SEPARATOR = bytesFromLatin1("0");

/** The key of a candidate. */
export interface Candidate {
  readonly key: Uint8Array;
  /** Create revision of the key: defines the order and identifies the candidate. */
  readonly revision: number;
}

export interface Entry {
  readonly candidate: Candidate;
  readonly header: ResponseHeader;
  /** The existing key; undefined when it has just been created. */
  readonly before: KeyValue | undefined;
  /** Whether no other candidate is before it; undefined when this was not requested. */
  readonly isFirst: boolean | undefined;
  /** When the key was last written. */
  readonly modRevision: number;
}

export class Candidates {
  readonly #member: Requests;
  readonly #key: Uint8Array;
  readonly #rangeEnd: Uint8Array;

  /** @param name copied */
  constructor(member: Requests, name: Uint8Array) {
    this.#member = member;
    this.#key = concatBytes([name, SEPARATOR]);
    this.#rangeEnd = concatBytes([name, AFTER_SEPARATOR]);
  }

  /** The range of all keys of the name. */
  get span(): { readonly key: string; readonly end: string } {
    return { key: latin1FromBytes(this.#key), end: latin1FromBytes(this.#rangeEnd) };
  }

  /**
   * Creates the key of a lease, or finds the existing one. A request that is already proposed when its caller cancels
   * still resolves. A key that nobody removes would block all others, so the caller of this method must remove it.
   */
  async enter(lease: bigint, value: Uint8Array, context: CallContext, checksFirst: boolean): Promise<Entry> {
    const key = concatBytes([this.#key, bytesFromLatin1(lease.toString(16))]);
    const more = checksFirst ? [rangeOp(getOldest(this.#key, this.#rangeEnd))] : [];
    const request = {
      compare: [isCreatedAt(key, 0)],
      success: [putOp(key, value, lease), ...more],
      failure: [rangeOp(getKey(key)), ...more],
    };
    const { header, succeeded, responses } = await this.#member.writes.txn(request, context);
    const before = succeeded ? undefined : rangeOf(responses[0]).kvs[0];
    const revision = before?.createRevision ?? header!.revision;
    const isFirst = checksFirst ? rangeOf(responses[1]).kvs[0]?.createRevision === revision : undefined;
    const modRevision = before?.modRevision ?? revision;
    return { candidate: { key, revision }, header: header!, before, isFirst, modRevision };
  }

  /**
   * The last step of a call that succeeds. If an earlier call has created the key, that call may have been given up, at any member, and its `cleanUp` would remove the key
   * from under its new owner. So the key is written again, unless that call is known to have succeeded.
   *
   * @returns false if the key is gone
   */
  async takeOver(
    { candidate: { key, revision }, before }: Entry,
    granted: GrantedKeys,
    context: CallContext,
  ): Promise<boolean> {
    if (before === undefined) granted.add(revision);
    if (granted.has(revision)) return true;
    const request = { compare: [isCreatedAt(key, revision)], success: [touchOp(key)], failure: [] };
    return (await this.#member.writes.txn(request, context)).succeeded;
  }

  /** Reads the oldest key, if there is one. */
  oldest(context: CallContext): Promise<RangeResponse> {
    return this.#member.reads.range(getOldest(this.#key, this.#rangeEnd), context);
  }

  /**
   * Resolves when no key older than the candidate's is left. Does not check whether the candidate's own key still
   * exists.
   *
   * @returns whether it had to wait
   */
  async waitUntilFirst({ revision }: Candidate, context: CallContext): Promise<boolean> {
    for (let hasWaited = false; ; hasWaited = true) {
      const before = getNewestUpTo(revision - 1, this.#key, this.#rangeEnd);
      const { header, kvs } = await this.#member.reads.range(before, context);
      if (kvs.length === 0) return hasWaited;
      await this.#waitUntilDeleted(kvs[0]!.key, header!.revision, context);
    }
  }

  async hasLeft({ key, revision }: Candidate, context: CallContext): Promise<boolean> {
    return (await this.#member.reads.range(getKey(key), context)).kvs[0]?.createRevision !== revision;
  }

  /**
   * Resolves when a key was deleted after a revision, or when that history was compacted and the key must be read
   * again.
   */
  async #waitUntilDeleted(key: Uint8Array, revision: number, context: CallContext): Promise<void> {
    const span = { key: latin1FromBytes(key), end: undefined };
    const changes = new Changes(this.#member, { span, startRevision: revision + 1, only: "deletions" }, context);
    try {
      await changes.next();
    } finally {
      changes.close();
    }
  }
}

/**
 * Removes the key of a call that has failed, unless a later call has written it. Also runs for canceled callers, and for those that
 * have lost their token or their permission. Ignores other failures: the caller reports another error, and the key is deleted with its lease.
 */
export async function cleanUp(
  member: Requests,
  key: Uint8Array,
  modRevision: number,
  context: CallContext,
): Promise<void> {
  const request = { compare: [isModifiedAt(key, modRevision)], success: [deleteOp(key)], failure: [] };
  try {
    await member.writes.txn(request, withoutSignal(context));
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    if (isDenial(error) && context.isMember !== true) await cleanUp(member, key, modRevision, { isMember: true });
  }
}

/** Whether a request has failed for the token or the permissions of its caller. */
export function isDenial(error: unknown): boolean {
  return error instanceof AuthError || (error instanceof ConcurrencyError && isDenial(error.cause));
}

function rangeOf(operation: ResponseOp | undefined): RangeResponse {
  invariant(operation?.response?.$case === "responseRange", "a range in a transaction is answered with a range");
  return operation.response.value;
}
