/**
 * Tracks which clients renew which leases, so that a client can be told when a test ends its lease.
 *
 * In real time, a client notices by its own timer that it has lost a lease. But that timer does not
 * see `advance`, so the client would rely on a lock that another client already has. The server
 * therefore sends a response with a TTL of 0 on the client's stream of renewals, as it would for
 * the renewal of a missing lease. Every etcd client understands that response.
 *
 * The waits in this file are limited by a number of short pauses, not by a time. So even on a busy
 * host, a client in this process gets that many event loop iterations.
 */
import { monotonicNow } from "../../base/platform/node/real-time.ts";
import {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
} from "../../base/proto/generated/etcdserverpb/lease.ts";
import type { Call, Handler, HandlerTable, MessageStream } from "../../net/grpc/handler.ts";
import type { MemberServices } from "../../server/member/services.ts";
import { overriding } from "../overriding.ts";
import { pause, untilIdle } from "../time/settle.ts";

export const KEEP_ALIVE_PATH = "/etcdserverpb.Lease/LeaseKeepAlive";
const GRANT_PATH = "/etcdserverpb.Lease/LeaseGrant";

const PAUSE_MS = 1;
/**
 * The longest wait for a message to arrive. A client that has lost its only lease ends the wait
 * earlier, by closing its stream.
 */
const DELIVERY_PAUSES_MAX = 50;
/** The longest wait for a client to open a new stream, after the server has broken its stream. */
const RECONNECT_PAUSES_MAX = 1_000;
/** A client whose stream broke longer ago than this is no longer expected to open a new stream. */
const RECONNECT_EXPECTED_MS = 2_000;

/** An open stream of lease renewals. */
interface RenewalStream {
  readonly stream: MessageStream;
  readonly member: MemberServices;
  /** All leases that the client has renewed on this stream. */
  readonly leaseIds: Set<bigint>;
  /** The number of renewals that have not had their response yet. */
  pendingCount: number;
}

export class LeaseHolders {
  readonly #openStreams = new Set<RenewalStream>();
  /**
   * The time at which the server broke the stream on which a lease was renewed. The entry is
   * removed when the holder renews that lease on a new stream.
   */
  readonly #brokenAtByLeaseId = new Map<bigint, number>();
  /** The leases whose holders `notifyThenEnd` is telling now. */
  #endingLeaseIds: ReadonlySet<bigint> = new Set();
  /** Whether a lease was granted or renewed since the last `awaitRenewals`. */
  #hasRecentActivity = false;

