/**
 * The format of the message stream, which can carry any raft message. Each message is preceded by
 * its length, as 8 big-endian bytes (docs/internals/formats/peer.md). These are the counterparts of
 * etcd's `messageEncoder` and `messageDecoder`.
 *
 * The append stream and the head of a snapshot reuse this framing.
 */
import { readUint64BE, writeUint64BE } from "../../../base/binary/bytes.ts";
import type { WireWriter } from "../../../base/binary/wire.ts";
import {
  decodeMessage,
  makeMessage,
  type Message,
  MessageType,
  writeMessage,
} from "../../../base/proto/raft.ts";
import { PeerError } from "../errors.ts";
import { assertEntryCount } from "./message-checks.ts";
import { ChunkBuffer } from "./chunk-buffer.ts";

export const LENGTH_BYTES = 8;
/** Reserves the bytes of a length that is filled in later. */
const LENGTH_PLACEHOLDER = new Uint8Array(LENGTH_BYTES);

/** A heartbeat without sender and receiver. It keeps an idle stream open, and never reaches raft. */
export const LINK_HEARTBEAT: Message = makeMessage({ type: MessageType.heartbeat });

export function isLinkHeartbeat(message: Message): boolean {
  return message.type === MessageType.heartbeat && message.from === 0n && message.to === 0n;
}

/** Encodes the messages of one stream. An encoder may have state, so each stream needs its own. */
export interface StreamEncoder {
  encode(writer: WireWriter, message: Message): void;
}

/** Decodes one stream. Link heartbeats are passed on like other messages; see `isLinkHeartbeat`. */
export interface StreamDecoder {
  /**
   * Passes each message that `chunk` completes to `onMessage`. The data of an entry is not copied
   * if its message lies within one chunk.
   *
   * @throws PeerError, WireError for invalid data. The decoder cannot be used afterwards.
   */
  push(chunk: Uint8Array, onMessage: (message: Message) => void): void;
}

/** Writes a message, preceded by its length. */
export function writeLengthAndMessage(writer: WireWriter, message: Message): void {
  const lengthOffset = writer.length;
  writer.raw(LENGTH_PLACEHOLDER);
  writeMessage(writer, message);
  writeUint64BE(writer.view(), lengthOffset, writer.length - lengthOffset - LENGTH_BYTES);
}

export class MessageEncoder implements StreamEncoder {
  encode(writer: WireWriter, message: Message): void {
    writeLengthAndMessage(writer, message);
  }
}

export class MessageDecoder implements StreamDecoder {
  readonly #buffer = new ChunkBuffer();
  readonly #bytesMax: number;
  /** The length of the message that is being received. Undefined until its length field is read. */
  #messageLength: number | undefined;

  /** @param bytesMax the size limit of one message */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  push(chunk: Uint8Array, onMessage: (message: Message) => void): void {
    this.#buffer.push(chunk);
    for (;;) {
      this.#messageLength ??= takeLength(this.#buffer, this.#bytesMax);
      if (this.#messageLength === undefined) return;
      const bytes = this.#buffer.take(this.#messageLength);
      if (bytes === undefined) return;

      this.#messageLength = undefined;
      assertEntryCount(bytes);
      onMessage(decodeMessage(bytes));
    }
  }
}

/**
 * Takes a length field from the buffer. Returns undefined if the field has not fully arrived.
 *
 * @throws PeerError, WireError if the length is above `bytesMax`
 */
export function takeLength(buffer: ChunkBuffer, bytesMax: number): number | undefined {
  const field = buffer.take(LENGTH_BYTES);
  if (field === undefined) return undefined;
  const length = readUint64BE(field, 0);
  if (length > bytesMax) {
    throw new PeerError("PEER_TOO_LARGE", `a message of ${length} bytes, the limit is ${bytesMax}`);
  }
  return length;
}
