/**
 * A lock that one session at a time can hold, among all clients of a cluster that use the same
 * name, including etcd's own clients.
 *
 * This is the counterpart of `concurrency.Mutex` in etcd's Go client. Each session puts a key with
 * its lease into a queue (`session-queue.ts`), and the oldest key holds the lock.
 *
 * ## When the lock may be lost
 *
 * The next session gets the lock as soon as the holder's key is gone, and nobody asks the holder.
 * The key is gone when its lease expires or is revoked, or when another client deletes the key. The
 * danger is a holder that goes on working beside the next holder. There are three defenses:
 *
 * 1. The client gives up first. While renewals fail, it retries them, at other members if it has
 *    several endpoints, and the lock is still held. But if no renewal succeeds for a TTL, the
 *    session ends, shortly before the server can let the lease expire (`lease-renewal.ts`). The
 *    session also ends when a renewal shows that the lease is gone. `session.signal` is then
 *    aborted, `session.ended` resolves, and a `lock` call that still waits fails with
 *    `SESSION_OVER`. The program must stop its work at that signal.
 * 2. The key can be watched. A `Mutex` does not do that, so it does not notice that its key was
 *    deleted. The locks of `Etcd` and the command `walnut lock` do (`untilDeleted` in
 *    `key-changes.ts`). After either kind of loss, `Etcd` aborts `lock.signal`, resolves
 *    `lock.lost` and revokes the lease, and `walnut lock` ends its command.
 * 3. The server can check. A process that is paused gets no signal in time, and a deletion is
 *    noticed only afterwards. So add `isHeld` to each transaction that needs the lock. Its
 *    comparison then fails if the lock is lost.
 *
 * The client never takes a lost lock again by itself, and a session that has ended stays ended.
 */
import type { Compare } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { queuePrefixOf } from "./queue-requests.ts";
import { QueueParticipant, type WaitOptions } from "./session-queue.ts";
import type { Session } from "./session.ts";

export class Mutex {
  readonly session: Session;
  /** This session's key in the queue. The oldest key holds the lock. */
  readonly key: Uint8Array;
  /** This object's part in the queue, which carries out its calls. */
  readonly place: QueueParticipant;

  constructor(session: Session, name: string | Uint8Array) {
    this.session = session;
    this.place = new QueueParticipant("mutex", session, queuePrefixOf(name));
    this.key = this.place.key;
  }

  /**
   * A store revision at which the lock was held, or 0 if it was never held. Later holders have
   * larger revisions, so another system can use the revision as a fencing token.
   */
  get revision(): number {
    return this.place.revision;
  }

  /**
   * A condition for transactions, which is true while this session's key exists. Like `IsOwner` in
   * etcd's Go client, it is also true for a key that still waits, so use it only after `lock` has
   * returned.
   */
  get isHeld(): Compare {
    return this.place.exists;
  }

  /**
   * Waits for the lock. If this session holds the lock already, the call does not wait.
   *
   * @throws SessionError `SESSION_OVER`, or `QUEUE_LEFT` after `unlock`; the signal's reason, after
   *   leaving the queue; RpcError
   */
  async lock(options: WaitOptions = {}): Promise<void> {
    await this.place.takeOrLeave(undefined, true, options);
  }

  /**
   * Acquires the lock if it is free.
   *
   * @returns whether this session holds the lock
   * @throws the same errors as `lock`
   */
  tryLock(options: WaitOptions = {}): Promise<boolean> {
    return this.place.takeOrLeave(undefined, false, options);
  }

  /**
   * Releases the session's lock, or leaves the queue. The key stays while another `Mutex` of the
   * session waits with it.
   *
   * @throws RpcError; after an outage, the release is repeated in the background
   */
  unlock(): Promise<void> {
    return this.place.leave();
  }
}
