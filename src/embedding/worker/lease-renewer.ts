/**
 * Keeps the leases of `walnut.client` alive while the program's event loop is blocked.
 *
 * A blocked program cannot renew its leases, and would lose its locks. So the worker thread that
 * runs the member renews these leases too. It reports each renewal to the program's thread
 * (`worker-deputy.ts`), so that the client does not give a lease up when the program resumes.
 *
 * Two invariants keep locks safe:
 *
 * - A lease is renewed only within `blockedMsMax` of the program's own last renewal. So a program
 *   that hangs still loses its locks.
 * - A report never promises more time than the server has granted. The TTL is counted from before
 *   the renewal, and a delay of messages only makes the reported time earlier.
 */
import { CodedError } from "../../base/errors.ts";
import type { Clock, Timer } from "../../base/platform/clock.ts";
import type { LeaseCommand, RenewalReport } from "./messages.ts";

/** A lease is renewed this many times within its TTL. */
const RENEWALS_PER_TTL = 3;
/** The pause after a renewal that has failed. */
const RETRY_MS = 200;

interface LeaseRenewerDependencies {
  readonly clock: Pick<Clock, "now" | "after">;
  /** Renews a lease on the member. Resolves with its TTL in seconds. */
  readonly renew: (leaseId: bigint) => Promise<number>;
  readonly report: (report: RenewalReport) => void;
}

/** A session of the program's client, whose lease this thread renews. */
interface Session {
  readonly id: number;
  readonly leaseId: bigint;
  readonly ttlMs: number;
  /** When the session's last `hold` command arrived, by this thread's clock. */
  receivedAt: number;
  /** When that command was sent, by the clock of the program's thread. */
  sentAt: number;
  renewalTimer?: Timer;
}

export class LeaseRenewer {
  readonly #blockedMsMax: number;
  readonly #dependencies: LeaseRenewerDependencies;
  readonly #sessionsById = new Map<number, Session>();

  constructor(blockedMsMax: number, dependencies: LeaseRenewerDependencies) {
    this.#blockedMsMax = blockedMsMax;
    this.#dependencies = dependencies;
  }

  onCommand(command: LeaseCommand): void {
    const knownSession = this.#sessionsById.get(command.sessionId);
    if (command.kind === "drop") {
      knownSession?.renewalTimer?.cancel();
      this.#sessionsById.delete(command.sessionId);
      return;
    }

    const { sessionId, leaseId, sentAt } = command;
    const ttlMs = command.ttlSeconds * 1000;
    const receivedAt = this.#dependencies.clock.now();
    if (knownSession?.ttlMs === ttlMs) {
      // The timer is not restarted, because the command does not prove a recent renewal. A program
      // that was blocked may only now have read the response to a renewal that it sent long ago.
      knownSession.receivedAt = receivedAt;
      knownSession.sentAt = sentAt;
      return;
    }

    // The session is new, or its TTL has changed.
    knownSession?.renewalTimer?.cancel();
    const session: Session = { id: sessionId, leaseId, ttlMs, receivedAt, sentAt };
    this.#sessionsById.set(sessionId, session);
    this.#scheduleRenewal(session, ttlMs / RENEWALS_PER_TTL);
  }

  /** Schedules the next renewal, unless the session was dropped or replaced during the last one. */
  #scheduleRenewal(session: Session, delayMs: number): void {
    if (this.#sessionsById.get(session.id) !== session) return;
    session.renewalTimer = this.#dependencies.clock.after(delayMs, () => void this.#renew(session));
  }

  /**
   * Renews the lease, unless the program has been silent for too long. The timer keeps running in
   * that case too, so that renewals resume when the program does.
   */
  async #renew(session: Session): Promise<void> {
    const { clock, renew, report } = this.#dependencies;
    const silentMs = clock.now() - session.receivedAt;
    // This estimate of the program's clock is too early by the time that the command was in
    // transit.
    const programNow = session.sentAt + silentMs;
    try {
      if (silentMs <= this.#blockedMsMax) {
        const ttlSeconds = await renew(session.leaseId);
        report({ sessionId: session.id, validUntil: programNow + ttlSeconds * 1000 });
      }
      this.#scheduleRenewal(session, session.ttlMs / RENEWALS_PER_TTL);
    } catch (error) {
      // The error need not be reported. The client notices a lost lease by itself, from its own
      // renewal or because no report arrives.
      const isLeaseGone = error instanceof CodedError && error.code === "LEASE_NOT_FOUND";
      if (!isLeaseGone) this.#scheduleRenewal(session, RETRY_MS);
    }
  }
}
