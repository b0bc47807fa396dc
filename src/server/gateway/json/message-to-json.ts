/**
 * Converts encoded messages to JSON like the gateway of etcd 3.5:
 *
 * - Fields are named and ordered as in the `.proto` file, such as `create_revision`.
 * - A field whose value is zero is omitted, except in a list or a oneof.
 * - 64-bit integers are quoted, bytes are base64, and enums are names.
 * - There is no whitespace. Go's encoder adds some at random.
 *
 * The JSON is written directly from the encoded bytes, without decoding the message into objects. A
 * response can be very large, so there are three ways to convert it:
 *
 * | function       | blocks the event loop | has in memory            |
 * | -------------- | --------------------- | ------------------------ |
 * | `jsonOf`       | for the whole message | the message and its JSON |
 * | `jsonInSlices` | for one slice         | the message and its JSON |
 * | `jsonInPieces` | for one piece         | one piece of each        |
 */
import { WireReader, WireType } from "../../../base/binary/wire.ts";
import { invariant } from "../../../base/errors.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Field, MessageType } from "../../../base/proto/descriptors.ts";
import type { MessageInParts } from "../../../net/grpc/handler.ts";
import { PartReader } from "./part-reader.ts";

/** The bytes of a message that are converted without a pause. That takes about 2 ms. */
const SLICE_BYTES = 256 * 1024;

/**
 * The approximate size of a piece of `jsonInPieces`. It must be a multiple of three, so that base64
 * needs no padding in the middle of a value.
 */
const PIECE_BYTES = 48 * 1024;

/** Whether a message of this size is too large for `jsonOf`. */
export function isLarge(messageBytes: number): boolean {
  return messageBytes > SLICE_BYTES;
}

/** Returns the JSON of a message, converted at once. */
export function jsonOf(type: MessageType, bytes: Uint8Array): string {
  return readMessageJson(type, new WireReader(bytes));
}

/** Returns the JSON of a message, and yields to the event loop after each slice of a large message. */
export async function jsonInSlices(
  type: MessageType,
  bytes: Uint8Array,
  clock: Pick<Clock, "yield">,
): Promise<string> {
  if (!isLarge(bytes.length)) return jsonOf(type, bytes);

  const builder = new ObjectBuilder(type);
  const reader = new WireReader(bytes);
  let sliceEnd = SLICE_BYTES;
  while (!reader.done) {
    const field = builder.readTag(reader);
    if (field === undefined) continue;
    if (field.kind === "message") {
      builder.add(field, await jsonInSlices(field.message, reader.bytes(), clock));
    } else {
      builder.add(field, readValueJson(field, reader));
    }

    if (reader.offset >= sliceEnd) {
      sliceEnd = reader.offset + SLICE_BYTES;
      await clock.yield();
    }
  }
  return builder.finish();
}

/**
 * Yields the JSON of a message in pieces, and reads the message's parts only as it needs them. The
 * fields must be in the order of the `.proto` file, which is how all encoders write them.
 */
export function jsonInPieces(type: MessageType, message: MessageInParts): Generator<string> {
  return messagePieces(type, new PartReader(message.parts()), message.size);
}

/** Yields the JSON of the message in the next `size` bytes of the reader. */
function* messagePieces(type: MessageType, reader: PartReader, size: number): Generator<string> {
  const end = reader.offset + size;
  let piece = "{";
  let previousField: Field | undefined;

  while (reader.offset < end) {
    const tag = reader.varint();
    const field = type.byNumber.get(Math.floor(tag / 8));
    const length = tag % 8 === WireType.bytes ? reader.varint() : undefined;

    // A long message or a long value of bytes is converted in pieces of its own.
    const isLong = length !== undefined && length > PIECE_BYTES;
    if (isLong && (field?.kind === "message" || field?.kind === "bytes")) {
      yield piece + textBeforeValue(type, previousField, field);
      piece = "";
      previousField = field;
      if (field.kind === "message") yield* messagePieces(field.message, reader, length);
      else yield* base64Pieces(reader, length);
      continue;
    }

    // Any other value is converted at once, and added to the current piece.
    const bytes = length === undefined ? reader.varintBytes(tag) : reader.bytes(length);
    if (field === undefined) continue;
    const json = isVarint(field)
      ? readValueJson(field, new WireReader(bytes))
      : delimitedValueJson(field, bytes);
    if (json === undefined && omitsZero(field)) continue;
    piece += textBeforeValue(type, previousField, field);
    piece += json ?? zeroJson(field);
    previousField = field;

    if (piece.length >= PIECE_BYTES) {
      yield piece;
      piece = "";
    }
  }
  yield previousField?.isRepeated === true ? `${piece}]}` : `${piece}}`;
}

/**
 * Returns the JSON between two values of an object. Within a list, that is a comma. Otherwise it
 * closes the previous field, and opens the next field with its name.
 */
function textBeforeValue(type: MessageType, previous: Field | undefined, field: Field): string {
  if (field === previous && field.isRepeated) return ",";

  const opening = field.isRepeated ? `"${field.name}":[` : `"${field.name}":`;
  if (previous === undefined) return opening;
  invariant(type.fields.indexOf(previous) < type.fields.indexOf(field), "fields are in order");
  return previous.isRepeated ? `],${opening}` : `,${opening}`;
}

