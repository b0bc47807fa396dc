/**
 * Sends the HTTP requests of the AWS SDK, for a backup in S3. It replaces the SDK's own handler,
 * which has no timeout for a response that stops in the middle, and no limit for the size of an XML
 * document.
 *
 * A request has no deadline as a whole. It fails when it makes no progress for the _stall time_ (by
 * default `STALL_MS` in `../stores.ts`), or for a multiple of that time where storages are known to
 * be slow. Time counts only while a request waits for the storage, and not while the reader of an
 * object is busy.
 */
import * as http from "node:http";
import * as https from "node:https";
import { Readable, type Duplex } from "node:stream";
import type { SecureContext } from "node:tls";
import { lookUpForSocket } from "../../../../base/platform/node/dns/names.ts";
import { clearTimeout, setTimeout } from "../../../../base/platform/node/real-time.ts";
import { kibibytes, mebibytes, seconds } from "../../../../base/units.ts";
import { defaultTrust } from "./default-trust.ts";
import { Watchdog } from "./watchdog.ts";

/** The SDK's `HttpRequest`. */
interface Request {
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number;
  readonly method: string;
  readonly path: string;
  readonly query?: Readonly<Record<string, string | readonly string[] | null>>;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
}

/** The SDK's `HttpResponse`. */
interface Response {
  readonly statusCode: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Readable;
}

/** Fails a request that still waits for its response. */
type Abort = (error: Error) => void;

/** The limit for a response that is not an object. A listing of 1,000 of the longest keys has 3 MB. */
const DOCUMENT_BYTES_MAX = mebibytes(16);
/** A request's body is written in slices of this size, so that its progress can be seen. */
const SLICE_BYTES = kibibytes(64);

/**
 * Bytes that the kernel has accepted may not be sent yet, and their progress cannot be seen. So
 * each `BUFFERED_BYTES_PER_STALL` of a body, up to the kernel's largest buffer, adds one stall
 * time.
 */
const BUFFERED_BYTES_PER_STALL = mebibytes(2);
const BUFFERED_BYTES_MAX = mebibytes(4);

/**
 * The number of stall times that a slow request gets. Some storages are silent while they join the
 * parts of an upload, or pass over delete markers for a listing.
 */
const SLOW_REQUEST_STALLS = 12;
/** After more failures in a row than this, one read gets the time of a slow request again. */
const FAILURES_BEFORE_SLOW_READ = 12;

/** An idle connection is closed after this time, which is before the storages would close it. */
const IDLE_TIMEOUT_MS = seconds(4);
/**
 * The time to connect to one of a host's addresses, before the next address is tried. Node's 250 ms
 * are too short for another continent.
 */
const ADDRESS_TIMEOUT_MS = seconds(2);

/** The variables that name proxies. Node sets this only if NODE_USE_ENV_PROXY is set. */
export const PROXY_ENV = https.globalAgent.options.proxyEnv;

/**
 * An agent that remembers its newest socket. Until a proxy's tunnel has finished its TLS handshake,
 * Node gives the socket to neither the request nor the agent, so they could not close it.
 */
class SocketTrackingAgent extends https.Agent {
  /** The socket of the last connection that was begun. */
  newestSocket: Duplex | null | undefined;

  override createConnection(
    ...args: Parameters<https.Agent["createConnection"]>
  ): Duplex | null | undefined {
    this.newestSocket = super.createConnection(...args);
    return this.newestSocket;
  }
}

/** Implements the SDK's interface for a `requestHandler`. */
export class Transport {
  /** Certificate authorities as PEM. If set, they replace the default ones for later requests. */
  ca: string | undefined;

  readonly #stallMs: number;
  readonly #httpAgent: http.Agent;
  readonly #httpsAgent: SocketTrackingAgent;
  /** The result of `defaultTrust`, which is expensive, from its first use on. */
  #defaultTrust: SecureContext | undefined;
  /** The requests that wait for their response. */
  readonly #pendingAborts = new Set<Abort>();
  /** The number of requests in a row that got no response. See `#grantSlowRead`. */
  #failureCount = 0;
  #isClosed = false;

  constructor(stallMs: number) {
    this.#stallMs = stallMs;
    const options = {
      keepAlive: true,
      timeout: IDLE_TIMEOUT_MS,
      lookup: lookUpForSocket,
      autoSelectFamilyAttemptTimeout: ADDRESS_TIMEOUT_MS,
      proxyEnv: PROXY_ENV,
      // Certificates are checked, whatever NODE_TLS_REJECT_UNAUTHORIZED says.
      rejectUnauthorized: true,
    };
    this.#httpAgent = new http.Agent(options);
    this.#httpsAgent = new SocketTrackingAgent(options);
  }

