/**
 * The renewals of all leases of a client, on one gRPC stream. Each holder has a line, which behaves like a stream of
 * its own: it gets one response to each request, and fails with the stream.
 *
 * Invariant: an expired token ends no line, and a lease that the user may not renew ends only its own.
 */
import { LeaseDefinition, type LeaseKeepAliveResponse } from "../../base/proto/index.js";
import { GrpcStatus } from "../../net/grpc/status.js";
import { RpcError } from "../errors.js";
import { monotonicNow } from "../timers.js";
import { TOKEN_RENEWALS_MAX } from "./login.js";
import type { MemberStream } from "./member-stream.js";
import type { Streams } from "./streams.js";
import { type Wire, wire } from "./wire.js";

/** A stream that leaves a renewal unanswered until the next one is due, and for this long, gets a rival. */
const SILENT_MS_MIN = 500;
/** A follower of etcd forwards the renewals of a stream one at a time. Lines that wait too long for their turn move to so many others. */
const SPARES_MAX = 32;

export interface RenewalListener<Response = LeaseKeepAliveResponse> {
  onResponse(response: Response): void;
  /** The line is closed. */
  onError(error: Error): void;
}

export interface RenewalLine {
  send(id: bigint): void;
  close(): void;
}

export class SharedRenewals {
  readonly #streams: Streams;
  readonly #wire: Wire<{ ID: bigint }, LeaseKeepAliveResponse>;
  /** The leases that each line has renewed. */
  readonly #lines = new Map<RenewalListener, Set<bigint>>();
  /** The unanswered requests for each lease, the oldest first; also those of closed lines, which the server still answers. */
  readonly #pending = new Map<bigint, { readonly listener: RenewalListener; readonly at: number }[]>();
  /** The stream, and its rival until one of them responds. Undefined while a stream is being opened. */
  readonly #calls = new Map<AbortController, MemberStream | undefined>();
  /** Whether leases are renewed one at a time, to find the one that was denied: the error does not name it. */
  #isSearching = false;
  #tokenRenewals = 0;
  #answeredAt = Number.NEGATIVE_INFINITY;
  readonly #spares: SharedRenewals[] = [];
  #moves = 0;

  constructor(streams: Streams) {
    this.#streams = streams;
    this.#wire = wire(LeaseDefinition, LeaseDefinition.methods.leaseKeepAlive, streams.options);
  }

  open(listener: RenewalListener, mayMove = true): RenewalLine {
    let spare: RenewalLine | undefined;
    const send = (id: bigint): void => {
      if (mayMove && this.#pending.size > 1 && this.#overdueSince(id) <= this.#answeredAt && this.#lines.has(listener))
        spare ??= (this.#spares[this.#moves++ % SPARES_MAX] ??= new SharedRenewals(this.#streams)).open(
          listener,
          false,
        );
      return spare === undefined ? this.#send(listener, id) : spare.send(id);
    };
    this.#lines.set(listener, new Set());
    return { send, close: () => (spare?.close(), this.#close(listener)) };
  }

  /** When the lease's oldest unanswered renewal was sent, if that is long ago; otherwise NaN. */
  #overdueSince(id: bigint): number {
    return this.#pending.get(id)?.find(({ at }) => monotonicNow() - at >= SILENT_MS_MIN)?.at ?? NaN;
  }

  #send(listener: RenewalListener, id: bigint): void {
    if (this.#lines.get(listener)?.add(id) === undefined) return;
    this.#pending.set(id, [...(this.#pending.get(id) ?? []), { listener, at: monotonicNow() }]);
    if (!this.#isSearching || this.#pending.keys().next().value === id)
      for (const call of this.#calls.values()) call?.write(this.#wire.encode({ ID: id }));
    // Behind a proxy, another stream may lead to a member that does not hang.
    if (this.#calls.size < (this.#overdueSince(id) > this.#answeredAt ? 2 : 1)) void this.#run();
  }

  #close(listener: RenewalListener): void {
    if (!this.#lines.delete(listener) || this.#lines.size > 0) return;
    this.#cancelExcept(undefined);
    this.#pending.clear();
    [this.#isSearching, this.#tokenRenewals] = [false, 0];
  }

  #cancelExcept(kept: AbortController | undefined): void {
    for (const [stop, call] of this.#calls) {
      if (stop === kept) continue;
      this.#calls.delete(stop);
      stop.abort();
      call?.cancel();
    }
  }

  async #run(): Promise<void> {
    const stop = new AbortController();
    let opened: Awaited<ReturnType<Streams["openLasting"]>> | undefined;
    this.#calls.set(stop, undefined);
    try {
      const { call } = (opened = await this.#streams.openLasting(this.#wire.path, stop.signal));
      if (stop.signal.aborted) return call.cancel();
      this.#calls.set(stop, call);
      this.#writePending(call);
      for await (const bytes of call) {
        if (!this.#calls.has(stop)) return;
        this.#cancelExcept(stop);
        this.#onResponse(call, this.#wire.decode(bytes));
      }
      // Only a response says that a lease has ended.
      throw new RpcError(GrpcStatus.unavailable, "the server ended the stream");
    } catch (error) {
      if (!this.#calls.delete(stop) || this.#calls.size > 0) return;
      const { login } = this.#streams.parts;
      // Newer versions of etcd check the token at each renewal, so a stream can outlive it.
      if (login.canRemedy(error) && this.#tokenRenewals++ < TOKEN_RENEWALS_MAX) login.forget(opened?.credentials);
      else this.#onError(error as Error);
      if (this.#pending.size > 0 && this.#calls.size === 0) void this.#run();
    }
  }

  #writePending(call: MemberStream): void {
    for (const [ID, requests] of this.#pending) {
      for (const _ of requests) call.write(this.#wire.encode({ ID }));
      if (this.#isSearching) return;
    }
    this.#isSearching = false;
  }

  #onResponse(call: MemberStream, response: LeaseKeepAliveResponse): void {
    const requests = this.#pending.get(response.ID);
    const listener = requests?.shift()!.listener;
    [this.#answeredAt, this.#tokenRenewals] = [monotonicNow(), 0];
    if (requests?.length === 0 && this.#pending.delete(response.ID) && this.#isSearching) this.#writePending(call);
    if (listener !== undefined) return this.#lines.has(listener) ? listener.onResponse(response) : undefined;
    // `walnut/testing` reports the end of a lease unasked.
    for (const [each, ids] of this.#lines) if (ids.has(response.ID) && response.TTL <= 0) each.onResponse(response);
  }

  #onError(error: Error): void {
    const [first] = this.#pending;
    const isDenied = first !== undefined && error.message.endsWith("permission denied");
    this.#isSearching = isDenied && !this.#isSearching && this.#pending.size > 1;
    if (this.#isSearching) return;
    if (isDenied) this.#pending.delete(first[0]);
    const ended = [...this.#lines].filter(([, ids]) => !isDenied || ids.has(first[0]));
    for (const [listener] of ended) this.#close(listener);
    for (const [listener] of ended) listener.onError(error);
  }
}
