/**
 * The queue of lines between the handler of a bidirectional stream and its connection. The handler
 * puts lines in, and the connection iterates over the queue as the body of the response. Each line
 * is one HTTP chunk, because clients such as etcd3gw parse each chunk as one message.
 *
 * The queue never rejects a line for its size. `put` reports that the queue is full, and the
 * handler then waits for `onDrain`. So the queue holds at most its limit, plus one more message.
 */
import type { BodyPart, LongChunk } from "../../net/http/messages.ts";

/** The default limit of the queue. It is the same as for a gRPC stream. */
const DEFAULT_LIMIT_BYTES = 64 * 1024;

/** A line that is encoded while it is sent, because it may be long. */
interface LongLine {
  readonly pieces: LongChunk;
  /** The approximate size of the line, which counts as queued until the line is sent. */
  readonly bytes: number;
}

export class ResponseLines implements AsyncIterable<BodyPart> {
  /** Called when a full queue has space again. */
  onDrain: () => void = () => undefined;
  /** Called when the connection stops reading, whether at the end of the lines or before. */
  onReaderStopped: () => void = () => undefined;

  readonly #lines: (Uint8Array | LongLine)[] = [];
  #queuedBytes = 0;
  #limitBytes = DEFAULT_LIMIT_BYTES;
  #isEnded = false;
  #hasReaderStopped = false;
  /** Set while the connection waits for a line. */
  #resumeReader: (() => void) | undefined;

  /** Adds a line. Returns false if the queue is full now, or if it has ended and drops the line. */
  put(line: string): boolean {
    const bytes = Buffer.from(line);
    return this.#put(bytes, bytes.length);
  }

  /** Like `put`, for a line that is generated while it is sent. `bytes` is its approximate size. */
  putLong(pieces: LongChunk, bytes: number): boolean {
    return this.#put({ pieces, bytes }, bytes);
  }

  #put(line: Uint8Array | LongLine, bytes: number): boolean {
    if (this.#isEnded || this.#hasReaderStopped) return false;
    this.#lines.push(line);
    this.#queuedBytes += bytes;
    this.#wakeReader();
    return !this.isFull;
  }

  get isFull(): boolean {
    return this.#queuedBytes >= this.#limitBytes;
  }

  /** Raises the limit, like `MessageStream.raiseQueueMark`. */
  raiseLimit(bytes: number): void {
    this.#limitBytes = Math.max(bytes, DEFAULT_LIMIT_BYTES);
  }

  /** Ends the body after the lines that are queued. */
  end(): void {
    this.#isEnded = true;
    this.#wakeReader();
  }

  #wakeReader(): void {
    this.#resumeReader?.();
    this.#resumeReader = undefined;
  }

  /**
   * Removes and yields one part of the body. That is either a long line, or all short lines before
   * the next long line, which the connection writes together.
   */
  *#takePart(): Generator<BodyPart> {
    const [firstLine] = this.#lines;
    if (firstLine !== undefined && !(firstLine instanceof Uint8Array)) {
      this.#lines.shift();
      yield firstLine.pieces;
      this.#queuedBytes -= firstLine.bytes;
      return;
    }

    const nextLongLine = this.#lines.findIndex((line) => !(line instanceof Uint8Array));
    const shortLineCount = nextLongLine < 0 ? this.#lines.length : nextLongLine;
    const lines = this.#lines.splice(0, shortLineCount) as Uint8Array[];
    for (const { length } of lines) this.#queuedBytes -= length;
    yield lines;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<BodyPart> {
    try {
      for (;;) {
        if (this.#lines.length > 0) {
          const wasFull = this.isFull;
          yield* this.#takePart();
          if (wasFull && !this.isFull) this.onDrain();
        } else if (this.#isEnded) {
          return;
        } else {
          const woken = Promise.withResolvers<void>();
          this.#resumeReader = woken.resolve;
          await woken.promise;
        }
      }
    } finally {
      this.#hasReaderStopped = true;
      this.onReaderStopped();
    }
  }
}
