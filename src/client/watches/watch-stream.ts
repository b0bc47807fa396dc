/**
 * One gRPC stream that carries watches of a client. Each watch on it is represented by a `Route`
 * (`watch-route.ts`). It sends their requests, and hands each response to its watch. A stream is
 * never reopened: when it is lost, `shared-watches.ts` puts its watches on a new stream.
 *
 * - The server's confirmation of a watch (a `created` response) does not name its request. A member
 *   confirms watches in the order of their requests, so the stream matches them by that order.
 *   `etcd grpc-proxy` does not keep the order, so it gets one request at a time. The first
 *   confirmation shows which kind the server is.
 * - The stream is always read, so that no watch waits for the reader of another watch.
 * - The stream polls for progress at intervals. So a proxy does not take it for dead, and a quiet
 *   watch does not have to resume at an old revision, which may be compacted. `watch-progress.ts`
 *   decides which responses to believe, and `watch-silence.ts` what to send if there is none.
 */
import { WatchRequest, type WatchResponse } from "../../base/proto/generated/etcdserverpb/watch.ts";
import type { StreamCall } from "../../net/channel/stream-call.ts";
import { GrpcStatus } from "../../net/grpc/status.ts";
import { RpcError } from "../errors.ts";
import { pause, startTimer, stopTimer, type Timer } from "../timers.ts";
import { ProgressProof } from "./watch-progress.ts";
import { decodeWatchResponse } from "./watch-response.ts";
import { Route } from "./watch-route.ts";
import { WatchSilence } from "./watch-silence.ts";

/**
 * The watch ID in the response to a progress request, which concerns all watches of the stream. The
 * rejection of a new watch has this ID, too.
 */
export const ALL_WATCHES = -1;

/**
 * The ID that a stream requests for its first watch, to learn the kind of its server. A member
 * grants this ID, whereas `etcd grpc-proxy` chooses another ID.
 */
const FIRST_WATCH_ID = 2 ** 30;

/** The ID of the watch that serves as a ping. */
const PING_ID = FIRST_WATCH_ID + 1;

/** A request with this ID lets the server choose the ID. */
const ANY_ID = 0;

/** When a stream polls for progress. */
export interface ProgressTiming {
  /** The pause between the end of one poll and the next poll. */
  readonly intervalMs: number;
  /** How long a poll waits for its response. Without a response, the stream looks for the cause. */
  readonly responseMs: number;
}

/** An open gRPC stream, which takes encoded `WatchRequest`s and yields encoded `WatchResponse`s. */
export interface WatchCall extends Pick<StreamCall, "write" | "cancel">, AsyncIterable<Uint8Array> {
  /**
   * Returns whether the server may have canceled a watch with this reason because the stream's
   * token has expired. A new stream would then have another token.
   */
  readonly hasStaleToken?: ((cancelReason: string) => Promise<boolean>) | undefined;
  /** Returns an error if a response of this size is too large. It ends only that one watch. */
  readonly responseSizeError?: ((bytes: number) => Error | undefined) | undefined;
}

/** Opens gRPC streams for watches. */
export interface WatchStreams {
  /** Opens a stream to any endpoint that responds. */
  readonly open: (signal?: AbortSignal) => Promise<WatchCall>;
  /** Converts what `open` or a stream has thrown into an `RpcError`. */
  readonly asError: (thrown: unknown) => Error;
  /**
   * Returns the store revision, from a linearizable read of this key. Without this function, a
   * restore of the cluster is not noticed.
   */
  readonly readRevision?: ((key: Uint8Array) => Promise<number>) | undefined;
}

/** Decides what becomes of a watch that cannot, or should not, stay on its stream. */
export interface StreamOwner {
  /** The watch cannot continue on any stream. */
  onFailed(route: Route, error: Error): void;
  /** The server has rejected or ended the watch. */
  onCanceled(stream: WatchStream, route: Route, response: WatchResponse): void;
  /**
   * The watch's confirmation has a lower revision than its earlier streams have shown. Either the
   * member lags, or the cluster was restored.
   */
  onServerBehind(route: Route): void;
  /**
   * The stream is draining, and the watch has caught up with the store, so it can move without a
   * risk.
   */
  onMovable(route: Route): void;
  /**
   * These watches keep the server from reporting progress to the stream's other watches, so they
   * need a stream of their own.
   */
  onBlocking(routes: readonly Route[]): void;
}

