/**
 * The locks and leaderships of `etcd.lock`, `etcd.tryLock` and `etcd.campaign`.
 *
 * Both are a key at the head of a queue (`sessions/session-queue.ts`). Here each key has a lease of
 * its own, so one revocation cleans up after a release or a failed wait: it deletes the key, and a
 * request that arrives late cannot create the key again.
 *
 * The danger is a program that still acts as the holder when another client has the lock. So a lock
 * counts as lost as soon as its lease was not renewed in time, or a watch shows that its key is
 * deleted. Then `signal` is aborted, `lost` resolves, and the lease is revoked. A lost lock is
 * never taken again automatically. A write that is already on its way is stopped only by the
 * condition `ifHeld` of a transaction.
 */
import type { Compare } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { Election } from "../../sessions/election.ts";
import { reasonOf, SessionError } from "../../errors.ts";
import { untilDeleted } from "../../sessions/key-changes.ts";
import { Mutex } from "../../sessions/mutex.ts";
import { RETRY_PAUSE_MS } from "../../retries.ts";
import type { Session } from "../../sessions/session.ts";
import { LEAVE_WAIT_MS, type QueueParticipant } from "../../sessions/session-queue.ts";
import { runAfter, monotonicNow, pause, withAnySignal, within } from "../../timers.ts";
import type { Connection } from "../connection.ts";
import type { KeyspaceView } from "../entries.ts";
import { asEtcdError, EtcdError } from "../errors.ts";
import { textOf } from "../values.ts";
import { Lease, type LeaseOptions } from "./lease.ts";

/** What a lock and a leadership have in common: a key at the head of a queue, and its lease. */
abstract class QueueHolding {
  /**
   * Resolves when the lock or the leadership is lost, because its lease has ended or its key was
   * deleted. Another client may hold it from then on. Never resolves after `release`.
   */
  readonly lost: Promise<EtcdError>;
  readonly #lease: Lease;
  readonly #participant: QueueParticipant;

  constructor(lease: Lease, queue: Mutex | Election) {
    this.#participant = queue.place;
    this.#lease = lease;
    this.lost = lease.lost;
  }

  /** The condition that the lock or the leadership is still held, for `ifHeld` of a transaction. */
  get condition(): Compare {
    return this.#participant.exists;
  }

  /**
   * Is aborted when the lock or the leadership is no longer held. Pass it to the work that only the
   * holder may do.
   */
  get signal(): AbortSignal {
    return this.#lease.signal;
  }

  /** Passes the lock or the leadership to the next client in the queue. Never rejects. */
  release(): Promise<void> {
    return this.#lease.release();
  }

  /** Stops the renewals, as a crash would. The next client must wait until the lease expires. */
  abandon(): void {
    this.#lease.abandon();
  }

  /** Calls `release`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}

/** A lock that this client holds. */
export class Lock extends QueueHolding {}

/** The leadership that this client has won. */
export class Leadership<Input> extends QueueHolding {
  readonly #election: Election;
  readonly #view: KeyspaceView<unknown, Input>;

  constructor(lease: Lease, election: Election, view: KeyspaceView<unknown, Input>) {
    super(lease, election);
    this.#election = election;
    this.#view = view;
  }

