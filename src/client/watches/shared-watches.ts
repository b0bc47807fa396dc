/**
 * Puts the watches of a client on a shared gRPC stream. When a stream is lost, each of its watches
 * resumes at its own revision on a new stream, at any endpoint that responds.
 *
 * A move to another stream is a risk, because the watch's revision may have been compacted
 * meanwhile. So a stream keeps its watches as long as it can, and a client may have several
 * streams:
 *
 * - New watches go to the _current_ stream.
 * - That stream is _retired_ when its token has expired, or before the total size of its requests
 *   would make a proxy end it. A retired stream keeps its watches, but takes no new watches.
 * - If there are too many streams, the oldest are _drained_: each watch moves to the current stream
 *   as soon as it has caught up with the store.
 * - A stream is closed when its last watch is removed.
 */
import type { WatchResponse } from "../../base/proto/generated/etcdserverpb/watch.ts";
import { kibibytes } from "../../base/units.ts";
import { TOKEN_RENEWALS_MAX } from "../calls/login.ts";
import { isTransient, reasonOf } from "../errors.ts";
import { RestoreCheck } from "./watch-restores.ts";
import { Route, type Subscription } from "./watch-route.ts";
import {
  type ProgressTiming,
  type StreamOwner,
  WatchStream,
  type WatchStreams,
} from "./watch-stream.ts";

/** The pause before a new stream replaces a lost stream. */
export const WATCH_RETRY_MS = 100;

/** If there are more streams than this, the oldest streams are drained. */
const STREAMS_MAX = 16;

/**
 * A stream is retired when the requests of its watches exceed this size. nginx ends a stream after
 * 1 MiB of requests, and the other half of that is left for progress requests.
 */
const STREAM_REQUEST_BYTES_MAX = kibibytes(512);

/** An upper bound for the requests that create and cancel one watch, without its keys. */
const WATCH_OVERHEAD_BYTES = 64;

/** Proxies end a stream that is silent for long. nginx does so after 60 s. */
const PROGRESS_TIMING: ProgressTiming = { intervalMs: 10_000, responseMs: 1_000 };

/** The stream that a watch is on, and the watch's state on that stream. */
interface Assignment {
  readonly stream: WatchStream;
  readonly route: Route;
}

export class SharedWatches {
  readonly #source: WatchStreams;
  readonly #startsEarly: boolean;
  readonly #timing: ProgressTiming;
  readonly #restoreCheck: RestoreCheck;

  readonly #assignments = new Map<Subscription, Assignment>();
  /** All streams, oldest first. */
  readonly #streams = new Set<WatchStream>();
  /** The stream that takes new watches, if there is such a stream. */
  #currentStream: WatchStream | undefined;
  /** The size of the requests of all watches that the current stream has ever had. */
  #currentStreamBytes = 0;

