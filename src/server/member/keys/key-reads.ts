/**
 * Serves ranges and read-only transactions, as etcd's `EtcdServer.Range` and `Txn` do. Reads have
 * no log entry. A read goes through these stages:
 *
 * 1. Unless it is serializable, it waits for a read index (`LinearizableReads`).
 * 2. Under a memory limit, a large read reserves memory.
 * 3. The caller's permissions are checked.
 * 4. The store is read in time slices, so that other requests go on meanwhile.
 * 5. If users or roles have changed since stage 3, the result is discarded.
 *
 * Each read has two forms. `readRange`, `readRangeStream` and `readTxn` return encoded key-values,
 * which the API sends as they are. `range`, `rangeStream` and `txn` return decoded objects. Simple
 * small reads have a fast path without promises, in `FastReads`.
 */
import type { Reservation } from "../../../base/platform/byte-budget.ts";
import { runInSlices } from "../../../base/platform/slices.ts";
import type { GetRequest, SimpleRangeRequest } from "../../../base/proto/fast/get.ts";
import { rangeMessage } from "../../../base/proto/fast/large-responses.ts";
import type {
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { tryNonBlocking, PageMiss } from "../../../storage/bolt/page-miss.ts";
import {
  BYTES_PER_SCANNED_KEY,
  type EncodedRange,
} from "../../../storage/mvcc/range/range-query.ts";
import { rangeReadOf } from "../../../storage/mvcc/requests/request-rules.ts";
import {
  applyRange,
  applyRangeInSlices,
  isOneKey,
  readRangeInSlices,
  scannedKeysOf,
} from "../../../storage/mvcc/requests/requests.ts";
import type { StoredKeyValues } from "../../../storage/mvcc/range/key-value-reader.ts";
import type { Store } from "../../../storage/mvcc/store.ts";
import { readTxnInSlices, scannedKeysOfTxn } from "../../../storage/mvcc/requests/txn.ts";
import { ANONYMOUS, type Caller } from "../../auth/caller.ts";
import { AuthError } from "../../auth/errors.ts";
import { RequestChecks } from "../../auth/request-checks.ts";
import type { OwnVersion } from "../cluster/own-version.ts";
import type {
  CallContext,
  EncodedRangePiece,
  EncodedRangeResponse,
  EncodedTxnResponse,
  Receiver,
} from "../contract.ts";
import type { DiskStall } from "../stalls/disk-stall.ts";
import type { Tables } from "../tables/tables.ts";
import { decodeTxnResponse, rangeResponseInTxn } from "./encoded-responses.ts";
import { FastReads, type FastReadsDependencies } from "./fast-reads.ts";
import { rangePieces } from "./range-stream.ts";
import type { RangeOutcome } from "./slow-requests.ts";

const ALL_KEYS = { key: "\0", end: "" };

/**
 * A read of up to this many keys begins without waiting for a memory reservation. That covers a
 * page of a Kubernetes list.
 */
const UNRESERVED_KEYS_MAX = 512;

/** The options with which the API calls `readRange`. */
export interface RangeReadOptions {
  /** The call's reservation in the memory budget for responses. Undefined without a memory limit. */
  readonly reservation?: Reservation | undefined;
  /** Whether the fast path has already waited for the read index of this request. */
  readonly isConfirmed?: boolean | undefined;
}

export interface KeyReadsDependencies extends FastReadsDependencies {
  readonly diskStall: DiskStall;
  readonly ownVersion: OwnVersion;
}

/** Throws an `AuthError` unless the caller may make the request. */
type PermissionCheck = (checks: RequestChecks, caller: Caller) => void;

/** Reserves the memory for a read of this store. Returns a promise if the read must wait for it. */
type ReserveMemory = (store: Store) => Promise<void> | undefined;

export class KeyReads {
  readonly #dependencies: KeyReadsDependencies;
  readonly #fastReads: FastReads;

  constructor(dependencies: KeyReadsDependencies) {
    this.#dependencies = dependencies;
    this.#fastReads = new FastReads(dependencies);
  }

  /** Resolves when this member has applied everything that was committed before the call. */
  async linearizable(): Promise<void> {
    this.#dependencies.lifecycle.assertRunning();
    await this.#dependencies.linearizableReads.wait();
  }

  /** Reads the first key for a health check, as a client would, but without permission checks. */
  async probe(consistency: "linearizable" | "serializable"): Promise<void> {
    const { lifecycle, linearizableReads, diskStall, currentTables, requestTimes } =
      this.#dependencies;
    await requestTimes.timeRead("Range", async () => {
      lifecycle.assertRunning();
      if (consistency === "linearizable") {
        await diskStall.unlessStalled(() => linearizableReads.wait());
      }
      await requestTimes.timeStoreRange(() =>
        currentTables.readUrgently(({ store }) => void store.range(ALL_KEYS, { limit: 1 })),
      );
    });
  }

  /**
   * Reads one key on the fast path. The receiver gets an encoded `KeyValue`, or undefined if the
   * key does not exist. It may be called before this returns. Throws if the member is not running.
   */
  getWithCallback(
    request: GetRequest,
    receiver: Receiver<Uint8Array | undefined>,
    context?: CallContext,
  ): void {
    this.#fastReads.get(request, receiver, context);
  }

  /**
   * Like `getWithCallback`, for a range of keys. The receiver gets undefined if the range is too
   * large to read at once. The API then calls `readRange`.
   */
  rangeWithCallback(
    request: SimpleRangeRequest,
    receiver: Receiver<StoredKeyValues | undefined>,
    context?: CallContext,
  ): void {
    this.#fastReads.range(request, receiver, context);
  }

  /** Reads a range, and returns its key-values as objects. */
  async range(request: RangeRequest, context?: CallContext): Promise<RangeResponse> {
    const { slowRequests, loggedRequests, clock } = this.#dependencies;
    const readStore = (
      store: Store,
      read: RangeRequest,
    ): RangeResponse | Promise<RangeResponse> => {
      // A single key whose pages are cached needs no time slices.
      if (isOneKey(read)) {
        const response = tryNonBlocking(() => applyRange(store, read));
        if (!(response instanceof PageMiss)) return response;
      }
      return applyRangeInSlices(store, read, context?.share ?? clock);
    };
    return slowRequests.timeRange(request, async () => {
      const response = await this.#runRange(request, context, {}, readStore);
      return loggedRequests.withHeader(response);
    });
  }

  /** Reads a range, and returns its key-values encoded, ready to be sent. */
  readRange(
    request: RangeRequest,
    context?: CallContext,
    options: RangeReadOptions = {},
  ): Promise<EncodedRangeResponse> {
    const { slowRequests, clock, loggedRequests } = this.#dependencies;
    const pace = context?.share ?? clock;
    const readStore = (store: Store, read: RangeRequest): Promise<EncodedRange> =>
      readRangeInSlices(store, read, pace, options);

    const respond = async (): Promise<EncodedRangeResponse> => {
      const found = await this.#runRange(request, context, options, readStore);
      const { revision, keyValues, more, count } = found;
      return { header: { ...loggedRequests.header(), revision }, keyValues, more, count };
    };
    return slowRequests.timeRange(request, respond, context?.receivedAt);
  }

  /**
   * Returns the bytes of memory to reserve for sending one response. A large response is read from
   * `db` part by part while it is sent, so this does not depend on its size.
   */
  sendingBytes(): number {
    return this.#dependencies.currentTables.tables.store.sendingBytes;
  }

  /** Reads a range in pieces (see `range-stream.ts`), and yields their key-values as objects. */
  async *rangeStream(request: RangeRequest, context?: CallContext): AsyncGenerator<RangeResponse> {
    for await (const { header, keyValues, more, count } of this.readRangeStream(request, context)) {
      const kvs = await runInSlices(keyValues.decode(), this.#dependencies.clock);
      yield { header, kvs, more, count };
    }
  }

  /**
   * Reads a range in pieces, and yields their key-values encoded. The time that the client takes to
   * receive a piece does not count towards a slow request, just as for a plain range.
   */
  async *readRangeStream(
    request: RangeRequest,
    context?: CallContext,
    reservation?: Reservation,
  ): AsyncGenerator<EncodedRangePiece> {
    const {
      lifecycle,
      linearizableReads,
      currentTables,
      clock,
      loggedRequests,
      slowRequests,
      ownVersion,
    } = this.#dependencies;
    const sent = { length: 0, size: 0 };
    let outcome: RangeOutcome = sent;
    let tookMs = 0;
    let resumedAt = context?.receivedAt ?? clock.now();

    try {
      lifecycle.assertRunning();
      if (!request.serializable) await linearizableReads.wait();
      if (reservation !== undefined) {
        // Only one piece is in memory at a time, so a large stream takes the smallest reservation.
        const scannedKeys = scannedKeysOf(currentTables.tables.store, request);
        await this.#reserve(reservation, context, Math.min(UNRESERVED_KEYS_MAX + 1, scannedKeys));
      }
      const caller = await this.#authorize(context, (checks, user) => checks.range(user, request));

      const pieces = rangePieces(rangeReadOf(request, ownVersion.answers), (pieceRequest) =>
        this.#readPiece(pieceRequest, context, reservation),
      );
      for await (const found of pieces) {
        assertAuthRevision(currentTables.tables, caller.revision);
        // Only the last piece has a header.
        const piece = found.header === undefined ? found : loggedRequests.withHeader(found);
        sent.length += piece.keyValues.length;
        sent.size += piece.header === undefined ? piece.keyValues.bytes : rangeMessage(piece).size;

        tookMs += clock.now() - resumedAt;
        yield piece;
        resumedAt = clock.now();
      }
    } catch (error) {
      tookMs += clock.now() - resumedAt;
      outcome = { error };
      throw error;
    } finally {
      slowRequests.onRange(request, outcome, tookMs);
    }
  }

  /** Runs a read-only transaction, and returns its key-values as objects. */
  async txn(request: TxnRequest, context: CallContext | undefined): Promise<TxnResponse> {
    const encoded = await this.readTxn(request, context);
    return decodeTxnResponse(encoded, this.#dependencies.clock);
  }

  /** Runs a read-only transaction, and returns its key-values encoded. */
  readTxn(
    request: TxnRequest,
    context?: CallContext,
    reservation?: Reservation,
  ): Promise<EncodedTxnResponse> {
    const { slowRequests, clock, loggedRequests, requestTimes, ownVersion } = this.#dependencies;
    const respond = async (): Promise<EncodedTxnResponse> => {
      let reserveMemory: ReserveMemory | undefined;
      if (reservation !== undefined) {
        reserveMemory = (store) =>
          this.#reserve(reservation, context, scannedKeysOfTxn(store, request));
      }
      const { succeeded, revision, ranges } = await this.#runStages(
        isSerializableTxn(request),
        reserveMemory,
        context,
        (checks, caller) => checks.txn(caller, request),
        (store) =>
          readTxnInSlices(store, request, context?.share ?? clock, ownVersion.answers, reservation),
      );
      const header = { ...loggedRequests.header(), revision };
      return { header, succeeded, ranges: ranges.map(rangeResponseInTxn) };
    };
    return slowRequests.timeTxn(
      request,
      () => requestTimes.timeRead("ReadonlyTxn", respond),
      context?.receivedAt,
    );
  }

  /** Runs the stages of a range, and times it for the metrics. */
  #runRange<Result>(
    request: RangeRequest,
    context: CallContext | undefined,
    { reservation, isConfirmed = false }: RangeReadOptions,
    readStore: (store: Store, request: RangeRequest) => Result | Promise<Result>,
  ): Promise<Result> {
    const { requestTimes, ownVersion } = this.#dependencies;
    const skipsReadIndex = request.serializable || isConfirmed;
    let reserveMemory: ReserveMemory | undefined;
    if (reservation !== undefined) {
      reserveMemory = (store) => this.#reserve(reservation, context, scannedKeysOf(store, request));
    }
    const check: PermissionCheck = (checks, caller) => checks.range(caller, request);
    const timedRead = (store: Store): Promise<Result> =>
      requestTimes.timeStoreRange(() => readStore(store, rangeReadOf(request, ownVersion.answers)));

    return requestTimes.timeRead("Range", () =>
      this.#runStages(skipsReadIndex, reserveMemory, context, check, timedRead),
    );
  }

  /** Takes a read through the five stages that the header of this file lists. */
  async #runStages<Result>(
    skipsReadIndex: boolean,
    reserveMemory: ReserveMemory | undefined,
    context: CallContext | undefined,
    check: PermissionCheck,
    readStore: (store: Store) => Result | Promise<Result>,
  ): Promise<Result> {
    const { lifecycle, linearizableReads, currentTables } = this.#dependencies;
    lifecycle.assertRunning();
    if (!skipsReadIndex) await linearizableReads.wait();

    // The wait for memory comes before the check, because permissions may change during the wait.
    if (reserveMemory !== undefined) await reserveMemory(currentTables.tables.store);
    const caller = await this.#authorize(context, check);

    const result = await currentTables.read(({ store }) => readStore(store));
    assertAuthRevision(currentTables.tables, caller.revision);
    return result;
  }

  /** Reads one piece of a range stream. */
  #readPiece(
    request: RangeRequest,
    context: CallContext | undefined,
    reservation: Reservation | undefined,
  ): Promise<EncodedRange> {
    const { lifecycle, currentTables, requestTimes, clock } = this.#dependencies;
    lifecycle.assertRunning();
    const pace = context?.share ?? clock;
    const options = { isPiece: !request.countOnly, reservation };
    return currentTables.read(({ store }) =>
      requestTimes.timeStoreRange(() => readRangeInSlices(store, request, pace, options)),
    );
  }

  /** Reserves the memory for a read that scans `keyCount` keys, unless the read is small. */
  #reserve(
    reservation: Reservation,
    context: CallContext | undefined,
    keyCount: number,
  ): Promise<void> | undefined {
    if (keyCount <= UNRESERVED_KEYS_MAX) return undefined;
    return reservation.take(keyCount * BYTES_PER_SCANNED_KEY + this.sendingBytes(), context);
  }

  /**
   * Identifies the caller, checks its permissions, and returns it. Returns `ANONYMOUS` while
   * authentication is disabled.
   */
  async #authorize(context: CallContext | undefined, check: PermissionCheck): Promise<Caller> {
    const { currentTables, access } = this.#dependencies;
    if (!currentTables.tables.auth.isEnabled) return ANONYMOUS;
    const caller = await access.callerOf(context);
    if (currentTables.readsAllowed !== undefined) await currentTables.readsAllowed;
    const { auth, leases } = currentTables.tables;
    check(new RequestChecks(auth, leases), caller);
    return caller;
  }
}

/**
 * Rejects the result of a read during which users or roles have changed, because its caller may no
 * longer be allowed to see it.
 *
 * @param revision the auth revision at the start of the read, or 0 if authentication was disabled
 * @throws AuthError `AUTH_OLD_REVISION`
 */
export function assertAuthRevision({ auth }: Tables, revision: number): void {
  if (revision === 0 || revision === auth.revision) return;
  throw new AuthError(
    "AUTH_OLD_REVISION",
    `users or roles changed during the read, from auth revision ${revision} to ${auth.revision}`,
  );
}

/** Whether every operation of both branches is a serializable range (etcd's `IsTxnSerializable`). */
function isSerializableTxn(request: TxnRequest): boolean {
  return [...request.success, ...request.failure].every(
    ({ request: operation }) => operation?.$case === "requestRange" && operation.value.serializable,
  );
}