  /**
   * Wraps a member's handlers, so that grants and renewals are tracked. Pass the handlers that
   * already have their faults, so that no fault can keep a holder from being told.
   */
  wrap(handlers: HandlerTable, member: MemberServices): HandlerTable {
    return new Map(
      [...handlers].map(([path, handler]) => [path, this.#wrapHandler(path, handler, member)]),
    );
  }

  /**
   * Lets the renewals that are on their way take effect, such as the renewal that clients send
   * right after a grant.
   */
  async awaitRenewals(): Promise<void> {
    await untilIdle([]);
    if (!this.#hasRecentActivity) return;

    await pause(PAUSE_MS);
    await untilIdle([]);
    await waitWhile(DELIVERY_PAUSES_MAX, () =>
      this.#openStreams.values().some(({ pendingCount }) => pendingCount > 0),
    );
    this.#hasRecentActivity = false;
  }

  /** Tells the holders that their leases have ended, waits until they know, and then calls `end`. */
  async notifyThenEnd(leaseIds: readonly bigint[], end: () => Promise<void>): Promise<void> {
    const endingIds = new Set(leaseIds);
    this.#endingLeaseIds = endingIds;
    try {
      // 1. Tell the holders that have an open stream.
      for (const renewals of this.#openStreams) {
        for (const id of renewals.leaseIds) {
          if (endingIds.has(id)) sendLeaseEnded(renewals, id);
        }
      }

      // 2. Wait for the holders whose streams have just broken. `#onRenewal` tells them.
      const reconnectingIds = leaseIds.filter((id) => this.#isReconnectExpected(id));
      await waitWhile(RECONNECT_PAUSES_MAX, () =>
        reconnectingIds.some((id) => this.#brokenAtByLeaseId.has(id)),
      );

      // 3. Give the messages time to arrive.
      await waitWhile(DELIVERY_PAUSES_MAX, () =>
        this.#openStreams.values().some((renewals) => !renewals.leaseIds.isDisjointFrom(endingIds)),
      );
      await end();
    } finally {
      this.#endingLeaseIds = new Set();
      for (const id of leaseIds) this.#brokenAtByLeaseId.delete(id);
    }
  }

  #isReconnectExpected(leaseId: bigint): boolean {
    const brokenAt = this.#brokenAtByLeaseId.get(leaseId);
    return brokenAt !== undefined && monotonicNow() - brokenAt < RECONNECT_EXPECTED_MS;
  }

  #wrapHandler(path: string, handler: Handler, member: MemberServices): Handler {
    if (path === KEEP_ALIVE_PATH && handler.kind === "bidirectional") {
      return {
        kind: "bidirectional",
        handle: (stream, call) => this.#serveRenewals(handler.handle, stream, call, member),
      };
    }
    if (path === GRANT_PATH && handler.kind === "unary") {
      return {
        ...handler,
        kind: "unary",
        handle: (request, call) => {
          this.#hasRecentActivity = true;
          return handler.handle(request, call);
        },
      };
    }
    return handler;
  }

  /** Lets `handle` serve a stream of renewals, and observes its requests, its responses and its end. */
  #serveRenewals(
    handle: (stream: MessageStream, call: Call) => void,
    stream: MessageStream,
    call: Call,
    member: MemberServices,
  ): void {
    const renewals: RenewalStream = { stream, member, leaseIds: new Set(), pendingCount: 0 };
    const send = (response: Uint8Array): boolean => {
      renewals.pendingCount--;
      return stream.send(response);
    };
    const end = (error?: unknown): void => {
      if (error !== undefined) {
        for (const id of renewals.leaseIds) this.#brokenAtByLeaseId.set(id, monotonicNow());
      }
      stream.end(error);
    };
    handle(overriding(stream, { send, end }), call);
    if (call.signal.aborted) return;

    this.#openStreams.add(renewals);
    call.signal.addEventListener("abort", () => this.#openStreams.delete(renewals), { once: true });
    const { onMessage: passToHandler } = stream;
    stream.onMessage = (request) => this.#onRenewal(renewals, request, passToHandler);
  }

  #onRenewal(
    renewals: RenewalStream,
    request: Uint8Array,
    passToHandler: (request: Uint8Array) => void,
  ): void {
    const leaseId = maybeLeaseIdOf(request);
    if (leaseId === undefined) {
      // The handler rejects a malformed request.
      passToHandler(request);
      return;
    }

    renewals.leaseIds.add(leaseId);
    this.#brokenAtByLeaseId.delete(leaseId);
    if (this.#endingLeaseIds.has(leaseId)) {
      // The member still has the lease, and would renew it.
      sendLeaseEnded(renewals, leaseId);
      return;
    }

    renewals.pendingCount++;
    this.#hasRecentActivity = true;
    passToHandler(request);
  }
}

function sendLeaseEnded({ stream, member }: RenewalStream, leaseId: bigint): void {
  const response = { header: member.requests.header(), ID: leaseId, TTL: 0 };
  stream.send(LeaseKeepAliveResponse.encode(response).finish());
}

/** Returns undefined if the bytes are not a valid request. */
function maybeLeaseIdOf(request: Uint8Array): bigint | undefined {
  try {
    return LeaseKeepAliveRequest.decode(request).ID;
  } catch {
    return undefined;
  }
}

/** Pauses while `condition` holds, but at most `pausesMax` times. */
async function waitWhile(pausesMax: number, condition: () => boolean): Promise<void> {
  for (let pauses = 0; pauses < pausesMax && condition(); pauses++) await pause(PAUSE_MS);
}