type StreamState =
  | { readonly kind: "opening" }
  | { readonly kind: "open"; readonly call: WatchCall }
  | { readonly kind: "closed" };

export class WatchStream {
  readonly #owner: StreamOwner;
  readonly #timing: ProgressTiming;
  readonly #stopOpening = new AbortController();
  #state: StreamState = { kind: "opening" };
  /** `proxy` is `etcd grpc-proxy`. The kind is unknown until the server has accepted a watch. */
  #serverKind: "unknown" | "member" | "proxy" = "unknown";
  /** The highest store revision that a response has shown. */
  #newestRevision = 0;
  #isDraining = false;

  /** All watches of the stream, in any state but `removed`. */
  readonly #routes = new Set<Route>();
  readonly #unsentRoutes = new Set<Route>();
  /**
   * The watches whose requests have no confirmation yet, oldest first. A removed watch stays in
   * this queue, because the server still confirms it.
   */
  readonly #unconfirmedRoutes: Route[] = [];
  readonly #confirmedRoutesById = new Map<number, Route>();

  readonly #progressProof = new ProgressProof();
  readonly #silence = new WatchSilence();
  /** Runs `#startPoll` and `#endPoll` alternately. */
  #pollTimer: Timer | undefined;
  /** Whether a progress response has arrived since the last poll began. */
  #hasProgressResponse = false;

  constructor(owner: StreamOwner, timing: ProgressTiming) {
    this.#owner = owner;
    this.#timing = timing;
  }

  /** The stream's watches. They remain after `close`, until they are removed. */
  get routes(): ReadonlySet<Route> {
    return this.#routes;
  }

  /** The `keyBytes` of the largest request that was sent and is not confirmed. */
  get largestUnconfirmedKeyBytes(): number {
    return this.#unconfirmedRoutes.reduce((largest, route) => Math.max(largest, route.keyBytes), 0);
  }

  /**
   * Opens the stream after a delay, and reads it until it is closed or lost.
   *
   * @throws the error that has ended the stream; `close` usually causes an error, too
   */
  async run(source: WatchStreams, delayMs: number): Promise<void> {
    const { signal } = this.#stopOpening;
    if (delayMs > 0) await pause(delayMs, signal);
    signal.throwIfAborted();

    const call = await source.open(signal);
    if (this.#state.kind === "closed") {
      call.cancel();
      return;
    }
    this.#state = { kind: "open", call };
    this.#setPollTimer(this.#timing.intervalMs, () => this.#startPoll());
    this.#sendUnsentRoutes();

    for await (const message of call) {
      this.#onResponse(await decodeWatchResponse(message), message.length);
      this.#endSilence();
    }
    throw new RpcError(GrpcStatus.unavailable, "the server ended the stream");
  }

