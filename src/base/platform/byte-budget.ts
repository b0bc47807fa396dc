/**
 * Limits the memory that the calls in progress use together (docs/reference/settings.md#memory).
 *
 * Without a limit, many large requests or responses at the same time could exceed the memory of the
 * process. So each large call has a reservation in a budget, which holds two kinds of bytes:
 *
 * - Required bytes (`take`), without which the call cannot proceed. A call asks for them once, and
 *   waits in a queue until the budget grants them.
 * - Optional bytes (`tryKeep`), such as those for a compressed copy of a response. They are granted
 *   at once or not at all, and only within the first half of the budget.
 *
 * Invariants:
 *
 * - Every wait ends. A waiting call holds only optional bytes, so all waiting calls together hold
 *   at most half of the budget. While no more than half is in use, a call of any size is admitted.
 * - The queue is fair: it serves hosts round-robin, and likewise the connections of each host.
 * - A stalled client cannot block the queue. While calls wait, the budget revokes the reservation
 *   of each call whose client neither sends nor reads.
 */
import { kibibytes } from "../units.ts";
import type { Clock, Timer } from "./clock.ts";

/** A client is stalled if it transfers fewer than `PROGRESS_BYTES` in this time. */
export const CLIENT_STALL_MS = 5_000;
export const PROGRESS_BYTES = kibibytes(32);
/** While calls wait, the budget checks for stalled clients at this interval. */
const STALL_CHECK_INTERVAL_MS = 1_000;
/** The minimum time between two calls of `onCrowded`. */
const REPORT_INTERVAL_MS = 60_000;
const REPORTED_CLIENTS_MAX = 5;
/**
 * The largest share of the budget that a call is charged for. Small calls can then still run beside
 * a huge call, but a second huge call has to wait.
 */
const GRANT_SHARE_MAX = 3 / 4;

/**
 * A call that its client can cancel. `signal` is read only if the call has to wait, because
 * creating a signal takes time.
 */
interface Cancelable {
  readonly signal?:
    | { readonly aborted: boolean; addEventListener(type: "abort", listener: () => void): void }
    | undefined;
}

/** The queue of the waiting reservations. It serves hosts and their connections round-robin. */
class FairQueue {
  /** The reservations by host, and then by connection. The insertion order is the order of service. */
  readonly #hosts = new Map<string, Map<string, Set<Reservation>>>();

  /** The oldest reservation of the first connection of the first host. */
  get next(): Reservation | undefined {
    for (const connections of this.#hosts.values()) {
      for (const reservations of connections.values()) {
        for (const reservation of reservations) return reservation;
      }
    }
    return undefined;
  }

  add(reservation: Reservation): void {
    const host = hostOf(reservation);
    const connections = this.#hosts.get(host) ?? new Map<string, Set<Reservation>>();
    const reservations = connections.get(reservation.peer) ?? new Set<Reservation>();
    reservations.add(reservation);
    connections.set(reservation.peer, reservations);
    this.#hosts.set(host, connections);
  }

  /** Removes a reservation, and moves its connection and its host to the end of their queues. */
  remove(reservation: Reservation): void {
    const host = hostOf(reservation);
    const connections = this.#hosts.get(host)!;
    const reservations = connections.get(reservation.peer)!;
    reservations.delete(reservation);

    connections.delete(reservation.peer);
    if (reservations.size > 0) connections.set(reservation.peer, reservations);

    this.#hosts.delete(host);
    if (connections.size > 0) this.#hosts.set(host, connections);
  }
}

/** Returns the address of a reservation's client without its port. */
function hostOf({ peer }: Reservation): string {
  return peer.slice(0, peer.lastIndexOf(":"));
}

/**
 * A number of bytes that calls share. A call uses the budget only through its reservation, which
 * `reservationFor` creates. The methods below `reservationFor` are for the reservations.
 */
export class ByteBudget {
  readonly bytesMax: number;
  readonly clock: Pick<Clock, "now" | "after">;
  /** The reservations whose calls are waiting for their clients to send or to read. */
  readonly watched = new Set<Reservation>();
  readonly #queue = new FairQueue();
  readonly #onCrowded: ((clients: string[]) => void) | undefined;

