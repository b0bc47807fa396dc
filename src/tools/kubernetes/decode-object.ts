/**
 * Decodes an object that Kubernetes stores as protobuf into the object that its API shows as JSON.
 *
 * Format: `k8s\0`, then an envelope (1: a message with 1 apiVersion and 2 kind; 2: the object; 3
 * and 4: its encoding, empty in etcd). An object is decoded completely or not at all: a field with
 * another wire type, out of range or stored twice is an error.
 */
import { WireError, WireReader, WireType } from "../../base/binary/wire.ts";
import { damaged, KubernetesError } from "./errors.ts";
import { DEPTH_MAX, setField, type Json, type JsonObject } from "./json.ts";
import {
  isSimpleType,
  messageNamed,
  messageOfKind,
  OBJECT_META,
  type Field,
  type Message,
} from "./schema.ts";
import { decodeText, EMPTY_VALUES, expectWireType, readSimpleValue } from "./simple-values.ts";
import { readUnknownField } from "./unknown-fields.ts";

/** The name under which fields without a name are shown, by their numbers. */
const UNKNOWN_FIELDS = "unknownFields";

const MAGIC = [0x6b, 0x38, 0x73, 0x00]; // k8s\0
const NOTHING = new Uint8Array(0);

/** Whether the bytes from `start` on begin like an object that is stored as protobuf. */
export function isProtobufObject(value: Uint8Array, start = 0): boolean {
  return value[start] === MAGIC[0] && MAGIC.every((byte, i) => value[start + i] === byte);
}

/**
 * The object of a value that `isProtobufObject`. Of a kind that the table does not have, the
 * metadata is decoded; the rest is in `unknownFields`.
 *
 * @throws KubernetesError for a damaged value
 */
export function decodeProtobufObject(value: Uint8Array): JsonObject {
  const { apiVersion, kind, raw } = readEnvelope(value);
  const object: JsonObject = { apiVersion, kind };
  const name = messageOfKind(apiVersion, kind);
  if (name === undefined) decodeUnknownKind(raw, object, kind);
  else decodeFields(raw, messageNamed(name), object, kind, 0);
  return object;
}

/**
 * The parts of a value that `isProtobufObject`; `raw` is the message of the object. @throws
 * KubernetesError
 */
export function readEnvelope(value: Uint8Array): {
  apiVersion: string;
  kind: string;
  raw: Uint8Array;
} {
  const place = "its envelope";
  const [type = NOTHING, raw, encoding = NOTHING, contentType = NOTHING] = byteFields(
    value.subarray(MAGIC.length),
    place,
  );
  const [apiVersion, kind] = byteFields(type, place).map(decodeText);
  if (
    apiVersion === undefined ||
    !/^[\w.-]+(\/[\w-]+)?$/.test(apiVersion) ||
    !/^[A-Z]\w*$/.test(kind ?? "")
  ) {
    throw damaged(place, "it should name an apiVersion and a kind");
  }
  if (raw === undefined) throw damaged(place, "the object is missing");
  if (encoding.length > 0 || contentType.length > 0) {
    throw damaged(
      place,
      `the encoding ${decodeText(encoding)} ${decodeText(contentType)} is not supported`,
    );
  }
  return { apiVersion, kind: kind!, raw };
}

/** The fields of a message that has only length-delimited ones, numbered from 1 to 4. */
function byteFields(bytes: Uint8Array, place: string): Uint8Array[] {
  return withPlace(place, () => {
    const fields: Uint8Array[] = [];
    const reader = new WireReader(bytes);
    while (!reader.done) {
      const tag = reader.tag();
      const number = Math.floor(tag / 8);
      expectWireType(tag % 8, WireType.bytes, place);
      if (number > 4 || fields[number - 1] !== undefined) {
        throw damaged(place, `an unexpected field ${number}`);
      }
      fields[number - 1] = reader.bytes();
    }
    return fields;
  });
}

/** Every stored kind begins with its metadata. */
function decodeUnknownKind(bytes: Uint8Array, object: JsonObject, place: string): void {
  withPlace(place, () => {
    const unknown: JsonObject = {};
    const reader = new WireReader(bytes);
    while (!reader.done) {
      const tag = reader.tag();
      if (tag === 8 + WireType.bytes && object["metadata"] === undefined) {
        object["metadata"] = decodeMessage(reader.bytes(), OBJECT_META, `${place}.metadata`, 1);
      } else readUnknownField(bytes, reader, tag, unknown);
    }
    if (Object.keys(unknown).length > 0) object[UNKNOWN_FIELDS] = unknown;
  });
}

