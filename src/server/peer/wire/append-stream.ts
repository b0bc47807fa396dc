/**
 * The format of the append stream, which carries only raft's appends. It is etcd's `msgappv2`
 * (docs/internals/formats/peer.md).
 *
 * Most appends continue the previous append in the same term. Their sender, receiver, term and
 * previous entry are then known to both sides, and need not be sent. So the encoder and the decoder
 * each remember the term and the last index of the previous append.
 *
 * The first byte of a frame is its type. Numbers have 8 bytes and are big-endian.
 *
 * | type | frame             | content                                                       |
 * | ---- | ----------------- | ------------------------------------------------------------- |
 * | 0    | link heartbeat    | nothing                                                       |
 * | 1    | continuing append | number of entries; length and bytes of each; the commit index |
 * | 2    | any append        | length and bytes of the whole message                         |
 */
import { readUint64BE, writeUint64BE } from "../../../base/binary/bytes.ts";
import type { WireWriter } from "../../../base/binary/wire.ts";
import { PEER_MESSAGE_ENTRIES_MAX } from "../../../base/limits.ts";
import {
  decodeEntry,
  decodeMessage,
  type Entry,
  entrySize,
  makeMessage,
  type Message,
  MessageType,
  writeEntry,
} from "../../../base/proto/raft.ts";
import { PeerError } from "../errors.ts";
import {
  isLinkHeartbeat,
  LENGTH_BYTES,
  LINK_HEARTBEAT,
  type StreamDecoder,
  type StreamEncoder,
  takeLength,
  writeLengthAndMessage,
} from "./message-stream.ts";
import { assertEntryCount } from "./message-checks.ts";
import { ChunkBuffer } from "./chunk-buffer.ts";

const FrameType = { heartbeat: 0, entries: 1, message: 2 } as const;
const HEARTBEAT_FRAME = Uint8Array.of(FrameType.heartbeat);
const ENTRIES_FRAME = Uint8Array.of(FrameType.entries);
const MESSAGE_FRAME = Uint8Array.of(FrameType.message);

export class AppendEncoder implements StreamEncoder {
  /** The term of the previous append. */
  #term = 0;
  /** The index at which the previous append has ended. */
  #lastIndex = 0;
  /** A scratch buffer for encoding a number. */
  readonly #numberBytes = new Uint8Array(8);

  encode(writer: WireWriter, message: Message): void {
    if (isLinkHeartbeat(message)) {
      writer.raw(HEARTBEAT_FRAME);
    } else if (this.#continuesPreviousAppend(message)) {
      this.#encodeEntries(writer, message);
    } else {
      writer.raw(MESSAGE_FRAME);
      writeLengthAndMessage(writer, message);
      this.#term = message.term;
      this.#lastIndex = lastIndex(message);
    }
  }

  /** Whether the decoder can infer all fields of an append except its entries and commit index. */
  #continuesPreviousAppend(message: Message): boolean {
    return (
      message.index === this.#lastIndex &&
      message.logTerm === this.#term &&
      message.logTerm === message.term
    );
  }

  #encodeEntries(writer: WireWriter, message: Message): void {
    writer.raw(ENTRIES_FRAME);
    this.#encodeNumber(writer, message.entries.length);
    for (const entry of message.entries) {
      this.#encodeNumber(writer, entrySize(entry));
      writeEntry(writer, entry);
    }
    this.#lastIndex += message.entries.length;
    this.#encodeNumber(writer, message.commit);
  }

  #encodeNumber(writer: WireWriter, value: number): void {
    writeUint64BE(this.#numberBytes, 0, value);
    writer.raw(this.#numberBytes);
  }
}

/**
 * What the decoder reads next. A `length` is set once the length field of a message or an entry is
 * read, while its bytes are still missing.
 */
type DecoderState =
  /** The type of the next frame. */
  | { readonly kind: "frame" }
  /** The whole message of a frame of type 2. */
  | { readonly kind: "message"; readonly length: number | undefined }
  /** The number of entries of a frame of type 1. */
  | { readonly kind: "count" }
  /** The next entry of that frame, or its commit index once `entries` has `count` entries. */
  | {
      readonly kind: "entries";
      readonly entries: Entry[];
      readonly count: number;
      readonly length: number | undefined;
    };

export class AppendDecoder implements StreamDecoder {
  readonly #buffer = new ChunkBuffer();
  readonly #localId: bigint;
  readonly #remoteId: bigint;
  readonly #bytesMax: number;
  #state: DecoderState = { kind: "frame" };
  /** The term of the previous append. */
  #term = 0;
  /** The index at which the previous append has ended. */
  #lastIndex = 0;
  /** The size of the current frame's entries so far, including their length fields. */
  #entryBytes = 0;

