/**
 * Tracks whether a peer is connected, and since when, like etcd's `peerStatus`. A success on any
 * channel makes the peer active, and a failure on any channel makes it inactive.
 *
 * There is one difference: a failed POST does not deactivate a peer whose streams are all open. An
 * open stream reports no further success, so nothing would make that peer active again.
 */
import { memberIdText } from "../../storage/membership/member.ts";
import type { DialFailure } from "../../storage/membership/peer-transport.ts";
import type { TransportContext } from "./transport-context.ts";

/** What has failed, in the words of etcd's text `failed to ACTION ID on SOURCE (REASON)`. */
interface FailedOperation {
  /** Such as `dial`. */
  readonly action: string;
  /** The channel, such as `stream Message`. */
  readonly source: string;
}

export class PeerStatus {
  /**
   * Why the last attempt to connect has failed, if that says something about the peer. The stream
   * readers set it, because they keep dialing while the peer is away.
   */
  dialFailure: DialFailure | undefined;

  readonly #context: TransportContext;
  readonly #peerIdText: string;
  readonly #metricLabels: Readonly<Record<string, string>>;
  readonly #areAllStreamsOpen: () => boolean;
  #activeSince: number | undefined;

  /** @param areAllStreamsOpen omitted for a sender that is not a member yet, and has no streams */
  constructor(
    context: TransportContext,
    peerId: bigint,
    areAllStreamsOpen: () => boolean = () => false,
  ) {
    this.#context = context;
    this.#peerIdText = memberIdText(peerId);
    this.#metricLabels = { Local: memberIdText(context.local.memberId), Remote: this.#peerIdText };
    this.#areAllStreamsOpen = areAllStreamsOpen;
  }

  /** The time (`Clock.now`) at which the peer became active. Undefined while it is inactive. */
  get activeSince(): number | undefined {
    return this.#activeSince;
  }

  activate(): void {
    this.dialFailure = undefined;
    if (this.#activeSince !== undefined) return;

    const { clock, log, metrics } = this.#context;
    this.#activeSince = clock.now();
    log.info("peer became active", { "peer-id": this.#peerIdText });
    metrics.set("etcd_network_active_peers", 1, this.#metricLabels);
  }

  /** Deactivates the peer after a failed pipeline request or snapshot, unless all streams are open. */
  onFailedPost(operation: FailedOperation, reason: string): void {
    if (!this.#areAllStreamsOpen()) this.deactivate(operation, reason);
  }

  deactivate({ action, source }: FailedOperation, reason: string): void {
    const { log, metrics } = this.#context;
    const error = `failed to ${action} ${this.#peerIdText} on ${source} (${reason})`;
    const fields = { "peer-id": this.#peerIdText, error };
    if (this.#activeSince === undefined) {
      log.debug("peer deactivated again", fields);
      return;
    }

    this.#activeSince = undefined;
    log.warn("peer became inactive (message send to peer failed)", fields);
    metrics.set("etcd_network_active_peers", 0, this.#metricLabels);
    metrics.count("etcd_network_disconnected_peers_total", 1, this.#metricLabels);
  }
}
