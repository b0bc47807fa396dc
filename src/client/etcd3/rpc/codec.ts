/**
 * Encodes and decodes protobuf messages in the form that npm `etcd3` gives them. The codec works
 * from the descriptors of the messages, so no message takes a detour through Walnut's own types.
 *
 * Fields have the names of etcd's definitions, such as `range_end`. In a response:
 *
 * - an integer is a decimal string, bytes are a `Buffer`, and an enum is its name;
 * - a missing message is `null`;
 * - a oneof has only the field that is set, and a property named after the oneof has that field's
 *   name.
 *
 * A request may leave fields out, and its values are converted by `field-values.ts`. Unknown fields
 * are ignored, except in a delete.
 *
 * Invariant: a request with a value that cannot be converted is not sent.
 */
import { inspect } from "node:util";
import { BinaryReader, BinaryWriter } from "../../../base/proto/binary.ts";
import type { EnumType, Field, MessageType } from "../../../base/proto/descriptors.ts";
import { checkOptions } from "../../options.ts";
import { warnIfMisspelt } from "../ignored-names.ts";
import { bytesOf, integerOf, textOf } from "./field-values.ts";

/** A message, as an object with a property for each field. */
export type Message = Record<string, unknown>;

/** The two wire types of protobuf that etcd's messages use. */
const VARINT = 0;
const LENGTH_DELIMITED = 2;

/** Stands for the default of a repeated field, because each message needs an array of its own. */
const NEW_ARRAY = Symbol("a new array for each message");

type FieldDefault = readonly [name: string, value: unknown];

/** The defaults of each message type that has been decoded so far. */
const defaultsByType = new Map<MessageType, readonly FieldDefault[]>();

/**
 * Encodes a request, and appends it to `writer`.
 *
 * @throws TypeError for a value that cannot be converted, and for an unknown field of a delete
 */
export function encodeMessage(
  type: MessageType,
  message: object,
  writer = new BinaryWriter(),
): BinaryWriter {
  for (const [name, value] of Object.entries(message)) {
    if (value === undefined || value === null) continue;
    const field = type.byName.get(name);

    if (field === undefined) {
      reportUnknownField(type, name, value);
    } else if (!field.isRepeated) {
      writeField(writer, type, field, value);
    } else if (Array.isArray(value)) {
      for (const item of value) writeField(writer, type, field, item);
    } else if (value !== false) {
      // A repeated field that is `false`, as from `condition && [item]`, counts as left out.
      throw wrongValueError(type, field, "an array", value);
    }
  }
  return writer;
}

/**
 * Rejects an unknown field of a delete, which could otherwise delete other keys than the program
 * intends. In any other request, the field causes at most a warning.
 */
function reportUnknownField(type: MessageType, name: string, value: unknown): void {
  if (shortName(type) === "DeleteRangeRequest") {
    checkOptions({ [name]: value }, [...type.byName.keys()], "delete");
  }
  warnIfMisspelt(`${shortName(type)} field`, name, type.byName.keys());
}

/** Converts and appends one value of a field. */
function writeField(writer: BinaryWriter, type: MessageType, field: Field, value: unknown): void {
  const writeTag = (wireType: number): BinaryWriter =>
    writer.uint32((field.number << 3) | wireType);
  switch (field.kind) {
    case "message":
      if (typeof value !== "object" || value === null) {
        throw wrongValueError(type, field, "an object", value);
      }
      encodeMessage(field.message, value, writeTag(LENGTH_DELIMITED).fork()).join();
      return;
    case "enum":
      writeTag(VARINT).int32(enumNumber(type, field, field.values, value));
      return;
    case "bool":
      writeTag(VARINT).bool(Boolean(value));
      return;
    case "string": {
      const text = textOf(value);
      if (text === undefined) throw wrongValueError(type, field, "a string", value);
      writeTag(LENGTH_DELIMITED).string(text);
      return;
    }
    case "bytes": {
      const bytes = bytesOf(value);
      if (bytes === undefined) throw wrongValueError(type, field, "a Buffer or a string", value);
      // Empty bytes are left out. etcd reads all keys from `key` on if it receives an empty
      // `range_end`, but only `key` if that field is absent. In a oneof or a list, even an empty
      // value has a meaning.
      const mustBeSent = bytes.length > 0 || field.oneof !== undefined || field.isRepeated;
      if (mustBeSent) writeTag(LENGTH_DELIMITED).bytes(bytes);
      return;
    }
    default: {
      const integer = integerOf(value, field.kind === "uint64");
      if (integer === undefined) throw wrongValueError(type, field, "an integer", value);
      writeTag(VARINT).int64(integer);
    }
  }
}

