/**
 * Limits the memory that the gRPC server uses for repeatable messages, which are unsent messages
 * that their handler can generate again. Watch events are an example, because they can be read
 * again from the MVCC history.
 *
 * A client may stop reading in the middle of a large message, on thousands of streams. Keeping all
 * these messages would fill the memory, and waiting for that memory would let the unread streams
 * block the other streams. So the unsent part of a repeatable message stays in memory only while
 * there is space. Otherwise it is dropped, and generated again when the client resumes reading. A
 * sweep, in the table below, is the server's periodic check of its connections.
 *
 * ```text
 * state    meaning                                  next state
 * spare    in memory, and may be dropped            dropped, when the memory is needed
 * dropped  not in memory                            waiting, when the client reads on
 * waiting  queued for memory                        inUse, when there is space
 * inUse    generated again, and may not be dropped  spare, after a sweep without reading
 * ended    completely sent, or the stream has ended
 * ```
 *
 * Invariants:
 *
 * - Spare messages and messages in use together take at most the limit, or about one message of
 *   each kind if that is larger. A buffer that spare messages share counts once.
 * - Messages in use are not dropped, so a client that keeps reading has them generated again at
 *   most once.
 */
import { Fifo } from "../../../base/collections/fifo.ts";
import type { BodyOnDemand } from "../../http2/stream.ts";
import { messagePrefix } from "../framing.ts";
import type { MessagePieces, RepeatMessages } from "../handler.ts";

/** A smaller piece counts with its own length. Finding out whether it is shared is not worth it. */
const SHARED_BYTES_MIN = 256;
/** The memory for the reference to a piece. */
const PIECE_REFERENCE_BYTES = 8;

/** The stream that sends repeatable messages. */
export interface RepeatableStream {
  /** Called when the messages are in memory again, so that the stream can continue. */
  onRepeated(): void;
  /** Called when the messages could not be generated again. */
  onLost(): void;
}

/** Returns the messages as they are sent: each message's prefix, and then its non-empty pieces. */
export function framedPieces(messages: readonly MessagePieces[]): Uint8Array[] {
  return messages.flatMap((pieces) => [
    messagePrefix(totalBytes(pieces)),
    ...pieces.filter(({ length }) => length > 0),
  ]);
}

export function totalBytes(pieces: readonly Uint8Array[]): number {
  return pieces.reduce((total, { length }) => total + length, 0);
}

/** The messages of one `sendRepeatable`. HTTP/2 reads their unsent rest from this object. */
export class RepeatableMessages implements BodyOnDemand {
  /** The size of the rest, which excludes the beginning that was queued in the ordinary way. */
  readonly size: number;
  /** The size of all the messages with their prefixes. They are always generated as a whole. */
  readonly wholeBytes: number;

  /** The header explains the states. Only `RepeatableMemory` changes this field. */
  state: "spare" | "dropped" | "waiting" | "inUse" | "ended" = "spare";
  /** All the messages, as `framedPieces` returns them. Undefined while they are not in memory. */
  pieces: readonly Uint8Array[] | undefined;
  /** Whether the messages were read or generated since a sweep has last cleared this field. */
  wasRead = false;

  readonly #memory: RepeatableMemory;
  readonly #repeat: RepeatMessages;
  readonly #stream: RepeatableStream;
  /** The piece that was read last: its index in `pieces`, and its offset in the whole. */
  #pieceIndex = 0;
  #pieceOffset = 0;

  /** @param queuedBytes how many bytes at the beginning of `pieces` the caller has queued itself */
  constructor(
    memory: RepeatableMemory,
    pieces: readonly Uint8Array[],
    queuedBytes: number,
    repeat: RepeatMessages,
    stream: RepeatableStream,
  ) {
    this.#memory = memory;
    this.pieces = pieces;
    this.wholeBytes = totalBytes(pieces);
    this.size = this.wholeBytes - queuedBytes;
    this.#repeat = repeat;
    this.#stream = stream;
  }

  /**
   * Returns some bytes from an offset in the rest. If the messages are not in memory, it returns
   * undefined, and the stream's `onRepeated` or `onLost` follows.
   */
  read(offset: number): Uint8Array | undefined {
    this.wasRead = true;
    if (this.state === "dropped") this.#memory.requestRepeat(this);
    const { pieces } = this;
    if (pieces === undefined) return undefined;

    const offsetInWhole = this.wholeBytes - this.size + offset;
    while (this.#pieceOffset + pieces[this.#pieceIndex]!.length <= offsetInWhole) {
      this.#pieceOffset += pieces[this.#pieceIndex]!.length;
      this.#pieceIndex++;
    }
    return pieces[this.#pieceIndex]!.subarray(offsetInWhole - this.#pieceOffset);
  }

  release(): void {
    this.#memory.remove(this);
  }

  /** Asks the handler for the messages again. They count as lost unless their size is the same. */
  repeat(): void {
    this.#repeat((messages) => {
      if (this.state !== "inUse") return;
      const pieces = messages === undefined ? [] : framedPieces(messages);
      if (totalBytes(pieces) !== this.wholeBytes) {
        this.#stream.onLost();
        return;
      }

      this.pieces = pieces;
      this.wasRead = true;
      this.#pieceIndex = 0;
      this.#pieceOffset = 0;
      this.#stream.onRepeated();
    });
  }
}

