/**
 * Decodes an object that Kubernetes stores as protobuf into the JSON that its API shows. Commands
 * such as `walnut export` get here through `read-value.ts`. The names and types of the fields come
 * from a generated table of Kubernetes' messages (`schema.ts`), called "the table" below.
 *
 * The value begins with `k8s\0`. An envelope follows, which is Kubernetes' `runtime.Unknown`:
 *
 *     field  content
 *     1      a message with the apiVersion in field 1, and the kind in field 2
 *     2      the object
 *     3, 4   the object's content encoding and content type, which are empty in etcd
 *
 * An object is decoded completely or not at all. A field is an error if it has the wrong wire type,
 * is out of range, or is stored twice. A field that the table lacks is no error, and is shown by
 * its number.
 *
 * In this file, `path` names the field that is being decoded, such as `Pod.spec`, for errors. A tag
 * of protobuf is `number * 8 + wireType`. A field with an empty name is an inlined message, whose
 * fields belong to its parent in JSON.
 */
import { WireError, WireReader, WireType } from "../../base/binary/wire.ts";
import { damagedObjectError } from "./errors.ts";
import { assignFields, DEPTH_MAX, fieldsOf, setField, type Json, type JsonObject } from "./json.ts";
import {
  isSimpleType,
  messageNamed,
  messageOfKind,
  OBJECT_META,
  type Field,
  type Message,
} from "./schema.ts";
import { EMPTY_VALUES, expectWireType, readSimpleValue } from "./simple-values.ts";
import { ItemCounter } from "./size-limits.ts";
import { decodeText } from "./text.ts";
import { readUnknownField } from "./unknown-fields.ts";

/** Fields that the table lacks are shown below this name in the JSON. */
const UNKNOWN_FIELDS = "unknownFields";

/** The bytes of `k8s\0`. */
const MAGIC = [0x6b, 0x38, 0x73, 0x00];
const NO_BYTES = new Uint8Array(0);

/** The tag of a length-delimited field 1: an object's metadata, or the name in a map's entry. */
const FIRST_FIELD_TAG = 8 + WireType.bytes;

const API_VERSION_FORM = /^[\w.-]+(\/[\w-]+)?$/;
const KIND_FORM = /^[A-Z]\w*$/;

export interface Envelope {
  readonly apiVersion: string;
  readonly kind: string;
  /** The protobuf message of the object. */
  readonly raw: Uint8Array;
}

/** The level of a message within an object, and the count of the whole object's items. */
interface Level {
  readonly depth: number;
  readonly items: ItemCounter;
}

/** The JSON of a field. It is wrapped, so that `??` does not take a stored null for no value. */
interface FieldValue {
  json: Json;
}

/** The fields that were found in a message. */
interface StoredFields {
  /** The fields that the table has, by their numbers. */
  readonly values: ReadonlyMap<number, FieldValue>;
  /** The fields that the table lacks, if there are any. */
  readonly unknown: JsonObject | undefined;
}

/** Whether the bytes from `start` on begin like an object that is stored as protobuf. */
export function isProtobufObject(value: Uint8Array, start = 0): boolean {
  return value[start] === MAGIC[0] && MAGIC.every((byte, i) => value[start + i] === byte);
}

/**
 * Decodes a value for which `isProtobufObject` is true. If the table lacks the object's kind, only
 * the metadata gets its names, and the rest is shown below `unknownFields`.
 *
 * @throws KubernetesError for a damaged value
 */
export function decodeProtobufObject(value: Uint8Array): JsonObject {
  const { apiVersion, kind, raw } = readEnvelope(value);
  const object: JsonObject = { apiVersion, kind };
  const topLevel = { depth: 0, items: new ItemCounter() };
  const messageName = messageOfKind(apiVersion, kind);
  if (messageName === undefined) {
    decodeUnknownKind(raw, object, kind, topLevel);
  } else {
    decodeFields(raw, messageNamed(messageName), object, kind, topLevel);
  }
  return object;
}

