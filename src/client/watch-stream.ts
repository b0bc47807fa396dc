/**
 * The watches of a client, on one gRPC stream. When the stream is lost, each continues at its revision on the next one,
 * at any endpoint that answers.
 *
 * Invariants:
 * - `next` of a subscription is the revision after the last one whose events it has all received: no gaps, no
 *   duplicates. Fragments are joined first, because the stream may be lost between them.
 * - A member confirms watches in the order of their requests. `etcd grpc-proxy` does not, so it gets one at a time.
 * - A stream is always read, so that no watch waits for another.
 * - A stream whose token has expired keeps its watches, because their revisions may have been compacted meanwhile. Only
 *   new watches go to a new stream.
 */
import type { StreamCall } from "../net/channel/index.js";
import { GrpcStatus } from "../net/grpc/status.js";
import { type Event, type WatchCreateRequest, WatchRequest, type WatchResponse } from "../base/proto/index.js";
import { TOKEN_RENEWALS_MAX } from "./calls/login.js";
import { isTransient, reasonOf, RpcError } from "./errors.js";
import { pause } from "./timers.js";
import { decodeWatchResponse } from "./watch-response.js";

/** Pause before a lost stream is reopened. */
export const WATCH_RETRY_MS = 100;

/** The watch ID of the answer to a progress request, which concerns all watches of the stream. */
export const ALL_WATCHES = -1;
const PROGRESS = { $case: "progressRequest", value: {} } as const;

/** With more streams, the watches of the older ones move to the newest as soon as their revision is current. */
const STREAMS_MAX = 16;
/** The ID that a stream asks for first. A member grants it, and the proxy chooses another. */
const PROBE_ID = 2 ** 30;

/** A stream of encoded `WatchResponse`s. */
export interface WatchCall extends Pick<StreamCall, "write" | "cancel">, AsyncIterable<Uint8Array> {
  /** Whether a new stream has another token, which may remove this reason to refuse a watch. */
  readonly isStale?: ((reason: string) => Promise<boolean>) | undefined;
  /** The error for an answer of this size, which ends only its own watch. */
  readonly excessOf?: ((bytes: number) => Error | undefined) | undefined;
}

/** Opens streams for watch requests. */
export interface WatchStreams {
  /** Opens a stream to any endpoint that answers. */
  readonly open: (signal?: AbortSignal) => Promise<WatchCall>;
  /** The error that has ended the last stream, or prevented it, as an `RpcError`. */
  readonly asError: (thrown: unknown) => Error;
}

/** One watch, seen from the stream. */
export interface Subscription {
  readonly request: WatchCreateRequest;
  /** The revision to continue at; 0 until the server has confirmed a watch of new changes. */
  next: number;
  /** Gets each answer, a confirmation on each stream, and the error of each stream that is lost. */
  receive(news: WatchResponse | Error, bytes: number): void;
  /** The last call, unless the server has canceled the watch. */
  fail(error: Error): void;
}

/** A subscription on one stream. */
interface Route {
  readonly subscription: Subscription;
  readonly stream: Stream;
  /** The server's ID of the watch; undefined until it is confirmed. */
  id: number | undefined;
  fragments: Event[];
  bytes: number;
  /** The number of requests for progress that are not answered yet. */
  asked: number;
  /** How many streams in a row have refused it because of their tokens. */
  readonly refusals: number;
}

class Stream {
  /** Undefined while it is being opened. */
  call: WatchCall | undefined;
  readonly routes = new Set<Route>();
  readonly unsent = new Set<Route>();
  isMember: boolean | undefined;
  /** The oldest first; also those that were removed since. */
  readonly unconfirmed: Route[] = [];
  readonly confirmed = new Map<number, Route>();
  readonly closed = new AbortController();
  isDraining = false;

  send(requestUnion: NonNullable<WatchRequest["requestUnion"]>): void {
    this.call?.write(WatchRequest.encode({ requestUnion }).finish());
  }
}

export class SharedWatches {
  readonly #source: WatchStreams;
  readonly #overlap: number;
  readonly #routes = new Map<Subscription, Route>();
  /** All streams, the oldest first, and the one that takes new watches. A stream is closed with its last watch. */
  readonly #streams = new Set<Stream>();
  #current: Stream | undefined;

  /**
   * @param needsProgress requests each watch one revision early: a server answers no request for progress while a watch
   * of the stream begins at a revision that does not exist yet
   */
  constructor(source: WatchStreams, needsProgress = false) {
    this.#source = source;
    this.#overlap = Number(needsProgress);
  }

  /** Watches from `subscription.next` on. */
  add(subscription: Subscription, delayMs = 0, refusals = 0): void {
    this.remove(subscription);
    const stream = this.#current ?? this.#open(delayMs);
    const route = { subscription, stream, id: undefined, fragments: [], bytes: 0, asked: 0, refusals };
    this.#routes.set(subscription, route);
    for (const each of [stream.routes, stream.unsent]) each.add(route);
    this.#request(stream);
  }

  /** It receives nothing afterwards, unless it is added again. */
  remove(subscription: Subscription): void {
    const route = this.#routes.get(subscription);
    if (route === undefined) return;
    const { stream, id } = route;
    this.#routes.delete(subscription);
    for (const each of [stream.routes, stream.unsent]) each.delete(route);
    if (stream.routes.size === 0) this.#close(stream);
    else if (stream.confirmed.delete(id!)) stream.send({ $case: "cancelRequest", value: { watchId: id! } });
  }

