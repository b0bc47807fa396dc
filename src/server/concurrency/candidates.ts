/**
 * The queue behind locks and elections. It consists only of keys, so it is replicated like any
 * other data, and a member keeps no state of its own for it.
 *
 * Each caller creates the key `name/LEASE`, with its lease ID in hexadecimal, and so becomes a
 * candidate. The keys are ordered by create revision. The oldest key is _first_: it holds the lock,
 * or leads. A key is deleted by its owner, or when its lease ends.
 *
 *     name/17   created at 5    holds the lock
 *     name/2a   created at 9    waits until name/17 is deleted
 *     name/08   created at 12   waits until name/2a is deleted
 *
 * Each candidate watches only its predecessor, so that a deletion wakes one waiter. That waiter
 * then reads the queue again, because its predecessor may have given up without ever being first.
 *
 * All keys below `name/` count, also the keys of longer names that begin with `name/`. The keys
 * have etcd's format, because etcd's clients create such keys themselves and join the same queue.
 *
 * Calls with the same lease share a key, and that is a danger. A client gives up a call, repeats it
 * at another member, and is granted the lock there. The abandoned call may still be running. If it
 * now cleans up by deleting the key, the next candidate gets the lock, and there are two holders.
 * Two rules prevent this:
 *
 * 1. A call is granted the key only if the key is first, and this call was the last to write it.
 * 2. A call deletes a key that is first only if this call was the last to write the key, and wrote
 *    it before it was first.
 *
 * A key that is first stays first. So after a grant, no other call can meet the second rule.
 */
