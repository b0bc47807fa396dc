/** The renewals of one lease, for a loop. */
import type { Optional } from "../../base/optional.js";
import type { LeaseKeepAliveResponse } from "../../base/proto/index.js";
import { GrpcStatus } from "../../net/grpc/status.js";
import { isTransient, RpcError } from "../errors.js";
import { type LeaseLoss, LeaseRenewal } from "../lease-renewal.js";
import { after } from "../timers.js";
import type { SharedRenewals } from "./shared-renewals.js";
import type { Streams } from "./streams.js";
import { LEADER_WAIT_MS } from "./unary-calls.js";

/** The first renewal gets this much more time than a call, so that a failed connection reports its own reason. */
const CONNECT_REPORT_MS = 500;

/** See `Client.leaseKeepAlive`. */
export async function* keepLeaseAlive(
  { parts, options }: Streams,
  renewals: SharedRenewals,
  id: bigint,
  signal: AbortSignal | undefined,
): AsyncGenerator<LeaseKeepAliveResponse> {
  const state: Optional<{ unread?: LeaseKeepAliveResponse; error?: Error; loss?: LeaseLoss; due?: () => void }> = {};
  const firstMs = Math.min(options.callTimeoutMs, parts.selection.hasChoice ? LEADER_WAIT_MS : Infinity);
  let wake = (): void => undefined;
  const update = (change: typeof state): void => (Object.assign(state, change), wake());
  const renewal = new LeaseRenewal<LeaseKeepAliveResponse>({
    open: (listener) => renewals.open(listener),
    onRenewed: (unread) => update({ unread, error: undefined }),
    onFailure: (error) => (update({ error, due: undefined }), parts.selection.hasChoice && isTransient(error)),
    onLoss: (loss) => update({ loss }),
    // Only the loop sends renewals, so one that is not read any more keeps no lease.
    startTimer: (delayMs, due) => after(delayMs, () => update({ due })),
  });
  const stop = (): void => (renewal.stop(), wake());
  signal?.throwIfAborted();
  signal?.addEventListener("abort", stop);
  try {
    renewal.start(id, (firstMs + CONNECT_REPORT_MS) / 1000);
    while (!renewal.isOver) {
      const { unread, due } = state;
      state.unread = state.due = undefined;
      due?.();
      if (unread === undefined) await new Promise<void>((resolve) => (wake = resolve));
      else yield unread;
    }
    signal?.throwIfAborted();
    if (state.loss !== "not-found")
      throw state.error ?? new RpcError(GrpcStatus.deadlineExceeded, "no renewal in time");
  } finally {
    signal?.removeEventListener("abort", stop);
    stop();
  }
}