  /**
   * Changes the leader's value, which all clients see, without a new election.
   *
   * @throws EtcdError
   */
  async proclaim(value: Input): Promise<void> {
    const bytes = this.#view.format.encode(value);
    await this.#view.checkBeforeWrite({ key: this.#election.key, value: bytes });
    try {
      await this.#election.proclaim(bytes);
    } catch (error) {
      throw asEtcdError(error, false);
    }
  }
}

interface AcquireOptions extends LeaseOptions {
  /** The value of the key. Only a candidate in an election has a value. */
  readonly value?: Uint8Array;
  /** Whether to wait until the keys ahead in the queue are gone; default: true. */
  readonly shouldWait?: boolean;
}

/** A mutex or an election whose key has reached the head, and the lease of that key. */
interface Acquired<Queue> {
  readonly lease: Lease;
  readonly queue: Queue;
}

/**
 * Waits for a lock.
 *
 * @throws EtcdError, with the code `CALL_TIMEOUT` if the lock was not free in time; the signal's
 *   reason
 */
export async function acquireLock(
  connection: Connection,
  name: Uint8Array,
  options: LeaseOptions,
): Promise<Lock> {
  const { lease, queue } = (await acquire(
    connection,
    (session) => new Mutex(session, name),
    options,
  ))!;
  return new Lock(lease, queue);
}

/**
 * Takes a lock if it is free, and returns undefined if another client holds it. Unlike a call that
 * waits, this call has the connection's timeout by default.
 */
export async function tryLock(
  connection: Connection,
  name: Uint8Array,
  options: LeaseOptions,
): Promise<Lock | undefined> {
  const acquired = await acquire(connection, (session) => new Mutex(session, name), {
    ...options,
    timeoutMs: options.timeoutMs ?? connection.timeoutMs,
    shouldWait: false,
  });
  return acquired === undefined ? undefined : new Lock(acquired.lease, acquired.queue);
}

/**
 * Waits until this client is elected.
 *
 * @throws EtcdError; InvalidValueError; the signal's reason
 */
export async function campaign<Input>(
  connection: Connection,
  view: KeyspaceView<unknown, Input>,
  name: Uint8Array,
  value: Input,
  options: LeaseOptions,
): Promise<Leadership<Input>> {
  const bytes = view.format.encode(value);
  await view.checkBeforeWrite({ key: name, value: bytes });

  const acquired = await acquire(connection, (session) => new Election(session, name), {
    ...options,
    value: bytes,
  });
  return new Leadership(acquired!.lease, acquired!.queue, view);
}

/**
 * Joins a queue with a new lease, and waits for the head, by default without a timeout. If the key
 * does not reach the head, the lease is released. If the lease or the key is lost during the wait,
 * the call joins again with another lease, at the end of the queue.
 *
 * @returns undefined only if `shouldWait` is false and another key is at the head
 */
async function acquire<Queue extends Mutex | Election>(
  connection: Connection,
  createQueue: (session: Session) => Queue,
  options: AcquireOptions,
): Promise<Acquired<Queue> | undefined> {
  const { ttlSeconds, timeoutMs = Infinity, signal, value, shouldWait = true } = options;
  const deadline = monotonicNow() + timeoutMs;
  const timeout = new AbortController();
  const stopTimer = timeoutMs === Infinity ? undefined : runAfter(timeoutMs, () => timeout.abort());

  try {
    for (;;) {
      // 1. Grant a lease just for this attempt.
      signal?.throwIfAborted();
      const timeLeftMs = deadline - monotonicNow();
      const lease = await Lease.grant(connection, { ttlSeconds, signal, timeoutMs: timeLeftMs });
      const queue = createQueue(lease.session);
      const participant = queue.place;

      try {
        // 2. Join the queue, and try to reach its head.
        const isAtHead = await withAnySignal([signal, timeout.signal], (combinedSignal) =>
          participant.take(value, shouldWait, { signal: combinedSignal }),
        );
        if (isAtHead) {
          void watchForLoss(connection, lease, participant);
          return { lease, queue };
        }
        await lease.release();
        return undefined;
      } catch (error) {
        // 3. After a failure, leave the queue. Only a lost lease or key leads to another attempt.
        await within(lease.release(), monotonicNow() + LEAVE_WAIT_MS);
        signal?.throwIfAborted();
        if (timeout.signal.aborted) throw timeoutError(participant, timeoutMs);
        if (!isLeaseOrKeyLost(error)) throw asEtcdError(error, false);
      }
      await pause(RETRY_PAUSE_MS, signal);
    }
  } finally {
    stopTimer?.();
  }
}

function isLeaseOrKeyLost(error: unknown): boolean {
  if (error instanceof SessionError) return error.code === "SESSION_OVER";
  return reasonOf(error) === "LEASE_NOT_FOUND";
}

/** Returns the error for a wait that has timed out. It says what the call was waiting for. */
function timeoutError({ obstacle }: QueueParticipant, timeoutMs: number): unknown {
  switch (obstacle.kind) {
    case "outage":
      return asEtcdError(obstacle.error, true);
    case "holder":
      return new EtcdError("CALL_TIMEOUT", `another client held it for ${timeoutMs} ms`);
    case "response":
      return new EtcdError("CALL_TIMEOUT", `the server did not respond within ${timeoutMs} ms`);
  }
}

/** Ties a lease to its key: the lease is lost with the key, and is revoked when it is lost. */
async function watchForLoss(
  { client }: Connection,
  lease: Lease,
  { key, revision }: QueueParticipant,
): Promise<void> {
  // A lease that was lost in an outage may still exist at the server, and block the queue.
  void lease.lost.then(() => lease.release());

  // The next client in the queue becomes the holder as soon as the key is gone. The renewals would
  // notice a revoked lease late, and a deleted key never.
  const wasDeleted = await untilDeleted(client, key, revision, lease.signal);
  if (wasDeleted) {
    lease.lose(`the key ${JSON.stringify(textOf(key))} was deleted, by a call or with its lease`);
  }
}