  /** Sends a request. The body of an object is streamed, and any other body is read completely. */
  async handle(request: Request): Promise<{ response: Response }> {
    if (this.#isClosed) throw new Error("closed");
    const body = bodyOf(request);
    const completesUpload = request.method === "POST" && request.query?.["uploadId"] !== undefined;

    // 1. Send the request, and wait for the head of the response.
    const bufferedBytes = Math.min(body.length, BUFFERED_BYTES_MAX);
    const sendingStalls = completesUpload
      ? SLOW_REQUEST_STALLS
      : 1 + bufferedBytes / BUFFERED_BYTES_PER_STALL;
    const isSlowRead = request.method === "GET" && this.#grantSlowRead();
    const responding = isSlowRead
      ? this.#sendHedged(request)
      : this.#send(request, body, sendingStalls * this.#stallMs);
    responding.catch(() => {
      this.#failureCount++;
    });
    const message = await responding;
    this.#failureCount = 0;

    // 2. Receive the body.
    const { statusCode = 0, headers } = message;
    const isObject = request.query?.["x-id"] === "GetObject" && statusCode < 300;
    const receivingStalls = completesUpload ? SLOW_REQUEST_STALLS : 1;
    const parts = receiveBody(message, receivingStalls * this.#stallMs);
    const content = isObject ? parts : [await collectDocument(parts)];
    const stream = Readable.from(content, { objectMode: false });

    // An error needs no handler here, because the reader sees it when it reads on.
    stream.on("error", () => {});
    // A stream that is destroyed before its first read never runs `receiveBody`.
    stream.once("close", () => message.destroy());
    return { response: { statusCode, headers, body: stream } };
  }

  /** Does nothing. The SDK calls this method on every handler. */
  updateHttpClientConfig(): void {}

  /** Returns no settings. The SDK calls this method on every handler. */
  httpHandlerConfigs(): Record<string, never> {
    return {};
  }

  /** Fails all requests, and closes all connections. */
  close(): void {
    this.#isClosed = true;
    for (const abort of this.#pendingAborts) abort(new Error("closed"));
    this.#httpAgent.destroy();
    this.#httpsAgent.destroy();
  }

  /**
   * Decides whether a read gets the time of a slow request. Reads get that time while the storage
   * responds. After a failure, they get only one stall time. After many failures in a row, one read
   * gets the longer time again, because the storage may work again but be slow. The count of
   * failures then starts over.
   */
  #grantSlowRead(): boolean {
    if (this.#failureCount === 0) return true;
    if (this.#failureCount <= FAILURES_BEFORE_SLOW_READ) return false;
    this.#failureCount = 1;
    return true;
  }

  /**
   * Sends a read that gets the time of a slow request. The request may also have been lost, so a
   * copy of it is sent after each stall time. The first response wins, and the rest is aborted.
   */
  #sendHedged(request: Request): Promise<http.IncomingMessage> {
    const aborts = new Set<Abort>();
    const firstResponse = new Promise<http.IncomingMessage>((resolve, reject) => {
      const sendCopy = (stalls: number): Promise<void> =>
        this.#send(request, Buffer.alloc(0), stalls * this.#stallMs, aborts).then(resolve);

      const timer: NodeJS.Timeout = setTimeout(() => {
        timer.refresh();
        // Only the failure of the first request counts.
        void sendCopy(1).catch(() => {});
      }, this.#stallMs);
      aborts.add(() => clearTimeout(timer));

      sendCopy(SLOW_REQUEST_STALLS).catch(reject);
    });
    return firstResponse.finally(() => {
      for (const abort of aborts) abort(new Error("overtaken"));
    });
  }

  /**
   * Sends a request once, and resolves with the head of its response.
   *
   * @param progressMs the time allowed for each step after the first slice of the body is written
   * @param callerAborts holds the function that aborts the request, while the request is pending
   */
  #send(
    request: Request,
    body: Uint8Array,
    progressMs: number,
    callerAborts?: Set<Abort>,
  ): Promise<http.IncomingMessage> {
    const outgoing = this.#beginRequest(request);
    const abort: Abort = (error) => {
      outgoing.destroy(error);
      // A request without a socket would report the error only when it gets a socket.
      outgoing.emit("error", error);
    };
    this.#pendingAborts.add(abort);
    callerAborts?.add(abort);

    const watchdog = new Watchdog(abort);
    watchdog.expectProgress(this.#stallMs);

    const response = new Promise<http.IncomingMessage>((resolve, reject) => {
      outgoing.on("error", reject);
      outgoing.once("response", (message) => {
        // An error needs no handler here, because the reader of the body sees it.
        message.on("error", () => {});
        // A storage may reject a request before it has read all of its body.
        message.once("close", () => {
          if (!outgoing.writableFinished) outgoing.destroy();
        });
        resolve(message);
      });
      writeInSlices(outgoing, body, () => watchdog.expectProgress(progressMs));
    });
    return response.finally(() => {
      watchdog.end();
      this.#pendingAborts.delete(abort);
      callerAborts?.delete(abort);
    });
  }

  /** Creates Node's request. If that opens a TLS connection, a failure of the request closes it. */
  #beginRequest(request: Request): http.ClientRequest {
    const options = {
      // Node wants an IPv6 address without its brackets.
      host: request.hostname.replace(/^\[(.*)\]$/, "$1"),
      port: request.port,
      method: request.method,
      path: request.path + queryOf(request),
      headers: request.headers,
    };
    const agent = this.#httpsAgent;
    const socketBefore = agent.newestSocket;
    const outgoing =
      request.protocol === "https:"
        ? https.request({ ...options, agent, ...this.#trustOptions() })
        : http.request({ ...options, agent: this.#httpAgent });

    const newSocket = agent.newestSocket === socketBefore ? undefined : agent.newestSocket;
    outgoing.once("error", () => newSocket?.destroy());
    return outgoing;
  }

  #trustOptions(): { readonly ca: string } | { readonly secureContext: SecureContext } {
    if (this.ca !== undefined) return { ca: this.ca };
    this.#defaultTrust ??= defaultTrust();
    return { secureContext: this.#defaultTrust };
  }
}

function bodyOf({ body }: Request): Uint8Array {
  if (typeof body === "string") return Buffer.from(body);
  return body ?? Buffer.alloc(0);
}

/** Writes a body one slice at a time, and ends the request. It calls back after each slice. */
function writeInSlices(outgoing: http.ClientRequest, body: Uint8Array, onSlice: () => void): void {
  const writeFrom = (offset: number): void => {
    const end = offset + SLICE_BYTES;
    const isLast = end >= body.length;
    const onWritten = (error?: Error | null): void => {
      // The request's `error` event reports a failure.
      if (error) return;
      onSlice();
      if (!isLast) writeFrom(end);
    };
    if (isLast) outgoing.end(body.subarray(offset), onWritten);
    else outgoing.write(body.subarray(offset, end), onWritten);
  };
  writeFrom(0);
}

/**
 * Yields the body of a response, and fails if the next part takes longer than `stallMs`. Node
 * itself fails a message that has fewer bytes than it has announced.
 */
async function* receiveBody(
  message: http.IncomingMessage,
  stallMs: number,
): AsyncGenerator<Buffer, void> {
  const watchdog = new Watchdog((error) => message.destroy(error));
  try {
    watchdog.expectProgress(stallMs);
    for await (const part of message as AsyncIterable<Buffer>) {
      watchdog.pause();
      yield part;
      watchdog.expectProgress(stallMs);
    }
  } finally {
    watchdog.end();
  }
}

/** Reads a body that the SDK will parse, such as a listing or an error. */
async function collectDocument(parts: AsyncIterable<Buffer>): Promise<Buffer> {
  const collected: Buffer[] = [];
  let size = 0;
  for await (const part of parts) {
    size += part.length;
    if (size > DOCUMENT_BYTES_MAX) {
      throw new Error("the response is too large for a document of S3");
    }
    collected.push(part);
  }
  return Buffer.concat(collected);
}

/** Returns the query string with its `?`, encoded and sorted as it is for the request's signature. */
function queryOf({ query = {} }: Request): string {
  const parameters = Object.entries(query).flatMap(([name, values]) =>
    [values]
      .flat()
      .map((value) =>
        value === null ? uriEncode(name) : `${uriEncode(name)}=${uriEncode(value)}`,
      ),
  );
  return parameters.length === 0 ? "" : `?${parameters.sort().join("&")}`;
}

/** Percent-encodes a text, including the five characters that `encodeURIComponent` leaves alone. */
function uriEncode(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}
