/** Locks and leaderships of a program. Each has a lease and a key of its own, and ends with either. */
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
import type { View } from "../entries.ts";
import { asEtcdError, EtcdError } from "../errors.ts";
import { textOf } from "../values.ts";
import { Lease, type LeaseOptions } from "./lease.ts";

/** Something that one client at a time holds: a lock, or the leadership of an election. */
abstract class Held {
  /**
   * Resolves when it was lost, because its lease has ended or its key was deleted: another client
   * may hold it from now on. Never resolves after `release`.
   */
  readonly lost: Promise<EtcdError>;
  readonly #lease: Lease;
  readonly #place: QueueParticipant;

  constructor(lease: Lease, queue: Mutex | Election) {
    this.#place = queue.place;
    this.#lease = lease;
    this.lost = lease.lost;
  }

  /** The condition that this is still held, for `ifHeld` of a transaction. */
  get condition(): Compare {
    return this.#place.exists;
  }

  /** Aborted when this is no longer held: pass it to the work that only the holder may do. */
  get signal(): AbortSignal {
    return this.#lease.signal;
  }

  /** Lets the next one have it. */
  release(): Promise<void> {
    return this.#lease.release();
  }

  /** Stops the renewals, as a crash would: the next one has to wait until the lease has expired. */
  abandon(): void {
    this.#lease.abandon();
  }

  /** Like `release`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}

/** A lock that this client holds. */
export class Lock extends Held {}

/** The leadership that this client has won. */
export class Leadership<Input> extends Held {
  readonly #election: Election;
  readonly #view: View<unknown, Input>;

  constructor(lease: Lease, election: Election, view: View<unknown, Input>) {
    super(lease, election);
    this.#election = election;
    this.#view = view;
  }

  /** Changes the value that the others see. @throws EtcdError */
  async proclaim(value: Input): Promise<void> {
    const bytes = this.#view.format.encode(value);
    await this.#view.check({ key: this.#election.key, value: bytes });
    try {
      await this.#election.proclaim(bytes);
    } catch (error) {
      throw asEtcdError(error, false);
    }
  }
}

/**
 * Waits for a lock. @throws EtcdError `CALL_TIMEOUT` when it was not free in time; the signal's
 * reason
 */
export async function acquireLock(
  connection: Connection,
  name: Uint8Array,
  options: LeaseOptions,
): Promise<Lock> {
  return new Lock(...(await acquire(connection, (session) => new Mutex(session, name), options))!);
}

/** @returns undefined when another client holds the lock */
export async function tryLock(
  connection: Connection,
  name: Uint8Array,
  options: LeaseOptions,
): Promise<Lock | undefined> {
  const once = { ...options, timeoutMs: options.timeoutMs ?? connection.timeoutMs, waits: false };
  const held = await acquire(connection, (session) => new Mutex(session, name), once);
  return held && new Lock(...held);
}

/** Waits until elected. @throws EtcdError; the signal's reason */
export async function campaign<Input>(
  connection: Connection,
  view: View<unknown, Input>,
  name: Uint8Array,
  value: Input,
  options: LeaseOptions,
): Promise<Leadership<Input>> {
  const bytes = view.format.encode(value);
  await view.check({ key: name, value: bytes });
  const held = await acquire(connection, (session) => new Election(session, name), {
    ...options,
    value: bytes,
  });
  return new Leadership(...held!, view);
}

/**
 * Joins a queue with a lease of its own, which is released unless it reaches the head. When that
 * lease is lost, it starts again at the end of the queue. Waits without a timeout by default.
 */
async function acquire<Queue extends Mutex | Election>(
  connection: Connection,
  queueOf: (session: Session) => Queue,
  options: LeaseOptions & { readonly value?: Uint8Array; readonly waits?: boolean },
): Promise<[Lease, Queue] | undefined> {
  const { ttlSeconds, timeoutMs = Infinity, signal, value, waits = true } = options;
  const deadline = monotonicNow() + timeoutMs;
  const late = new AbortController();
  const stopTimer = timeoutMs === Infinity ? undefined : runAfter(timeoutMs, () => late.abort());
  try {
    for (;;) {
      signal?.throwIfAborted();
      const lease = await Lease.grant(connection, {
        ttlSeconds,
        signal,
        timeoutMs: deadline - monotonicNow(),
      });
      const queue = queueOf(lease.session);
      const { place } = queue;
      try {
        const isHeld = await withAnySignal([signal, late.signal], (stop) =>
          place.take(value, waits, { signal: stop }),
        );
        if (isHeld) {
          void loseWithKey(connection, lease, place);
          return [lease, queue];
        }
        await lease.release();
        return undefined;
      } catch (error) {
        await within(lease.release(), monotonicNow() + LEAVE_WAIT_MS);
        signal?.throwIfAborted();
        if (late.signal.aborted) throw timeoutOf(place, timeoutMs);
        const isLost =
          error instanceof SessionError
            ? error.code === "SESSION_OVER"
            : reasonOf(error) === "LEASE_NOT_FOUND";
        if (!isLost) throw asEtcdError(error, false);
      }
      await pause(RETRY_PAUSE_MS, signal);
    }
  } finally {
    stopTimer?.();
  }
}

function timeoutOf({ obstacle }: QueueParticipant, timeoutMs: number): unknown {
  if (obstacle.kind === "outage") return asEtcdError(obstacle.error, true);
  const reason =
    obstacle.kind === "holder" ? "another client held it for" : "the server did not respond within";
  return new EtcdError("CALL_TIMEOUT", `${reason} ${timeoutMs} ms`);
}

/**
 * The next one in the queue holds it as soon as the key is gone, whereas a renewal would notice
 * late, or never. A lease that was lost in an outage may still exist at the server, so it is
 * revoked, too.
 */
async function loseWithKey(
  { client }: Connection,
  lease: Lease,
  { key, revision }: QueueParticipant,
): Promise<void> {
  void lease.lost.then(() => lease.release());
  if (await untilDeleted(client, key, revision, lease.signal)) {
    lease.lose(`the key ${JSON.stringify(textOf(key))} was deleted, by a call or with its lease`);
  }
}