  close(): void {
    const previousState = this.#state;
    this.#state = { kind: "closed" };
    this.#stopOpening.abort();
    stopTimer(this.#pollTimer);
    if (previousState.kind === "open") previousState.call.cancel();
  }

  add(route: Route): void {
    this.#routes.add(route);
    this.#unsentRoutes.add(route);
    this.#sendUnsentRoutes();
  }

  /**
   * Takes a watch off the stream, and cancels it at the server. A watch that is not confirmed yet
   * has no ID, so it is canceled when its confirmation arrives.
   */
  remove(route: Route): void {
    const previousState = route.state;
    route.state = { kind: "removed" };
    this.#routes.delete(route);
    this.#unsentRoutes.delete(route);
    if (previousState.kind !== "confirmed") return;

    this.#confirmedRoutesById.delete(previousState.id);
    // Only a member's revisions count, because `etcd grpc-proxy` makes up the revision in its
    // confirmations.
    if (this.#serverKind === "member") route.recordStoreRevision(this.#newestRevision);
    // The last watch needs no cancellation, because the owner then closes the whole stream.
    if (this.#routes.size > 0) this.#sendCancelRequest(previousState.id);
  }

  /** Requests progress, and passes the response to this watch. The stream must be open for that. */
  requestProgress(route: Route): void {
    if (this.#state.kind !== "open") return;
    route.pendingProgressRequests++;
    // For an unsent watch, `#sendCreateRequest` sends the progress request after the watch's own.
    if (route.state.kind !== "unsent") this.#maybeRequestProgress();
  }

  /**
   * Starts to empty the stream. Each watch is reported as movable once it has caught up with the
   * store.
   */
  drain(): void {
    this.#isDraining = true;
    this.#maybeRequestProgress();
  }

  /** Whether an expired token of this stream may explain why the server has canceled a watch. */
  async hasStaleToken(cancelReason: string): Promise<boolean> {
    if (this.#state.kind !== "open") return false;
    return (await this.#state.call.hasStaleToken?.(cancelReason)) === true;
  }

  /** Sends the requests of the waiting watches, as far as the server can take them. */
  #sendUnsentRoutes(): void {
    for (const route of this.#unsentRoutes) {
      if (this.#state.kind !== "open") return;
      const mustAwaitConfirmation =
        this.#serverKind !== "member" && this.#unconfirmedRoutes.length > 0;
      if (mustAwaitConfirmation) return;

      this.#unsentRoutes.delete(route);
      try {
        this.#sendCreateRequest(route);
      } catch (error) {
        this.#owner.onFailed(route, error as Error);
      }
    }
  }

  /** @throws if the request is invalid or too large */
  #sendCreateRequest(route: Route, requestedId = ANY_ID): void {
    const { subscription, requestedRevision: startRevision } = route;
    const isFirstWatch = this.#serverKind === "unknown";
    // This request on a stream without watches is the test that `watch-progress.ts` describes.
    if (isFirstWatch) this.#send({ $case: "progressRequest", value: {} });

    const watchId = isFirstWatch ? FIRST_WATCH_ID : requestedId;
    this.#send({
      $case: "createRequest",
      value: { ...subscription.request, watchId, startRevision },
    });
    route.state = { kind: "unconfirmed", progressRequestsBefore: this.#progressProof.requestCount };
    this.#unconfirmedRoutes.push(route);

    if (route.pendingProgressRequests > 0) this.#maybeRequestProgress();
  }

  #sendCancelRequest(watchId: number): void {
    this.#send({ $case: "cancelRequest", value: { watchId } });
  }

  /** Sends a progress request, unless the stream is not open or holds such requests back. */
  #maybeRequestProgress(): void {
    if (this.#state.kind === "open" && !this.#silence.isHoldingBack) this.#sendProgressRequest();
  }

  #sendProgressRequest(): void {
    this.#progressProof.onRequest();
    this.#send({ $case: "progressRequest", value: {} });
  }

  #send(requestUnion: NonNullable<WatchRequest["requestUnion"]>): void {
    if (this.#state.kind === "open") {
      this.#state.call.write(WatchRequest.encode({ requestUnion }).finish());
    }
  }

  /** Starts the timer for the next step of polling. The timer does not keep the process alive. */
  #setPollTimer(delayMs: number, step: () => void): void {
    this.#pollTimer = startTimer(delayMs, step).unref();
  }

  /** Sends the periodic progress request. */
  #startPoll(): void {
    this.#hasProgressResponse = false;
    this.#silence.onPoll();
    this.#setPollTimer(this.#timing.responseMs, () => this.#endPoll());

    // `etcd grpc-proxy` does not support progress requests.
    if (this.#serverKind === "member") this.#maybeRequestProgress();
    if (this.#silence.isPauseOver) {
      this.#sendProgressRequest();
      this.#silence.startLongerPause();
    }
  }

