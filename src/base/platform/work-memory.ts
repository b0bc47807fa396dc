/** Divides the memory for calls in progress, so that reads, writes and watchers never wait for each other (docs/memory-limit.md). */
import { kibibytes } from "../units.js";
import { ByteBudget } from "./byte-budget.js";
import type { Clock } from "./clock.js";

/** Requests and responses up to these sizes need no room, and never wait. */
export const SMALL_REQUEST_BYTES = kibibytes(16);
export const SMALL_RESPONSE_BYTES = kibibytes(64);

/** A connection with more bytes of waiting requests is rejected before the others. */
const MODEST_CONNECTION_BYTES = kibibytes(256);

/** Shared by all client ports of a member. */
export class WorkMemory {
  /** For reads of many keys, and for large responses until they are sent. */
  readonly responses: ByteBudget;
  /** For large requests, from their first bytes until they are applied. */
  readonly requests: ByteBudget;
  /** For the large responses of the watchers on one port. */
  readonly eventBytesMax: number;
  /** What clients have sent of the requests that have no room yet. Nothing can make a client hold back these first bytes. */
  waitingBytes = 0;
  readonly waitingBytesMax: number;

  constructor(workBytes: number, clock: Pick<Clock, "now" | "after">) {
    this.responses = new ByteBudget(workBytes, clock);
    this.requests = new ByteBudget(workBytes / 4, clock); // a write is copied for its entry, the log and `db`
    this.eventBytesMax = workBytes / 2;
    this.waitingBytesMax = workBytes * 2;
  }

  /** Whether another large request may wait. @param connectionBytes the part of `waitingBytes` that its connection has */
  mayWait(connectionBytes: number): boolean {
    return this.waitingBytes < this.waitingBytesMax * (connectionBytes > MODEST_CONNECTION_BYTES ? 7 / 8 : 1);
  }
}
