/**
 * Part of decoding a Kubernetes object from protobuf (`decode-object.ts`). This file reads the
 * fields that do not become objects in JSON. These are the scalars, and the small messages to which
 * Kubernetes gives a JSON form of their own: times, durations, quantities, `IntOrString`, and JSON
 * that is stored as bytes.
 */
import { WireError, WireReader, WireType } from "../../base/binary/wire.ts";
import { formatDuration } from "../../base/go/go-values.ts";
import { utcText } from "../../base/display/utc-time.ts";
import { base64FromBytes } from "../../base/proto/base64.ts";
import { damagedObjectError } from "./errors.ts";
import { parseJson, type Json } from "./json.ts";
import type { SimpleType } from "./schema.ts";
import { decodeText } from "./text.ts";

const NANOSECONDS_PER_MS = 1e6;

/** The wire type of each simple type that is not length-delimited. */
const WIRE_TYPES: Readonly<Partial<Record<SimpleType, number>>> = {
  bool: WireType.varint,
  int32: WireType.varint,
  int64: WireType.varint,
};

/** The JSON of a field that is always shown, but is not stored. */
export const EMPTY_VALUES: Readonly<Record<SimpleType, Json>> = {
  bool: false,
  bytes: null,
  duration: "0s",
  int32: 0,
  int64: 0,
  intorstring: 0,
  json: null,
  microtime: null,
  quantity: "0",
  string: "",
  strings: null,
  time: null,
};

/** The fields of a message with a JSON form of its own. */
interface SmallMessage {
  /** The integer fields. Field `n` is at index `n - 1`. */
  readonly integers: (number | bigint)[];
  /** The length-delimited fields as text, in their stored order. */
  readonly strings: string[];
}

/**
 * Reads the value that follows a tag.
 *
 * @param path the path of the field, for errors
 * @throws KubernetesError or WireError for a damaged value
 */
export function readSimpleValue(
  reader: WireReader,
  wireType: number,
  type: SimpleType,
  path: string,
): Json {
  expectWireType(wireType, WIRE_TYPES[type] ?? WireType.bytes, path);
  switch (type) {
    case "bool":
      return readInteger(reader, 0, 1, path) === 1;
    case "int32":
      return readInteger(reader, -(2 ** 31), 2 ** 31 - 1, path);
    case "int64":
      return readInteger(reader, -Infinity, Infinity, path);
    case "string":
      return decodeText(reader.bytes());
    case "bytes":
      return base64FromBytes(reader.bytes());
    case "json":
      return readEmbeddedJson(reader.bytes(), path);
    case "strings":
      return readSmallMessage(reader.bytes(), path).strings;
    case "quantity":
      return readSmallMessage(reader.bytes(), path).strings[0] ?? EMPTY_VALUES.quantity;
    case "intorstring":
      return readIntOrString(reader.bytes(), path);
    case "duration":
      return readDuration(reader.bytes(), path);
    case "time":
    case "microtime":
      return readTime(reader.bytes(), type, path);
  }
}

/** @throws KubernetesError if a field is stored with another wire type than its type has */
export function expectWireType(found: number, expected: number, path: string): void {
  if (found !== expected) {
    throw damagedObjectError(path, `wire type ${found} instead of ${expected}`);
  }
}

/** Converts a varint to an int64. The result is a bigint only if a number would lose digits. */
export function signedInteger(value: bigint): number | bigint {
  const signed = BigInt.asIntN(64, value);
  const number = Number(signed);
  return Number.isSafeInteger(number) ? number : signed;
}

function readInteger(
  reader: WireReader,
  lowest: number,
  highest: number,
  path: string,
): number | bigint {
  const value = signedInteger(reader.varint64());
  if (value < lowest || value > highest) throw damagedObjectError(path, `${value} is out of range`);
  return value;
}

/** Reads a message whose fields are integers and strings, with the numbers 1 to 3. */
function readSmallMessage(bytes: Uint8Array, path: string): SmallMessage {
  const integers: (number | bigint)[] = [];
  const strings: string[] = [];
  const reader = new WireReader(bytes);
  while (!reader.done) {
    const tag = reader.tag();
    const number = Math.floor(tag / 8);
    const wireType = tag % 8;
    if (number > 3) throw damagedObjectError(path, `an unexpected field ${number}`);

    if (wireType === WireType.varint) {
      integers[number - 1] = signedInteger(reader.varint64());
    } else if (wireType === WireType.bytes) {
      strings.push(decodeText(reader.bytes()));
    } else {
      throw new WireError("WIRE_MALFORMED", `wire type ${wireType}`);
    }
  }
  return { integers, strings };
}

/** Reads a `FieldsV1` or a `RawExtension`, which have JSON text in field 1. */
function readEmbeddedJson(bytes: Uint8Array, path: string): Json {
  const [text] = readSmallMessage(bytes, path).strings;
  if (text === undefined || text === "") return null;
  const value = parseJson(text);
  if (value === undefined) throw damagedObjectError(path, "it should contain JSON");
  return value;
}

/**
 * Reads an `IntOrString`. Field 1 is 0 for the integer in field 2, and otherwise the value is the
 * string.
 */
function readIntOrString(bytes: Uint8Array, path: string): Json {
  const { integers, strings } = readSmallMessage(bytes, path);
  const isInteger = Number(integers[0] ?? 0) === 0;
  return isInteger ? (integers[1] ?? 0) : (strings[0] ?? "");
}

/** Reads a duration, which has nanoseconds in field 1, into Go's format, such as `1m30s`. */
function readDuration(bytes: Uint8Array, path: string): string {
  const nanoseconds = Number(readSmallMessage(bytes, path).integers[0] ?? 0);
  return formatDuration(nanoseconds / NANOSECONDS_PER_MS);
}

/** Reads a time, which has seconds in field 1 and nanoseconds in field 2, into RFC 3339. */
function readTime(bytes: Uint8Array, type: "time" | "microtime", path: string): string | null {
  // Go's zero time is stored as an empty message.
  if (bytes.length === 0) return null;
  const { integers } = readSmallMessage(bytes, path);
  const fraction = type === "time" ? "" : `.${microsecondsText(integers[1] ?? 0, path)}`;
  return `${secondsText(Number(integers[0] ?? 0), path)}${fraction}Z`;
}

function secondsText(seconds: number, path: string): string {
  const text = utcText(seconds);
  if (text === undefined) throw damagedObjectError(path, `a time ${seconds} seconds from 1970`);
  return text;
}

function microsecondsText(nanoseconds: number | bigint, path: string): string {
  if (nanoseconds < 0 || nanoseconds >= 1e9) {
    throw damagedObjectError(path, `${nanoseconds} nanoseconds`);
  }
  return String(Math.floor(Number(nanoseconds) / 1000)).padStart(6, "0");
}
