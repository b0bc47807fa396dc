/**
 * Decides which entries a leader keeps for the members that were sent a snapshot.
 *
 * After a snapshot, its receiver needs the entries that were written during the transfer. If the
 * leader has dropped them, it must send another snapshot, and with a large database the receiver
 * would never catch up. etcd keeps the entries for a fixed time. Walnut keeps them beyond that
 * time, as long as the receiver responds and makes progress. It does not matter how close the
 * receiver has come: one that has caught up holds nothing back, and one that has nearly caught up
 * may fall behind again.
 *
 * All times are in milliseconds, on the monotonic clock.
 */

/**
 * Entries are kept at least this long after a snapshot was sent (etcd's value). It is also how long
 * a receiver may be silent.
 */
const HOLD_MS = 30_000;

/**
 * A receiver may make no progress for `HOLD_MS` plus this multiple of the time that its transfer
 * took. That is enough, because opening a database takes less time than receiving and checking it.
 */
const TRANSFER_TIME_FACTOR = 2;

/** What the leader knows about a follower. */
export interface Follower {
  /** The follower is known to have the leader's log up to this index. */
  readonly matchIndex: number;
  /** The time since the follower last responded to a heartbeat. */
  readonly silentMs: number;
}

/** A member that is being sent a snapshot, or has been sent one. */
interface SnapshotReceiver {
  /** The receiver needs the entries after this index. */
  index: number;
  readonly transferBeganAt: number;
  /** Undefined during the transfer. */
  transferEndedAt: number | undefined;
  /** When the transfer began or ended, or `index` last rose, whichever is latest. */
  lastProgressAt: number;
}

export class CatchingUp {
  /** The receivers for which entries are kept, by member ID. */
  readonly #receivers = new Map<bigint, SnapshotReceiver>();

  /**
   * Called when the transfer of a snapshot to a member begins.
   *
   * @param index the entries after this index are kept. It must not exceed the snapshot's index.
   */
  onSending(id: bigint, index: number, now: number): void {
    this.#receivers.set(id, {
      index,
      transferBeganAt: now,
      transferEndedAt: undefined,
      lastProgressAt: now,
    });
  }

  /** Called when a transfer has ended, whether the snapshot was delivered or not. */
  onSent(id: bigint, now: number): void {
    const receiver = this.#receivers.get(id);
    if (receiver === undefined) return;
    receiver.transferEndedAt = now;
    receiver.lastProgressAt = now;
  }

  /**
   * Returns the index after which the receivers need the entries, or `Infinity` if there is no
   * receiver. It also records their progress, and forgets those that are no longer waited for.
   *
   * @param followers the followers by member ID; empty unless this member is the leader
   */
  neededAfterIndex(followers: ReadonlyMap<bigint, Follower>, now: number): number {
    let neededAfterIndex = Infinity;
    for (const [id, receiver] of this.#receivers) {
      const follower = followers.get(id);
      if (follower !== undefined && follower.matchIndex > receiver.index) {
        receiver.index = follower.matchIndex;
        receiver.lastProgressAt = now;
      }

      if (isWaitedFor(receiver, follower, now)) {
        neededAfterIndex = Math.min(neededAfterIndex, receiver.index);
      } else {
        this.#receivers.delete(id);
      }
    }
    return neededAfterIndex;
  }
}

/** Whether the leader still keeps entries for a receiver. */
function isWaitedFor(
  { transferBeganAt, transferEndedAt, lastProgressAt }: SnapshotReceiver,
  follower: Follower | undefined,
  now: number,
): boolean {
  if (transferEndedAt === undefined || now - transferEndedAt < HOLD_MS) return true;

  const isGone = follower === undefined || follower.silentMs >= HOLD_MS;
  if (isGone) return false;

  const transferMs = transferEndedAt - transferBeganAt;
  return now - lastProgressAt < HOLD_MS + TRANSFER_TIME_FACTOR * transferMs;
}