  readonly #streamOwner: StreamOwner = {
    onFailed: (route, error) => this.#failWatch(route, error),
    onCanceled: (stream, route, response) => void this.#onCanceled(stream, route, response),
    onServerBehind: (route) => this.#restoreCheck.add(route),
    onMovable: (route) => this.add(route.subscription),
    onBlocking: (routes) => this.#moveToSeparateStream(routes),
  };

  /**
   * @param startsEarly requests each watch one revision early, and drops that revision's events. A
   *   server responds to no progress request while a watch of the stream starts at a revision that
   *   does not exist yet.
   */
  constructor(source: WatchStreams, startsEarly = false, timing = PROGRESS_TIMING) {
    this.#source = source;
    this.#startsEarly = startsEarly;
    this.#timing = timing;
    this.#restoreCheck = new RestoreCheck(source, (route, cancellation) =>
      this.#endWatch(route, cancellation),
    );
  }

  /**
   * Watches from `subscription.next` on, on the current stream. A watch that is already on a stream
   * leaves that stream first.
   *
   * @param delayMs the pause before a stream is opened, if there is no current stream
   * @param tokenRejections how many streams in a row have rejected the watch for their tokens
   */
  add(subscription: Subscription, delayMs = 0, tokenRejections = 0): void {
    this.remove(subscription);
    if (this.#currentStream === undefined) {
      this.#currentStream = this.#openStream(delayMs);
      this.#currentStreamBytes = 0;
    }

    const stream = this.#currentStream;
    const route = new Route(subscription, this.#startsEarly, tokenRejections);
    this.#currentStreamBytes += requestBytesOf(route);
    if (this.#currentStreamBytes > STREAM_REQUEST_BYTES_MAX) this.#retireStream(stream);
    this.#assign(route, stream);
  }

  /** Takes a watch off its stream. It receives nothing afterwards, unless it is added again. */
  remove(subscription: Subscription): void {
    const assignment = this.#assignments.get(subscription);
    if (assignment === undefined) return;

    const { stream, route } = assignment;
    this.#assignments.delete(subscription);
    stream.remove(route);
    if (stream.routes.size === 0) this.#closeStream(stream);
  }

  /** Implements `Watch.requestProgress`. */
  requestProgress(subscription: Subscription): void {
    const assignment = this.#assignments.get(subscription);
    assignment?.stream.requestProgress(assignment.route);
  }

  #assign(route: Route, stream: WatchStream): void {
    this.#assignments.set(route.subscription, { stream, route });
    stream.add(route);
  }

  /** Moves watches to a new stream, which takes no other watches. */
  #moveToSeparateStream(routes: readonly Route[]): void {
    const stream = this.#openStream(0);
    for (const { subscription } of routes) {
      this.remove(subscription);
      this.#assign(new Route(subscription, this.#startsEarly, 0), stream);
    }
  }

  #openStream(delayMs: number): WatchStream {
    const stream = new WatchStream(this.#streamOwner, this.#timing);
    this.#streams.add(stream);
    this.#drainSurplusStreams();
    stream
      .run(this.#source, delayMs)
      .catch((thrown: unknown) => this.#onStreamLost(stream, this.#source.asError(thrown)));
    return stream;
  }

  #drainSurplusStreams(): void {
    const surplusStreams = [...this.#streams].slice(0, -STREAMS_MAX);
    for (const stream of surplusStreams) {
      if (!isWorthDraining(stream)) continue;
      this.#retireStream(stream);
      stream.drain();
    }
  }

  #retireStream(stream: WatchStream): void {
    if (this.#currentStream === stream) this.#currentStream = undefined;
  }

  #closeStream(stream: WatchStream): void {
    this.#retireStream(stream);
    this.#streams.delete(stream);
    stream.close();
  }

  #failWatch({ subscription }: Route, error: Error): void {
    this.remove(subscription);
    subscription.fail(error);
  }

  #endWatch({ subscription }: Route, cancellation: WatchResponse): void {
    this.remove(subscription);
    subscription.receive(cancellation, 0);
  }

  /**
   * Moves the watches of a lost stream to the current stream, or fails them. It is also called for
   * a stream that `remove` has closed, which has no watches left.
   */
  #onStreamLost(stream: WatchStream, error: Error): void {
    const mayResume = resumeRuleAfter(error, stream);
    this.#closeStream(stream);

    for (const route of stream.routes) {
      if (mayResume(route)) {
        this.add(route.subscription, WATCH_RETRY_MS);
        route.subscription.receive(error, 0);
      } else {
        this.#failWatch(route, error);
      }
    }
  }

  /**
   * Handles a watch that the server has rejected or ended. If an expired token is the cause, the
   * watch is tried on a new stream. Otherwise it ends with the server's response.
   */
  async #onCanceled(stream: WatchStream, route: Route, response: WatchResponse): Promise<void> {
    // If this stream had accepted the watch, the series of rejections starts anew.
    const wasRejected = response.created;
    const rejections = wasRejected ? route.tokenRejections : 0;
    const mayRetry = response.cancelReason !== "" && rejections < TOKEN_RENEWALS_MAX;
    const needsNewToken = mayRetry && (await stream.hasStaleToken(response.cancelReason));

    // The watch may have been closed or moved during that check.
    if (route.state.kind === "removed") return;

    if (needsNewToken) {
      this.#retireStream(stream);
      this.add(route.subscription, rejections * WATCH_RETRY_MS, rejections + 1);
    } else {
      this.#endWatch(route, response);
    }
  }
}

function requestBytesOf(route: Route): number {
  return route.keyBytes + WATCH_OVERHEAD_BYTES;
}

/**
 * Whether a stream is less than half full. The watches of a fuller stream would only fill the next
 * stream, and so would move for ever.
 */
function isWorthDraining({ routes }: WatchStream): boolean {
  let requestBytes = 0;
  for (const route of routes) requestBytes += requestBytesOf(route);
  return requestBytes < STREAM_REQUEST_BYTES_MAX / 2;
}

/** Returns a test of whether a watch may resume after this error has ended its stream. */
function resumeRuleAfter(error: Error, stream: WatchStream): (route: Route) => boolean {
  if (isTransient(error)) return () => true;
  if (reasonOf(error) !== "REQUEST_TOO_LARGE") return () => false;

  // The error does not name the request, so the largest unconfirmed request takes the blame.
  const blamedKeyBytes = stream.largestUnconfirmedKeyBytes;
  return (route) => route.state.kind === "unsent" || route.keyBytes < blamedKeyBytes;
}
