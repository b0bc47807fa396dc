/**
 * Watches on one gRPC stream that survive reconnects: when the stream is lost, each continues at its revision on the
 * next one, at any endpoint that answers. Every watch of `walnut/client` and `walnut/etcd3` is one of these.
 *
 * Invariants:
 * - `next` of a subscription is the revision after the last one whose events were all yielded: no gaps, no duplicates.
 *   Fragments are joined first, because the stream may be lost between them and all of them are then sent again.
 * - The server confirms watches in the order in which they were requested, each before its first event.
 * - The stream is read only as fast as `answers` is.
 */
import type { StreamCall } from "../net/channel/index.js";
import { GrpcStatus } from "../net/grpc/status.js";
import { type Event, type WatchCreateRequest, WatchRequest, type WatchResponse } from "../base/proto/index.js";
import { isTransient, RpcError } from "./errors.js";
import { pause } from "./timers.js";
import { decodeWatchResponse } from "./watch-response.js";

/** Pause before a lost stream is reopened. */
export const WATCH_RETRY_MS = 100;

/** The watch ID of the answer to a progress request, which concerns all watches of the stream. */
export const ALL_WATCHES = -1;

/** A stream of encoded `WatchResponse`s. */
export type WatchCall = Pick<StreamCall, "write" | "cancel"> & AsyncIterable<Uint8Array>;

/** Opens streams for watch requests. */
export interface WatchStreams {
  /** Opens a stream to any endpoint that answers. */
  readonly open: () => Promise<WatchCall>;
  /** The error that has ended the last stream, or prevented it, as an `RpcError`. */
  readonly asError: (thrown: unknown) => Error;
}

/** One watch, seen from the stream. */
export interface Subscription {
  readonly request: WatchCreateRequest;
  /** The revision to continue at; 0 until the server has confirmed a watch of new changes. */
  next: number;
}

/** A subscription on the current stream. */
interface Route<Watch> {
  readonly subscription: Watch;
  /** The server's ID of the watch; undefined until it is confirmed. */
  id: number | undefined;
  fragments: Event[];
}

/** The current stream, and the watches that were requested on it. */
interface OpenStream<Watch> {
  readonly call: WatchCall;
  /** The oldest first; also those that were removed since. */
  readonly unconfirmed: Route<Watch>[];
  readonly confirmed: Map<number, Route<Watch>>;
}

export class WatchStream<Watch extends Subscription> {
  readonly #streams: WatchStreams;
  readonly #onLoss: (error: Error) => void;
  /** All subscriptions; a route is undefined until its watch is requested. */
  readonly #routes = new Map<Watch, Route<Watch> | undefined>();
  #open: OpenStream<Watch> | undefined;
  /** Ends the pause before the next stream when nobody needs one. */
  #idle = new AbortController();

  /** @param onLoss called when a stream was lost or could not be opened, before the next attempt */
  constructor(streams: WatchStreams, onLoss: (error: Error) => void) {
    this.#streams = streams;
    this.#onLoss = onLoss;
  }

  get isEmpty(): boolean {
    return this.#routes.size === 0;
  }

