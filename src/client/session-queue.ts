/**
 * A queue of sessions, stored as keys `PREFIX/LEASE` with the lease ID in hexadecimal. The key that was created first
 * is at the head.
 *
 * Mutexes and elections use it, without and with a value. etcd's clients use the same keys and can wait in the same
 * queue. Each session waits only for the one directly before it, so that a deleted key wakes one session and not all.
 */
import { concatBytes } from "../base/bytes.js";
import { utf8FromText } from "../base/text.js";
import {
  Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  Event_EventType,
  type KeyValue,
  PutRequest,
  RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type RequestOp,
  type ResponseHeader,
  type TxnRequest,
  type TxnResponse,
  WatchCreateRequest,
  type WatchResponse,
} from "../base/proto/index.js";
import type { CallOptions } from "./client.js";
import { SessionError } from "./errors.js";
import { prefixEnd } from "./prefix-ranges.js";
import type { Session } from "./session.js";

/** Waits without a timeout, or until the signal. */
export interface WaitOptions {
  readonly signal?: AbortSignal | undefined;
}

export function withoutTimeout({ signal }: WaitOptions): CallOptions {
  return { timeoutMs: Number.POSITIVE_INFINITY, ...(signal === undefined ? {} : { signal }) };
}

/** @param name of a mutex or an election; text is encoded as UTF-8 */
export function prefixOf(name: string | Uint8Array): Uint8Array {
  return concatBytes([typeof name === "string" ? utf8FromText(name) : name, utf8FromText("/")]);
}

export function sessionKey(prefix: Uint8Array, { leaseId }: Session): Uint8Array {
  return concatBytes([prefix, utf8FromText(leaseId.toString(16))]);
}

/** True while the key is the one that was created at this revision; with 0, while it does not exist. */
export function isCreatedAt(key: Uint8Array, revision: number): Compare {
  return {
    ...Compare.create(),
    key,
    result: Compare_CompareResult.EQUAL,
    target: Compare_CompareTarget.CREATE,
    targetUnion: { $case: "createRevision", value: revision },
  };
}

export function putOf(session: Session, key: Uint8Array, value: Uint8Array): RequestOp {
  return {
    request: { $case: "requestPut", value: { ...PutRequest.create(), key, value, lease: session.leaseId } },
  };
}

export function readOf(request: RangeRequest): RequestOp {
  return { request: { $case: "requestRange", value: request } };
}

function pairAt(key: Uint8Array): RangeRequest {
  return { ...RangeRequest.create(), key };
}

/** Creates the session's key, or reads it if it exists. */
export function createOrRead(session: Session, key: Uint8Array, value: Uint8Array, ...more: RequestOp[]): TxnRequest {
  return {
    compare: [isCreatedAt(key, 0)],
    success: [putOf(session, key, value), ...more],
    failure: [readOf(pairAt(key)), ...more],
  };
}

/** The first pair of a transaction's read; undefined if the operation was not a read or found nothing. */
export function pairIn({ responses }: TxnResponse, at: number): KeyValue | undefined {
  const response = responses[at]?.response;
  return response?.$case === "responseRange" ? response.value.kvs[0] : undefined;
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

/**
 * Waits until all keys with this prefix that were created before `revision` are deleted.
 *
 * @throws SessionError `SESSION_OVER` when the session ends first, which deletes its own key; the signal's reason;
 * RpcError
 */
export async function waitForHead(
  session: Session,
  prefix: Uint8Array,
  revision: number,
  { signal }: WaitOptions,
): Promise<ResponseHeader | undefined> {
  const stop = new AbortController();
  const giveUp = (): void => stop.abort(signal?.reason);
  void session.ended.then(() => stop.abort(new SessionError("SESSION_OVER", "session expired")));
  signal?.throwIfAborted();
  signal?.addEventListener("abort", giveUp);
  try {
    for (;;) {
      const { header, kvs } = await session.client.range(
        { ...headOf(prefix), sortOrder: RangeRequest_SortOrder.DESCEND, maxCreateRevision: revision - 1 },
        withoutTimeout(stop),
      );
      const [before] = kvs;
      if (before === undefined) return header;
      await untilDeleted(session, before.key, header?.revision ?? 0, stop.signal);
    }
  } finally {
    signal?.removeEventListener("abort", giveUp);
  }
}

/**
 * Checks that a key is still in the queue: it may have been deleted while its session waited for the others.
 *
 * @returns a store revision at which it was; undefined if it is not @throws RpcError
 */
export async function revisionInQueue(
  { client }: Session,
  key: Uint8Array,
  created: number,
  options: WaitOptions,
): Promise<number | undefined> {
  const { kvs, header } = await client.range(pairAt(key), withoutTimeout(options));
  return kvs[0]?.createRevision === created ? (header?.revision ?? 0) : undefined;
}

/**
 * Resolves when the key was deleted after that revision, or when compaction removed that history and the key must be
 * read again.
 */
async function untilDeleted(session: Session, key: Uint8Array, revision: number, signal: AbortSignal): Promise<void> {
  for await (const { events, compactRevision } of changesOf(session, { key, startRevision: revision + 1 }, signal)) {
    if (compactRevision !== 0) return;
    if (events.some(({ type }) => type === Event_EventType.DELETE)) return;
  }
}

/**
 * The answers of a watch until the signal.
 *
 * @throws the signal's reason; SessionError `WATCH_LOST` when the server canceled it for another reason than
 * compaction; RpcError
 */
export async function* changesOf(
  { client }: Session,
  request: Partial<WatchCreateRequest>,
  signal: AbortSignal | undefined,
): AsyncGenerator<WatchResponse> {
  const watch = client.watch({ ...WatchCreateRequest.create(), ...request });
  const close = (): void => watch.close();
  signal?.throwIfAborted();
  signal?.addEventListener("abort", close);
  try {
    for await (const answer of watch.answers()) {
      yield answer;
      if (answer.canceled && answer.compactRevision === 0) throw new SessionError("WATCH_LOST", answer.cancelReason);
    }
    signal?.throwIfAborted();
  } finally {
    signal?.removeEventListener("abort", close);
    close();
  }
}
