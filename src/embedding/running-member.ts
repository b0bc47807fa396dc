/** What `Walnut` needs of a member, in whichever thread it runs. */
import type { LeaseDeputy } from "../client/sessions/lease-deputy.ts";

/** The member that leads the cluster. */
export interface Leader {
  readonly id: bigint;
  /** Empty if this member has not heard the name yet. */
  readonly name: string;
}

/** What a member has when it first serves. Only the ID can change: `Host.onMemberId`. */
export interface MemberFacts {
  readonly memberId: bigint;
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly clientHttpUrls: readonly string[];
  readonly metricsUrls: readonly string[];
}

export interface RunningMember {
  readonly facts: MemberFacts;
  /** Only in a worker thread. */
  readonly leaseDeputy?: LeaseDeputy | undefined;
  stop(): Promise<void>;
}

/** The program's side of a member. */
export interface Host {
  /** Cancels the start. */
  readonly signal: AbortSignal | undefined;
  /**
   * Called before the start resolves, and at each change. It may be called in the middle of the
   * member's work, and must not throw.
   */
  onLeader(leader: Leader | undefined): void;
  /**
   * Called before the start resolves, and when autopilot has started the member again; before
   * `onLeader` in both cases.
   */
  onMemberId(id: bigint): void;
  /** For what a person must see although the log is silent. */
  warn(text: string): void;
}
