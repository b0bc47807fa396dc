/**
 * The head of a snapshot request's body, which comes before the bytes of the database. It is raft's
 * snapshot message, preceded by its length as in the message stream.
 */
import { WireWriter } from "../../../base/binary/wire.ts";
import { decodeMessage, type Message } from "../../../base/proto/raft.ts";
import { takeLength, writeLengthAndMessage } from "./message-stream.ts";
import { ChunkBuffer } from "./chunk-buffer.ts";

export function encodeSnapshotHead(message: Message): Uint8Array {
  const writer = new WireWriter(4096);
  writeLengthAndMessage(writer, message);
  return writer.view();
}

export interface SnapshotHead {
  readonly message: Message;
  /** The first bytes of the database, which have arrived in the same chunk as the head's end. */
  readonly rest: Uint8Array;
}

export class SnapshotHeadDecoder {
  readonly #buffer = new ChunkBuffer();
  readonly #bytesMax: number;
  /** Undefined until the length field is read. */
  #messageLength: number | undefined;

  /** @param bytesMax the size limit of the message */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Adds the next chunk of the body. Returns the head once it is complete, and undefined before.
   *
   * @throws PeerError, WireError for invalid data
   */
  push(chunk: Uint8Array): SnapshotHead | undefined {
    this.#buffer.push(chunk);
    this.#messageLength ??= takeLength(this.#buffer, this.#bytesMax);
    if (this.#messageLength === undefined) return undefined;

    const bytes = this.#buffer.take(this.#messageLength);
    if (bytes === undefined) return undefined;
    return { message: decodeMessage(bytes), rest: this.#buffer.takeRest() };
  }
}