  /** The required and optional bytes of all reservations. */
  #usedBytes = 0;
  /** The timer of the next check for stalled clients. It is set exactly while calls wait. */
  #stallCheck: Timer | undefined;
  /** When `onCrowded` was last called. */
  #reportedAt = -Infinity;

  /**
   * @param onCrowded is called at most once a minute, when calls have been waiting for a second. It
   *   receives the addresses of some clients whose transfers hold reservations.
   */
  constructor(
    bytesMax: number,
    clock: Pick<Clock, "now" | "after">,
    onCrowded?: (clients: string[]) => void,
  ) {
    this.#onCrowded = onCrowded;
    this.bytesMax = bytesMax;
    this.clock = clock;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /**
   * Creates an empty reservation for a call.
   *
   * @param peer the host and port of the call's client
   */
  reservationFor(peer: string): Reservation {
    return new Reservation(this, peer);
  }

  /** Charges optional bytes, and returns true, if at most half of the budget is then in use. */
  tryAdd(bytes: number): boolean {
    if (this.#usedBytes + bytes > this.bytesMax / 2) return false;
    this.#usedBytes += bytes;
    return true;
  }

  /** Queues a reservation for its required bytes, which may be granted before this returns. */
  enqueue(reservation: Reservation): void {
    this.#queue.add(reservation);
    this.#admitWaiting();
  }

  /** Removes a waiting reservation from the queue. */
  dequeue(reservation: Reservation): void {
    this.#queue.remove(reservation);
  }

  /** Takes bytes back from a reservation, and admits the waiting calls that now fit. */
  subtract(bytes: number): void {
    this.#usedBytes -= bytes;
    if (this.#stallCheck !== undefined) this.#admitWaiting();
  }

  /** Grants the required bytes of waiting calls in the queue's order, until a call does not fit. */
  #admitWaiting(): void {
    for (let next = this.#queue.next; next !== undefined; next = this.#queue.next) {
      const usedBytesMax = Math.max(this.bytesMax / 2, this.bytesMax - next.wantedBytes);
      if (this.#usedBytes > usedBytesMax) {
        if (this.#stallCheck === undefined) this.#scheduleStallCheck();
        return;
      }
      this.#queue.remove(next);
      this.#usedBytes += next.wantedBytes;
      next.onGranted();
    }

    this.#stallCheck?.cancel();
    this.#stallCheck = undefined;
  }

  #scheduleStallCheck(): void {
    const scheduledAt = this.clock.now();
    this.#stallCheck = this.clock.after(STALL_CHECK_INTERVAL_MS, () => {
      this.#scheduleStallCheck();
      const now = this.clock.now();
      // A very late timer means that this process did not run, which is no fault of the clients.
      if (now - scheduledAt > 2 * STALL_CHECK_INTERVAL_MS) return;
      this.#maybeReportCrowding(now);
      this.#revokeStalled(now);
    });
  }

  #maybeReportCrowding(now: number): void {
    if (now - this.#reportedAt < REPORT_INTERVAL_MS) return;
    this.#reportedAt = now;
    this.#onCrowded?.([...this.watched].slice(0, REPORTED_CLIENTS_MAX).map(({ peer }) => peer));
  }

  /** Revokes the reservations of stalled clients, but only until no call waits any more. */
  #revokeStalled(now: number): void {
    for (const reservation of this.watched) {
      const hasWaitingCalls = this.#stallCheck !== undefined;
      if (hasWaitingCalls) reservation.revokeIfStalled(now);
    }
  }
}

/** The share of a budget that one call holds. The call must release it when it ends. */
export class Reservation {
  /** The host and port of the call's client. */
  readonly peer: string;
  /** The required bytes, for which the reservation waits or which it was granted. */
  wantedBytes = 0;
  readonly #budget: ByteBudget;

  /** `take` leads from `new` through `waiting` to `granted`. Any state can lead to `released`. */
  #state: "new" | "waiting" | "granted" | "released" = "new";
  #keptBytes = 0;
  /** Resolves the promise that `take` has returned. */
  #endWait: (() => void) | undefined;
  #onRevoked: (() => void) | undefined;
  #onReleased: (() => void) | undefined;

