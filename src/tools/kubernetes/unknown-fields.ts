/**
 * Fields that the table does not have: those of newer versions of Kubernetes, and of kinds outside
 * its own groups. They are shown by their numbers. Protobuf does not say whether bytes are text, a
 * message or data, so the likely form is chosen; each shows all bytes.
 */
import { WireError, WireReader, WireType } from "../../base/binary/wire.ts";
import { base64FromBytes } from "../../base/proto/base64.ts";
import { type Json, type JsonObject } from "./json.ts";
import { decodeText, signedInteger } from "./simple-values.ts";

/** Messages in messages; deeper ones are shown as bytes. */
const LEVELS_MAX = 30;
const LINE_FEED = 0x0a;

/**
 * Adds the value after a tag to `fields`, under its number; a repeated field becomes a list.
 *
 * @param span what `reader` reads
 * @throws WireError where the bytes are no protobuf
 */
export function readUnknownField(
  span: Uint8Array,
  reader: WireReader,
  tag: number,
  fields: JsonObject,
  levels: number = LEVELS_MAX,
): void {
  const value = unknownValue(span, reader, tag, levels);
  const name = String(Math.floor(tag / 8));
  const before = fields[name];
  if (before === undefined) fields[name] = value;
  else if (Array.isArray(before)) before.push(value);
  else fields[name] = [before, value];
}

function unknownValue(span: Uint8Array, reader: WireReader, tag: number, levels: number): Json {
  if (tag % 8 === WireType.varint) return signedInteger(reader.varint64());
  if (tag % 8 === WireType.bytes) return likelyForm(reader.bytes(), levels);
  const start = reader.offset;
  reader.skip(tag);
  return { bytes: base64FromBytes(span.subarray(start, reader.offset)) };
}

/** Text, an object with numbers as names, or `{ bytes }` in base64. */
function likelyForm(bytes: Uint8Array, levels: number): Json {
  const isText = isPrintable(bytes);
  // A line feed is the tag of a message's first field, and rarely the beginning of a text.
  if (isText && bytes[0] !== LINE_FEED) return decodeText(bytes);
  return (
    messageValue(bytes, levels) ?? (isText ? decodeText(bytes) : { bytes: base64FromBytes(bytes) })
  );
}

function messageValue(bytes: Uint8Array, levels: number): JsonObject | undefined {
  if (levels === 0) return undefined;
  const fields: JsonObject = {};
  const reader = new WireReader(bytes);
  try {
    while (!reader.done) readUnknownField(bytes, reader, reader.tag(), fields, levels - 1);
    return fields;
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

/** Whether the bytes are UTF-8 without control characters other than tabs and the ends of lines. */
export function isPrintable(bytes: Uint8Array): boolean {
  let isAscii = true;
  // By index: an iterator takes several times as long.
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at]!;
    if (byte >= 0x20 && byte < 0x7f) continue;
    if (byte === 0x7f || (byte < 0x20 && byte !== 0x09 && byte !== LINE_FEED && byte !== 0x0d)) {
      return false;
    }
    if (byte > 0x7f) isAscii = false;
  }
  return isAscii || !/[\ufffd\u0080-\u009f]/.test(decodeText(bytes));
}
