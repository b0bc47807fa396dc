/**
 * A call of Walnut's gRPC client with one request and one response. It ends once, at the latest
 * when its deadline has passed.
 *
 * If the server refuses the call's stream, it has not processed the request, so the call sends the
 * request again. The call never does so after any other failure.
 *
 * The response is normally assembled in memory, and decoded when the trailers report success. A
 * caller can instead take a very large response as a stream of chunks (see `Oversize`).
 */
import { mebibytes } from "../../base/units.ts";
import { Deframer, PayloadFormat, PREFIX_BYTES, writePrefix } from "../grpc/framing.ts";
import { GrpcError, GrpcStatus } from "../grpc/status.ts";
import type { EarlyEnd } from "../http2/client-listener.ts";
import type { FieldBlock } from "../http2/fields.ts";
import type { ClientStream, Connection, StreamListener } from "./connection.ts";
import { OversizedResponse } from "./oversized-response.ts";
import type { QueuedCall } from "./queued-call.ts";
import { monotonicNow, startTimer, stopTimer } from "./real-time.ts";
import { decompress, keepMessage } from "./received-message.ts";
import type { Metadata, RequestHeaders } from "./request-headers.ts";
import {
  deadlineExceededError,
  earlyEndError,
  maybeTrailersError,
  missingTrailersError,
  noMessageError,
  tooManyResponsesError,
} from "./response-status.ts";

/** How often a request is sent again after the server has refused its stream. */
const RESENDS_MAX = 3;

/** The client accepts every size that a message's prefix can hold. */
const MESSAGE_BYTES_MAX = 0xffff_ffff;

/**
 * A response up to this size is assembled without growing its buffer. A larger response gets its
 * whole buffer once this much has arrived.
 */
const FIRST_BUFFER_BYTES = mebibytes(4);

/** A scratch buffer for all calls. That is safe, because the connection copies a prefix at once. */
const scratchPrefix = new Uint8Array(PREFIX_BYTES);

/** How a caller takes a response that may not fit into its memory. */
export interface Oversize<Response> {
  /**
   * Whether a response of this size can be held. It is asked only for an uncompressed response
   * above 4 MiB.
   */
  readonly fits: (bytes: number) => boolean;
  /**
   * Called as soon as a response that does not fit begins. Its result becomes the call's response,
   * and it may throw to reject the response. If the call fails later, the chunks throw its error.
   */
  readonly take: (chunks: AsyncIterable<Uint8Array>, bytes: number) => Response;
}

export interface UnaryRequest<Response> {
  /** The path of the method, such as `/etcdserverpb.KV/Put`. */
  readonly path: string;
  readonly metadata: Metadata;
  /** The encoded request. It must not change. */
  readonly message: Uint8Array;
  readonly decode: (bytes: Buffer) => Response;
  /** Without it, a response of any size is held in memory. */
  readonly oversize?: Oversize<Response> | undefined;
  /** In monotonic milliseconds, or Infinity for no deadline. */
  readonly deadline: number;
}

export class UnaryCall<Response> implements StreamListener, QueuedCall {
  /** Resolves with the decoded response, or rejects with the call's error. */
  readonly response: Promise<Response>;
  #resolve!: (response: Response) => void;
  #reject!: (error: Error) => void;
  #hasEnded = false;

  readonly #request: UnaryRequest<Response>;
  readonly #deadlineTimer: NodeJS.Timeout | undefined;
  /** Hands the call back to its channel, which starts it again. */
  readonly #resend: (call: QueuedCall) => void;
  #resendCount = 0;
  #wasSent = false;
  #connection: Connection | undefined;
  /** Undefined while the call is queued, and after its stream has ended early. */
  #stream: ClientStream | undefined;

  /** These three fields come from the response's headers. */
  #httpStatus = "";
  #contentType: string | undefined;
  #encoding: string | undefined;
  #deframer: Deframer | undefined;
  /** The complete message of the response. It waits here for the trailers. */
  #message: Uint8Array | undefined;
  #isMessageCompressed = false;
  /**
   * Is set if the caller takes the response as chunks. `response` is then already resolved, so
   * further data and the call's result go to the `OversizedResponse`.
   */
  #oversized: OversizedResponse | undefined;

