/**
 * The Watch service, the counterpart of etcd's `serverWatchStream`. One call is a stream that
 * carries any number of watchers. Its requests are decoded and passed to the member. The member
 * calls back with events, which are encoded and queued at once, without a send loop in between.
 *
 * The danger is a client that stops reading while writes go on. Its events must not pile up in
 * memory, so the stream pushes back in three ways:
 *
 * - While the stream's queue is full or its connection is congested, `isReady` is false. The member
 *   then holds events back, and reads them from the history later.
 * - If the client keeps sending requests while the queue is full, its requests are no longer read.
 * - Events that are too large for the queue are sent as repeatable messages. The transport may drop
 *   those, even in the middle of a response, and have them read from the history again.
 *
 * The member calls this code in the middle of its own work, so nothing here may throw into it.
 */
import { WireError } from "../../../base/binary/wire.ts";
import { REQUEST_OVERHEAD_BYTES } from "../../../base/limits.ts";
import { mebibytes, kibibytes } from "../../../base/units.ts";
import type {
  Call,
  Handler,
  MessagePieces,
  MessageStream,
  RepeatMessages,
} from "../../../net/grpc/handler.ts";
import { GrpcError } from "../../../net/grpc/status.ts";
import {
  PackedEvents,
  type RevisionRange,
  revisionsOf,
  type WatchEvents,
} from "../../../storage/mvcc/watch/packed-events.ts";
import { keyRangeOf } from "../../../storage/mvcc/requests/requests.ts";
import type { WatchEvent } from "../../../storage/mvcc/watch/watch-event.ts";
import type { Watcher } from "../../../storage/mvcc/watch/watcher.ts";
import {
  type LargeWatchResponse,
  type EncodedWatchResponse,
  WatchResponseEncoder,
} from "../../../base/proto/fast/watch-responses.ts";
import {
  type WatchCreateRequest,
  WatchCreateRequest_FilterType as FilterType,
  WatchRequest,
} from "../../../base/proto/generated/etcdserverpb/watch.ts";
import { encodeWatchResponse, watchIdOf, type WatchId } from "../../../base/proto/watch-id.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { MemberServices } from "../../member/services.ts";
import type {
  WatchCreation,
  WatchNotice,
  WatchStream,
  WatchStreamReceiver,
} from "../../member/watches/watch-contract.ts";
import { MalformedRequest } from "../errors.ts";
import { WatchTimes } from "../metrics/watch-times.ts";
import { ProgressRequests } from "./progress-requests.ts";
import {
  checkCall,
  contextOf,
  type HandlerEntry,
  requiresLeader,
  type ServiceDependencies,
} from "../request-handling.ts";
import { CallAccount } from "../usage/call-account.ts";
import { WatchAccount } from "../usage/watch-account.ts";
import { cancelReasonOf } from "./watch-cancel-reasons.ts";

/**
 * How much data may be queued on a watch stream, for each watcher and in total. One put for a
 * thousand watchers of a stream is 300 KB. Watchers above the limit become unsynced, and are served
 * from `db`. The connection has its own limit for all streams.
 */
const WATCH_QUEUE_BYTES_PER_WATCHER = kibibytes(1);
const WATCH_QUEUE_BYTES_MAX = mebibytes(1);

/** An upper bound for the bytes of a response apart from its events. */
const RESPONSE_OVERHEAD_BYTES = 80;
/** An upper bound for the tag and the length before each event. */
const EVENT_OVERHEAD_BYTES = 6;

/** The smallest possible key. As in etcd, it replaces the empty key in a create request. */
const SMALLEST_KEY = Uint8Array.of(0);

export function watchHandlers(dependencies: ServiceDependencies): HandlerEntry[] {
  const { member } = dependencies;
  const encoding = new SharedEncoding(member.clusterId, member.memberId);
  const times = new WatchTimes(dependencies.clock, dependencies.metrics);
  const watch: Handler = {
    kind: "bidirectional",
    handle: (stream, call) => {
      checkCall(dependencies, call, "stream", false);
      new WatchCall(stream, dependencies, encoding, times).begin(call);
    },
  };
  return [["/etcdserverpb.Watch/Watch", watch]];
}

/**
 * The encoder that all streams of a port share. The member passes the same events to many watchers
 * in a row, so the last events are cached in their encoded form.
 */
class SharedEncoding {
  readonly encoder: WatchResponseEncoder;

  /** The arguments and the result of the last call of `encodeEvents`. */
  #events: readonly WatchEvent[] | undefined;
  #withPrevious = false;
  #encodedEvents: readonly Uint8Array[] = [];

