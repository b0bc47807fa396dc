/**
 * A queue of sessions, stored as keys `PREFIX/LEASE` with the lease ID in hexadecimal. The key that was created first
 * is at the head.
 *
 * Mutexes and elections use it, without and with a value. etcd's clients use the same keys and can wait in the same
 * queue. Each session waits only for the one directly before it, so that a deleted key wakes one session and not all.
 */
import { concatBytes, equalBytes } from "../base/bytes.js";
import { utf8FromText } from "../base/text.js";
import {
  Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  DeleteRangeRequest,
  type KeyValue,
  PutRequest,
  RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type RequestOp,
  type TxnResponse,
} from "../base/proto/index.js";
import type { Client } from "./client.js";
import { hadNoEffect, reasonOf, RpcError, SessionError } from "./errors.js";
import { nextChange } from "./key-changes.js";
import { prefixEnd } from "./prefix-ranges.js";
import { insist, repeat, throwIfUnreachable } from "./repeat.js";
import { monotonicNow, untilAny, within } from "./timers.js";

/** How long a failed wait delays its error to leave the queue first. It goes on in the background after that. */
export const LEAVE_MS = 1_000;

/** Waits without a timeout, or until the signal. */
export interface WaitOptions {
  readonly signal?: AbortSignal | undefined;
}

/** What a queue needs of a session. */
export interface Candidate {
  readonly client: Pick<Client, "txn" | "range" | "deleteRange" | "watch">;
  readonly leaseId: bigint;
  /** Aborted when the lease has ended, or is no longer renewed. */
  readonly signal: AbortSignal;
}

/** @param name of a mutex or an election; text is encoded as UTF-8 */
export function prefixOf(name: string | Uint8Array): Uint8Array {
  return concatBytes([typeof name === "string" ? utf8FromText(name) : name, utf8FromText("/")]);
}

/** True while the key is the one that was created at this revision; with 0, while it does not exist. */
function isCreatedAt(key: Uint8Array, revision: number): Compare {
  return {
    ...Compare.create(),
    key,
    result: Compare_CompareResult.EQUAL,
    target: Compare_CompareTarget.CREATE,
    targetUnion: { $case: "createRevision", value: revision },
  };
}

/** Reads the head of the queue: the key with this prefix that was created first. */
export function headOf(prefix: Uint8Array): RangeRequest {
  return {
    ...RangeRequest.create(),
    key: prefix,
    rangeEnd: prefixEnd(prefix),
    sortTarget: RangeRequest_SortTarget.CREATE,
    sortOrder: RangeRequest_SortOrder.ASCEND,
    limit: 1,
  };
}

/** The removals that are under way, by their session and key. A session joins that queue again only after them. */
const leaving = new WeakMap<Candidate, Map<string, { readonly done: Promise<void>; readonly stop: AbortController }>>();

/** The place of one session in a queue. */
export class Place {
  readonly prefix: Uint8Array;
  readonly key: Uint8Array;
  /** Create revision of the key; undefined while the session is not in the queue. */
  created: number | undefined;
  /** A store revision at which the key was at the head; 0 before that. */
  revision = 0;
  /** What the wait is for: another key, the end of an outage, or, if undefined, an answer. */
  obstacle: "holder" | Error | undefined;
  readonly #session: Candidate;
  readonly #kind: string;
  /** The last call that may create the key. It is never canceled, so that the key can be removed after it. */
  #joining: Promise<unknown> | undefined;
  /** Whether such a call has no answer, so that it may still be executed. */
  #mayComeLate = false;

  constructor(kind: "mutex" | "election", session: Candidate, prefix: Uint8Array, radix = 16) {
    this.#kind = kind;
    this.#session = session;
    this.prefix = prefix;
    this.key = concatBytes([prefix, utf8FromText(session.leaseId.toString(radix))]);
  }

  /** Condition for transactions that may run only while the key exists. */
  get exists(): Compare {
    return isCreatedAt(this.key, this.created ?? -1);
  }