  /** Schedules the next poll. If this poll has no response, deals with the two possible causes. */
  #endPoll(): void {
    this.#setPollTimer(this.#timing.intervalMs, () => this.#startPoll());
    if (this.#serverKind !== "member" || this.#hasProgressResponse) return;

    // A watch of a future revision may keep the server from responding.
    const confirmedRoutes = [...this.#confirmedRoutesById.values()];
    const blockingRoutes = findBlockingRoutes(confirmedRoutes, this.#newestRevision);
    if (blockingRoutes.length > 0) {
      this.#owner.onBlocking(blockingRoutes);
      this.#maybeRequestProgress();
    }

    // The member may hang, or the connection may be dead.
    if (this.#silence.needsPing) this.#ping();
  }

  /**
   * Sends a request to which a working server always responds: the request for a watch. It copies a
   * confirmed watch, for which the user has the permission, and cancels the copy once confirmed.
   */
  #ping(): void {
    const [original] = this.#confirmedRoutesById.values();
    if (original !== undefined) {
      const copy = new Route({ ...original.subscription, next: 0 }, false, 0);
      this.#sendCreateRequest(copy, PING_ID);
      this.remove(copy);
    }
    // If there is no watch to copy, the request of an unconfirmed watch serves as the ping.
    if (this.#unconfirmedRoutes.length > 0) this.#silence.onPing();
  }

  /**
   * Records that the server has sent something. After a ping, this sends the progress request that
   * the stream has held back or the server has dropped.
   */
  #endSilence(): void {
    const wasHoldingBack = this.#silence.isHoldingBack;
    this.#silence.onResponse();
    if (wasHoldingBack) this.#maybeRequestProgress();
  }

  #onResponse(response: WatchResponse, bytes: number): void {
    this.#newestRevision = Math.max(this.#newestRevision, revisionOf(response));
    if (response.created) {
      this.#onConfirmation(response, bytes);
      return;
    }
    if (response.watchId === ALL_WATCHES) {
      this.#onProgressResponse(response);
      return;
    }

    const route = this.#confirmedRoutesById.get(response.watchId);
    // The watch may have been removed while this response was on its way.
    if (route === undefined) return;

    if (response.canceled) {
      this.#onCancellation(route, response);
    } else {
      this.#deliver(route, response, bytes);
      if (!response.fragment) this.#moveIfDraining(route, response);
    }
  }

  /**
   * Handles the response to the oldest unconfirmed request. A rejection is such a response, too: it
   * has `created` and `canceled`, and no ID.
   */
  #onConfirmation(response: WatchResponse, bytes: number): void {
    const { watchId } = response;
    const route = this.#unconfirmedRoutes.shift();
    if (route === undefined) return;

    if (this.#serverKind === "unknown" && watchId !== ALL_WATCHES) {
      this.#serverKind = watchId === FIRST_WATCH_ID ? "member" : "proxy";
    }
    this.#progressProof.onConfirmation();
    this.#sendUnsentRoutes();

    const { state } = route;
    if (state.kind !== "unconfirmed") {
      // The watch was removed while it had no ID, so it can be canceled only now.
      if (!response.canceled) this.#sendCancelRequest(watchId);
      return;
    }
    if (response.canceled) {
      this.#reportCanceled(route, response);
      return;
    }

    route.state = {
      kind: "confirmed",
      id: watchId,
      progressRequestsBefore: state.progressRequestsBefore,
      confirmedRevision: revisionOf(response),
    };
    this.#confirmedRoutesById.set(watchId, route);
    if (mayMissEvents(route, response)) this.#owner.onServerBehind(route);
    this.#deliver(route, response, bytes);
  }

  /** Handles the server's cancellation of a confirmed watch. */
  #onCancellation(route: Route, response: WatchResponse): void {
    this.#confirmedRoutesById.delete(response.watchId);

    // A server keeps a compacted watch until the client cancels it, and reports no progress on the
    // stream meanwhile.
    if (response.compactRevision !== 0) this.#sendCancelRequest(response.watchId);