  constructor(request: UnaryRequest<Response>, resend: (call: QueuedCall) => void) {
    this.#request = request;
    this.#resend = resend;
    this.response = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });

    const { deadline } = request;
    if (deadline === Number.POSITIVE_INFINITY) return;
    const remainingMs = deadline - monotonicNow();
    if (remainingMs <= 0) {
      this.#fail(deadlineExceededError());
    } else {
      this.#deadlineTimer = startTimer(remainingMs, () => this.abort(deadlineExceededError()));
    }
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /**
   * Whether the server may have processed the request. It is false if the call has never left the
   * channel's queue, or if the server has refused its stream.
   */
  get wasSent(): boolean {
    return this.#wasSent;
  }

  start(connection: Connection, headers: RequestHeaders): void {
    const { path, metadata, deadline, message } = this.#request;
    const timeoutMs = deadline === Number.POSITIVE_INFINITY ? deadline : deadline - monotonicNow();
    this.#connection = connection;
    this.#wasSent = true;
    writePrefix(scratchPrefix, message.length, false);
    const fields = headers.fieldsFor(path, metadata, timeoutMs);
    this.#stream = connection.request(this, fields, scratchPrefix, message);
  }

  /** Ends the call with an error. The server may process the request anyway. */
  abort(error: Error): void {
    if (this.#hasEnded) return;
    this.#fail(error);
    if (this.#stream !== undefined) this.#connection!.cancel(this.#stream);
  }

  // ---- Events of the stream.

  onResponseHeaders(fields: FieldBlock, ended: boolean): void {
    // The first field of a response is always `:status`.
    this.#httpStatus = fields.values[0]!;
    this.#contentType = fields.get("content-type");
    if (ended) {
      this.onTrailers(fields);
    } else {
      this.#encoding = fields.get("grpc-encoding");
    }
  }

  onData(bytes: Uint8Array, start: number, end: number, ended: boolean): void {
    // With a status other than 200, the content is an error page, which is ignored.
    if (this.#oversized !== undefined) {
      this.#oversized.push(bytes.subarray(start, end));
    } else if (this.#httpStatus === "200") {
      this.#assemble(bytes, start, end);
    }

    // The reader of an oversized response sets the pace. Otherwise the window opens wide enough for
    // the whole message.
    if (this.#oversized !== undefined) {
      this.#refillWindow(this.#oversized.chunks.readableLength);
    } else {
      this.#refillWindow(-(this.#deframer?.missingBytes ?? 0));
    }

    if (ended) this.#fail(missingTrailersError(this.#httpStatus, this.#contentType));
  }

  onTrailers(trailers: FieldBlock): void {
    const error = maybeTrailersError(trailers, this.#httpStatus, this.#contentType);
    if (error !== undefined) {
      this.#fail(error);
    } else if (this.#oversized !== undefined) {
      this.#markEnded();
      this.#oversized.end();
    } else if (this.#message === undefined) {
      this.#fail(noMessageError());
    } else if (this.#isMessageCompressed) {
      decompress(this.#message, this.#encoding).then(
        (bytes) => this.#decodeAndResolve(bytes),
        (failure: unknown) => this.#fail(failure as Error),
      );
    } else {
      this.#decodeAndResolve(keepMessage(this.#message));
    }
  }

  onEarlyEnd(end: EarlyEnd, cause: Error | undefined): void {
    if (this.#hasEnded) return;
    this.#stream = undefined;
    const wasRefused = end.kind === "refused";
    this.#wasSent = !wasRefused;

    if (wasRefused && this.#resendCount < RESENDS_MAX) {
      this.#resendCount++;
      this.#resend(this);
    } else {
      this.#fail(earlyEndError(end, cause));
    }
  }

  onDrain(): void {
    // A unary call has no further message to send.
  }

  // ---- The response.

  #refillWindow(unreadBytes: number): void {
    if (this.#stream !== undefined) this.#connection!.refillWindow(this.#stream, unreadBytes);
  }

  /** Adds the content of a DATA frame to the response's message. */
  #assemble(bytes: Uint8Array, start: number, end: number): void {
    this.#deframer ??= new Deframer(
      MESSAGE_BYTES_MAX,
      (message, format) => this.#onMessage(message, format),
      FIRST_BUFFER_BYTES,
    );
    const deframer = this.#deframer;
    const wasSizeKnown = deframer.hasPrefix;
    deframer.push(bytes, start, end);
    if (!wasSizeKnown && deframer.hasPrefix) this.#handOverIfOversized(deframer);
    if (deframer.gatheredBytes >= FIRST_BUFFER_BYTES) deframer.allocateWholeMessage();
  }

  /** If the caller cannot hold the message that has just begun, passes it on as chunks. */
  #handOverIfOversized(deframer: Deframer): void {
    const { oversize } = this.#request;
    const size = deframer.gatheredBytes + deframer.missingBytes;
    if (oversize === undefined || size <= FIRST_BUFFER_BYTES) return;
    const isSecondMessage = this.#message !== undefined;
    if (isSecondMessage || deframer.isCompressed || oversize.fits(size)) return;

    const oversized = new OversizedResponse(size, {
      refillWindow: (unreadBytes) => this.#refillWindow(unreadBytes),
      abort: (error) => this.abort(error),
    });
    try {
      this.#resolve(oversize.take(oversized.chunks, size));
    } catch (error) {
      this.abort(error as Error);
      return;
    }
    this.#oversized = oversized;
    oversized.push(deframer.gatheredPart);
  }

  #onMessage(message: Uint8Array, format: number): void {
    if (this.#message !== undefined) this.abort(tooManyResponsesError());
    this.#message = message;
    this.#isMessageCompressed = format === PayloadFormat.compressed;
  }

  #decodeAndResolve(bytes: Buffer): void {
    if (this.#hasEnded) return;
    let response: Response;
    try {
      response = this.#request.decode(bytes);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      const text = `Response message parsing error: ${reason}`;
      this.#fail(new GrpcError(GrpcStatus.internal, text, { cause: error }));
      return;
    }
    this.#markEnded();
    this.#resolve(response);
  }

  /** Ends the call with an error, unless it has ended. Unlike `abort`, it leaves the stream alone. */
  #fail(error: Error): void {
    if (this.#hasEnded) return;
    this.#markEnded();
    if (this.#oversized === undefined) {
      this.#reject(error);
    } else {
      this.#oversized.fail(error);
    }
  }

  #markEnded(): void {
    this.#hasEnded = true;
    stopTimer(this.#deadlineTimer);
  }
}
