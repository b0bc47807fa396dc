/**
 * Carries the renewals of all leases of a client on one gRPC stream.
 *
 * Each holder of a lease opens a _line_, which behaves like a stream of its own: it gets one
 * response to each request, and it fails when the shared stream fails.
 *
 * The danger of sharing is that one bad stream, or one bad lease, costs all other leases. So:
 *
 * - A lease's next renewal may become due while the response to its previous renewal is overdue. If
 *   the stream has been _silent_ since that renewal, a second stream gets the same requests. The
 *   stream that responds first is kept.
 * - If the stream has sent other responses since, it is only _slow_. The line then moves to a spare
 *   stream.
 * - An expired token fails no line. The stream is reopened with a new token.
 * - A lease that the user may not renew fails only its own lines.
 */
import {
  LeaseDefinition,
  type LeaseKeepAliveResponse,
} from "../../base/proto/generated/etcdserverpb/lease.ts";
import { GrpcStatus } from "../../net/grpc/status.ts";
import { RpcError } from "../errors.ts";
import { monotonicNow } from "../timers.ts";
import { type Credentials, TOKEN_RENEWALS_MAX } from "./login.ts";
import type { MemberStream } from "./member-stream.ts";
import type { Streams } from "./streams.ts";
import { type WireFormat, wireFormatOf } from "./wire.ts";

/** A renewal is overdue when it has had no response for this long. */
const OVERDUE_MS = 500;

/**
 * The number of spare streams. A follower of etcd forwards the renewals of a stream one at a time,
 * so a single stream can be too slow for many leases.
 */
const SPARES_MAX = 32;

/** Receives what happens on one line. */
export interface RenewalListener<Response = LeaseKeepAliveResponse> {
  onResponse(response: Response): void;
  /** Called when the line has failed. The line is closed by then. */
  onError(error: Error): void;
}

/** One holder's share of a stream of renewals. */
export interface RenewalLine {
  /** Sends a renewal. It does nothing if the line is closed. */
  send(leaseId: bigint): void;
  close(): void;
}

/** A renewal that has no response yet. */
interface PendingRenewal {
  readonly listener: RenewalListener;
  /** When the renewal was sent, in monotonic milliseconds. */
  readonly sentAt: number;
}

/** One gRPC stream of renewals. */
interface RenewalStream {
  readonly stopOpening: AbortController;
  state:
    | { readonly kind: "opening" }
    | { readonly kind: "open"; readonly call: MemberStream; readonly credentials: Credentials };
}

/** How promptly the stream responds to the renewals of one lease. */
type Pace =
  /** No renewal of the lease is overdue. */
  | "timely"
  /** A renewal is overdue, but the stream has sent other responses since that renewal. */
  | "slow"
  /** A renewal is overdue, and the stream has sent nothing since that renewal. */
  | "silent";

export class SharedRenewals {
  readonly #streamOpener: Streams;
  readonly #wireFormat: WireFormat<{ ID: bigint }, LeaseKeepAliveResponse>;

  /** The open lines by their listeners, each with the IDs of the leases that it has renewed. */
  readonly #leasesByLine = new Map<RenewalListener, Set<bigint>>();
  /**
   * The renewals without a response, by lease ID and oldest first. The renewals of a closed line
   * stay here, because the server still responds to them.
   */
  readonly #pendingByLease = new Map<bigint, PendingRenewal[]>();

  /** The gRPC stream. After a silence there are two streams, until one of them responds. */
  readonly #streams = new Set<RenewalStream>();
  /**
   * How the pending renewals are sent. A denied permission ends the stream without naming the
   * lease, so to find that lease, the pending leases are renewed one by one.
   */
  #mode: "all-at-once" | "one-by-one" = "all-at-once";
  /** How often the token was replaced since the last response. */
  #tokenRenewalCount = 0;
  #lastResponseAt = Number.NEGATIVE_INFINITY;

  /** The objects for the spare streams. Each is created when the first line moves to it. */
  readonly #spares: SharedRenewals[] = [];
  #movedLineCount = 0;

  constructor(streamOpener: Streams) {
    this.#streamOpener = streamOpener;
    const { leaseKeepAlive } = LeaseDefinition.methods;
    this.#wireFormat = wireFormatOf(LeaseDefinition, leaseKeepAlive, streamOpener.options);
  }