  constructor(clusterId: bigint, memberId: bigint) {
    this.encoder = new WatchResponseEncoder(clusterId, memberId);
  }

  /**
   * Encodes each event. Repeated calls with the same arguments return the same array, by which
   * `encoder` recognizes that it can reuse the body of its last response.
   */
  encodeEvents(events: readonly WatchEvent[], withPrevious: boolean): readonly Uint8Array[] {
    if (events !== this.#events || withPrevious !== this.#withPrevious) {
      this.#encodedEvents = events.map((event) => event.encoded(withPrevious));
      this.#events = events;
      this.#withPrevious = withPrevious;
    }
    return this.#encodedEvents;
  }
}

/**
 * Everything that determines the responses for some events, except the events themselves. It is
 * kept so that the same bytes can be generated again.
 */
interface Delivery {
  readonly watcher: Watcher;
  /** The revision and the term for the response's header. */
  readonly revision: number;
  readonly raftTerm: number;
}

/** One Watch call. It connects the gRPC stream of a client to a `WatchStream` of the member. */
class WatchCall implements WatchStreamReceiver {
  /** The side of the client. */
  readonly #stream: MessageStream;
  readonly #clock: Clock;
  readonly #member: MemberServices;
  readonly #encoding: SharedEncoding;
  readonly #times: WatchTimes;
  /** The size at which a response is split for a watcher that accepts fragments. */
  readonly #fragmentBytesMax: number;

  /** The side of the member. It is set by `begin`. */
  #watch: WatchStream | undefined;
  /** Created for the first progress request. */
  #progressRequests: ProgressRequests | undefined;
  /** Both accounts are undefined if the port does not count usage (`usage/client-usage.ts`). */
  #account: CallAccount | undefined;
  #watchAccount: WatchAccount | undefined;

  /** False from the send that has filled the stream's queue until the queue has drained. */
  #hasQueueSpace = true;
  /** Whether too many of the stream's requests wait in the member. */
  #hasBacklog = false;
  /** Whether the client has closed its sending side. */
  #hasFinishedSending = false;

  /**
   * The number of watchers that were created and not canceled. A watcher that has ended because of
   * a compaction counts until the client cancels it.
   */
  #watcherCount = 0;
  /** The value of `#watcherCount` for which the size of the queue was last set. */
  #queueWatcherCount = 0;

  constructor(
    stream: MessageStream,
    { member, clock }: ServiceDependencies,
    encoding: SharedEncoding,
    times: WatchTimes,
  ) {
    this.#stream = stream;
    this.#clock = clock;
    this.#member = member;
    this.#encoding = encoding;
    this.#times = times;
    this.#fragmentBytesMax = member.limits.requestBytesMax + REQUEST_OVERHEAD_BYTES;
  }

  /** Opens the member's stream, and begins to read the client's requests. */
  begin(call: Call): void {
    this.#stream.onClose = () => {
      this.#progressRequests?.close();
      this.#watchAccount?.close();
      this.#watch?.close();
    };

    const options = { requiresLeader: requiresLeader(call) };
    const watch = this.#member.watches.open(this, options, contextOf(call));
    this.#watch = watch;

    // If the call has already ended, `onClose` has run, and nothing would close a new watch
    // account.
    this.#account = CallAccount.of(call);
    if (this.#account !== undefined && this.#account.abandonedError === undefined) {
      this.#watchAccount = new WatchAccount(this.#account, watch);
    }