/**
 * Reads the envelope of a value for which `isProtobufObject` is true. The object stays encoded.
 *
 * @throws KubernetesError for a damaged envelope
 */
export function readEnvelope(value: Uint8Array): Envelope {
  const path = "its envelope";
  const [typeMeta = NO_BYTES, raw, encoding = NO_BYTES, contentType = NO_BYTES] =
    readEnvelopeFields(value.subarray(MAGIC.length), path);
  const [apiVersion = "", kind = ""] = readEnvelopeFields(typeMeta, path).map(decodeText);

  if (!API_VERSION_FORM.test(apiVersion) || !KIND_FORM.test(kind)) {
    throw damagedObjectError(path, "it should name an apiVersion and a kind");
  }
  if (raw === undefined) throw damagedObjectError(path, "the object is missing");
  if (encoding.length > 0 || contentType.length > 0) {
    throw damagedObjectError(
      path,
      `the encoding ${decodeText(encoding)} ${decodeText(contentType)} is not supported`,
    );
  }
  return { apiVersion, kind, raw };
}

/**
 * Reads a message that has only length-delimited fields with the numbers 1 to 4. Field `n` is
 * returned at index `n - 1`, and a missing field leaves a hole.
 */
function readEnvelopeFields(bytes: Uint8Array, path: string): Uint8Array[] {
  return withErrorPath(path, () => {
    const fields: Uint8Array[] = [];
    const reader = new WireReader(bytes);
    while (!reader.done) {
      const tag = reader.tag();
      const number = Math.floor(tag / 8);
      expectWireType(tag % 8, WireType.bytes, path);
      if (number > 4 || fields[number - 1] !== undefined) {
        throw damagedObjectError(path, `an unexpected field ${number}`);
      }
      fields[number - 1] = reader.bytes();
    }
    return fields;
  });
}

/** Decodes a kind that the table lacks. Every stored kind has its metadata in field 1. */
function decodeUnknownKind(
  bytes: Uint8Array,
  object: JsonObject,
  path: string,
  level: Level,
): void {
  withErrorPath(path, () => {
    const unknown: JsonObject = {};
    const reader = new WireReader(bytes);
    while (!reader.done) {
      const tag = reader.tag();
      if (tag === FIRST_FIELD_TAG && object["metadata"] === undefined) {
        object["metadata"] = decodeMessage(reader.bytes(), OBJECT_META, `${path}.metadata`, level);
      } else {
        readUnknownField(bytes, reader, tag, unknown, level.items);
      }
    }
    if (Object.keys(unknown).length > 0) object[UNKNOWN_FIELDS] = unknown;
  });
}

/** Decodes a message, whose full name in the table is `name`, into a new object. */
function decodeMessage(bytes: Uint8Array, name: string, path: string, parent: Level): JsonObject {
  const { items } = parent;
  items.add();
  const object: JsonObject = {};
  decodeFields(bytes, messageNamed(name), object, path, { depth: parent.depth + 1, items });
  return object;
}

/** Adds the fields of a message to `object`, in the order of the table. */
function decodeFields(
  bytes: Uint8Array,
  message: Message,
  object: JsonObject,
  path: string,
  level: Level,
): void {
  if (level.depth > DEPTH_MAX) throw damagedObjectError(path, "too many levels");
  const { values, unknown } = withErrorPath(path, () => readFields(bytes, message, path, level));

  for (const field of message.fields) {
    const value = values.get(field.number) ?? missingValue(field, path, level);
    if (value === undefined) continue;
    if (field.shown === "if not empty" && isEmpty(value.json)) continue;

    const isInlined = field.name === "";
    if (isInlined) {
      Object.assign(object, value.json);
    } else {
      object[field.name] = value.json;
    }
  }

  // An inlined message may already have added unknown fields to this object.
  if (unknown !== undefined) {
    object[UNKNOWN_FIELDS] = assignFields(fieldsOf(object[UNKNOWN_FIELDS]), unknown);
  }
}

