/**
 * Implements `Client.leaseKeepAlive`, which presents the renewals of one lease as a loop.
 *
 * A `LeaseRenewal` (`sessions/lease-renewal.ts`) decides when to renew, and reports through
 * callbacks. They only fill an inbox and wake the loop. The loop itself sends each renewal that is
 * due, so the lease expires if the program stops reading the loop.
 */
import type { LeaseKeepAliveResponse } from "../../base/proto/generated/etcdserverpb/lease.ts";
import { GrpcStatus } from "../../net/grpc/status.ts";
import { isTransient, RpcError } from "../errors.ts";
import { type LeaseLoss, LeaseRenewal } from "../sessions/lease-renewal.ts";
import { runAfter } from "../timers.ts";
import type { SharedRenewals } from "./shared-renewals.ts";
import type { Streams } from "./streams.ts";
import { LEADER_WAIT_MS } from "./unary-calls.ts";

/**
 * The first renewal gets this much more time than a call, so that a connection that fails can
 * report its own reason before the lease is given up.
 */
const CONNECT_REPORT_MS = 500;

/** What the `LeaseRenewal` has reported while the loop was waiting, or was not being read. */
interface Inbox {
  /** The newest response that the loop has not yielded yet. */
  response: LeaseKeepAliveResponse | undefined;
  /** Sends the next renewal. It is set when that renewal is due. */
  sendDueRenewal: (() => void) | undefined;
  /** The last failure since the last response. */
  error: Error | undefined;
  loss: LeaseLoss | undefined;
}

/** Renews a lease and yields each response. `Client.leaseKeepAlive` says when the loop ends. */
export async function* keepLeaseAlive(
  { parts, options }: Streams,
  renewals: SharedRenewals,
  leaseId: bigint,
  signal: AbortSignal | undefined,
): AsyncGenerator<LeaseKeepAliveResponse> {
  const { hasChoice } = parts.selection;
  const inbox: Inbox = {
    response: undefined,
    sendDueRenewal: undefined,
    error: undefined,
    loss: undefined,
  };
  let wakeLoop = (): void => undefined;
  const report = (changes: Partial<Inbox>): void => {
    Object.assign(inbox, changes);
    wakeLoop();
  };

  const renewal = new LeaseRenewal<LeaseKeepAliveResponse>({
    open: (listener) => renewals.open(listener),
    onRenewed: (response) => report({ response, error: undefined }),
    onFailure: (error) => {
      report({ error, sendDueRenewal: undefined });
      return hasChoice && isTransient(error);
    },
    onLoss: (loss) => report({ loss }),
    startTimer: (delayMs, sendDueRenewal) => runAfter(delayMs, () => report({ sendDueRenewal })),
  });
  const stop = (): void => {
    renewal.stop();
    wakeLoop();
  };
  signal?.throwIfAborted();
  signal?.addEventListener("abort", stop);

  try {
    // The TTL is unknown until the first response, so the timeout for that response is used as the
    // TTL.
    const firstResponseMs = Math.min(options.callTimeoutMs, hasChoice ? LEADER_WAIT_MS : Infinity);
    renewal.start(leaseId, (firstResponseMs + CONNECT_REPORT_MS) / 1000);

    while (!renewal.isOver) {
      const { response, sendDueRenewal } = inbox;
      inbox.response = undefined;
      inbox.sendDueRenewal = undefined;
      sendDueRenewal?.();

      if (response === undefined) {
        const { promise, resolve } = Promise.withResolvers<void>();
        wakeLoop = resolve;
        await promise;
      } else {
        yield response;
      }
    }

    signal?.throwIfAborted();
    // A lease that the server no longer has is the normal end of the loop.
    if (inbox.loss === "not-found") return;
    throw inbox.error ?? new RpcError(GrpcStatus.deadlineExceeded, "no renewal in time");
  } finally {
    signal?.removeEventListener("abort", stop);
    stop();
  }
}
