/**
 * The timeout of proposals, and the error that a caller gets when it expires.
 *
 * A member cannot know why a proposal was not applied in time. The error names the most likely
 * cause, by the rules of etcd's `parseProposeCtxErr`: a change of the leader, a lost connection, or
 * neither.
 */
import { majorityOf } from "../../../base/majority.ts";
import type { Leadership } from "../cluster/leadership.ts";
import { countConnected, isConnectedSince } from "../cluster/reconfiguration.ts";
import { RequestError } from "../errors.ts";
import { requestTimeoutMs, type MemberOptions } from "../options.ts";
import type { PeerLinks } from "../peers/peer-links.ts";

export interface RequestTimeoutsDependencies {
  readonly options: MemberOptions;
  readonly leadership: Leadership;
  readonly peerLinks: PeerLinks;
}

export class RequestTimeouts {
  /** How long a caller waits for its response, in milliseconds. */
  readonly ms: number;
  readonly #dependencies: RequestTimeoutsDependencies;

  constructor(dependencies: RequestTimeoutsDependencies) {
    this.#dependencies = dependencies;
    this.ms = requestTimeoutMs(dependencies.options);
  }

  /**
   * Returns the error for a request that has timed out.
   *
   * @param requestedAt when the request was made, on the monotonic clock
   */
  error(requestedAt: number): RequestError {
    const detail = `no response within ${this.ms} ms; it may still be applied`;
    if (this.#wasLeaderFailing(requestedAt)) {
      return new RequestError(
        "SERVER_TIMEOUT_LEADER_FAILED",
        `${detail}; the leader changed meanwhile`,
      );
    }
    if (this.#hasLostConnection(requestedAt)) {
      return new RequestError(
        "SERVER_TIMEOUT_CONNECTION_LOST",
        `${detail}; other members cannot be reached`,
      );
    }
    return new RequestError("SERVER_TIMEOUT", detail);
  }

  /** Whether a request was made in the two election timeouts before the current leader took over. */
  #wasLeaderFailing(requestedAt: number): boolean {
    const { options, leadership } = this.#dependencies;
    const previousLeaderLostAt = leadership.since - 2 * options.electionMs;
    return requestedAt > previousLeaderLostAt && requestedAt < leadership.since;
  }

  /**
   * Whether a connection that the request needed was down at some time since the request. A leader
   * needs a majority of the members, and a follower needs the leader.
   */
  #hasLostConnection(requestedAt: number): boolean {
    const { leadership, peerLinks } = this.#dependencies;
    const view = peerLinks.view();
    if (leadership.isLeader) {
      return countConnected(view, view.members, requestedAt) < majorityOf(view.members.length);
    }
    return leadership.hasLeader && !isConnectedSince(view, leadership.leader, requestedAt);
  }
}
