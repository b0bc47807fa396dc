/**
 * Encodes the messages for watchers directly: an `mvccpb.Event` from stored key-values, and a
 * `WatchResponse` with events. A property test compares the results with those of the generated
 * codecs.
 *
 * A thousand watchers of one key get the same event, and their responses differ only in the first
 * forty bytes or so. A response is therefore returned in two pieces. The _head_ has the response
 * header and the watch ID. The _body_ has the events, and is encoded once for all watchers. The
 * same holds for the events that slow watchers receive together.
 */
import type { WatchId } from "../watch-id.ts";
import { WireReader } from "../../binary/wire.ts";
import { invariant } from "../../errors.ts";
import { BinaryWriter } from "../binary.ts";
import { varintSize, writeVarint } from "./varint.ts";

const TAG_EVENT_TYPE = 0x08;
const TYPE_DELETE = 1;
const TAG_EVENT_KV = 0x12;
const TAG_EVENT_PREV_KV = 0x1a;

const TAG_HEADER = 0x0a;
const TAG_HEADER_CLUSTER_ID = 0x08;
const TAG_HEADER_MEMBER_ID = 0x10;
const TAG_HEADER_REVISION = 0x18;
const TAG_HEADER_TERM = 0x20;
const TAG_WATCH_ID = 0x10;
const TAG_FRAGMENT = 0x38;
const TAG_EVENTS = 0x5a;

/** The maximum size of a header's fields: the two IDs, the revision and the term, each with its tag. */
const HEADER_BYTES_MAX = 2 * 11 + 2 * 9;
/** The maximum size of the watch ID with its tag. A negative ID takes ten bytes. */
const WATCH_ID_BYTES_MAX = 1 + 10;
/** The size of the flag `fragment` with its tag. */
const FRAGMENT_FLAG_BYTES = 2;
/** The head may end with the flag `fragment`, and with the tag and the length of a single event. */
const BEFORE_BODY_BYTES_MAX = FRAGMENT_FLAG_BYTES + 1 + 5;

const NO_BYTES = new Uint8Array(0);

/**
 * Encodes an `mvccpb.Event`.
 *
 * @param keyValue An encoded `KeyValue`.
 * @param previous The encoded previous `KeyValue`, or undefined if it does not exist or was not
 *   requested.
 */
export function encodeEvent(
  isDeletion: boolean,
  keyValue: Uint8Array,
  previous: Uint8Array | undefined,
): Uint8Array {
  const event = new Uint8Array(eventSize(isDeletion, keyValue, previous));
  writeEvent(event, 0, isDeletion, keyValue, previous);
  return event;
}

/** Returns the size of the result of `encodeEvent`. */
export function eventSize(
  isDeletion: boolean,
  keyValue: Uint8Array,
  previous: Uint8Array | undefined,
): number {
  return (
    (isDeletion ? 2 : 0) +
    messageSize(keyValue) +
    (previous === undefined ? 0 : messageSize(previous))
  );
}

function writeEvent(
  bytes: Uint8Array,
  start: number,
  isDeletion: boolean,
  keyValue: Uint8Array,
  previous: Uint8Array | undefined,
): number {
  let offset = start;
  if (isDeletion) {
    bytes[offset++] = TAG_EVENT_TYPE;
    bytes[offset++] = TYPE_DELETE;
  }
  offset = writeMessage(bytes, offset, TAG_EVENT_KV, keyValue);
  return previous === undefined ? offset : writeMessage(bytes, offset, TAG_EVENT_PREV_KV, previous);
}

/** Returns the size of an element of `WatchResponse.events`, given the size of its event. */
export function eventFieldSize(size: number): number {
  return 1 + varintSize(size) + size;
}

