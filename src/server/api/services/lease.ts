/**
 * The Lease service.
 *
 * etcd serves the renewals on a keep-alive stream one after the other, so a renewal that has to
 * wait blocks the renewals of other leases. That happens when a lease has expired and is being
 * revoked. Here each renewal gets its response as soon as it is done, so responses can overtake
 * each other.
 */
import { concatBytes } from "../../../base/binary/bytes.ts";
import { CodedError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import { encodeTimeToLive } from "../../../base/proto/fast/lease-keys.ts";
import type { Call, Handler, MessageStream } from "../../../net/grpc/handler.ts";
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseLeasesRequest,
  LeaseLeasesResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
} from "../../../base/proto/generated/etcdserverpb/lease.ts";
import type { ResponseHeader } from "../../../base/proto/generated/etcdserverpb/header.ts";
import type { CallContext, LeaseList, Receiver } from "../../member/contract.ts";
import type { MemberServices } from "../../member/services.ts";
import {
  checkCall,
  contextOf,
  decodeRequest,
  type HandlerEntry,
  requiresLeader,
  type ServiceDependencies,
  unary,
  unaryWithEncoder,
} from "../request-handling.ts";

/**
 * This many keep-alive requests of one stream may wait for their responses. Usually no request
 * waits.
 */
const KEEP_ALIVES_WAITING_MAX = 1_000;

/** The number of leases that are encoded without a pause. That takes 1 to 2 ms. */
const LEASES_PER_SLICE = 10_000;

export function leaseHandlers(dependencies: ServiceDependencies): HandlerEntry[] {
  const { clock, member } = dependencies;

  const grant = unary(dependencies, LeaseGrantRequest, LeaseGrantResponse, (request, context) =>
    member.leases.leaseGrant(request, context),
  );
  const revoke = unary(dependencies, LeaseRevokeRequest, LeaseRevokeResponse, (request, context) =>
    member.leases.leaseRevoke(request, context),
  );
  const timeToLive = unaryWithEncoder(
    dependencies,
    LeaseTimeToLiveRequest,
    encodeTimeToLive,
    (request, context) => member.leases.leaseTimeToLive(request, context),
  );
  const list = unaryWithEncoder(
    dependencies,
    LeaseLeasesRequest,
    (leases: LeaseList) => encodeLeaseList(leases, clock),
    (_request, context) => member.leases.leaseLeases(context),
  );
  const keepAlive: Handler = {
    kind: "bidirectional",
    // A renewal must not wait behind the large responses of other calls on its connection.
    isUrgent: true,
    handle: (stream, call) => {
      checkCall(dependencies, call, "stream", false);
      new KeepAliveCall(stream, member, contextOf(call)).begin(call);
    },
  };

  return [
    ["/etcdserverpb.Lease/LeaseGrant", grant],
    ["/etcdserverpb.Lease/LeaseRevoke", revoke],
    ["/etcdserverpb.Lease/LeaseTimeToLive", timeToLive],
    ["/etcdserverpb.Lease/LeaseLeases", list],
    ["/etcdserverpb.Lease/LeaseKeepAlive", keepAlive],
  ];
}

/**
 * Encodes a `LeaseLeasesResponse` in slices, between which the event loop runs. Protobuf merges
 * concatenated messages, so the header and each slice can be encoded as a message of its own.
 */
async function encodeLeaseList(
  { header, ids }: LeaseList,
  clock: Pick<Clock, "yield">,
): Promise<Uint8Array> {
  const parts = [LeaseLeasesResponse.encode({ header, leases: [] }).finish()];
  for (let start = 0; start < ids.length; start += LEASES_PER_SLICE) {
    if (start > 0) await clock.yield();
    const leases = Array.from(ids.subarray(start, start + LEASES_PER_SLICE), (ID) => ({ ID }));
    parts.push(LeaseLeasesResponse.encode({ header: undefined, leases }).finish());
  }
  return concatBytes(parts);
}

