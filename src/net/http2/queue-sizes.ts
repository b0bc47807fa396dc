/**
 * Counts the memory that the output queues of an HTTP/2 connection's streams take: in total, and
 * for each `Http2Stream.group`. The gRPC server uses one group for each method. The connection's
 * owner uses these sizes to hold back or reset the streams of a client that does not read.
 *
 * Invariant: `total.bytes` is the sum of `heldBytes` over all streams, and of `bytes` over all
 * groups.
 */

/** The size of the queued data of a set of streams. */
export interface QueueSize {
  bytes: number;
  /** The part of `bytes` that belongs to streams that the client does not read (`isUnread`). */
  unreadBytes: number;
}

const NOTHING_QUEUED: Readonly<QueueSize> = { bytes: 0, unreadBytes: 0 };

export class QueueSizes {
  readonly #total: QueueSize = { bytes: 0, unreadBytes: 0 };
  /** Undefined while nothing is queued, so that an idle connection holds no map. */
  #byGroup: Map<string, QueueSize> | undefined;

  get total(): Readonly<QueueSize> {
    return this.#total;
  }

  ofGroup(group: string): Readonly<QueueSize> {
    return this.#byGroup?.get(group) ?? NOTHING_QUEUED;
  }

  /** Adds to the sizes of a group and to the total. Either amount may be negative. */
  add(group: string, bytes: number, unreadBytes: number): void {
    this.#total.bytes += bytes;
    this.#total.unreadBytes += unreadBytes;
    if (this.#total.bytes === 0) {
      this.#byGroup = undefined;
      return;
    }

    this.#byGroup ??= new Map();
    const size = this.#byGroup.get(group);
    if (size === undefined) {
      this.#byGroup.set(group, { bytes, unreadBytes });
    } else {
      size.bytes += bytes;
      size.unreadBytes += unreadBytes;
    }
  }
}