  get subscriptions(): readonly Watch[] {
    return [...this.#routes.keys()];
  }

  /** Watches from `subscription.next` on, while `answers` is read. */
  add(subscription: Watch): void {
    if (this.#open === undefined) this.#routes.set(subscription, undefined);
    else this.#request(this.#open, subscription);
  }

  /** Nothing is yielded for it afterwards, unless it is added again. The stream is closed with the last one. */
  remove(subscription: Watch): void {
    const id = this.#routes.get(subscription)?.id;
    if (!this.#routes.delete(subscription)) return;
    if (this.isEmpty) {
      this.#idle.abort();
      this.disconnect();
    } else if (id !== undefined && this.#open?.confirmed.delete(id) === true) {
      this.#send({ $case: "cancelRequest", value: { watchId: id } });
    }
  }

  /** Closes the current stream. The subscriptions continue on the next one, which has a new token. */
  disconnect(): void {
    const open = this.#open;
    this.#open = undefined;
    open?.call.cancel();
  }

  /** Requests the revision up to which all events were sent; it arrives as an answer if the stream is open. */
  requestProgress(): void {
    this.#send({ $case: "progressRequest", value: {} });
  }

  /**
   * The server's answers, each with its subscription, until there are no subscriptions. A watch is confirmed once on
   * each stream. After an answer that cancels it, call `remove`, or `disconnect` to try again.
   *
   * @throws RpcError when the stream fails with an error that a retry cannot fix
   */
  async *answers(): AsyncGenerator<readonly [Watch, WatchResponse]> {
    while (!this.isEmpty) {
      this.#idle = new AbortController();
      let open: OpenStream<Watch> | undefined;
      try {
        open = { call: await this.#streams.open(), unconfirmed: [], confirmed: new Map() };
        this.#open = open;
        if (this.isEmpty) return;
        for (const subscription of this.#routes.keys()) this.#request(open, subscription);
        for await (const message of open.call) {
          const answer = await decodeWatchResponse(message);
          if (this.#open !== open) break;
          for (const route of this.#routesOf(open, answer)) {
            if (this.#isCurrent(route) && complete(route, answer)) yield [route.subscription, answer];
          }
        }
        throw new RpcError(GrpcStatus.unavailable, "the server ended the stream");
      } catch (thrown) {
        const isDisconnected = open !== undefined && this.#open !== open;
        if (!isDisconnected && !this.isEmpty) this.#lose(this.#streams.asError(thrown));
      } finally {
        this.disconnect();
      }
      if (!this.isEmpty) await pause(WATCH_RETRY_MS, this.#idle.signal);
    }
  }

  #lose(error: Error): void {
    if (!isTransient(error)) throw error;
    this.#onLoss(error);
  }

  #request({ unconfirmed }: OpenStream<Watch>, subscription: Watch): void {
    // First, because a request that is too large throws, and must not be taken for the next one that is confirmed.
    this.#send({ $case: "createRequest", value: { ...subscription.request, startRevision: subscription.next } });
    const route = { subscription, id: undefined, fragments: [] };
    this.#routes.set(subscription, route);
    unconfirmed.push(route);
  }

  #send(requestUnion: NonNullable<WatchRequest["requestUnion"]>): void {
    this.#open?.call.write(WatchRequest.encode({ requestUnion }).finish());
  }

  #isCurrent(route: Route<Watch>): boolean {
    return this.#routes.get(route.subscription) === route;
  }

  /** The watches that an answer is for. Notes the ID of one that it confirms, and forgets that of one that it cancels. */
  #routesOf({ unconfirmed, confirmed }: OpenStream<Watch>, answer: WatchResponse): readonly Route<Watch>[] {
    const { watchId, created, canceled } = answer;
    if (watchId === ALL_WATCHES && !created) return [...confirmed.values(), ...unconfirmed];
    const route = created ? unconfirmed.shift() : confirmed.get(watchId);
    if (route === undefined) return []; // removed
    if (canceled) {
      if (route.id !== undefined) confirmed.delete(route.id);
    } else if (created) {
      route.id = watchId;
      if (this.#isCurrent(route)) confirmed.set(watchId, route);
      else this.#send({ $case: "cancelRequest", value: { watchId } }); // removed before its ID was known
    }
    return [route];
  }
}

/**
 * Keeps a fragment. Puts the events of all fragments into the last one, and advances the subscription past them.
 *
 * @returns whether the answer is complete
 */
function complete(route: Route<Subscription>, answer: WatchResponse): boolean {
  if (answer.canceled || route.id === undefined) return true;
  route.fragments = route.fragments.concat(answer.events);
  if (answer.fragment) return false;
  answer.events = route.fragments;
  route.fragments = [];
  const { subscription } = route;
  const revision = answer.header?.revision ?? 0;
  const last = answer.events.at(-1)?.kv?.modRevision;
  if (last !== undefined) subscription.next = last + 1;
  // The confirmation has the revision of the store, which a watch of old changes has not reached yet.
  else if (!answer.created || subscription.next === 0) subscription.next = Math.max(subscription.next, revision + 1);
  return true;
}