function decodeMessage(bytes: Uint8Array, name: string, place: string, depth: number): JsonObject {
  const object: JsonObject = {};
  decodeFields(bytes, messageNamed(name), object, place, depth);
  return object;
}

/** Adds the fields of a message to `object`, in the order of the table. */
function decodeFields(
  bytes: Uint8Array,
  message: Message,
  object: JsonObject,
  place: string,
  depth: number,
): void {
  if (depth > DEPTH_MAX) throw damaged(place, "too many levels");
  const { values, unknown } = withPlace(place, () => readFields(bytes, message, place, depth));
  for (const field of message.fields) {
    const value = values.get(field.number) ?? missingValue(field, place, depth);
    if (value === undefined || (field.shown === "if not empty" && isEmpty(value.json))) continue;
    if (field.name === "") Object.assign(object, value.json);
    else object[field.name] = value.json;
  }
  if (unknown !== undefined) {
    object[UNKNOWN_FIELDS] = { ...(object[UNKNOWN_FIELDS] as JsonObject | undefined), ...unknown };
  }
}

/** In an object of its own, since the JSON of a stored value can be null. */
interface Value {
  json: Json;
}

interface StoredFields {
  readonly values: ReadonlyMap<number, Value>;
  readonly unknown: JsonObject | undefined;
}

function readFields(
  bytes: Uint8Array,
  message: Message,
  place: string,
  depth: number,
): StoredFields {
  const values = new Map<number, Value>();
  let unknown: JsonObject | undefined;
  const reader = new WireReader(bytes);
  while (!reader.done) {
    const tag = reader.tag();
    const field = message.byNumber.get(Math.floor(tag / 8));
    if (field === undefined) {
      unknown ??= {};
      readUnknownField(bytes, reader, tag, unknown);
      continue;
    }
    const at = field.name === "" ? place : `${place}.${field.name}`;
    const before = values.get(field.number);
    if (field.shape === "map") {
      expectWireType(tag % 8, WireType.bytes, at);
      const json = (before?.json ?? {}) as JsonObject;
      addEntry(reader.bytes(), field, json, at, depth);
      if (before === undefined) values.set(field.number, { json });
      continue;
    }
    const value = readValue(reader, tag % 8, field.type, at, depth);
    if (before === undefined) {
      values.set(field.number, { json: field.shape === "list" ? [value] : value });
    } else if (field.shape === "list") (before.json as Json[]).push(value);
    else throw damaged(at, "it is stored twice");
  }
  return { values, unknown };
}

function readValue(
  reader: WireReader,
  wireType: number,
  type: string,
  place: string,
  depth: number,
): Json {
  if (isSimpleType(type)) return readSimpleValue(reader, wireType, type, place);
  expectWireType(wireType, WireType.bytes, place);
  return decodeMessage(reader.bytes(), type, place, depth + 1);
}

/** An entry of a map: 1 is the name, 2 the value. */
function addEntry(
  bytes: Uint8Array,
  { type }: Field,
  map: JsonObject,
  place: string,
  depth: number,
): void {
  const reader = new WireReader(bytes);
  let name: string | undefined;
  let value: Value | undefined;
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 8 + WireType.bytes && name === undefined) name = decodeText(reader.bytes());
    else if (Math.floor(tag / 8) === 2 && value === undefined) {
      value = { json: readValue(reader, tag % 8, type, place, depth) };
    } else throw damaged(place, `an unexpected field ${Math.floor(tag / 8)}`);
  }
  const missing = type === "bytes" ? "" : emptyValue(type, place, depth);
  setField(map, name ?? "", value === undefined ? missing : value.json);
}

/** What the JSON contains for a field that is not stored; undefined for nothing. */
function missingValue(field: Field, place: string, depth: number): Value | undefined {
  if (field.name !== "" && (field.shown === "if not empty" || field.shown === "if stored")) {
    return undefined;
  }
  if (field.shape !== "single" || field.shown === "always, null if not stored") {
    return { json: null };
  }
  return { json: emptyValue(field.type, `${place}.${field.name}`, depth) };
}

function emptyValue(type: string, place: string, depth: number): Json {
  return isSimpleType(type) ? EMPTY_VALUES[type] : decodeMessage(NOTHING, type, place, depth + 1);
}

function isEmpty(value: Json): boolean {
  return value === null || value === "" || value === 0 || value === false;
}

/** Says where in the object invalid bytes are. */
function withPlace<Result>(place: string, read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    if (error instanceof KubernetesError || !(error instanceof WireError)) throw error;
    throw damaged(place, error.detail);
  }
}