    this.#stream.onMessage = (bytes) => this.#onRequest(watch, bytes);
    this.#stream.onDrain = () => this.#onDrain(watch);
    // As in etcd, a client that has finished sending still receives events until the call ends.
    this.#stream.onEnd = () => {
      this.#hasFinishedSending = true;
    };
  }

  // ---- Calls from the transport.

  #onRequest(watch: WatchStream, bytes: Uint8Array): void {
    const { requestUnion: request } = decodeWatchRequest(bytes);
    switch (request?.$case) {
      case "createRequest": {
        this.#watchAccount?.onCreateRequest(request.value);
        const watchId = watchIdOf(bytes, request.$case, request.value.watchId);
        watch.create(toWatchCreation(request.value, watchId));
        return;
      }
      case "cancelRequest":
        watch.cancel(watchIdOf(bytes, request.$case, request.value.watchId));
        return;
      case "progressRequest":
        this.#progressRequests ??= new ProgressRequests(this.#clock, () => watch.requestProgress());
        this.#progressRequests.onRequest();
        return;
      case undefined:
        // This may be a kind of request from a later version. etcd ignores it, too.
        return;
    }
  }

  /** The client has read enough, so requests and events may flow again. */
  #onDrain(watch: WatchStream): void {
    this.#hasQueueSpace = true;
    if (!this.#hasBacklog) this.#stream.resume();
    watch.resume();
  }

  // ---- Calls from the member (see `WatchStreamReceiver`).

  get isReady(): boolean {
    return this.#hasQueueSpace && !this.#stream.isCongested;
  }

  onBacklog(isFull: boolean): void {
    this.#hasBacklog = isFull;
    if (isFull) {
      this.#stream.pause();
    } else if (this.#hasQueueSpace) {
      this.#stream.resume();
    }
  }

  onEvents(watcher: Watcher, events: WatchEvents, revision: number): void {
    this.#times.beginEvents();
    this.#account?.setStreamKey(watcher.range.key);
    try {
      this.#sendEvents(watcher, events, revision);
    } catch (error) {
      this.#fail(error);
    }
    this.#times.endEvents(events.length);
  }

  onNotice(notice: WatchNotice): void {
    this.#times.beginNotice();
    if (notice.created) this.#watchAccount?.onCreateResponse(notice.rejection);
    try {
      this.#sendNotice(notice);
    } catch (error) {
      this.#fail(error);
    }
    this.#times.endNotice();
  }

  onEnd(error: unknown): void {
    this.#stream.end(error);
  }

  // ---- Sending.

  #sendEvents(watcher: Watcher, events: WatchEvents, revision: number): void {
    const { id, options } = watcher;
    const { raftTerm } = this.#member.requests.header();
    this.#resizeQueue();

    // Events that may not wait in the queue are sent so that the transport can drop them.
    if (!this.#stream.mayQueue(responseBytesOf(events, options.withPrevious))) {
      const delivery = { watcher, revision, raftTerm };
      const repeat = this.#createRepeater(delivery, revisionsOf(events));
      this.#afterSend(this.#stream.sendRepeatable(this.#messagesOf(delivery, events), repeat));
      return;
    }

    // A single event is the usual case. It needs neither a `Delivery` nor a list of responses.
    if (events.length === 1 && !(events instanceof PackedEvents)) {
      const event = events[0]!.encoded(options.withPrevious);
      const { head, body } = this.#encoding.encoder.one(revision, raftTerm, id, event);
      this.#afterSend(this.#stream.sendPieces(head, body));
      return;
    }

    for (const response of this.#responsesOf({ watcher, revision, raftTerm }, events)) {
      if ("body" in response) {
        this.#afterSend(this.#stream.sendPieces(response.head, response.body));
      } else {
        this.#afterSend(this.#stream.sendLarge(response.head, response.pieces));
      }
    }
  }

  /**
   * Encodes events as one response, or as several if the watcher accepts fragments. The encoder
   * reuses the buffer of `head`, so each response must be used before the next is requested.
   */
  #responsesOf(
    { watcher, revision, raftTerm }: Delivery,
    events: WatchEvents,
  ): Iterable<EncodedWatchResponse | LargeWatchResponse> {
    const { id, options } = watcher;
    const { encoder } = this.#encoding;
    if (events instanceof PackedEvents) {
      return options.inFragments
        ? encoder.largeFragments(revision, raftTerm, id, events.blocks, this.#fragmentBytesMax)
        : [encoder.large(revision, raftTerm, id, events.blocks)];
    }

    const encodedEvents = this.#encoding.encodeEvents(events, options.withPrevious);
    return options.inFragments
      ? encoder.fragments(revision, raftTerm, id, encodedEvents, this.#fragmentBytesMax)
      : [encoder.many(revision, raftTerm, id, encodedEvents)];
  }

  /** Like `#responsesOf`, but copies each head, so that all messages stay valid. */
  #messagesOf(delivery: Delivery, events: WatchEvents): MessagePieces[] {
    return Array.from(this.#responsesOf(delivery, events), (response) =>
      "body" in response
        ? [response.head.slice(), response.body]
        : [response.head.slice(), ...response.pieces],
    );
  }

  /**
   * Creates the function with which the transport gets dropped messages back. That function reads
   * the events from the history again, and reports undefined if they are compacted or cannot be
   * encoded.
   *
   * This is a method of its own, so that the function's closure does not keep the events alive.
   */
  #createRepeater(delivery: Delivery, revisions: RevisionRange): RepeatMessages {
    return (onMessages) => {
      this.#watch!.reread(delivery.watcher, revisions, (events) => {
        let messages: MessagePieces[] | undefined;
        try {
          if (events !== undefined) messages = this.#messagesOf(delivery, events);
        } catch (error) {
          this.#fail(error);
        }
        onMessages(messages);
      });
    };
  }

  /** Sends a response without events, and keeps count of the stream's watchers. */
  #sendNotice(notice: WatchNotice): void {
    const { revision, watchId, created, canceled, compactRevision, rejection } = notice;
    const header = { ...this.#member.requests.header(), revision };
    this.#member.access.denied?.onError(rejection);
    const response = {
      header,
      watchId,
      created,
      canceled,
      compactRevision: reportedCompactRevision(notice),
      cancelReason: rejection === undefined ? "" : cancelReasonOf(rejection),
      fragment: false,
      events: [],
    };
    this.#afterSend(this.#stream.send(encodeWatchResponse(response)));

    if (created && !canceled && compactRevision === 0) this.#watcherCount++;
    // After a compaction, the client still cancels the watcher itself, so it is not subtracted yet.
    if (canceled && !created && compactRevision === 0) this.#watcherCount--;

    // Each request causes a notice, so stop reading requests while the client reads no responses.
    if (!this.#hasQueueSpace) this.#stream.pause();

    // Nothing more can happen on a stream that has lost its last watcher and can get no request.
    // Patroni ignores a cancellation, and would wait on such a stream for ever.
    const isDead = this.#watcherCount === 0 && this.#hasFinishedSending;
    if (isDead && hasLostPermission(notice)) this.#stream.end(rejection);
  }

  /**
   * Sizes the queue so that it can hold an event for every watcher. Only events trigger this. If
   * notices did, a client that reads nothing could enlarge its queue by sending create requests.
   */
  #resizeQueue(): void {
    if (this.#queueWatcherCount === this.#watcherCount) return;
    this.#queueWatcherCount = this.#watcherCount;
    const wantedBytes = this.#watcherCount * WATCH_QUEUE_BYTES_PER_WATCHER;
    this.#stream.raiseQueueMark(Math.min(wantedBytes, WATCH_QUEUE_BYTES_MAX));
  }

  /** Records if a send has filled the stream's queue. Only `#onDrain` resets that state. */
  #afterSend(hasQueueSpace: boolean): void {
    if (!hasQueueSpace) this.#hasQueueSpace = false;
  }

  /** Ends the call with an unexpected error, which must not be thrown into the member. */
  #fail(error: unknown): void {
    this.#watch?.close();
    this.#stream.end(error);
  }
}

