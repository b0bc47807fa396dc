/**
 * Compresses and decompresses the messages of one connection, one at a time and in order. The work
 * runs in Node's thread pool.
 *
 * Doing one message at a time keeps the messages of a call in order. It also limits the memory that
 * a connection can use, since a few compressed bytes can expand to the largest allowed message.
 */
import { Readable } from "node:stream";
import { createGzip, gunzip, gzip } from "node:zlib";
import { Fifo } from "../../base/collections/fifo.ts";
import type { MessageInParts } from "./handler.ts";
import { GrpcError, GrpcStatus } from "./status.ts";

/** A task must call `done` exactly once, either before it returns or later. */
type Task = (done: () => void) => void;

/** The size of a gzip header (RFC 1952). */
const GZIP_HEADER_BYTES = 10;

export class GzipQueue {
  readonly #tasks = new Fifo<Task>();
  #isRunningTask = false;
  #waitingBytes = 0;

  /** The total size of the messages that are still to be compressed. */
  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  /**
   * Decompresses a message. `onResult` gets an error if the data is invalid, or if the message
   * would be larger than `bytesMax`.
   */
  decompress(
    bytes: Uint8Array,
    bytesMax: number,
    onResult: (message: Uint8Array | GrpcError) => void,
  ): void {
    this.#enqueue((done) => {
      gunzip(bytes, { maxOutputLength: bytesMax }, (error, message) => {
        onResult(error ? decompressionError(error, bytes, bytesMax) : message);
        done();
      });
    });
  }

  compress(message: Uint8Array, onCompressed: (bytes: Uint8Array) => void): void {
    this.#waitingBytes += message.length;
    this.#enqueue((done) => {
      gzip(message, (error, bytes) => {
        // Compression can only fail for lack of memory, which cannot be handled.
        if (error) throw error;
        this.#waitingBytes -= message.length;
        onCompressed(bytes);
        done();
      });
    });
  }

  /** Compresses a message whose parts are generated during the compression. */
  compressParts(message: MessageInParts, onCompressed: (bytes: Uint8Array) => void): void {
    this.#waitingBytes += message.size;
    this.#enqueue((done) => {
      const source = Readable.from(copiesOfParts(message), { objectMode: false, highWaterMark: 1 });
      const compressor = source.pipe(createGzip());
      const chunks: Uint8Array[] = [];
      compressor.on("data", (bytes: Uint8Array) => chunks.push(bytes));
      compressor.on("end", () => {
        this.#waitingBytes -= message.size;
        onCompressed(Buffer.concat(chunks));
        done();
      });
    });
  }

  /** Calls `work` when all tasks that were queued earlier are done. */
  afterEarlierTasks(work: () => void): void {
    this.#enqueue((done) => {
      work();
      done();
    });
  }

  /** Discards the tasks that have not started, at the end of the connection. */
  clear(): void {
    this.#tasks.clear();
  }

  #enqueue(task: Task): void {
    this.#tasks.push(task);
    if (!this.#isRunningTask) this.#runTasks();
  }

  /**
   * Runs tasks until a task has to wait. That task's `done` then calls this method again. It loops
   * instead of recursing, because thousands of consecutive tasks may be done at once.
   */
  #runTasks(): void {
    this.#isRunningTask = true;
    for (let task = this.#tasks.shift(); task !== undefined; task = this.#tasks.shift()) {
      const progress = { hasReturned: false, isDone: false };
      task(() => {
        progress.isDone = true;
        if (progress.hasReturned) this.#runTasks();
      });
      progress.hasReturned = true;
      if (!progress.isDone) return;
    }
    this.#isRunningTask = false;
  }
}

/** Copies each part, because the compressor may still read it when the next part is generated. */
function* copiesOfParts(message: MessageInParts): Generator<Uint8Array> {
  for (const part of message.parts()) {
    if (part.length > 0) yield part.slice();
  }
}

/**
 * Converts an error of zlib to grpc-go's error. grpc-go has different texts for an invalid header
 * and for invalid data after the header.
 */
function decompressionError(
  error: Error & { code?: string },
  bytes: Uint8Array,
  bytesMax: number,
): GrpcError {
  if (error.code === "ERR_BUFFER_TOO_LARGE") {
    const text = `grpc: received message after decompression larger than max ${bytesMax}`;
    return new GrpcError(GrpcStatus.resourceExhausted, text);
  }

  const headerProblem = maybeHeaderProblem(bytes);
  const text =
    headerProblem === undefined
      ? `grpc: failed to read decompressed data: ${dataProblem(error.message)}`
      : `grpc: failed to decompress the message: ${headerProblem}`;
  return new GrpcError(GrpcStatus.internal, text);
}

/** Returns Go's text for a missing or invalid gzip header, or undefined if the header is valid. */
function maybeHeaderProblem(bytes: Uint8Array): string | undefined {
  if (bytes.length === 0) return "EOF";
  if (bytes.length < GZIP_HEADER_BYTES) return "unexpected EOF";
  const hasMagicAndDeflate = bytes[0] === 0x1f && bytes[1] === 0x8b && bytes[2] === 8;
  return hasMagicAndDeflate ? undefined : "gzip: invalid header";
}

/** Converts zlib's text to Go's. Go also names the offset of corrupt input, but zlib does not. */
function dataProblem(zlibText: string): string {
  if (zlibText === "unexpected end of file") return "unexpected EOF";
  if (/^incorrect (?:data|length) check$/.test(zlibText)) return "gzip: invalid checksum";
  return "flate: corrupt input";
}