/**
 * Decides which repeatable messages are in memory. Each connection has its own instance, except
 * under a memory limit, where all connections of a server share an instance.
 */
export class RepeatableMemory {
  readonly #bytesMax: number;

  /** The spare messages, oldest first. */
  readonly #spare = new Set<RepeatableMessages>();
  /** For each buffer behind a large piece of a spare message, the number of such pieces. */
  readonly #referenceCounts = new Map<ArrayBufferLike, number>();
  #spareBytes = 0;

  readonly #inUse = new Set<RepeatableMessages>();
  #inUseBytes = 0;

  /** The waiting messages, oldest first. Messages that have ended meanwhile are skipped later. */
  readonly #waiting = new Fifo<RepeatableMessages>();

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Adds messages that are in memory as spare. Older spare messages may be dropped for them. */
  add(messages: RepeatableMessages): void {
    messages.state = "spare";
    this.#spare.add(messages);
    this.#countSpare(messages, 1);
    this.#dropOldest(messages);
  }

  /**
   * Queues dropped messages. Their handler generates them again as soon as the messages in use
   * leave space for them.
   */
  requestRepeat(messages: RepeatableMessages): void {
    messages.state = "waiting";
    this.#waiting.push(messages);
    this.#serveWaiting();
  }

  /** Frees messages that are completely sent, or whose stream has ended. */
  remove(messages: RepeatableMessages): void {
    if (messages.state === "spare") {
      this.#drop(messages);
    } else if (messages.state === "inUse") {
      this.#endUse(messages);
    }
    messages.state = "ended";
    messages.pieces = undefined;
    this.#serveWaiting();
  }

  /**
   * Makes the messages in use spare again if they were not read since the last sweep. The server
   * sweeps every `sweepMs`.
   */
  sweep(): void {
    for (const messages of this.#inUse) {
      const isBeingGenerated = messages.pieces === undefined;
      if (messages.wasRead || isBeingGenerated) {
        messages.wasRead = false;
      } else {
        this.#endUse(messages);
        this.add(messages);
      }
    }
    this.#serveWaiting();
  }

  /** Forgets the waiting messages, so that nothing is generated for a connection that ends. */
  close(): void {
    this.#waiting.clear();
  }

  /** Asks the handlers to generate the waiting messages, in order and as long as they fit. */
  #serveWaiting(): void {
    for (let next = this.#waiting.first; next !== undefined; next = this.#waiting.first) {
      const isStillWanted = next.state === "waiting";
      // Messages that are larger than the limit fit when no other messages are in use.
      const fits = this.#inUseBytes === 0 || this.#inUseBytes + next.wholeBytes <= this.#bytesMax;
      if (isStillWanted && !fits) return;
      this.#waiting.shift();
      if (!isStillWanted) continue;

      next.state = "inUse";
      this.#inUse.add(next);
      this.#inUseBytes += next.wholeBytes;
      this.#dropOldest(undefined);
      next.repeat();
    }
  }

  #endUse(messages: RepeatableMessages): void {
    this.#inUse.delete(messages);
    this.#inUseBytes -= messages.wholeBytes;
  }

  /** Drops the oldest spare messages until the limit holds, but never drops `newest`. */
  #dropOldest(newest: RepeatableMessages | undefined): void {
    // The memory of the newest messages stays in any case, even above the limit. So older messages
    // that share this memory need not be dropped.
    const keptBytes = (newest?.wholeBytes ?? 0) * 1.25;
    const spareBytesMax = Math.max(this.#bytesMax - this.#inUseBytes, keptBytes);
    if (this.#spareBytes <= spareBytesMax) return;

    for (const messages of this.#spare) {
      if (this.#spareBytes <= spareBytesMax || messages === newest) return;
      this.#drop(messages);
    }
  }

  #drop(messages: RepeatableMessages): void {
    this.#spare.delete(messages);
    this.#countSpare(messages, -1);
    messages.pieces = undefined;
    messages.state = "dropped";
  }

  /** Adds the memory of messages to `#spareBytes` (1), or subtracts it (-1). */
  #countSpare({ pieces }: RepeatableMessages, change: 1 | -1): void {
    for (const piece of pieces!) {
      let bytes = piece.length;
      if (bytes >= SHARED_BYTES_MIN) bytes = this.#countReference(piece.buffer, change);
      this.#spareBytes += change * (PIECE_REFERENCE_BYTES + bytes);
    }
  }

  /**
   * Adds or removes a reference to a buffer. Returns the buffer's size if this is its first or last
   * reference, and otherwise 0.
   */
  #countReference(buffer: ArrayBufferLike, change: 1 | -1): number {
    const countBefore = this.#referenceCounts.get(buffer) ?? 0;
    const countAfter = countBefore + change;
    if (countAfter === 0) {
      this.#referenceCounts.delete(buffer);
    } else {
      this.#referenceCounts.set(buffer, countAfter);
    }
    return countBefore === 0 || countAfter === 0 ? buffer.byteLength : 0;
  }
}
