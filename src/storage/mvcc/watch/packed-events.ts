/**
 * Many watch events, encoded and concatenated in blocks. Deleting a prefix may produce hundreds of
 * thousands of events, and in this form they take only their bytes, without an object for each.
 *
 * Each event is encoded as a field `events` of a `WatchResponse`, so a response is its header
 * followed by the blocks. A block holds only whole events, and does not change once the next block
 * has begun.
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { WireReader } from "../../../base/binary/wire.ts";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { StoredKeyValue } from "../../../base/proto/fast/stored-key-value.ts";
import { eventFieldSize, writeEventField } from "../../../base/proto/fast/watch-responses.ts";
import { WatchEvent } from "./watch-event.ts";

/** Blocks grow with the events, up to this size. A larger event gets a block of its own. */
const BLOCK_BYTES_MAX = 64 * 1024;

// These are the field numbers of `mvccpb.Event`, and its type for a deletion.
const FIELD_TYPE = 1;
const FIELD_KV = 2;
const FIELD_PREV_KV = 3;
const TYPE_DELETE = 1;

/** The events that a watcher receives at once, in order. Many events are packed. */
export type WatchEvents = readonly WatchEvent[] | PackedEvents;

/** The first and the last revision of some events. Both are inclusive. */
export interface RevisionRange {
  readonly from: number;
  readonly to: number;
}

/** Returns the first and the last revision of the events. There must be at least one event. */
export function revisionsOf(events: WatchEvents): RevisionRange {
  if (events instanceof PackedEvents) return events.revisions;
  return { from: events[0]!.revision, to: events.at(-1)!.revision };
}

export class PackedEvents implements Iterable<WatchEvent> {
  readonly #firstBlockBytes: number;
  readonly #finishedBlocks: Uint8Array[] = [];
  /** The block that is being filled. Its first `#usedBytes` hold events. */
  #openBlock = EMPTY_BYTES;
  #usedBytes = 0;
  #length = 0;
  #bytes = 0;
  #firstRevision = 0;
  #lastRevision = 0;

  /** @param firstBlockBytes the size of the first block, if the caller knows how much it will add */
  constructor(firstBlockBytes = 0) {
    this.#firstBlockBytes = firstBlockBytes;
  }

  /** The number of events. */
  get length(): number {
    return this.#length;
  }

  /** The total size of `blocks`. */
  get bytes(): number {
    return this.#bytes;
  }

  get revisions(): RevisionRange {
    return { from: this.#firstRevision, to: this.#lastRevision };
  }

  /** The encoded events, in order. Read it only after all events have been added. */
  get blocks(): readonly Uint8Array[] {
    if (this.#usedBytes === 0) return this.#finishedBlocks;
    return [...this.#finishedBlocks, this.#openBlock.subarray(0, this.#usedBytes)];
  }

  /** Appends an event, with or without its previous key-value. */
  add(event: WatchEvent, withPrevious: boolean): void {
    const fieldBytes = eventFieldSize(event.size(withPrevious));
    if (this.#usedBytes + fieldBytes > this.#openBlock.length) this.#beginBlock(fieldBytes);

    const previous = withPrevious ? event.previous : undefined;
    this.#usedBytes = writeEventField(
      this.#openBlock,
      this.#usedBytes,
      event.deleted,
      event.keyValue,
      previous,
    );

    if (this.#length === 0) this.#firstRevision = event.revision;
    this.#lastRevision = event.revision;
    this.#length++;
    this.#bytes += fieldBytes;
  }

  /** Decodes the events one by one, for callers that inspect them instead of sending them. */
  *[Symbol.iterator](): Generator<WatchEvent> {
    for (const block of this.blocks) {
      const reader = new WireReader(block);
      while (!reader.done) {
        reader.tag();
        yield decodeEvent(reader.message());
      }
    }
  }

  /** Finishes the open block, and opens a block that has space for at least `fieldBytes`. */
  #beginBlock(fieldBytes: number): void {
    if (this.#usedBytes > 0) {
      this.#finishedBlocks.push(this.#openBlock.subarray(0, this.#usedBytes));
    }
    const targetBytes = Math.min(Math.max(this.#bytes, this.#firstBlockBytes), BLOCK_BYTES_MAX);
    this.#openBlock = new Uint8Array(Math.max(fieldBytes, targetBytes));
    this.#usedBytes = 0;
  }
}

/** Decodes an `mvccpb.Event` that `PackedEvents.add` has written. */
function decodeEvent(reader: WireReader): WatchEvent {
  let isDeletion = false;
  let keyValue: Uint8Array | undefined;
  let previous: Uint8Array | undefined;
  while (!reader.done) {
    const fieldNumber = Math.floor(reader.tag() / 8);
    if (fieldNumber === FIELD_TYPE) isDeletion = reader.varint() === TYPE_DELETE;
    else if (fieldNumber === FIELD_KV) keyValue = reader.bytes();
    else if (fieldNumber === FIELD_PREV_KV) previous = reader.bytes();
  }

  const fields = new StoredKeyValue();
  fields.read(keyValue!);
  const key = latin1FromBytes(fields.bytes, fields.keyStart, fields.keyEnd);
  const isCreation = !isDeletion && fields.createRevision === fields.modRevision;
  return new WatchEvent(key, fields.modRevision, isDeletion, keyValue!, isCreation, () => previous);
}
