/**
 * A `Route` is one watch of a client on one gRPC stream. The watch itself is a `Subscription`,
 * which outlasts its streams and gets a new route on each of them.
 *
 * The route passes the server's responses to the subscription, and advances the subscription's
 * `next`, the revision at which the watch resumes:
 *
 * - after events, to the revision after the last event;
 * - after a progress notification, to the revision after the notification's;
 * - after the server's confirmation of the watch, to the revision after the confirmation's, but
 *   only if the watch has no start revision yet.
 *
 * Invariant: the subscription has received all events before `next`, and none from `next` on. So
 * the fragments of a response are joined first, because the stream may be lost between them.
 */
import type {
  WatchCreateRequest,
  WatchResponse,
} from "../../base/proto/generated/etcdserverpb/watch.ts";
import type { Event } from "../../base/proto/generated/mvccpb/kv.ts";
import type { WatchBeginning } from "./watch-progress.ts";

/** A response of the server to a watch. */
export interface WatchAnswer extends WatchResponse {
  /**
   * Is set on the response to a progress request if events up to its revision may still follow, as
   * with etcd 3.4.23.
   */
  readonly mayBeEarly?: true;
}

/** What the streams know of one watch. */
export interface Subscription {
  readonly request: WatchCreateRequest;
  /** The revision at which to resume. For a watch of new changes, it is 0 until a confirmation. */
  next: number;
  /**
   * The highest store revision that the watch's earlier streams have shown, or 0 on its first
   * stream. A confirmation with a lower revision may mean that the cluster was restored.
   */
  storeRevision: number;
  /**
   * Receives each response, a confirmation on each stream, and the error of each lost stream.
   * `bytes` is the encoded size, or 0 for errors, cancellations and responses to progress
   * requests.
   */
  receive(update: WatchAnswer | Error, bytes: number): void;
  /** Called when the watch cannot continue on any stream. No other call follows. */
  fail(error: Error): void;
}

/** How far a watch has come on its stream. */
export type RouteState =
  /** The watch's request waits for the stream to open, or for an earlier confirmation. */
  | { readonly kind: "unsent" }
  /** The watch's request was sent, after this many progress requests. */
  | { readonly kind: "unconfirmed"; readonly progressRequestsBefore: number }
  /** The server sends the watch's events with this ID. */
  | ({ readonly kind: "confirmed"; readonly id: number } & WatchBeginning)
  /** The server has rejected or ended the watch. */
  | { readonly kind: "canceled" }
  /** The watch has left the stream, and receives nothing more from it. */
  | { readonly kind: "removed" };

export class Route {
  readonly subscription: Subscription;
  /** How many streams in a row have rejected the watch because their tokens had expired. */
  readonly tokenRejections: number;
  /** The start revision in the request on this stream. It is 0 for a watch of only new changes. */
  readonly requestedRevision: number;
  /** Only the route's `WatchStream` changes the state. */
  state: RouteState = { kind: "unsent" };
  /** How many of the subscription's own progress requests have no response yet. */
  pendingProgressRequests = 0;

  readonly #startsEarly: boolean;
  /** The events and the size of the fragments that have arrived of an incomplete response. */
  #fragmentEvents: Event[] = [];
  #fragmentBytes = 0;

  /**
   * @param startsEarly requests the watch one revision early, and drops the events of that
   *   revision. The constructor of `SharedWatches` says why.
   */
  constructor(subscription: Subscription, startsEarly: boolean, tokenRejections: number) {
    this.subscription = subscription;
    this.#startsEarly = startsEarly;
    this.tokenRejections = tokenRejections;
    const { next } = subscription;
    this.requestedRevision = startsEarly && next > 1 ? next - 1 : next;
  }

  /** The size of the keys in the watch's request. The rest of a request is small. */
  get keyBytes(): number {
    const { key, rangeEnd } = this.subscription.request;
    return key.length + rangeEnd.length;
  }

  /**
   * Handles a response for this watch: its confirmation, events, a fragment of events, or a
   * progress notification.
   */
  deliver(response: WatchResponse, bytes: number): void {
    this.#fragmentEvents = this.#fragmentEvents.concat(response.events);
    this.#fragmentBytes += bytes;
    if (response.fragment) return;

    const totalBytes = this.#fragmentBytes;
    response.events = this.#fragmentEvents;
    this.#fragmentEvents = [];
    this.#fragmentBytes = 0;

    if (response.events.length > 0) {
      this.#deliverEvents(response, totalBytes);
    } else {
      this.#deliverWithoutEvents(response, totalBytes);
    }
  }

  /** Records that the watch has received all events up to the revision of this response. */
  advanceTo({ header }: WatchResponse): void {
    this.subscription.next = Math.max(this.subscription.next, (header?.revision ?? 0) + 1);
  }

  /** Records a revision that the store has reached. Only a restore can put the store behind it. */
  recordStoreRevision(revision: number): void {
    this.subscription.storeRevision = Math.max(this.subscription.storeRevision, revision);
  }

  #deliverEvents(response: WatchResponse, bytes: number): void {
    const { subscription } = this;
    // The header's revision cannot be used, because it is ahead of the events while a watch catches
    // up.
    const lastRevision = response.events.at(-1)!.kv!.modRevision;
    if (this.#startsEarly) {
      response.events = response.events.filter(({ kv }) => kv!.modRevision >= subscription.next);
    }
    subscription.next = lastRevision + 1;
    if (response.events.length > 0) subscription.receive(response, bytes);
  }

  /** Delivers a confirmation or a progress notification. */
  #deliverWithoutEvents(response: WatchResponse, bytes: number): void {
    // A confirmation has the store's revision, which a watch of old changes has not reached yet.
    const watchesOnlyNewChanges = this.subscription.next === 0;
    if (!response.created || watchesOnlyNewChanges) this.advanceTo(response);
    this.subscription.receive(response, bytes);
  }
}
