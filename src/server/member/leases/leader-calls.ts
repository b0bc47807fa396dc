/**
 * Runs a lease request on the leader, which may be this member, and retries until the request times
 * out. etcd's `LeaseRenew` and `LeaseTimeToLive` have a similar loop.
 *
 * When the leader changes, the wait for the old leader ends at once, and the request is repeated.
 * The old leader may hang for longer than the lease lasts.
 */
import { CodedError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import type { Membership } from "../../../storage/membership/membership.ts";
import type { PeerTransport } from "../../../storage/membership/peer-transport.ts";
import type { Leadership } from "../cluster/leadership.ts";
import { type CallContext, isAbandoned } from "../contract.ts";
import { canceled, RequestError } from "../errors.ts";
import type { Lifecycle } from "../lifecycle.ts";
import { type MemberOptions, requestTimeoutMs } from "../options.ts";

/** Pause between attempts while there is a leader, as in etcd's `LeaseRenew`. */
const LEADER_RETRY_MS = 50;

export interface LeaderCallsDependencies {
  readonly transport: PeerTransport | undefined;
  readonly clock: Clock;
  readonly options: MemberOptions;
  readonly membership: Membership;
  readonly lifecycle: Lifecycle;
  readonly leadership: Leadership;
}

/** Sends a request to the leader's peer URLs. Resolves with undefined if there is no response. */
type Forward<Response> = (
  transport: PeerTransport,
  urls: readonly string[],
) => Promise<Response | undefined>;

export class LeaderCalls {
  readonly #dependencies: LeaderCallsDependencies;

  constructor(dependencies: LeaderCallsDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Calls `serveLocally` while this member is the leader, and `forward` while another member is.
   *
   * @throws RequestError `SERVER_TIMEOUT` or `SERVER_NO_LEADER` when the time is over; and any
   *   error of the two functions that a retry would not cure
   */
  async run<Response>(
    serveLocally: () => Promise<Response>,
    forward: Forward<Response>,
    context: CallContext | undefined,
  ): Promise<Response> {
    const { clock, options, lifecycle, leadership, membership, transport } = this.#dependencies;
    const deadline = clock.now() + requestTimeoutMs(options);

    for (;;) {
      lifecycle.assertRunning();
      if (isAbandoned(context)) throw canceled();

      try {
        if (leadership.isLeader) return await serveLocally();
        const leader = membership.member(leadership.actingLeader);
        if (leader !== undefined && transport !== undefined) {
          const response = await leadership.unlessChanged(forward(transport, leader.peerUrls));
          if (response !== undefined) return response;
        }
      } catch (error) {
        if (!isRetryable(error)) throw error;
      }

      const pauseMs = leadership.hasLeader ? LEADER_RETRY_MS : options.electionMs;
      if (clock.now() + pauseMs > deadline) throw this.#timeoutError();
      await this.#pause(pauseMs);
    }
  }

  #timeoutError(): RequestError {
    const { leadership } = this.#dependencies;
    if (!leadership.hasLeader) {
      return new RequestError(
        "SERVER_NO_LEADER",
        "there is no leader to serve requests for the lease",
      );
    }
    return new RequestError(
      "SERVER_TIMEOUT",
      `the leader ${memberIdText(leadership.leader)} does not respond to requests for the lease`,
    );
  }

  /** Waits for this time, or until the leader changes. */
  async #pause(pauseMs: number): Promise<void> {
    const { clock, leadership } = this.#dependencies;
    const { promise: elapsed, resolve } = Promise.withResolvers<void>();
    const timer = clock.after(pauseMs, resolve, "process");
    // The rejection only means that the leader has changed, so the retry can begin at once.
    await leadership.unlessChanged(elapsed).catch(() => timer.cancel());
  }
}

/** Whether a retry may succeed, because the leader may have changed. */
function isRetryable(error: unknown): boolean {
  if (!(error instanceof CodedError)) return false;
  const { code } = error as CodedError<string>;
  return code === "SERVER_NOT_PRIMARY" || code === "PEER_REFUSED";
}
