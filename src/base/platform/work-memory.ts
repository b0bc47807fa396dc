/**
 * Divides the memory for calls in progress into separate budgets, so that reads, writes and
 * watchers never wait for each other. docs/internals/memory.md has the table of these budgets.
 */
import { kibibytes } from "../units.ts";
import { ByteBudget, type Reservation } from "./byte-budget.ts";
import type { Clock } from "./clock.ts";
import type { Log } from "./log.ts";

/** Requests and responses up to these sizes need no reservation, and so never wait. */
export const SMALL_REQUEST_BYTES = kibibytes(16);
export const SMALL_RESPONSE_BYTES = kibibytes(64);

/**
 * Requests up to this size have a budget of their own. They then do not wait behind larger
 * requests, which a slow client may take minutes to send.
 */
const MEDIUM_REQUEST_BYTES = kibibytes(128);

/**
 * A connection with more waiting bytes than this is heavy. Its requests are rejected first: as soon
 * as the waiting bytes of all connections reach `HEAVY_CONNECTION_SHARE` of `waitingBytesMax`.
 */
const MODEST_CONNECTION_BYTES = kibibytes(256);
const HEAVY_CONNECTION_SHARE = 7 / 8;

/** The memory budgets of a member, which all its client ports share. */
export class WorkMemory {
  /** The budget for reads of many keys, and for large responses until they are sent. */
  readonly responses: ByteBudget;
  /** The budgets for requests, from their first bytes until they are applied. */
  readonly #largeRequests: ByteBudget;
  readonly #mediumRequests: ByteBudget;
  /** The limit for the large responses of all watchers on one port. */
  readonly eventBytesMax: number;
  /**
   * The bytes that have arrived of the requests that still wait for a reservation. Flow control
   * cannot hold back these first bytes. The transports update the count.
   */
  waitingBytes = 0;
  readonly waitingBytesMax: number;

  /** @param workBytes the budget for work in progress, of which each limit here is a multiple */
  constructor(workBytes: number, clock: Pick<Clock, "now" | "after">, log: Log) {
    const budget = (bytes: number, calls: string): ByteBudget =>
      new ByteBudget(bytes, clock, (clients) =>
        log.warn("large calls wait for free memory under the memory limit", {
          calls,
          "clients-in-transfer": clients.join(),
        }),
      );
    this.responses = budget(workBytes, "reads");
    this.#mediumRequests = budget(workBytes / 16, "writes");
    // The budget is small because a write is copied for its raft entry, the WAL and `db`.
    this.#largeRequests = budget(workBytes / 4, "writes");
    this.eventBytesMax = workBytes / 2;
    this.waitingBytesMax = workBytes * 2;
  }

  /**
   * Creates an empty reservation in the budget for requests of this size.
   *
   * @param peer the host and port of the request's client
   */
  requestReservation(peer: string, bytes: number): Reservation {
    const budget = bytes <= MEDIUM_REQUEST_BYTES ? this.#mediumRequests : this.#largeRequests;
    return budget.reservationFor(peer);
  }

  /**
   * Returns whether another large request may wait for a reservation. Otherwise it must be
   * rejected.
   *
   * @param connectionBytes the part of `waitingBytes` that belongs to the request's connection
   */
  mayWait(connectionBytes: number): boolean {
    const share = connectionBytes > MODEST_CONNECTION_BYTES ? HEAVY_CONNECTION_SHARE : 1;
    return this.waitingBytes < this.waitingBytesMax * share;
  }
}