/** Returns the number of an enum value, which may be given as `3`, `NotEqual` or `NOT_EQUAL`. */
function enumNumber(
  type: MessageType,
  field: Field,
  { byName, byNumber }: EnumType,
  value: unknown,
): number {
  if (typeof value === "number" && byNumber.has(value)) return value;
  if (typeof value === "string") {
    for (const [name, number] of byName) {
      if (titleCase(name) === value || name === value) return number;
    }
  }
  throw wrongValueError(
    type,
    field,
    `one of ${[...byName.keys()].map(titleCase).join(", ")}`,
    value,
  );
}

function wrongValueError(
  type: MessageType,
  { name }: Field,
  expected: string,
  found: unknown,
): TypeError {
  const shown = typeof found === "string" ? JSON.stringify(found) : inspect(found, { depth: 0 });
  return new TypeError(`${shortName(type)}.${name} must be ${expected}, found ${shown}`);
}

/** Returns the name of a message type without its package. */
function shortName({ name }: MessageType): string {
  return name.slice(name.lastIndexOf(".") + 1);
}

/** Converts a name such as `NOT_EQUAL` into `NotEqual`. */
function titleCase(name: string): string {
  return name
    .split("_")
    .map((word) => word.charAt(0) + word.slice(1).toLowerCase())
    .join("");
}

/**
 * Decodes a response.
 *
 * @throws WireError if the bytes are not a message of this type
 */
export function decodeMessage(type: MessageType, bytes: Uint8Array): Message {
  return readMessage(type, new BinaryReader(bytes), undefined);
}

/** Reads a message of `size` bytes. If `size` is undefined, the message is all remaining bytes. */
function readMessage(type: MessageType, reader: BinaryReader, size: number | undefined): Message {
  const end = reader.begin(size);
  const message = emptyMessage(type);
  while (reader.pos < end) {
    // A tag has the field's number above its three lowest bits, which have the wire type.
    const tag = reader.tag();
    const field = type.byNumber.get(tag >>> 3);
    if (field === undefined) {
      reader.skip(tag);
      continue;
    }
    if ((tag & 7) !== wireTypeOf(field)) reader.wrongWireType(tag);

    const value = readValue(field, reader);
    if (field.isRepeated) {
      (message[field.name] as unknown[]).push(value);
    } else {
      message[field.name] = value;
    }
    if (field.oneof !== undefined) message[field.oneof] = field.name;
  }
  reader.end(end);
  return message;
}

function wireTypeOf({ kind }: Field): number {
  const hasLength = kind === "message" || kind === "bytes" || kind === "string";
  return hasLength ? LENGTH_DELIMITED : VARINT;
}

function readValue(field: Field, reader: BinaryReader): unknown {
  switch (field.kind) {
    case "message":
      return readMessage(field.message, reader, reader.size());
    case "enum":
      return enumName(field.values, reader.int32());
    case "bool":
      return reader.bool();
    case "string":
      return reader.string();
    case "bytes":
      return bufferOf(reader.bytes());
    case "int64":
      return String(reader.int64());
    case "uint64":
      return String(reader.uint64());
    case "int32":
      return String(reader.int32());
    default:
      return String(reader.uint32());
  }
}

/** Returns a `Buffer` over the same memory, without copying the bytes. */
export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Returns the name of an enum value. A number that has no name is returned as text. */
function enumName({ byNumber }: EnumType, number: number): string {
  const name = byNumber.get(number);
  return name === undefined ? String(number) : titleCase(name);
}

/** Returns a new message in which each field has its default. The fields of a oneof are absent. */
function emptyMessage(type: MessageType): Message {
  let defaults = defaultsByType.get(type);
  if (defaults === undefined) {
    defaults = defaultsOf(type);
    defaultsByType.set(type, defaults);
  }

  const message: Message = {};
  for (const [name, value] of defaults) message[name] = value === NEW_ARRAY ? [] : value;
  return message;
}

function defaultsOf(type: MessageType): FieldDefault[] {
  const plainFields = type.fields.filter(({ oneof }) => oneof === undefined);
  return plainFields.map((field) => [field.name, defaultOf(field)]);
}

function defaultOf(field: Field): unknown {
  if (field.isRepeated) return NEW_ARRAY;
  switch (field.kind) {
    case "message":
      return null;
    case "enum":
      return enumName(field.values, 0);
    case "bool":
      return false;
    case "string":
      return "";
    case "bytes":
      return Buffer.alloc(0);
    default:
      return "0";
  }
}
