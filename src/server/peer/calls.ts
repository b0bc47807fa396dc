/**
 * Sends small requests to one peer URL and reads their answers. Connections are kept for later calls.
 *
 * Invariant: a kept connection never fails a call. If it was closed, or stays silent because a firewall has forgotten
 * it, the request is repeated on a new one.
 */
import type { ClientRequest } from "node:http";
import { PEER_CALLS_MAX } from "../../base/limits.js";
import { textFromUtf8 } from "../../base/text.js";
import type { Clock, Timer } from "../../base/platform/index.js";
import { ConnectionPool, type Dialer, type DialOptions } from "./dialer.js";
import { PeerError } from "./errors.js";
import { readBody } from "./read-body.js";
import { afterSilence, type PeerTimeouts } from "./timeouts.js";

export interface Call extends Pick<DialOptions, "method" | "path" | "headers"> {
  readonly body?: string | Uint8Array;
  /** For the whole call, including the wait for a connection. */
  readonly timeoutMs: number;
  /** The request must not be sent twice, so it gets a new connection. */
  readonly once?: boolean;
  readonly answerBytesMax?: number;
}

export interface Answer {
  readonly status: number;
  readonly bytes: Uint8Array;
  readonly text: string;
  header(name: string): string | undefined;
}

export interface CallsDependencies {
  readonly dialer: Dialer;
  readonly clock: Clock;
  readonly timeouts: PeerTimeouts;
}

export class Calls {
  readonly #url: string;
  readonly #d: CallsDependencies;
  readonly #pool: ConnectionPool;
  /** Calls that wait for one of the running ones to end, the oldest first. */
  readonly #waiting = new Set<RunningCall>();
  #running = 0;

  constructor(url: string, d: CallsDependencies) {
    this.#url = url;
    this.#d = d;
    this.#pool = ConnectionPool.keeping(d.timeouts.connectionMs);
  }

  /** @throws PeerError, or the error of the connection */
  async send(call: Call): Promise<Answer> {
    const running = new RunningCall(this.#url, call, this.#d);
    this.#waiting.add(running);
    this.#startNext();
    try {
      return await running.answer;
    } finally {
      running.end();
      if (!this.#waiting.delete(running)) this.#running--;
      this.#startNext();
    }
  }

  #startNext(): void {
    const [next] = this.#waiting;
    if (next === undefined || this.#running >= PEER_CALLS_MAX) return;
    this.#waiting.delete(next);
    this.#running++;
    next.start(this.#pool);
  }
}

/** A call with its one or two requests. The first answer counts. */
class RunningCall {
  readonly answer: Promise<Answer>;
  readonly #url: string;
  readonly #call: Call;
  readonly #d: CallsDependencies;
  readonly #unanswered = new Set<ClientRequest>();
  readonly #timers: Timer[] = [];
  #resolve!: (answer: Answer) => void;
  #reject!: (error: unknown) => void;
  #mayRepeat = false;

  constructor(url: string, call: Call, d: CallsDependencies) {
    this.#url = url;
    this.#call = call;
    this.#d = d;
    this.answer = new Promise((resolve, reject) => ([this.#resolve, this.#reject] = [resolve, reject]));
    this.#after(call.timeoutMs, () => {
      this.#reject(new PeerError("PEER_TIMEOUT", `${url}${call.path} does not answer within ${call.timeoutMs} ms`));
    });
  }

  start(pool: ConnectionPool): void {
    this.#send(this.#call.once === true ? undefined : pool);
  }

  /** Aborts what is still running. */
  end(): void {
    this.#mayRepeat = false;
    for (const timer of this.#timers) timer.cancel();
    for (const request of this.#unanswered) request.destroy();
  }

  #send(pool: ConnectionPool | undefined): void {
    const { method, path, headers, body } = this.#call;
    const length = body === undefined ? {} : { "Content-Length": String(Buffer.byteLength(body)) };
    let request: ClientRequest;
    try {
      request = this.#d.dialer.request(this.#url, { method, path, headers: { ...headers, ...length }, pool });
    } catch (error) {
      this.#reject(error);
      return;
    }
    this.#unanswered.add(request);
    if (request.reusedSocket) {
      this.#mayRepeat = true;
      this.#after(this.#d.timeouts.dialMs / 2, () => this.#repeat());
    }
    answerOf(request, this.#url, this.#call.answerBytesMax).then(
      (answer) => {
        this.#unanswered.delete(request);
        this.#resolve(answer);
      },
      (error: unknown) => {
        this.#unanswered.delete(request);
        request.destroy();
        this.#repeat();
        if (this.#unanswered.size === 0) this.#reject(error);
      },
    );
    request.end(body);
  }

  #repeat(): void {
    if (!this.#mayRepeat) return;
    this.#mayRepeat = false;
    this.#send(undefined);
  }

  #after(delayMs: number, run: () => void): void {
    this.#timers.push(afterSilence(this.#d.clock, delayMs, run));
  }
}

function answerOf(request: ClientRequest, url: string, bytesMax?: number): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const onClose = (): void => reject(new PeerError("PEER_CUT", `${url} closed the connection without an answer`));
    request.on("error", reject);
    request.once("close", onClose);
    request.once("response", (response) => {
      request.off("close", onClose);
      const answerWith = (bytes: Uint8Array): Answer => ({
        status: response.statusCode ?? 0,
        bytes,
        get text() {
          return textFromUtf8(bytes);
        },
        header: (name) => response.headers[name]?.toString(),
      });
      readBody(response, bytesMax).then((bytes) => resolve(answerWith(bytes)), reject);
    });
  });
}
