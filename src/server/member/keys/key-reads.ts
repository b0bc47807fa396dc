/** Linearizable and serializable reads of keys, with permission checks. */
import { AuthError, type Caller, ANONYMOUS, RequestChecks } from "../../auth/index.js";
import { bytesFromLatin1 } from "../../../base/text.js";
import {
  applyRange,
  applyRangeInSlices,
  rangeReadOf,
  type EncodedRange,
  readRangeInSlices,
  readTxnInSlices,
  type Store,
  type StoredPairs,
} from "../../../storage/mvcc/index.js";
import type { Clock } from "../../../base/platform/clock.js";
import type { GetRequest, SimpleRangeRequest } from "../../../base/proto/fast/get.js";
import type {
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from "../../../base/proto/generated/etcdserverpb/kv.js";
import type { Access } from "../access/access.js";
import type { CallContext, EncodedRangeResponse, EncodedTxnResponse, Receiver } from "../contract.js";
import type { CurrentTables } from "../tables/current-tables.js";
import type { Lifecycle } from "../lifecycle.js";
import type { LoggedRequests } from "../log/logged-requests.js";
import { rangePieces } from "./range-stream.js";
import { decodeTxnResponse, rangeResponseInTxn } from "./encoded-responses.js";
import { settleReceiver } from "./receivers.js";
import type { LinearizableReads } from "./linearizable-reads.js";
import type { RequestTimes } from "./request-times.js";
import { SampledTimer } from "../sampled-timer.js";
import type { SlowRequests } from "./slow-requests.js";
import type { DiskStall } from "../stalls/disk-stall.js";
import type { Tables } from "../tables/tables.js";
import type { OwnVersion } from "../cluster/own-version.js";

const ALL_KEYS = { key: "\0", end: "" };

export interface KeyReadsDependencies {
  readonly clock: Clock;
  readonly lifecycle: Lifecycle;
  readonly current: CurrentTables;
  readonly access: Access;
  readonly confirmations: LinearizableReads;
  readonly stall: DiskStall;
  readonly slow: SlowRequests;
  readonly times: RequestTimes;
  readonly requests: LoggedRequests;
  readonly own: OwnVersion;
}

export class KeyReads {
  readonly #d: KeyReadsDependencies;
  readonly #timer: SampledTimer;

  constructor(d: KeyReadsDependencies) {
    this.#d = d;
    this.#timer = new SampledTimer(d.clock);
  }

  /** Resolves when this member has applied everything that was committed when it was called. */
  async linearizable(): Promise<void> {
    this.#d.lifecycle.assertRunning();
    await this.#d.confirmations.wait();
  }

  /** Runs a read as a client would, without permission checks; for health checks. */
  async probe(read: "linearizable" | "serializable"): Promise<void> {
    const { lifecycle, confirmations, stall, current, times } = this.#d;
    await times.whileReading("Range", async () => {
      lifecycle.assertRunning();
      if (read === "linearizable") await stall.unlessStalled(() => confirmations.wait());
      await current.read(({ store }) => times.whileRanging(() => void store.range(ALL_KEYS, { limit: 1 })));
    });
  }

  // ---- reads in several turns of the event loop --------------------------------------------------------------------

  async range(request: RangeRequest, context?: CallContext): Promise<RangeResponse> {
    const { slow, requests, clock } = this.#d;
    return slow.whileRanging(request, async () =>
      requests.withHeader(
        await this.#range(request, context, (store, read) => {
          const isOneKey = read.rangeEnd.length === 0;
          return isOneKey ? applyRange(store, read) : applyRangeInSlices(store, read, context?.share ?? clock);
        }),
      ),
    );
  }

  /** Like `range`, with the pairs in packed bytes, ready to be sent. */
  readRange(request: RangeRequest, context?: CallContext): Promise<EncodedRangeResponse> {
    const { slow, clock } = this.#d;
    const pace = context?.share ?? clock;
    return slow.whileRanging(request, async () =>
      this.#answerOf(await this.#range(request, context, (store, read) => readRangeInSlices(store, read, pace))),
    );
  }

  async *rangeStream(request: RangeRequest, context?: CallContext): AsyncGenerator<RangeResponse> {
    const { lifecycle, confirmations, current, clock, requests, times, own } = this.#d;
    lifecycle.assertRunning();
    if (!request.serializable) await confirmations.wait();
    const caller = await this.#mustRead(context, (checks, caller) => checks.range(caller, request));
    const pieces = rangePieces(rangeReadOf(request, own.answers), (piece) => {
      lifecycle.assertRunning();
      const uncounted = !piece.countOnly;
      return current.read(({ store }) =>
        times.whileRanging(() => applyRangeInSlices(store, piece, context?.share ?? clock, { uncounted })),
      );
    });
    for await (const piece of pieces) {
      this.#assertCurrent(caller);
      yield piece.header === undefined ? piece : requests.withHeader(piece);
    }
  }

  /** Runs a read-only transaction. */
  async txn(request: TxnRequest, context: CallContext | undefined): Promise<TxnResponse> {
    return decodeTxnResponse(await this.readTxn(request, context), this.#d.clock);
  }

  readTxn(request: TxnRequest, context?: CallContext): Promise<EncodedTxnResponse> {
    const { slow, clock, requests, times, own } = this.#d;
    const read = async (): Promise<EncodedTxnResponse> => {
      const { succeeded, revision, ranges } = await this.#readInTurns(
        isSerializableTxn(request),
        context,
        (checks, caller) => checks.txn(caller, request),
        (store) => readTxnInSlices(store, request, context?.share ?? clock, own.answers),
      );
      return { header: { ...requests.header(), revision }, succeeded, ranges: ranges.map(rangeResponseInTxn) };
    };
    return slow.whileReadingTxn(request, () => times.whileReading("ReadonlyTxn", read));
  }

  #range<Answer>(
    request: RangeRequest,
    context: CallContext | undefined,
    read: (store: Store, request: RangeRequest) => Answer | Promise<Answer>,
  ): Promise<Answer> {
    const { times, own } = this.#d;
    const check = (checks: RequestChecks, caller: Caller): void => {
      checks.range(caller, request);
    };
    const timed = (store: Store): Promise<Answer> =>
      times.whileRanging(() => read(store, rangeReadOf(request, own.answers)));
    return times.whileReading("Range", () => this.#readInTurns(request.serializable, context, check, timed));
  }

  async #readInTurns<Answer>(
    serializable: boolean,
    context: CallContext | undefined,
    check: (checks: RequestChecks, caller: Caller) => void,
    read: (store: Store) => Answer | Promise<Answer>,
  ): Promise<Answer> {
    const { lifecycle, confirmations, current } = this.#d;
    lifecycle.assertRunning();
    if (!serializable) await confirmations.wait();
    const caller = await this.#mustRead(context, check);
    const answer = await current.read(({ store }) => read(store));
    this.#assertCurrent(caller);
    return answer;
  }

  #answerOf({ revision, pairs, more, count }: EncodedRange): EncodedRangeResponse {
    return { header: { ...this.#d.requests.header(), revision }, pairs, more, count };
  }

  /** Returns the caller after checking its permissions; `ANONYMOUS` while authentication is disabled. */
  async #mustRead(
    context: CallContext | undefined,
    check: (checks: RequestChecks, caller: Caller) => void,
  ): Promise<Caller> {
    const { current, access } = this.#d;
    if (!current.tables.auth.isEnabled) return ANONYMOUS;
    const caller = await access.callerOf(context);
    if (current.readsAllowed !== undefined) await current.readsAllowed;
    const { auth, leases } = current.tables;
    check(new RequestChecks(auth, leases), caller);
    return caller;
  }

  /**
   * Rejects the result of a read during which users or roles changed, because its caller may no longer see it.
   *
   * @throws AuthError `AUTH_OLD_REVISION`
   */
  #assertCurrent({ revision }: Caller): void {
    assertAuthRevision(this.#d.current.tables, revision);
  }

  // ---- reads in one turn of the event loop -------------------------------------------------------------------------

  /** The newest pair of one key as an encoded `KeyValue`, or undefined. The callback may run before this returns. May also throw. */
  getWithCallback(request: GetRequest, receiver: Receiver<Uint8Array | undefined>, context?: CallContext): void {
    const { bytes, keyStart, keyEnd } = request;
    const { confirmations, slow, times } = this.#d;
    this.#readFor(request.serializable, receiver, context, ({ store, auth }, caller) => {
      auth.assertKeyReadPermission(caller, bytes, keyStart, keyEnd);
      this.#timer.begin();
      const pair = store.find(bytes, keyStart, keyEnd);
      times.onPlainRange(this.#timer.end(), confirmations.waitedMs);
      if (confirmations.waitedMs > slow.thresholdMs) {
        const shown = (): Partial<RangeRequest> => ({ key: bytes.slice(keyStart, keyEnd) });
        slow.onPlainRange(shown, pair === undefined ? 0 : 1, confirmations.waitedMs);
      }
      return pair;
    });
  }

  /** Like `getWithCallback`, for a key range; undefined when there are too many pairs to read at once. */
  rangeWithCallback(
    request: SimpleRangeRequest,
    receiver: Receiver<StoredPairs | undefined>,
    context?: CallContext,
  ): void {
    const { key, rangeEnd, limit } = request;
    const span = { key, end: rangeEnd === "\0" ? "" : rangeEnd };
    const { clock, confirmations, slow, times } = this.#d;
    this.#readFor(request.serializable, receiver, context, ({ store, auth }, caller) => {
      auth.assertRangeReadPermission(caller, key, rangeEnd);
      const began = clock.now();
      const found = store.pairs(span, limit);
      if (found === undefined) return found;
      times.onPlainRange(clock.now() - began, confirmations.waitedMs);
      if (confirmations.waitedMs > slow.thresholdMs) {
        const shown = (): Partial<RangeRequest> => ({
          key: bytesFromLatin1(key),
          rangeEnd: bytesFromLatin1(rangeEnd),
          limit,
        });
        slow.onPlainRange(shown, found.pairs.length, confirmations.waitedMs);
      }
      return found;
    });
  }

  /** `read` checks the permissions of the caller. */
  #readFor<Result>(
    serializable: boolean,
    receiver: Receiver<Result>,
    context: CallContext | undefined,
    read: (tables: Tables, caller: Caller) => Result,
  ): void {
    const { lifecycle, current, confirmations } = this.#d;
    lifecycle.assertRunning();
    if (current.readsAllowed !== undefined) settleReceiver(receiver, this.#readLater(serializable, context, read));
    else if (serializable) this.#readNow(read, receiver, context);
    else {
      confirmations.waitWithCallback({
        resolve: () => {
          if (current.readsAllowed === undefined) this.#readNow(read, receiver, context);
          else settleReceiver(receiver, this.#readLater(true, context, read));
        },
        reject: (error) => receiver.reject(error),
      });
    }
  }

  #readNow<Result>(
    read: (tables: Tables, caller: Caller) => Result,
    receiver: Receiver<Result>,
    context: CallContext | undefined,
  ): void {
    const { current, access } = this.#d;
    let result: Result;
    try {
      const caller = access.callerOf(context);
      if (caller instanceof Promise) {
        settleReceiver(
          receiver,
          caller.then((found) => current.read((tables) => read(tables, found))),
        );
        return;
      }
      result = read(current.tables, caller);
    } catch (error) {
      receiver.reject(error);
      return;
    }
    receiver.resolve(result);
  }

  async #readLater<Result>(
    serializable: boolean,
    context: CallContext | undefined,
    read: (tables: Tables, caller: Caller) => Result,
  ): Promise<Result> {
    const { confirmations, access, current } = this.#d;
    if (!serializable) await confirmations.wait();
    const caller = await access.callerOf(context);
    return current.read((tables) => read(tables, caller));
  }
}

/** @param revision auth revision at the start of a read; 0 if authentication was disabled. @throws AuthError `AUTH_OLD_REVISION` */
export function assertAuthRevision({ auth }: Tables, revision: number): void {
  if (revision === 0 || revision === auth.revision) return;
  throw new AuthError(
    "AUTH_OLD_REVISION",
    `users or roles changed during the read, from auth revision ${revision} to ${auth.revision}`,
  );
}

function isSerializableTxn(request: TxnRequest): boolean {
  return [...request.success, ...request.failure].every(
    ({ request: operation }) => operation?.$case === "requestRange" && operation.value.serializable,
  );
}