  /** Opens a line. If the shared stream is slow, the line moves to a spare stream, at most once. */
  open(listener: RenewalListener): RenewalLine {
    const sharedLine = this.#openLine(listener);
    let spareLine: RenewalLine | undefined;
    return {
      send: (leaseId) => {
        if (spareLine === undefined && this.#shouldMoveLine(listener, leaseId)) {
          spareLine = this.#nextSpare().#openLine(listener);
        }
        const currentLine = spareLine ?? sharedLine;
        currentLine.send(leaseId);
      },
      // The shared line stays open after a move, because its late responses still count.
      close: () => {
        spareLine?.close();
        sharedLine.close();
      },
    };
  }

  /** Opens a line that stays on this object's stream. */
  #openLine(listener: RenewalListener): RenewalLine {
    this.#leasesByLine.set(listener, new Set());
    return {
      send: (leaseId) => this.#sendRenewal(listener, leaseId),
      close: () => this.#closeLine(listener),
    };
  }

  #shouldMoveLine(listener: RenewalListener, leaseId: bigint): boolean {
    const waitsForOtherLeases = this.#pendingByLease.size > 1;
    const isOpen = this.#leasesByLine.has(listener);
    return waitsForOtherLeases && isOpen && this.#paceOf(leaseId) === "slow";
  }

  /** Returns the spare for the next line that moves. The spares are used round robin. */
  #nextSpare(): SharedRenewals {
    const index = this.#movedLineCount % SPARES_MAX;
    this.#movedLineCount++;
    this.#spares[index] ??= new SharedRenewals(this.#streamOpener);
    return this.#spares[index];
  }

  #paceOf(leaseId: bigint): Pace {
    const oldest = this.#pendingByLease.get(leaseId)?.[0];
    if (oldest === undefined || monotonicNow() - oldest.sentAt < OVERDUE_MS) return "timely";
    return this.#lastResponseAt >= oldest.sentAt ? "slow" : "silent";
  }

  #sendRenewal(listener: RenewalListener, leaseId: bigint): void {
    const leasesOfLine = this.#leasesByLine.get(listener);
    // A closed line sends nothing.
    if (leasesOfLine === undefined) return;
    leasesOfLine.add(leaseId);
    this.#pendingByLease.getOrInsert(leaseId, []).push({ listener, sentAt: monotonicNow() });

    // A renewal that is not written here is written by `#writePendingRenewals`.
    const maySendNow = this.#mode === "all-at-once" || leaseId === this.#firstPendingLease();
    if (maySendNow) {
      for (const { state } of this.#streams) {
        if (state.kind === "open") this.#writeRenewal(state.call, leaseId);
      }
    }

    // Behind a proxy, a second stream may lead to a member that does not hang.
    const wantedStreamCount = this.#paceOf(leaseId) === "silent" ? 2 : 1;
    if (this.#streams.size < wantedStreamCount) void this.#runStream();
  }

  #writeRenewal(call: MemberStream, leaseId: bigint): void {
    call.write(this.#wireFormat.encode({ ID: leaseId }));
  }

  #firstPendingLease(): bigint | undefined {
    const [leaseId] = this.#pendingByLease.keys();
    return leaseId;
  }

  /** Closes a line. When the last line is closed, the streams are canceled. */
  #closeLine(listener: RenewalListener): void {
    const wasOpen = this.#leasesByLine.delete(listener);
    if (!wasOpen || this.#leasesByLine.size > 0) return;

    for (const stream of this.#streams) this.#cancelStream(stream);
    this.#pendingByLease.clear();
    this.#mode = "all-at-once";
    this.#tokenRenewalCount = 0;
  }

  #cancelStream(stream: RenewalStream): void {
    this.#streams.delete(stream);
    stream.stopOpening.abort();
    if (stream.state.kind === "open") stream.state.call.cancel();
  }

  /** Opens a stream, and reads it until it fails or is canceled. The promise never rejects. */
  async #runStream(): Promise<void> {
    const stream: RenewalStream = {
      stopOpening: new AbortController(),
      state: { kind: "opening" },
    };
    this.#streams.add(stream);

    try {
      const { call, credentials } = await this.#streamOpener.openLongLived(
        this.#wireFormat.path,
        stream.stopOpening.signal,
      );
      if (!this.#streams.has(stream)) {
        call.cancel();
        return;
      }
      stream.state = { kind: "open", call, credentials };
      this.#writePendingRenewals(call);

      for await (const bytes of call) {
        if (!this.#streams.has(stream)) return;
        this.#cancelStreamsExcept(stream);
        this.#onResponse(call, this.#wireFormat.decode(bytes));
      }
      // The end of the stream is a failure, because only a response says that a lease has ended.
      throw new RpcError(GrpcStatus.unavailable, "the server ended the stream");
    } catch (error) {
      this.#onStreamError(stream, error as Error);
    }
  }

  #cancelStreamsExcept(keptStream: RenewalStream): void {
    for (const stream of this.#streams) {
      if (stream !== keptStream) this.#cancelStream(stream);
    }
  }

  /** Writes the pending renewals of all leases, or in the mode `one-by-one`, of the first lease. */
  #writePendingRenewals(call: MemberStream): void {
    // If no lease is left to try, the search for a denied lease is over.
    if (this.#pendingByLease.size === 0) this.#mode = "all-at-once";

    for (const [leaseId, renewals] of this.#pendingByLease) {
      for (const _ of renewals) this.#writeRenewal(call, leaseId);
      if (this.#mode === "one-by-one") return;
    }
  }

  /** Passes a response to the line that has sent the lease's oldest pending renewal. */
  #onResponse(call: MemberStream, response: LeaseKeepAliveResponse): void {
    this.#lastResponseAt = monotonicNow();
    this.#tokenRenewalCount = 0;

    const renewals = this.#pendingByLease.get(response.ID);
    if (renewals === undefined) {
      this.#onUnrequestedResponse(response);
      return;
    }

    const { listener } = renewals.shift()!;
    if (renewals.length === 0) {
      this.#pendingByLease.delete(response.ID);
      // This lease is not the denied lease, so the search goes on with the next lease.
      if (this.#mode === "one-by-one") this.#writePendingRenewals(call);
    }
    if (this.#leasesByLine.has(listener)) listener.onResponse(response);
  }

  /** Handles a response without a request, with which `walnut/testing` reports a lease's end. */
  #onUnrequestedResponse(response: LeaseKeepAliveResponse): void {
    if (response.TTL > 0) return;
    for (const [listener, leaseIds] of this.#leasesByLine) {
      if (leaseIds.has(response.ID)) listener.onResponse(response);
    }
  }

  #onStreamError(stream: RenewalStream, error: Error): void {
    // If the stream was canceled here, that has caused the error.
    if (!this.#streams.has(stream)) return;
    this.#streams.delete(stream);
    // If a second stream is left, it has the same requests.
    if (this.#streams.size > 0) return;

    const { login } = this.#streamOpener.parts;
    const needsNewToken =
      login.mayNewTokenHelp(error) && this.#tokenRenewalCount < TOKEN_RENEWALS_MAX;
    const isLeaseDenied =
      this.#pendingByLease.size > 0 && error.message.endsWith("permission denied");
    if (needsNewToken) {
      // Newer versions of etcd check the token at each renewal, and a stream can outlive its token.
      this.#tokenRenewalCount++;
      login.forget(stream.state.kind === "open" ? stream.state.credentials : undefined);
    } else if (isLeaseDenied) {
      this.#onPermissionDenied(error);
    } else {
      this.#mode = "all-at-once";
      this.#failLines([...this.#leasesByLine.keys()], error);
    }

    // Send the remaining renewals on a new stream, unless a listener has already opened a stream by
    // sending a renewal.
    if (this.#pendingByLease.size > 0 && this.#streams.size === 0) void this.#runStream();
  }

  /** Fails the lines of the denied lease. If that lease is not known, starts the search for it. */
  #onPermissionDenied(error: Error): void {
    const hasSeveralSuspects = this.#mode === "all-at-once" && this.#pendingByLease.size > 1;
    if (hasSeveralSuspects) {
      this.#mode = "one-by-one";
      return;
    }

    const deniedLease = this.#firstPendingLease()!;
    this.#pendingByLease.delete(deniedLease);
    this.#mode = "all-at-once";
    const listeners = [...this.#leasesByLine]
      .filter(([, leaseIds]) => leaseIds.has(deniedLease))
      .map(([listener]) => listener);
    this.#failLines(listeners, error);
  }

  #failLines(listeners: readonly RenewalListener[], error: Error): void {
    // Close all lines first, because a listener may open a new line at once.
    for (const listener of listeners) this.#closeLine(listener);
    for (const listener of listeners) listener.onError(error);
  }
}
