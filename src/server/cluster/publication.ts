/**
 * At startup a member publishes its name and client URLs through the log. It serves clients once its own entry is applied, because then it has caught
 * up with the cluster.
 */
import { describeError } from "../../base/errors.js";
import { memberIdText, type MemberAttributes } from "../../membership/member.js";
import type { Clock, Log, Timer } from "../../platform/index.js";

export interface PublicationDependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly attributes: MemberAttributes;
  /** Proposes the attributes; resolves when they are applied on this member. */
  readonly propose: () => Promise<unknown>;
  readonly isRunning: () => boolean;
  /** Whether another member is known to lead, so that proposals are sent over the network. */
  readonly isFollowing: () => boolean;
  readonly electionMs: number;
  readonly onPublished: () => void;
}

export class Publication {
  readonly #d: PublicationDependencies;
  /** Pause before a failed attempt is retried. */
  readonly #retryMs: number;
  #attempts = 0;
  #isPublished = false;
  #lossCheck: Timer | undefined;

  constructor(d: PublicationDependencies, retryMs: number) {
    this.#d = d;
    this.#retryMs = retryMs;
  }

  begin(): void {
    this.#checkForLoss(this.#d.electionMs, false);
    void this.#attempt();
  }

  /**
   * A proposal is easily lost while the connections are being opened, and its timeout would delay the start by 7 s. It does no harm twice, so it is
   * repeated when a leader was known for a whole interval. The interval doubles, since the member may only be far behind.
   */
  #checkForLoss(intervalMs: number, wasFollowing: boolean): void {
    this.#lossCheck = this.#d.clock.after(intervalMs, () => {
      if (!this.#d.isRunning()) return;
      const isFollowing = this.#d.isFollowing();
      const isOverdue = wasFollowing && isFollowing;
      this.#checkForLoss(isOverdue ? 2 * intervalMs : intervalMs, isFollowing);
      if (isOverdue) void this.#attempt();
    });
  }

  /**
   * Called after a received snapshot has replaced entries that this member never applied. The member's own entry may be among them, and its outcome
   * would never be reported: so it is proposed again.
   */
  onSnapshotInstalled(): void {
    if (this.#attempts > 0 && !this.#isPublished) void this.#attempt();
  }

  async #attempt(): Promise<void> {
    const { clock, log, memberId, clusterId, attributes, propose, isRunning, onPublished } = this.#d;
    const attempt = ++this.#attempts;
    try {
      await propose();
    } catch (error) {
      if (!isRunning()) this.#lossCheck?.cancel();
      if (!isRunning() || this.#isPublished || attempt !== this.#attempts) return;
      log.warn("failed to publish local member to cluster through raft", { error: describeError(error) });
      clock.after(this.#retryMs, () => {
        if (isRunning() && attempt === this.#attempts) void this.#attempt();
      });
      return;
    }
    if (this.#isPublished) return;
    this.#isPublished = true;
    this.#lossCheck?.cancel();
    log.info("published local member to cluster through raft", {
      "local-member-id": memberIdText(memberId),
      "local-member-attributes": attributes,
      "cluster-id": memberIdText(clusterId),
    });
    onPublished();
  }
}
