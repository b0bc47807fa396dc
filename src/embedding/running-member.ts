/**
 * The interfaces between `Walnut` and its member. They are the same whether the member runs in the
 * program's thread or in a worker thread.
 */
import type { LeaseDeputy } from "../client/sessions/lease-deputy.ts";

/** The member that leads the cluster. */
export interface Leader {
  readonly id: bigint;
  /** Empty if this member has not learned the leader's name yet. */
  readonly name: string;
}

/**
 * The identity and the URLs of a member when it first serves. Only the ID can change later, which
 * `ProgramHooks.onMemberId` reports.
 */
export interface MemberInfo {
  readonly memberId: bigint;
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly clientHttpUrls: readonly string[];
  readonly metricsUrls: readonly string[];
}

/** A member that serves clients, as `Walnut` sees it. */
export interface RunningMember {
  readonly info: MemberInfo;
  /**
   * Renews the leases of `walnut.client` while the program's thread is blocked. Only a member in a
   * worker thread can do that.
   */
  readonly leaseDeputy?: LeaseDeputy | undefined;
  stop(): Promise<void>;
}

/** The program that embeds a member, as the member sees it. */
export interface ProgramHooks {
  /** Cancels the start. */
  readonly signal: AbortSignal | undefined;
  /**
   * Called before the start resolves, and whenever the leader changes. It may be called in the
   * middle of the member's work, and must not throw.
   */
  onLeader(leader: Leader | undefined): void;
  /**
   * Called before the start resolves, and whenever autopilot has started the member again. In both
   * cases it is called before `onLeader`.
   */
  onMemberId(id: bigint): void;
  /** Reports a problem that a person must see even if the log is silent. */
  warn(text: string): void;
}
