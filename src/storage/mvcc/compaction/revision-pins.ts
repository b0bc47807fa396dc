/**
 * A revision pin asks compactions to wait for a response that is read from `db` while it is sent.
 *
 * The client decides how fast such a response is read. It may stop reading, or may have gone before
 * the response begins. So a pin expires when it is not used, and a compaction that has waited long
 * enough can revoke it. That is the difference from a hold (`compaction-waits.ts`), for which a
 * compaction waits without a limit.
 */
import type { Clock } from "../../../base/platform/clock.ts";
import { compactedError, MvccError } from "../errors.ts";

/** Protects the history at one revision, for one response. */
export interface RevisionPin {
  /**
   * Runs a read of the pinned revision, and renews the pin. The read also runs if the pin has
   * expired or was revoked, because its rows may still exist.
   *
   * @throws MvccError `MVCC_CLOSED` if the store is closed, and `MVCC_COMPACTED` if the read fails
   *   after a compaction above the pinned revision was requested
   */
  read<Result>(read: () => Result): Result;
  /** Releases the pin. */
  end(): void;
}

/** The state of the `Compactor` that tells a pin why a read cannot succeed. */
export interface CompactionState {
  /** The compact revision. */
  readonly revision: number;
  readonly isClosed: boolean;
}

interface PinState {
  readonly revision: number;
  readonly lastUsedAt: number;
}

/** A set of revision pins that expire after the same idle time. */
export class RevisionPins {
  readonly #clock: Pick<Clock, "now">;
  readonly #compactor: CompactionState;
  readonly #idleMsMax: () => number;
  /** The pins that are in force, least recently used first. */
  readonly #pins = new Map<RevisionPin, PinState>();
  /** Pins below this revision are revoked for good, even if their responses read on. */
  #revokedBelow = 0;

  /** @param idleMsMax returns the time after which a pin that is not used expires */
  constructor(clock: Pick<Clock, "now">, compactor: CompactionState, idleMsMax: () => number) {
    this.#clock = clock;
    this.#compactor = compactor;
    this.#idleMsMax = idleMsMax;
  }

  /** Pins a revision. No compaction may have begun to delete the rows that a read there sees. */
  pin(revision: number): RevisionPin {
    const pin: RevisionPin = {
      read: (read) => this.#read(pin, revision, read),
      end: () => {
        this.#pins.delete(pin);
      },
    };
    this.#removeExpired();
    this.#renew(pin, revision);
    return pin;
  }

  /** Whether a pin is in force below `revision`, so that a compaction at `revision` should wait. */
  hasPinBelow(revision: number): boolean {
    this.#removeExpired();
    return this.#pins.values().some((state) => state.revision < revision);
  }

  /**
   * Revokes the pins below `revision`, because a compaction at that revision stops waiting. They
   * cannot be renewed, so later compactions do not wait for the same responses again.
   */
  revokeBelow(revision: number): void {
    this.#revokedBelow = Math.max(this.#revokedBelow, revision);
    for (const [pin, state] of this.#pins) {
      if (state.revision < revision) this.#pins.delete(pin);
    }
  }

  #read<Result>(pin: RevisionPin, revision: number, read: () => Result): Result {
    const { isClosed, revision: compactRevision } = this.#compactor;
    if (isClosed) {
      throw new MvccError("MVCC_CLOSED", "the store was closed while a response was read from it");
    }
    this.#renew(pin, revision);
    try {
      return read();
    } catch (error) {
      // A row that a compaction has deleted would otherwise be reported as corruption.
      if (revision < compactRevision) throw compactedError(revision, compactRevision);
      throw error;
    }
  }

  #renew(pin: RevisionPin, revision: number): void {
    if (revision < this.#revokedBelow) return;
    // Deleting the pin first moves it to the end of the map's order.
    this.#pins.delete(pin);
    this.#pins.set(pin, { revision, lastUsedAt: this.#clock.now() });
  }

  #removeExpired(): void {
    for (const [pin, { lastUsedAt }] of this.#pins) {
      if (this.#clock.now() - lastUsedAt < this.#idleMsMax()) return;
      this.#pins.delete(pin);
    }
  }
}