  /** When the client last made progress, and the bytes that it has transferred since then. */
  #progressAt = 0;
  #bytesSinceProgress = 0;

  constructor(budget: ByteBudget, peer: string) {
    this.#budget = budget;
    this.peer = peer;
  }

  get isWaiting(): boolean {
    return this.#state === "waiting";
  }

  /** The optional bytes that the reservation holds. */
  get keptBytes(): number {
    return this.#keptBytes;
  }

  /**
   * Asks for the bytes that the call cannot do without. Only the first request has an effect.
   *
   * @param call if it is canceled during the wait, the reservation is released
   * @returns undefined if the call can proceed at once. Otherwise returns a promise that resolves
   *   when the bytes are granted or the reservation is released.
   */
  take(bytes: number, call?: Cancelable): Promise<void> | undefined {
    if (this.#state !== "new") return undefined;
    this.#state = "waiting";
    this.wantedBytes = Math.floor(Math.min(bytes, this.#budget.bytesMax * GRANT_SHARE_MAX));
    this.#budget.enqueue(this);
    if (!this.isWaiting) return undefined;

    return new Promise((resolve) => {
      this.#endWait = resolve;
      const signal = call?.signal;
      if (signal?.aborted === true) {
        this.release();
        return;
      }
      signal?.addEventListener("abort", () => {
        if (this.isWaiting) this.release();
      });
    });
  }

  /** Adds optional bytes if the budget has enough to spare, and returns whether it has. */
  tryKeep(bytes: number): boolean {
    if (this.#state === "released") return false;
    if (!this.#budget.tryAdd(bytes)) return false;
    this.#keptBytes += bytes;
    return true;
  }

  /** Returns optional bytes to the budget. */
  giveBack(bytes: number): void {
    if (this.#state === "released") return;
    this.#keptBytes -= bytes;
    this.#budget.subtract(bytes);
  }

  /**
   * Notes that the call now waits for its client to send or to read. If the client stalls while
   * other calls wait, the reservation is revoked.
   *
   * @param onRevoked must end the call and free its memory
   */
  watchClient(onRevoked: () => void): void {
    if (this.#state === "released") return;
    this.#onRevoked = onRevoked;
    this.#progressAt = this.#budget.clock.now();
    this.#budget.watched.add(this);
  }

  /** Notes that the client has sent or read this many bytes. */
  onProgress(bytes: number): void {
    this.#bytesSinceProgress += bytes;
    if (this.#bytesSinceProgress < PROGRESS_BYTES) return;
    this.#bytesSinceProgress = 0;
    this.#progressAt = this.#budget.clock.now();
  }

  /** Notes that the call no longer waits for its client, so the reservation cannot be revoked. */
  unwatchClient(): void {
    if (this.#onRevoked !== undefined) this.#budget.watched.delete(this);
    this.#onRevoked = undefined;
  }

  /**
   * Calls `listener` when the reservation is released, or at once if it already is. The listener
   * frees what else the call holds. It replaces an earlier listener.
   */
  whenReleased(listener: () => void): void {
    if (this.#state === "released") listener();
    else this.#onReleased = listener;
  }

  /** Returns all bytes to the budget, and ends a wait. Further calls have no effect. */
  release(): void {
    const state = this.#state;
    if (state === "released") return;
    this.#state = "released";
    this.unwatchClient();

    if (state === "waiting") this.#budget.dequeue(this);
    const grantedBytes = state === "granted" ? this.wantedBytes : 0;
    this.#budget.subtract(this.#keptBytes + grantedBytes);

    this.#onReleased?.();
    this.#endWait?.();
  }

  /** Called by the budget when it has charged the required bytes. */
  onGranted(): void {
    this.#state = "granted";
    this.#endWait?.();
  }

  /**
   * Ends the call if its client has stalled and it has bytes. Called by the budget while other
   * calls wait.
   */
  revokeIfStalled(now: number): void {
    const isStalled = now - this.#progressAt >= CLIENT_STALL_MS;
    const hasBytes = this.wantedBytes + this.#keptBytes !== 0;
    if (!isStalled || !hasBytes) return;
    this.#onRevoked?.();
    this.release();
  }
}
