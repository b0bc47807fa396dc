/**
 * Values whose JSON differs from their protobuf: times, durations, quantities, numbers that may be
 * names, and JSON stored as bytes.
 */
import { WireError, WireReader, WireType } from "../../base/binary/wire.ts";
import { formatDuration } from "../../base/go/go-values.ts";
import { latin1FromBytes, NATIVE_BYTES_MIN, textFromUtf8 } from "../../base/binary/text.ts";
import { utcText } from "../../base/display/utc-time.ts";
import { base64FromBytes } from "../../base/proto/base64.ts";
import { damaged } from "./errors.ts";
import { parseJson, type Json } from "./json.ts";
import type { SimpleType } from "./schema.ts";

const NANOSECONDS_PER_MS = 1e6;

const WIRE_TYPES: Readonly<Partial<Record<SimpleType, number>>> = {
  bool: WireType.varint,
  int32: WireType.varint,
  int64: WireType.varint,
};

/** The JSON of a value that is not stored, where the field is always shown. */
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

/** Reads the value after a tag. @param place for the error */
export function readSimpleValue(
  reader: WireReader,
  wireType: number,
  type: SimpleType,
  place: string,
): Json {
  expectWireType(wireType, WIRE_TYPES[type] ?? WireType.bytes, place);
  switch (type) {
    case "bool":
      return readInteger(reader, 0, 1, place) === 1;
    case "int32":
      return readInteger(reader, -(2 ** 31), 2 ** 31 - 1, place);
    case "int64":
      return readInteger(reader, -Infinity, Infinity, place);
    case "string":
      return decodeText(reader.bytes());
    case "bytes":
      return base64FromBytes(reader.bytes());
    case "json":
      return jsonOf(reader.bytes(), place);
    case "strings":
      return messageOf(reader.bytes(), place).strings;
    case "quantity":
      return messageOf(reader.bytes(), place).strings[0] ?? EMPTY_VALUES.quantity;
    case "intorstring": {
      const { integers, strings } = messageOf(reader.bytes(), place);
      return Number(integers[0] ?? 0) === 0 ? (integers[1] ?? 0) : (strings[0] ?? "");
    }
    case "duration":
      return formatDuration(
        Number(messageOf(reader.bytes(), place).integers[0] ?? 0) / NANOSECONDS_PER_MS,
      );
    case "time":
    case "microtime": {
      const bytes = reader.bytes();
      if (bytes.length === 0) return null; // Go's zero time
      const { integers } = messageOf(bytes, place);
      const fraction = type === "time" ? "" : `.${microseconds(integers[1] ?? 0, place)}`;
      return `${secondsText(Number(integers[0] ?? 0), place)}${fraction}Z`;
    }
  }
}

/** @throws KubernetesError for another wire type than that of the field */
export function expectWireType(found: number, expected: number, place: string): void {
  if (found !== expected) throw damaged(place, `wire type ${found} instead of ${expected}`);
}

/** Text; bytes that are not UTF-8 become U+FFFD, as in Kubernetes' own JSON. */
export function decodeText(bytes: Uint8Array): string {
  if (bytes.length >= NATIVE_BYTES_MIN) return textFromUtf8(bytes);
  for (let at = 0; at < bytes.length; at++) if (bytes[at]! > 0x7f) return textFromUtf8(bytes);
  return latin1FromBytes(bytes);
}

/** A signed integer, as a bigint only where a number would lose digits. */
export function signedInteger(value: bigint): number | bigint {
  const signed = BigInt.asIntN(64, value);
  const number = Number(signed);
  return Number.isSafeInteger(number) ? number : signed;
}

function readInteger(
  reader: WireReader,
  lowest: number,
  highest: number,
  place: string,
): number | bigint {
  const value = signedInteger(reader.varint64());
  if (value < lowest || value > highest) throw damaged(place, `${value} is out of range`);
  return value;
}

/**
 * The fields of a small message: all integers and all texts, each kind in the order of its field
 * numbers.
 */
function messageOf(
  bytes: Uint8Array,
  place: string,
): { integers: (number | bigint)[]; strings: string[] } {
  const integers: (number | bigint)[] = [];
  const strings: string[] = [];
  const reader = new WireReader(bytes);
  while (!reader.done) {
    const tag = reader.tag();
    const number = Math.floor(tag / 8);
    if (number > 3) throw damaged(place, `an unexpected field ${number}`);
    if (tag % 8 === WireType.varint) integers[number - 1] = signedInteger(reader.varint64());
    else if (tag % 8 === WireType.bytes) strings.push(decodeText(reader.bytes()));
    else throw new WireError("WIRE_MALFORMED", `wire type ${tag % 8}`);
  }
  return { integers, strings };
}

/** FieldsV1 and RawExtension: a message with JSON text in field 1. */
function jsonOf(bytes: Uint8Array, place: string): Json {
  const [text] = messageOf(bytes, place).strings;
  if (text === undefined || text === "") return null;
  const value = parseJson(text);
  if (value === undefined) throw damaged(place, "it should contain JSON");
  return value;
}

function secondsText(seconds: number, place: string): string {
  const text = utcText(seconds);
  if (text === undefined) throw damaged(place, `a time ${seconds} seconds from 1970`);
  return text;
}

function microseconds(nanoseconds: number | bigint, place: string): string {
  if (nanoseconds < 0 || nanoseconds >= 1e9) throw damaged(place, `${nanoseconds} nanoseconds`);
  return String(Math.floor(Number(nanoseconds) / 1000)).padStart(6, "0");
}