/** Whether a notice ends a running watcher with an error, as when its permission is withdrawn. */
function hasLostPermission({ created, rejection }: WatchNotice): boolean {
  return !created && rejection !== undefined;
}

/**
 * Returns the `compact_revision` of the response for a notice.
 *
 * A watcher that has lost its permission ends like a compacted watcher, but with a reason. etcd's
 * Go client takes any other cancellation for the response to its own request: it reports no error,
 * and can panic. `etcd grpc-proxy` does not pass such a cancellation on at all.
 */
function reportedCompactRevision(notice: WatchNotice): number {
  // The exception is a reset of `walnut/testing`, after which watch IDs are used again. A client
  // would cancel the ID of the compacted watcher, and so end a new watcher.
  const isReset = notice.rejection instanceof GrpcError;
  return hasLostPermission(notice) && !isReset ? notice.revision : notice.compactRevision;
}

/**
 * Estimates the size of the responses for some events. If the events are sent as a single response,
 * the estimate is never too low.
 */
function responseBytesOf(events: WatchEvents, withPrevious: boolean): number {
  let bytes = RESPONSE_OVERHEAD_BYTES + events.length * EVENT_OVERHEAD_BYTES;
  if (events instanceof PackedEvents) return bytes + events.bytes;
  for (const event of events) bytes += event.encoded(withPrevious).length;
  return bytes;
}

/**
 * Decodes a request of the stream.
 *
 * @throws MalformedRequest if the bytes are not a message. That ends the stream, as in grpc-go.
 */
function decodeWatchRequest(bytes: Uint8Array): WatchRequest {
  try {
    return WatchRequest.decode(bytes);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new MalformedRequest("grpc: failed to unmarshal the received message", error);
  }
}

/** Converts a create request to the form that the member takes. */
function toWatchCreation(request: WatchCreateRequest, watchId: WatchId): WatchCreation {
  const { key, rangeEnd, startRevision, filters, prevKv, fragment, progressNotify } = request;
  return {
    span: keyRangeOf(key.length === 0 ? SMALLEST_KEY : key, rangeEnd),
    startRevision,
    withoutPuts: filters.includes(FilterType.NOPUT),
    withoutDeletes: filters.includes(FilterType.NODELETE),
    withPrevious: prevKv,
    inFragments: fragment,
    reportsProgress: progressNotify,
    watchId,
  };
}