    // Servers give no reason for a compaction. With a reason, the watch has lost its permission,
    // and the compact revision is only there for etcd's Go client.
    const compactRevision = response.cancelReason === "" ? response.compactRevision : 0;
    this.#reportCanceled(route, { ...response, compactRevision });
  }

  #reportCanceled(route: Route, response: WatchResponse): void {
    route.state = { kind: "canceled" };
    this.#owner.onCanceled(this, route, response);
  }

  /** Passes a response to its watch, or fails the watch if the response is too large. */
  #deliver(route: Route, response: WatchResponse, bytes: number): void {
    const sizeError =
      this.#state.kind === "open" ? this.#state.call.responseSizeError?.(bytes) : undefined;
    if (sizeError === undefined) {
      route.deliver(response, bytes);
    } else {
      this.#owner.onFailed(route, sizeError);
    }
  }

  /** Handles the response to a progress request. It says nothing about unconfirmed watches. */
  #onProgressResponse(response: WatchResponse): void {
    // Hundreds of mirrors may each request progress at once. It is enough that one response in each
    // interval advances all watches, so the later responses go only to the watches that have asked.
    const isForAllRoutes = !this.#hasProgressResponse || this.#isDraining;
    this.#hasProgressResponse = true;
    this.#progressProof.onResponse();

    for (const route of this.#confirmedRoutesById.values()) {
      if (isForAllRoutes || route.pendingProgressRequests > 0) this.#applyProgress(route, response);
    }
  }

  /** Advances a watch if the response is proof, and passes it on if the watch has asked. */
  #applyProgress(route: Route, response: WatchResponse): void {
    const { state, subscription } = route;
    const revision = revisionOf(response);
    const isProven = state.kind === "confirmed" && this.#progressProof.holdsFor(state, revision);
    if (isProven) route.advanceTo(response);

    if (route.pendingProgressRequests > 0) {
      route.pendingProgressRequests--;
      const hasAllEvents = subscription.next > revision;
      subscription.receive(hasAllEvents ? response : { ...response, mayBeEarly: true }, 0);
    }
    this.#moveIfDraining(route, response);
  }

  #moveIfDraining(route: Route, response: WatchResponse): void {
    if (!this.#isDraining || route.state.kind !== "confirmed") return;
    const isCurrent = route.subscription.next > revisionOf(response);
    if (isCurrent) this.#owner.onMovable(route);
  }
}

function revisionOf({ header }: WatchResponse): number {
  return header?.revision ?? 0;
}

/** Whether a confirmation suggests a restore, after which the watch would miss events. */
function mayMissEvents({ subscription }: Route, confirmation: WatchResponse): boolean {
  const { next, storeRevision } = subscription;
  const isServerBehind = revisionOf(confirmation) < storeRevision;
  // A watch that still waits for a future revision has missed nothing. A watch of the very next
  // revision does not count as such a watch, because it continues a read.
  const waitsForFutureRevision = next > storeRevision + 1;
  return isServerBehind && !waitsForFutureRevision;
}

/**
 * Returns the watches that keep the server from reporting progress, if that harms other watches. A
 * server responds to no progress request while a watch of the stream starts at a revision that does
 * not exist yet.
 *
 * @param newestRevision the highest store revision that the stream knows of
 */
function findBlockingRoutes(routes: readonly Route[], newestRevision: number): Route[] {
  const farAhead = routes.filter(({ requestedRevision }) => requestedRevision > newestRevision + 1);
  if (farAhead.length > 0) {
    const hasOtherRoutes = farAhead.length < routes.length;
    return hasOtherRoutes ? farAhead : [];
  }

  // A watch of the very next revision blocks only until the next write. That harms only a watch
  // that is behind now.
  const isAnyBehind = routes.some(({ subscription }) => subscription.next <= newestRevision);
  if (!isAnyBehind) return [];
  return routes.filter(({ requestedRevision }) => requestedRevision > newestRevision);
}