  /**
   * @param ids the receiver and the sender of the stream, which a frame of type 1 omits
   * @param bytesMax the size limit of a message, and of all entries of an append together
   */
  constructor(ids: { readonly local: bigint; readonly remote: bigint }, bytesMax: number) {
    this.#localId = ids.local;
    this.#remoteId = ids.remote;
    this.#bytesMax = bytesMax;
  }

  push(chunk: Uint8Array, onMessage: (message: Message) => void): void {
    this.#buffer.push(chunk);
    while (this.#step(onMessage)) continue;
  }

  /**
   * Reads the next part of a frame. Like each method that it calls, it returns false if more bytes
   * have to arrive first.
   */
  #step(onMessage: (message: Message) => void): boolean {
    const state = this.#state;
    switch (state.kind) {
      case "frame":
        return this.#readFrameType(onMessage);
      case "message":
        return this.#readMessage(state.length, onMessage);
      case "count":
        return this.#readCount();
      case "entries":
        return state.entries.length === state.count
          ? this.#readCommit(state.entries, onMessage)
          : this.#readEntry(state.entries, state.count, state.length);
    }
  }

  #readFrameType(onMessage: (message: Message) => void): boolean {
    const frameType = this.#buffer.take(1)?.[0];
    if (frameType === undefined) return false;

    switch (frameType) {
      case FrameType.heartbeat:
        onMessage(LINK_HEARTBEAT);
        return true;
      case FrameType.entries:
        this.#state = { kind: "count" };
        return true;
      case FrameType.message:
        this.#state = { kind: "message", length: undefined };
        return true;
      default:
        throw new PeerError(
          "PEER_MALFORMED",
          `frame of kind ${frameType} in a stream of appends, expected 0 to 2`,
        );
    }
  }

  #readMessage(knownLength: number | undefined, onMessage: (message: Message) => void): boolean {
    const length = knownLength ?? takeLength(this.#buffer, this.#bytesMax);
    if (length === undefined) return false;
    const bytes = this.#buffer.take(length);
    if (bytes === undefined) {
      this.#state = { kind: "message", length };
      return false;
    }

    this.#state = { kind: "frame" };
    assertEntryCount(bytes);
    const message = decodeMessage(bytes);
    if (message.type !== MessageType.append) {
      throw new PeerError(
        "PEER_MALFORMED",
        `a message of type ${message.type} in the append stream`,
      );
    }

    this.#term = message.term;
    this.#lastIndex = lastIndex(message);
    onMessage(message);
    return true;
  }

  #readCount(): boolean {
    const field = this.#buffer.take(LENGTH_BYTES);
    if (field === undefined) return false;
    const count = readUint64BE(field, 0);
    if (count > PEER_MESSAGE_ENTRIES_MAX) {
      throw new PeerError(
        "PEER_TOO_LARGE",
        `an append of ${count} entries, the limit is ${PEER_MESSAGE_ENTRIES_MAX}`,
      );
    }
    this.#entryBytes = 0;
    this.#state = { kind: "entries", entries: [], count, length: undefined };
    return true;
  }

  #readEntry(entries: Entry[], count: number, knownLength: number | undefined): boolean {
    const length = knownLength ?? takeLength(this.#buffer, this.#bytesMax - this.#entryBytes);
    if (length === undefined) return false;
    const bytes = this.#buffer.take(length);
    if (bytes === undefined) {
      this.#state = { kind: "entries", entries, count, length };
      return false;
    }

    this.#state = { kind: "entries", entries, count, length: undefined };
    const entry = decodeEntry(bytes);
    const expected = this.#lastIndex + entries.length + 1;
    if (entry.index !== expected) {
      throw new PeerError(
        "PEER_MALFORMED",
        `entry ${entry.index} in the append stream, expected ${expected}`,
      );
    }
    entries.push(entry);
    this.#entryBytes += LENGTH_BYTES + length;
    return true;
  }

  /** Reads the last field of a frame of type 1, and rebuilds the whole append. */
  #readCommit(entries: Entry[], onMessage: (message: Message) => void): boolean {
    const field = this.#buffer.take(8);
    if (field === undefined) return false;

    this.#state = { kind: "frame" };
    const previousIndex = this.#lastIndex;
    this.#lastIndex += entries.length;
    onMessage(
      makeMessage({
        type: MessageType.append,
        to: this.#localId,
        from: this.#remoteId,
        term: this.#term,
        logTerm: this.#term,
        index: previousIndex,
        entries,
        commit: readUint64BE(field, 0),
      }),
    );
    return true;
  }
}

/** Returns the index of an append's last entry, or of the entry before it if the append is empty. */
function lastIndex(message: Message): number {
  return message.entries.length === 0
    ? message.index
    : message.entries[message.entries.length - 1]!.index;
}
