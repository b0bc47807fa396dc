/** The settings and dependencies that all parts of a member's peer transport share. */
import type { Clock } from "../../base/platform/clock.ts";
import type { Log } from "../../base/platform/log.ts";
import type { LocalIdentity, PeerReceiver } from "../../storage/membership/peer-transport.ts";
import type { Dialer } from "./dialing/dialer.ts";
import type { OwnVersions } from "./wire/headers.ts";
import type { PeerMetrics } from "./metrics.ts";
import type { PeerTimeouts } from "./timeouts.ts";

/** What exists as soon as the peer port is bound, before the member has an identity. */
export interface PortContext {
  readonly advertiseUrls: readonly string[];
  readonly timeouts: PeerTimeouts;
  /** The size limit of a raft message that a peer posts. */
  readonly messageBytesMax: number;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: PeerMetrics;
  readonly dialer: Dialer;
}

/** What exists once the member is connected to its peers. */
export interface TransportContext extends PortContext {
  readonly local: LocalIdentity;
  readonly versions: OwnVersions;
  /** A log that omits repetitions, for faults that recur with each request or message. */
  readonly warnings: Pick<Log, "warn" | "error">;
  /** The local member, which handles all that arrives. */
  readonly receiver: PeerReceiver;
  readonly notify: ReceiverNotices;
}

/**
 * Reports events to the local member. Each report is delivered from a microtask, because the event
 * may occur while raft is sending, and raft must not be called while it runs.
 */
export interface ReceiverNotices {
  /** Reports that a message to this peer was dropped, or may be lost. */
  unreachable(id: bigint): void;
  /** Reports that nothing listens at this peer's address. The member is told if the peer is gone. */
  connectionRefused(id: bigint): void;
  snapshotSent(id: bigint, delivered: boolean): void;
  /** Reports that a peer has rejected the local member's database as damaged. */
  snapshotDamaged(): void;
  /** Reports that a peer says that the local member was removed from the cluster. */
  removed(): void;
}
