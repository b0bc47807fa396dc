/**
 * Part of decoding a Kubernetes object from protobuf (`decode-object.ts`). This file decodes the
 * fields whose names Walnut's generated table (`schema.ts`) lacks: those of newer versions of
 * Kubernetes, and those of kinds outside Kubernetes' own API groups. They are shown by their
 * numbers.
 *
 * Protobuf does not say whether a length-delimited field is text, a message or binary data, so the
 * most likely form is chosen. A wrong guess hides nothing, because each form shows all the
 * content.
 */
import { WireError, WireReader, WireType } from "../../base/binary/wire.ts";
import { base64FromBytes } from "../../base/proto/base64.ts";
import { setField, type Json, type JsonObject } from "./json.ts";
import { signedInteger } from "./simple-values.ts";
import type { ItemCounter } from "./size-limits.ts";
import { decodeText, isPrintable } from "./text.ts";

/** The most levels of nested messages. A deeper message is shown as text or bytes. */
const LEVELS_MAX = 30;
const LINE_FEED = 0x0a;

/**
 * Reads the value that follows a tag, and adds it to `fields` under the field's number. A repeated
 * field becomes a list.
 *
 * @param message the bytes that `reader` reads
 * @param levels how many more levels of nested messages may be decoded
 * @throws WireError if the bytes are no protobuf
 * @throws KubernetesError if the object has too many items
 */
export function readUnknownField(
  message: Uint8Array,
  reader: WireReader,
  tag: number,
  fields: JsonObject,
  items: ItemCounter,
  levels: number = LEVELS_MAX,
): void {
  items.add();
  const value = unknownValue(message, reader, tag, items, levels);
  const name = String(Math.floor(tag / 8));
  const earlier = fields[name];
  if (earlier === undefined) {
    setField(fields, name, value);
  } else if (Array.isArray(earlier)) {
    earlier.push(value);
  } else {
    fields[name] = [earlier, value];
  }
}

function unknownValue(
  message: Uint8Array,
  reader: WireReader,
  tag: number,
  items: ItemCounter,
  levels: number,
): Json {
  if (tag % 8 === WireType.varint) return signedInteger(reader.varint64());
  if (tag % 8 === WireType.bytes) return likelyForm(reader.bytes(), items, levels);

  // A field of a fixed size could be an integer or a float, so its bytes are shown.
  const start = reader.offset;
  reader.skip(tag);
  return { bytes: base64FromBytes(message.subarray(start, reader.offset)) };
}

/** Returns the bytes as text, as an object with numbers as names, or as `{ bytes }` in base64. */
function likelyForm(bytes: Uint8Array, items: ItemCounter, levels: number): Json {
  const isText = isPrintable(bytes);
  // The byte of a line feed is also the tag of a message's first field, and few texts begin with
  // it.
  if (isText && bytes[0] !== LINE_FEED) return decodeText(bytes);

  const message = maybeMessage(bytes, items, levels);
  if (message !== undefined) return message;
  return isText ? decodeText(bytes) : { bytes: base64FromBytes(bytes) };
}

/** Decodes the bytes as a message. Returns undefined if they are none, or no level is left. */
function maybeMessage(
  bytes: Uint8Array,
  items: ItemCounter,
  levels: number,
): JsonObject | undefined {
  if (levels === 0) return undefined;
  const fields: JsonObject = {};
  const reader = new WireReader(bytes);
  try {
    while (!reader.done) readUnknownField(bytes, reader, reader.tag(), fields, items, levels - 1);
    return fields;
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