/** One LeaseKeepAlive call. Each request on its stream renews a lease, and gets one response. */
class KeepAliveCall {
  readonly #stream: MessageStream;
  readonly #member: MemberServices;
  readonly #context: CallContext;

  /** The number of requests that have no response yet. */
  #pendingCount = 0;
  /** Whether the stream's queue is full, because the client does not read its responses. */
  #isQueueFull = false;
  /** Whether the reading of requests is paused. */
  #isPaused = false;

  /** Whether the client has closed its sending side. */
  #hasFinishedSending = false;
  #hasEnded = false;
  /** Removes this stream from the member's list of open streams. */
  #unregister: () => void = () => undefined;

  constructor(stream: MessageStream, member: MemberServices, context: CallContext) {
    this.#stream = stream;
    this.#member = member;
    this.#context = context;
  }

  /** Begins to read the client's requests. */
  begin(call: Call): void {
    this.#stream.onMessage = (bytes) => this.#onRequest(bytes);
    this.#stream.onEnd = () => {
      this.#hasFinishedSending = true;
      this.#endIfDone();
    };
    this.#stream.onDrain = () => {
      this.#isQueueFull = false;
      this.#updatePause();
    };
    this.#stream.onClose = () => this.#markEnded();

    // The member ends the stream when it stops, or when it lacks a leader that the client requires.
    this.#unregister = this.#member.streams.add(requiresLeader(call), (error) => this.#end(error));
  }

  #onRequest(bytes: Uint8Array): void {
    let leaseId: bigint;
    try {
      leaseId = decodeRequest(LeaseKeepAliveRequest, bytes).ID;
    } catch (error) {
      this.#end(error);
      return;
    }

    // Take the header before the renewal. A response must not report a lease as alive at a revision
    // at which it was already revoked.
    const header = this.#member.requests.header();
    this.#pendingCount++;
    this.#updatePause();

    const receiver: Receiver<number> = {
      resolve: (ttlSeconds) => this.#respond(header, leaseId, ttlSeconds),
      reject: (error) => this.#onRenewalFailed(header, leaseId, error),
    };
    try {
      this.#member.leases.leaseKeepAliveWithCallback(leaseId, receiver, this.#context);
    } catch (error) {
      receiver.reject(error);
    }
  }

  /** As in etcd, a lease that does not exist gets a TTL of 0. Any other error ends the stream. */
  #onRenewalFailed(header: ResponseHeader, leaseId: bigint, error: unknown): void {
    if (error instanceof CodedError && error.code === "LEASE_NOT_FOUND") {
      this.#respond(header, leaseId, 0);
    } else {
      this.#end(error);
    }
  }

  #respond(header: ResponseHeader, leaseId: bigint, ttlSeconds: number): void {
    this.#pendingCount--;
    if (this.#hasEnded) return;

    const response = LeaseKeepAliveResponse.encode({ header, ID: leaseId, TTL: ttlSeconds });
    const hasQueueSpace = this.#stream.send(response.finish());
    if (!hasQueueSpace) this.#isQueueFull = true;
    this.#updatePause();
    this.#endIfDone();
  }

  /** Stops reading requests while the client reads no responses, or has too many pending requests. */
  #updatePause(): void {
    const mustPause = this.#isQueueFull || this.#pendingCount >= KEEP_ALIVES_WAITING_MAX;
    if (mustPause === this.#isPaused) return;
    this.#isPaused = mustPause;
    if (mustPause) {
      this.#stream.pause();
    } else {
      this.#stream.resume();
    }
  }

  /** Ends the call successfully once the client's last request has its response. */
  #endIfDone(): void {
    if (this.#hasFinishedSending && this.#pendingCount === 0) this.#end();
  }

  /** Ends the call, with an error if one is given. */
  #end(error?: unknown): void {
    if (this.#hasEnded) return;
    this.#markEnded();
    this.#stream.end(error);
  }

  /** Records that the call has ended, whichever side has ended it. */
  #markEnded(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#unregister();
  }
}