import { concatBytes, EMPTY_BYTES, equalBytes } from "../../base/binary/bytes.ts";
import { CodedError, invariant } from "../../base/errors.ts";
import { bytesFromLatin1, latin1FromBytes } from "../../base/binary/text.ts";
import type { ResponseHeader } from "../../base/proto/generated/etcdserverpb/header.ts";
import type {
  Compare,
  RangeResponse,
  RequestOp,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import { AuthError } from "../auth/errors.ts";
import { type CallContext, isAbandoned } from "../member/contract.ts";
import { canceled } from "../member/errors.ts";
import { Changes } from "./changes.ts";
import { ConcurrencyError } from "./errors.ts";
import {
  deleteOp,
  getKey,
  getNewestUpTo,
  getOldest,
  hasNoneBefore,
  isCreatedAt,
  isModifiedAt,
  putOp,
  rangeOp,
  type MemberCalls,
  touchOp,
  txnOp,
  withoutSignal,
} from "./requests.ts";

const SEPARATOR = bytesFromLatin1("/");
/** The byte after the separator. The range `[name/, name0)` has all keys of a queue. */
const AFTER_SEPARATOR = bytesFromLatin1("0");

/**
 * Sends a request with the member's own rights instead of the caller's.
 *
 * A request whose only write is in a nested transaction needs this. etcd before 3.5.28 does not
 * check the permission of such a write. If Walnut denied it while a member of etcd applied it, the
 * members would diverge.
 */
const AS_MEMBER: CallContext = { isMember: true };

/** The key of a call, as that call has written it. */
export interface Candidate {
  readonly key: Uint8Array;
  /** Orders the queue, and distinguishes the key from a later key with the same name. */
  readonly createRevision: number;
  /**
   * The revision of this call's write. If the stored key has another mod revision, another call has
   * written the key since.
   */
  readonly modRevision: number;
  /** Whether no older key existed at `modRevision`. The call is then granted the key. */
  readonly isFirst: boolean;
  /** The header of the request that created or found the key. */
  readonly header: ResponseHeader;
}

/** The queue of one lock or election. */
export class Candidates {
  readonly #member: MemberCalls;
  /** The prefix `name/`, which all keys of the queue have. */
  readonly #prefix: Uint8Array;
  /** The key `name0`, which is the end of the range with that prefix. */
  readonly #rangeEnd: Uint8Array;

  /** @param name the name of the lock or election. Its bytes are copied. */
  constructor(member: MemberCalls, name: Uint8Array) {
    this.#member = member;
    this.#prefix = concatBytes([name, SEPARATOR]);
    this.#rangeEnd = concatBytes([name, AFTER_SEPARATOR]);
  }

  /** The range of all keys of the queue, as Latin-1 strings. */
  get range(): { readonly key: string; readonly end: string } {
    return { key: latin1FromBytes(this.#prefix), end: latin1FromBytes(this.#rangeEnd) };
  }

  /**
   * Joins the queue by creating the key of a lease. If the key exists, it keeps its position.
   * Unlike etcd, the call then writes the key again, to become its last writer (see the rules
   * above).
   *
   * @param value the key's value. With undefined, an existing key keeps its value, and a new key
   *   gets an empty value.
   */
  async enter(
    lease: bigint,
    value: Uint8Array | undefined,
    context: CallContext,
  ): Promise<Candidate> {
    const key = concatBytes([this.#prefix, bytesFromLatin1(lease.toString(16))]);
    const put = putOp(key, value ?? EMPTY_BYTES, lease);
    const readOldest = rangeOp(getOldest(this.#prefix, this.#rangeEnd));
    const readKey = rangeOp(getKey(key));
    const writeIf = (condition: Compare, write: RequestOp): Promise<TxnResponse> =>
      this.#member.writes.txn(
        { compare: [condition], success: [write, readOldest], failure: [readKey] },
        context,
      );

    // 1. Create the key, or read it if it exists.
    const creation = await writeIf(isCreatedAt(key, 0), put);
    const existing = creation.succeeded
      ? undefined
      : rangeResponseOf(creation.responses[0]).kvs[0]!;

    // 2. Write an existing key again. This is a request of its own, so that an abandoned call that
    //    reaches the log late can stop here, and does not overwrite the key of its repeat.
    let lastWrite = creation;
    if (existing !== undefined) {
      if (isAbandoned(context)) throw canceled();
      const stillExists = isCreatedAt(key, existing.createRevision);
      const keepsValue = value === undefined || equalBytes(value, existing.value);
      const write = keepsValue ? touchOp(key) : put;
      lastWrite = await writeIf(stillExists, write).catch(async (error: unknown) => {
        await this.#cleanUp(this.#deletionIfWaiting(existing, stillExists), AS_MEMBER);
        throw error;
      });
      // The key was deleted between the two requests, so start over.
      if (!lastWrite.succeeded) return this.enter(lease, value, context);
    }

    // 3. The transaction that wrote the key has also read the oldest key. Compare the two keys.
    const modRevision = lastWrite.header!.revision;
    const createRevision = existing?.createRevision ?? modRevision;
    const oldest = rangeResponseOf(lastWrite.responses[1]).kvs[0];
    const isFirst = oldest?.createRevision === createRevision;
    return { key, createRevision, modRevision, isFirst, header: creation.header! };
  }

  /**
   * Waits until no older key is left. Resolves to a response header if the call is then granted its
   * key, and to undefined if its key has been deleted in the meantime.
   *
   * If the wait fails, the candidate leaves the queue, as far as the rules above allow.
   *
   * @param leavesOn decides whether the candidate leaves after this error. It always leaves if its
   *   caller has canceled.
   */
  async waitForGrant(
    candidate: Candidate,
    context: CallContext,
    leavesOn: (error: unknown) => boolean = () => true,
  ): Promise<ResponseHeader | undefined> {
    if (candidate.isFirst) return candidate.header;
    const { key, createRevision, modRevision } = candidate;
    const stillExists = isCreatedAt(key, createRevision);
    const isLastWriter = isModifiedAt(key, modRevision);

    if (isAbandoned(context)) {
      // The caller may have given up long ago, so delete the key only if it is unchanged and not
      // first. A repeat of the call may be waiting by now. Or the repeat may have been granted the
      // key by etcd, which does not write an existing key again.
      await this.#cleanUp(this.#deletionIfWaiting(candidate, isLastWriter), AS_MEMBER);
      throw canceled();
    }

    try {
      await this.#waitForOlderKeys(candidate, context);

      const { header, kvs } = await this.#member.reads.range(getKey(key), context);
      if (isAbandoned(context)) throw canceled();
      const [current] = kvs;
      if (current?.createRevision !== createRevision) return undefined;
      if (current.modRevision === modRevision) return header;

      // Another call has written the key since. Rule 1 requires that this call writes it again.
      const rewrite = { compare: [stillExists], success: [touchOp(key)], failure: [] };
      const { succeeded } = await this.#member.writes.txn(rewrite, context);
      return succeeded ? header : undefined;
    } catch (error) {
      if (isAbandoned(context) || leavesOn(error)) {
        // Rule 2: the last writer may delete the key, and any other call only while the key waits.
        const deletion: TxnRequest = {
          compare: [isLastWriter],
          success: [deleteOp(key)],
          failure: [txnOp(this.#deletionIfWaiting(candidate, stillExists))],
        };
        await this.#cleanUp(deletion, context);
      }
      throw error;
    }
  }

  /** Reads the oldest key. The response has no key-value if the queue is empty. */
  readOldest(context: CallContext): Promise<RangeResponse> {
    return this.#member.reads.range(getOldest(this.#prefix, this.#rangeEnd), context);
  }

  /**
   * Resolves when no key is left that is older than the candidate's, like `waitDeletes` in etcd's
   * Go client. The candidate's own key may be gone by then, too.
   */
  async #waitForOlderKeys({ createRevision }: Candidate, context: CallContext): Promise<void> {
    for (;;) {
      const getPredecessor = getNewestUpTo(createRevision - 1, this.#prefix, this.#rangeEnd);
      const { header, kvs } = await this.#member.reads.range(getPredecessor, context);
      if (kvs.length === 0) return;
      await this.#waitUntilDeleted(kvs[0]!.key, header!.revision, context);
    }
  }

  /**
   * Resolves when the key is deleted after `revision`. It also resolves if that part of the history
   * has been compacted, so the caller must read the queue again.
   */
  async #waitUntilDeleted(key: Uint8Array, revision: number, context: CallContext): Promise<void> {
    const range = { key: latin1FromBytes(key), end: undefined };
    using changes = new Changes(
      this.#member,
      { range, startRevision: revision + 1, only: "deletions" },
      context,
    );
    await changes.next();
  }

  /**
   * Builds a transaction that deletes a key if `condition` holds and an older key exists. The older
   * key proves that no call has been granted this key.
   */
  #deletionIfWaiting(
    { key, createRevision }: Pick<Candidate, "key" | "createRevision">,
    condition: Compare,
  ): TxnRequest {
    const isFirst = hasNoneBefore(createRevision, this.#prefix, this.#rangeEnd);
    const deleteUnlessFirst = txnOp({ compare: [isFirst], success: [], failure: [deleteOp(key)] });
    return { compare: [condition], success: [deleteUnlessFirst], failure: [] };
  }

  /**
   * Sends the last request of a failed call, even if the caller has canceled. If the caller has
   * lost its token or its permission, the request is sent again with the member's rights.
   */
  async #cleanUp(request: TxnRequest, context: CallContext): Promise<void> {
    try {
      await this.#member.writes.txn(request, withoutSignal(context));
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      // Any failure but a denial is dropped. The call already has an error to report, and the key
      // is deleted at the latest with its lease.
      if (isDenial(error) && context.isMember !== true) await this.#cleanUp(request, AS_MEMBER);
    }
  }
}

/** Whether a request has failed because of its caller's token or permissions. */
export function isDenial(error: unknown): boolean {
  if (error instanceof ConcurrencyError) return isDenial(error.cause);
  return error instanceof AuthError;
}

/** Unwraps the response to a range in a transaction. */
function rangeResponseOf(operation: ResponseOp | undefined): RangeResponse {
  invariant(
    operation?.response?.$case === "responseRange",
    "the response to a range in a transaction is a range response",
  );
  return operation.response.value;
}