  /** Requests the revision up to which all events were sent; it arrives as an answer if the stream is open. */
  requestProgress(subscription: Subscription): void {
    const route = this.#routes.get(subscription);
    if (route?.stream.call === undefined) return;
    route.asked++;
    if (!route.stream.unsent.has(route)) route.stream.send(PROGRESS);
  }

  #open(delayMs: number): Stream {
    const stream = (this.#current = new Stream());
    for (const old of [...this.#streams.add(stream)].slice(0, -STREAMS_MAX)) {
      old.isDraining = true;
      old.send(PROGRESS);
    }
    this.#read(stream, delayMs).catch((thrown: unknown) => this.#onLoss(stream, this.#source.asError(thrown)));
    return stream;
  }

  #close(stream: Stream): void {
    if (this.#current === stream) this.#current = undefined;
    this.#streams.delete(stream);
    stream.closed.abort();
    stream.call?.cancel();
    stream.call = undefined;
  }

  async #read(stream: Stream, delayMs: number): Promise<void> {
    const { signal } = stream.closed;
    if (delayMs > 0) await pause(delayMs, signal);
    signal.throwIfAborted();
    const call = await this.#source.open(signal);
    if (signal.aborted) return call.cancel();
    stream.call = call;
    this.#request(stream);
    for await (const message of call) this.#dispatch(stream, await decodeWatchResponse(message), message.length);
    throw new RpcError(GrpcStatus.unavailable, "the server ended the stream");
  }

  #request(stream: Stream): void {
    for (const route of stream.unsent) {
      if (stream.call === undefined || (!stream.isMember && stream.unconfirmed.length > 0)) return;
      const [{ request, next }, watchId] = [route.subscription, stream.isMember === undefined ? PROBE_ID : 0];
      const value = { ...request, watchId, startRevision: next > 1 ? next - this.#overlap : next };
      try {
        stream.unsent.delete(route);
        stream.send({ $case: "createRequest", value });
        stream.unconfirmed.push(route);
        if (route.asked > 0) stream.send(PROGRESS);
      } catch (error) {
        this.#fail(route, error as Error);
      }
    }
  }

  #fail({ subscription }: Route, error: Error): void {
    this.remove(subscription);
    subscription.fail(error);
  }

  #onLoss(stream: Stream, error: Error): void {
    const sizeOf = ({ subscription: { request } }: Route): number => request.key.length + request.rangeEnd.length;
    const largest = stream.unconfirmed.reduce((most, route) => Math.max(most, sizeOf(route)), 0);
    const [isPassing, isTooLarge] = [isTransient(error), reasonOf(error) === "REQUEST_TOO_LARGE"];
    this.#close(stream);
    for (const route of stream.routes) {
      if (isPassing || (isTooLarge && (sizeOf(route) < largest || stream.unsent.has(route)))) {
        this.add(route.subscription, WATCH_RETRY_MS);
        route.subscription.receive(error, 0);
      } else this.#fail(route, error);
    }
  }

  #dispatch(stream: Stream, answer: WatchResponse, bytes: number): void {
    const { watchId, created, canceled } = answer;
    if (watchId === ALL_WATCHES && !created) return this.#onProgress(stream, answer);
    const route = created ? stream.unconfirmed.shift() : stream.confirmed.get(watchId);
    if (route === undefined) return;
    if (created && watchId !== ALL_WATCHES) stream.isMember ??= watchId === PROBE_ID;
    if (created) this.#request(stream);
    if (canceled) return void this.#onCanceled(route, answer);
    if (!stream.routes.has(route)) return stream.send({ $case: "cancelRequest", value: { watchId } });
    if (created) stream.confirmed.set((route.id = watchId), route);
    const excess = stream.call?.excessOf?.(bytes);
    if (excess !== undefined) return this.#fail(route, excess);
    route.fragments = route.fragments.concat(answer.events);
    route.bytes += bytes;
    if (answer.fragment) return;
    const { subscription, fragments, bytes: total } = route;
    [route.fragments, route.bytes] = [[], 0];
    answer.events =
      this.#overlap === 0 ? fragments : fragments.filter(({ kv }) => kv!.modRevision >= subscription.next);
    const last = fragments.at(-1)?.kv?.modRevision;
    if (last !== undefined) subscription.next = last + 1;
    // The confirmation has the revision of the store, which a watch of old changes has not reached yet.
    else if (!created || subscription.next === 0) advance(subscription, answer);
    if (last === undefined || answer.events.length > 0) subscription.receive(answer, total);
  }

  #onProgress(stream: Stream, answer: WatchResponse): void {
    for (const route of stream.routes) {
      const { subscription, id, asked } = route;
      if (id === undefined) continue; // the answer says nothing about a watch that the server does not have yet
      if (asked > 0 || stream.isDraining) advance(subscription, answer);
      if (stream.isDraining) this.add(subscription);
      if (asked === 0) continue;
      route.asked--;
      subscription.receive(answer, 0);
    }
  }

  async #onCanceled(route: Route, answer: WatchResponse): Promise<void> {
    const { stream, subscription, id, refusals } = route;
    stream.confirmed.delete(id!);
    const isStale =
      answer.created && refusals < TOKEN_RENEWALS_MAX && (await stream.call?.isStale?.(answer.cancelReason));
    if (!stream.routes.has(route)) return;
    if (isStale) {
      if (this.#current === stream) this.#current = undefined;
      return this.add(subscription, refusals * WATCH_RETRY_MS, refusals + 1);
    }
    this.remove(subscription);
    subscription.receive(answer, 0);
  }
}

function advance(subscription: Subscription, { header }: WatchResponse): void {
  subscription.next = Math.max(subscription.next, (header?.revision ?? 0) + 1);
}