/** Writes an event as an element of `WatchResponse.events`, and returns the offset after it. */
export function writeEventField(
  bytes: Uint8Array,
  start: number,
  isDeletion: boolean,
  keyValue: Uint8Array,
  previous: Uint8Array | undefined,
): number {
  bytes[start] = TAG_EVENTS;
  const offset = writeVarint(bytes, start + 1, eventSize(isDeletion, keyValue, previous));
  return writeEvent(bytes, offset, isDeletion, keyValue, previous);
}

/**
 * A `WatchResponse` in two pieces, which together are the message. The head belongs to one watcher,
 * and is valid until the encoder is called again. The body is shared by all watchers that receive
 * the same events, and must not be changed.
 */
export interface EncodedWatchResponse {
  readonly head: Uint8Array;
  readonly body: Uint8Array;
}

/**
 * Like `EncodedWatchResponse`, for many events. Each piece consists of whole elements of
 * `WatchResponse.events`, and is shared like a body.
 */
export interface LargeWatchResponse {
  readonly head: Uint8Array;
  readonly pieces: readonly Uint8Array[];
}

/** Encodes the `WatchResponse`s of one member that contain events. */
export class WatchResponseEncoder {
  /** The encoded cluster ID and member ID. */
  readonly #encodedIds: Uint8Array;