/** Yields the next `size` bytes of the reader as a quoted string of base64. */
function* base64Pieces(reader: PartReader, size: number): Generator<string> {
  for (let remainingBytes = size; remainingBytes > 0; remainingBytes -= PIECE_BYTES) {
    const bytes = reader.bytes(Math.min(remainingBytes, PIECE_BYTES));
    const openingQuote = remainingBytes === size ? '"' : "";
    const closingQuote = remainingBytes <= PIECE_BYTES ? '"' : "";
    yield `${openingQuote}${asBuffer(bytes).toString("base64")}${closingQuote}`;
  }
}

/** Reads all fields that are left in the reader, and returns them as a JSON object. */
function readMessageJson(type: MessageType, reader: WireReader): string {
  const builder = new ObjectBuilder(type);
  while (!reader.done) {
    const field = builder.readTag(reader);
    if (field !== undefined) builder.add(field, readValueJson(field, reader));
  }
  return builder.finish();
}

/** Collects the JSON of a message's fields in any order, and writes them in the `.proto` order. */
class ObjectBuilder {
  readonly #type: MessageType;
  /** The JSON of each field, at the field's index in its type. A list has no brackets yet. */
  readonly #fieldJson: (string | undefined)[] = [];

  constructor(type: MessageType) {
    this.#type = type;
  }

  /**
   * Reads the next tag, and returns the field whose value the caller must read. Returns undefined
   * if it has consumed the value itself: it skips an unknown field, and adds a packed list.
   */
  readTag(reader: WireReader): Field | undefined {
    const tag = reader.tag();
    const field = this.#type.byNumber.get(Math.floor(tag / 8));
    if (field === undefined) {
      reader.skip(tag);
      return undefined;
    }

    const isPackedList = tag % 8 === WireType.bytes && isVarint(field);
    if (!isPackedList) return field;
    const items = reader.message();
    while (!items.done) this.add(field, readValueJson(field, items));
    return undefined;
  }

  /**
   * Appends an item to a list, or sets any other field.
   *
   * @param json the JSON of the value, or undefined for a zero
   */
  add(field: Field, json: string | undefined): void {
    const { fields } = this.#type;
    const index = fields.indexOf(field);
    if (field.isRepeated) {
      const earlierItems = this.#fieldJson[index];
      const item = json ?? zeroJson(field);
      this.#fieldJson[index] = earlierItems === undefined ? item : `${earlierItems},${item}`;
      return;
    }
    if (field.oneof === undefined) {
      this.#fieldJson[index] = json;
      return;
    }

    // Only the last field of a oneof counts, and it is written even if it is zero.
    for (const [otherIndex, { oneof }] of fields.entries()) {
      if (oneof === field.oneof) this.#fieldJson[otherIndex] = undefined;
    }
    this.#fieldJson[index] = json ?? zeroJson(field);
  }

  /** Returns the JSON object. */
  finish(): string {
    let members = "";
    for (let index = 0; index < this.#fieldJson.length; index++) {
      const json = this.#fieldJson[index];
      if (json === undefined) continue;
      const { name, isRepeated } = this.#type.fields[index]!;
      const separator = members === "" ? "" : ",";
      const value = isRepeated ? `[${json}]` : json;
      members += `${separator}"${name}":${value}`;
    }
    return `{${members}}`;
  }
}

/** Whether a field is left out if its value is zero. */
function omitsZero(field: Field): boolean {
  return !field.isRepeated && field.oneof === undefined;
}

function isVarint({ kind }: Field): boolean {
  return kind !== "message" && kind !== "bytes" && kind !== "string";
}

/** Reads the value of a field, and returns its JSON. Returns undefined if it is zero or empty. */
function readValueJson(field: Field, reader: WireReader): string | undefined {
  switch (field.kind) {
    case "message":
      return readMessageJson(field.message, reader.message());
    case "bytes":
    case "string":
      return delimitedValueJson(field, reader.bytes());
    case "bool":
      return reader.bool() ? "true" : undefined;
    case "enum": {
      const number = Number(BigInt.asIntN(32, reader.varint64()));
      if (number === 0) return undefined;
      const name = field.values.byNumber.get(number);
      return name === undefined ? String(number) : `"${name}"`;
    }
    case "int32":
      return numberUnlessZero(BigInt.asIntN(32, reader.varint64()));
    case "uint32":
      return numberUnlessZero(BigInt.asUintN(32, reader.varint64()));
    case "int64":
      return quotedUnlessZero(BigInt.asIntN(64, reader.varint64()));
    case "uint64":
      return quotedUnlessZero(reader.varint64());
  }
}

/** Like `readValueJson`, for a message, bytes or a string whose length has already been read. */
function delimitedValueJson(field: Field, bytes: Uint8Array): string | undefined {
  if (field.kind === "message") return jsonOf(field.message, bytes);
  if (bytes.length === 0) return undefined;
  return field.kind === "bytes"
    ? `"${asBuffer(bytes).toString("base64")}"`
    : JSON.stringify(asBuffer(bytes).toString());
}

function numberUnlessZero(value: bigint): string | undefined {
  return value === 0n ? undefined : String(value);
}

function quotedUnlessZero(value: bigint): string | undefined {
  return value === 0n ? undefined : `"${value}"`;
}

/** Returns the JSON of a field's zero value, which is written only in a list or a oneof. */
function zeroJson(field: Field): string {
  switch (field.kind) {
    case "message":
      return "{}";
    case "bytes":
    case "string":
      return '""';
    case "bool":
      return "false";
    case "enum": {
      const name = field.values.byNumber.get(0);
      invariant(name !== undefined, () => `enum ${field.values.name} begins with zero`);
      return `"${name}"`;
    }
    case "int64":
    case "uint64":
      return '"0"';
    default:
      return "0";
  }
}

/** Returns a `Buffer` over the same memory, without copying. */
function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