/** Reads the fields of a message in the order in which they are stored. */
function readFields(bytes: Uint8Array, message: Message, path: string, level: Level): StoredFields {
  const values = new Map<number, FieldValue>();
  let unknown: JsonObject | undefined;
  const reader = new WireReader(bytes);
  while (!reader.done) {
    const tag = reader.tag();
    const field = message.byNumber.get(Math.floor(tag / 8));
    if (field === undefined) {
      unknown ??= {};
      readUnknownField(bytes, reader, tag, unknown, level.items);
      continue;
    }

    const fieldPath = field.name === "" ? path : `${path}.${field.name}`;
    const earlier = values.get(field.number);
    if (field.shape === "map") {
      expectWireType(tag % 8, WireType.bytes, fieldPath);
      const json = (earlier?.json ?? {}) as JsonObject;
      addEntry(reader.bytes(), field, json, fieldPath, level);
      if (earlier === undefined) values.set(field.number, { json });
      continue;
    }

    const value = readFieldValue(reader, tag % 8, field.type, fieldPath, level);
    if (earlier === undefined) {
      values.set(field.number, { json: field.shape === "list" ? [value] : value });
    } else if (field.shape === "list") {
      (earlier.json as Json[]).push(value);
    } else {
      throw damagedObjectError(fieldPath, "it is stored twice");
    }
  }
  return { values, unknown };
}

/**
 * Reads the value that follows a tag. `type` is the full name of a message, or a simple type: a
 * scalar, or a message with a JSON form of its own, such as a time (`simple-values.ts`).
 */
function readFieldValue(
  reader: WireReader,
  wireType: number,
  type: string,
  path: string,
  level: Level,
): Json {
  if (isSimpleType(type)) return readSimpleValue(reader, wireType, type, path);
  expectWireType(wireType, WireType.bytes, path);
  return decodeMessage(reader.bytes(), type, path, level);
}

/** Decodes one entry of a protobuf map into `map`. Field 1 is the name, and field 2 the value. */
function addEntry(
  bytes: Uint8Array,
  { type }: Field,
  map: JsonObject,
  path: string,
  level: Level,
): void {
  const reader = new WireReader(bytes);
  let name: string | undefined;
  let value: FieldValue | undefined;
  while (!reader.done) {
    const tag = reader.tag();
    const number = Math.floor(tag / 8);
    if (tag === FIRST_FIELD_TAG && name === undefined) {
      name = decodeText(reader.bytes());
    } else if (number === 2 && value === undefined) {
      value = { json: readFieldValue(reader, tag % 8, type, path, level) };
    } else {
      throw damagedObjectError(path, `an unexpected field ${number}`);
    }
  }

  // In a map, Go decodes missing bytes as empty bytes, which JSON shows as "" and not as null.
  const missing = type === "bytes" ? "" : emptyValue(type, path, level);
  setField(map, name ?? "", value === undefined ? missing : value.json);
}

/** Returns what the JSON has for a field that is not stored, or undefined if it omits the field. */
function missingValue(field: Field, path: string, level: Level): FieldValue | undefined {
  const isOptional = field.shown === "if not empty" || field.shown === "if stored";
  // An inlined message is never omitted, because it may have fields that are always shown.
  if (isOptional && field.name !== "") return undefined;

  if (field.shape !== "single" || field.shown === "always, null if not stored") {
    return { json: null };
  }
  return { json: emptyValue(field.type, `${path}.${field.name}`, level) };
}

/** Returns the JSON of Go's zero value of a type. */
function emptyValue(type: string, path: string, level: Level): Json {
  return isSimpleType(type) ? EMPTY_VALUES[type] : decodeMessage(NO_BYTES, type, path, level);
}

/** Whether Go's `omitempty` would omit this scalar. */
function isEmpty(value: Json): boolean {
  return value === null || value === "" || value === 0 || value === false;
}

/** Runs a decoder, and converts an error of protobuf's wire format into one that names the path. */
function withErrorPath<Result>(path: string, read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw damagedObjectError(path, error.detail);
  }
}