  /**
   * The buffer of all heads. Its first `#headBytes` bytes are the header and the watch ID for
   * `#revision`, `#term` and `#watchId`.
   */
  readonly #head = new Uint8Array(
    2 + HEADER_BYTES_MAX + WATCH_ID_BYTES_MAX + BEFORE_BODY_BYTES_MAX,
  );
  #headBytes = 0;
  #revision = -1;
  #term = -1;
  #watchId: WatchId = -1;

  /** The last body with several events, which are `#lastEvents[#lastFrom, #lastTo)`. */
  #lastBody = NO_BYTES;
  #lastEvents: readonly Uint8Array[] | undefined;
  #lastFrom = 0;
  #lastTo = 0;

  /** The last event that `one` has encoded with the current head. */
  #lastEvent: Uint8Array | undefined;
  /** The response for that event in a single piece, once it has been requested a second time. */
  #lastJoined: EncodedWatchResponse | undefined;

  constructor(clusterId: bigint, memberId: bigint) {
    const writer = new BinaryWriter();
    if (clusterId !== 0n) writer.uint32(TAG_HEADER_CLUSTER_ID).uint64(clusterId);
    if (memberId !== 0n) writer.uint32(TAG_HEADER_MEMBER_ID).uint64(memberId);
    this.#encodedIds = writer.finish().slice();
  }

  /**
   * Encodes a response with one event, which is the usual case.
   *
   * Watchers on different streams mostly have the same ID, so a thousand of them may get the very
   * same response. From the second watcher on, that response is a single body with an empty head,
   * because copying the head for each watcher would cost more.
   */
  one(
    revision: number,
    raftTerm: number,
    watchId: WatchId,
    event: Uint8Array,
  ): EncodedWatchResponse {
    const isSameHead = this.#setHead(revision, raftTerm, watchId);
    if (isSameHead && event === this.#lastEvent) {
      this.#lastJoined ??= this.#joinedResponse(event);
      return this.#lastJoined;
    }
    this.#lastEvent = event;
    this.#lastJoined = undefined;
    return this.#singleEvent(this.#headBytes, event);
  }

  /** Returns the response for an event as one body, which includes the current head. */
  #joinedResponse(event: Uint8Array): EncodedWatchResponse {
    const { head, body } = this.#singleEvent(this.#headBytes, event);
    const joined = new Uint8Array(head.length + body.length);
    joined.set(head);
    joined.set(body, head.length);
    return { head: NO_BYTES, body: joined };
  }

  /**
   * Appends the tag and the length of an event to the head, at the offset `start`. The event itself
   * is then the body, and needs no copy.
   */
  #singleEvent(start: number, event: Uint8Array): EncodedWatchResponse {
    const head = this.#head;
    head[start] = TAG_EVENTS;
    return { head: head.subarray(0, writeVarint(head, start + 1, event.length)), body: event };
  }

  /**
   * Encodes a response with the events `[from, to)`. `isFragment` means that further events follow
   * in another response.
   *
   * The body is cached by the identity of `events`, so that array must not be changed.
   */
  many(
    revision: number,
    raftTerm: number,
    watchId: WatchId,
    events: readonly Uint8Array[],
    from = 0,
    to = events.length,
    isFragment = false,
  ): EncodedWatchResponse {
    this.#setHead(revision, raftTerm, watchId);
    let headBytes = this.#headBytes;
    if (isFragment) {
      this.#head[headBytes++] = TAG_FRAGMENT;
      this.#head[headBytes++] = 1;
    }
    if (to - from === 1) return this.#singleEvent(headBytes, events[from]!);
    return { head: this.#head.subarray(0, headBytes), body: this.#bodyOf(events, from, to) };
  }

  #bodyOf(events: readonly Uint8Array[], from: number, to: number): Uint8Array {
    if (events === this.#lastEvents && from === this.#lastFrom && to === this.#lastTo) {
      return this.#lastBody;
    }
    let size = 0;
    for (let i = from; i < to; i++) size += messageSize(events[i]!);
    const body = new Uint8Array(size);
    let offset = 0;
    for (let i = from; i < to; i++) offset = writeMessage(body, offset, TAG_EVENTS, events[i]!);
    this.#lastEvents = events;
    this.#lastFrom = from;
    this.#lastTo = to;
    this.#lastBody = body;
    return body;
  }

  /**
   * Encodes the responses for a watcher that accepts fragments. As in etcd, the events are split so
   * that each response with more than one event is smaller than `bytesMax`. Use each response
   * before requesting the next.
   */
  *fragments(
    revision: number,
    raftTerm: number,
    watchId: WatchId,
    events: readonly Uint8Array[],
    bytesMax: number,
  ): Generator<EncodedWatchResponse, void, undefined> {
    this.#setHead(revision, raftTerm, watchId);
    const headBytes = this.#headBytes;
    let totalBytes = headBytes;
    for (const event of events) totalBytes += messageSize(event);
    if (totalBytes < bytesMax || events.length < 2) {
      yield this.many(revision, raftTerm, watchId, events);
      return;
    }

    let from = 0;
    while (from < events.length) {
      let size = headBytes + FRAGMENT_FLAG_BYTES + messageSize(events[from]!);
      let to = from + 1;
      for (; to < events.length; to++) {
        size += messageSize(events[to]!);
        if (size >= bytesMax) break;
      }
      yield this.many(revision, raftTerm, watchId, events, from, to, to < events.length);
      from = to;
    }
  }

  /**
   * Encodes one response with all events of several blocks. A block consists of whole elements of
   * `WatchResponse.events`.
   */
  large(
    revision: number,
    raftTerm: number,
    watchId: WatchId,
    blocks: readonly Uint8Array[],
  ): LargeWatchResponse {
    return { head: this.#largeHead(revision, raftTerm, watchId, false), pieces: blocks };
  }

  /**
   * Like `large`, but it splits the events as `fragments` does. Only a block in which a fragment
   * ends is parsed.
   */
  *largeFragments(
    revision: number,
    raftTerm: number,
    watchId: WatchId,
    blocks: readonly Uint8Array[],
    bytesMax: number,
  ): Generator<LargeWatchResponse, void, undefined> {
    this.#setHead(revision, raftTerm, watchId);
    const headBytes = this.#headBytes;
    const totalBytes = blocks.reduce((total, { length }) => total + length, headBytes);
    if (totalBytes < bytesMax) {
      yield this.large(revision, raftTerm, watchId, blocks);
      return;
    }

    // `pieces` and `size` describe the fragment that is being collected.
    let pieces: Uint8Array[] = [];
    let size = headBytes + FRAGMENT_FLAG_BYTES;
    for (const block of blocks) {
      let rest = block;
      while (size + rest.length >= bytesMax) {
        const end = endOfEvents(rest, bytesMax - size, pieces.length === 0);
        // An oversized event at the end of a block may be the last event, so its fragment stays
        // open.
        if (end === rest.length) break;
        if (end > 0) pieces.push(rest.subarray(0, end));
        yield { head: this.#largeHead(revision, raftTerm, watchId, true), pieces };
        pieces = [];
        size = headBytes + FRAGMENT_FLAG_BYTES;
        rest = rest.subarray(end);
      }
      pieces.push(rest);
      size += rest.length;
    }
    yield { head: this.#largeHead(revision, raftTerm, watchId, false), pieces };
  }

  #largeHead(
    revision: number,
    raftTerm: number,
    watchId: WatchId,
    isFragment: boolean,
  ): Uint8Array {
    this.#setHead(revision, raftTerm, watchId);
    const head = this.#head;
    head[this.#headBytes] = TAG_FRAGMENT;
    head[this.#headBytes + 1] = 1;
    return head.subarray(0, this.#headBytes + (isFragment ? FRAGMENT_FLAG_BYTES : 0));
  }

  /**
   * Encodes the header and the watch ID into `#head`, unless they are there already. Returns
   * whether they were.
   */
  #setHead(revision: number, raftTerm: number, watchId: WatchId): boolean {
    if (revision === this.#revision && raftTerm === this.#term && watchId === this.#watchId) {
      return true;
    }
    this.#revision = revision;
    this.#term = raftTerm;
    this.#watchId = watchId;

    // The first two bytes are left for the header's tag and length.
    const head = this.#head;
    head.set(this.#encodedIds, 2);
    let offset = 2 + this.#encodedIds.length;
    if (revision !== 0) {
      head[offset] = TAG_HEADER_REVISION;
      offset = writeVarint(head, offset + 1, revision);
    }
    if (raftTerm !== 0) {
      head[offset] = TAG_HEADER_TERM;
      offset = writeVarint(head, offset + 1, raftTerm);
    }
    invariant(offset - 2 < 0x80, "a header's length is one byte");
    head[0] = TAG_HEADER;
    head[1] = offset - 2;
    if (watchId !== 0) offset = writeWatchId(head, offset, watchId);
    this.#headBytes = offset;
    this.#lastEvent = undefined;
    return false;
  }
}

/**
 * Takes whole events from the start of a block while their total size stays below `bytesMax`, and
 * returns that size.
 *
 * @param needsFirstEvent Whether the first event is included, however large it is.
 */
function endOfEvents(block: Uint8Array, bytesMax: number, needsFirstEvent: boolean): number {
  const reader = new WireReader(block);
  let end = 0;
  while (!reader.done) {
    // Skip one event.
    reader.tag();
    reader.bytes();
    const isNeeded = needsFirstEvent && end === 0;
    if (reader.offset >= bytesMax && !isNeeded) break;
    end = reader.offset;
  }
  return end;
}

/** Returns the size of a nested message, including its length and a tag of one byte. */
function messageSize({ length }: Uint8Array): number {
  return 1 + varintSize(length) + length;
}

function writeMessage(bytes: Uint8Array, start: number, tag: number, message: Uint8Array): number {
  bytes[start] = tag;
  const offset = writeVarint(bytes, start + 1, message.length);
  bytes.set(message, offset);
  return offset + message.length;
}

/**
 * Writes the field `watch_id`, and returns the offset after it. A client may choose a negative or a
 * very large ID, for which the general writer is used.
 */
function writeWatchId(bytes: Uint8Array, start: number, watchId: WatchId): number {
  if (typeof watchId === "number" && watchId > 0) {
    bytes[start] = TAG_WATCH_ID;
    return writeVarint(bytes, start + 1, watchId);
  }
  const written = new BinaryWriter().uint32(TAG_WATCH_ID).int64(watchId).finish();
  bytes.set(written, start);
  return start + written.length;
}