  /**
   * Joins the queue, and outlasts any outage that the session does. The caller leaves the queue, or revokes the lease.
   *
   * @param waits whether to wait for the keys before this one
   * @returns whether the key is at the head
   * @throws SessionError `SESSION_OVER` without the lease or the key; the signal's reason; RpcError
   */
  take(value: Uint8Array | undefined, waits: boolean, { signal: given }: WaitOptions = {}): Promise<boolean> {
    return untilAny([given, this.#session.signal], async (signal) => {
      const earlier = leaving.get(this.#session)?.get(this.key.join());
      earlier?.stop.abort();
      if (earlier !== undefined) await within(earlier.done, Infinity, signal);
      const join = (): Promise<TxnResponse | undefined> =>
        within((this.#joining = this.#join(value)), Infinity, signal);
      const answer = (await (waits ? this.#persist(join, signal) : repeat(join, signal, throwIfUnreachable)))!;
      if (value !== undefined && !equalBytes(pairIn(answer, 0)?.value ?? value, value))
        await this.#persist(() => within(this.put(value), Infinity, signal), signal);
      let revision = answer.header?.revision ?? 0;
      if ((pairIn(answer, 1)?.createRevision ?? this.created) !== this.created) {
        if (!waits) return false;
        revision = await this.#waitForHead(this.created ?? 0, signal);
      }
      signal.throwIfAborted();
      this.revision = revision;
      return true;
    });
  }

  /** Like `take`, but leaves the queue unless the key is at the head, or was before. */
  async takeOrLeave(value: Uint8Array | undefined, waits: boolean, options: WaitOptions): Promise<boolean> {
    options.signal?.throwIfAborted();
    const isHeld = (): boolean => this.revision >= (this.created ?? Infinity);
    try {
      return await this.take(value, waits, options);
    } finally {
      const last = this.#joining; // its answer may yet show that the key of an earlier call was gone
      if (isHeld()) void last?.then(async () => isHeld() || last !== this.#joining || this.leave()).catch(() => {});
      else await within(this.leave(), monotonicNow() + LEAVE_MS).catch(() => undefined);
    }
  }

  /** Changes the value. @returns false if the key is gone @throws RpcError */
  async put(value: Uint8Array): Promise<boolean> {
    const request = { compare: [this.exists], success: [this.#putOf(value)], failure: [] };
    return (await this.#session.client.txn(request)).succeeded;
  }

  /** Removes the key. @throws RpcError of the first attempt; after an outage, it is repeated in the background */
  async leave(): Promise<void> {
    const [name, stop] = [this.key.join(), new AbortController()];
    const all = leaving.get(this.#session) ?? leaving.set(this.#session, new Map()).get(this.#session)!;
    all.get(name)?.stop.abort();
    const joined = within(Promise.allSettled([this.#joining]), monotonicNow() + LEAVE_MS);
    const first = joined.then((ended) => ((this.#mayComeLate ||= ended === undefined), this.#remove()));
    const removed = Promise.all([all.get(name)?.done, insist(first, () => this.#remove())]);
    const done = removed.then(() => this.#removeLateKey(stop.signal));
    all.set(name, { done, stop });
    void done.then(() => all.get(name)?.done === done && all.delete(name));
    await first;
  }

  #putOf(value: Uint8Array): RequestOp {
    const put = { ...PutRequest.create(), key: this.key, value, lease: this.#session.leaseId };
    return { request: { $case: "requestPut", value: put } };
  }

  /** Creates the key, or reads it if it exists, and reads the head. */
  async #join(value: Uint8Array = new Uint8Array(0)): Promise<TxnResponse> {
    const head = readOf(headOf(this.prefix));
    const request = {
      compare: [isCreatedAt(this.key, 0)],
      success: [this.#putOf(value), head],
      failure: [readOf(pairAt(this.key)), head],
    };
    try {
      const answer = await this.#session.client.txn(request, { timeoutMs: Infinity });
      this.created = Math.max(this.created ?? 0, pairIn(answer, 0)?.createRevision ?? answer.header?.revision ?? 0); // it may be late
      return answer;
    } catch (error) {
      this.#mayComeLate ||= error instanceof RpcError && !hadNoEffect(error);
      throw error;
    }
  }

  /** @returns a revision at which the key was at the head */
  async #waitForHead(created: number, signal: AbortSignal): Promise<number> {
    const { client } = this.#session;
    const sortOrder = RangeRequest_SortOrder.DESCEND;
    const request = { ...headOf(this.prefix), sortOrder, maxCreateRevision: created, limit: 2 };
    for (this.obstacle = "holder"; ; this.obstacle = undefined) {
      const { header, kvs } = await this.#persist(() => client.range(request, { timeoutMs: Infinity, signal }), signal);
      const [own, before] = kvs;
      if (own?.createRevision !== created) throw new SessionError("SESSION_OVER", `${this.#kind}: session is expired`);
      if (before === undefined) return header!.revision;
      this.obstacle = "holder";
      await nextChange(client, before.key, header!.revision, signal, (error) => (this.obstacle = error));
    }
  }

  #persist<Result>(call: () => Promise<Result>, signal: AbortSignal): Promise<Result> {
    return repeat(call, signal, (error) => (this.obstacle = error));
  }

  /** The condition keeps a late request from removing the key of a later call. @returns a revision without the key */
  async #remove(): Promise<number> {
    const { client } = this.#session;
    const { kvs, header } = this.created === undefined ? await client.range(pairAt(this.key)) : {};
    const created = this.created ?? kvs![0]?.createRevision;
    this.created = undefined;
    if (created === undefined) return header!.revision;
    const value = { ...DeleteRangeRequest.create(), key: this.key };
    const success = [{ request: { $case: "requestDeleteRange", value } } as const];
    const answer = await client
      .txn({ compare: [isCreatedAt(this.key, created)], success, failure: [] })
      .catch((error: unknown) => {
        // Older versions of etcd reject each transaction while the database is full.
        if (reasonOf(error) === "DATABASE_FULL") return client.deleteRange(value);
        throw error;
      });
    return answer.header!.revision;
  }

  /** A member that was cut off may execute a request much later. Ends with the session, or when the key is wanted again. */
  async #removeLateKey(wanted: AbortSignal): Promise<void> {
    const { client, signal: ended } = this.#session;
    await untilAny([wanted, ended], async (signal) => {
      while (this.#mayComeLate) await nextChange(client, this.key, await repeat(() => this.#remove(), ended), signal);
    }).catch(() => undefined);
  }
}

const readOf = (value: RangeRequest): RequestOp => ({ request: { $case: "requestRange", value } });
const pairAt = (key: Uint8Array): RangeRequest => ({ ...RangeRequest.create(), key });

/** The first pair of a transaction's read; undefined if the operation was not a read or found nothing. */
function pairIn({ responses }: TxnResponse, at: number): KeyValue | undefined {
  const response = responses[at]?.response;
  return response?.$case === "responseRange" ? response.value.kvs[0] : undefined;
}
