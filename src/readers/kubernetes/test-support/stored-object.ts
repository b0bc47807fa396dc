/** Encodes objects in the form in which Kubernetes stores them, for tests without its samples. */
import { deflateRawSync } from "node:zlib";
import { WireWriter } from "../../../base/binary/wire.ts";
import { crc32c } from "../../../base/binary/crc32c.ts";

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Fields by their numbers: text, integers, messages, and lists of them. */
export type Fields = readonly (readonly [number, string | number | bigint | Uint8Array | Fields])[];

/** A message. */
function encode(fields: Fields): Uint8Array {
  const writer = new WireWriter();
  for (const [number, value] of fields) {
    if (typeof value === "number") writer.tag(number, 0).varint(value);
    else if (typeof value === "bigint") writer.tag(number, 0).varint64(BigInt.asUintN(64, value));
    else if (typeof value === "string") writer.bytesField(number, utf8(value));
    else writer.bytesField(number, value instanceof Uint8Array ? value : encode(value));
  }
  return writer.finish().slice();
}

/** A value as the API server stores it. */
export const storedObject = (apiVersion: string, kind: string, fields: Fields): Uint8Array =>
  Uint8Array.of(
    ...utf8("k8s\0"),
    ...encode([
      [1, [[1, apiVersion], [2, kind]]], // prettier-ignore
      [2, fields],
      [3, ""],
      [4, ""],
    ]),
  );

/**
 * Texts, lists and maps as the API server stores a custom resource in CBOR. Each has fewer than 256
 * items.
 */
export function storedCbor(object: object): Uint8Array {
  const head = (major: number, count: number): number[] =>
    count < 24 ? [major * 32 + count] : [major * 32 + 24, count];
  const item = (value: unknown): number[] => {
    if (typeof value === "string") return [...head(2, utf8(value).length), ...utf8(value)];
    if (Array.isArray(value)) return [...head(4, value.length), ...value.flatMap(item)];
    const fields = Object.entries(value as object);
    return [...head(5, fields.length), ...fields.flat().flatMap(item)];
  };
  return Uint8Array.of(0xd9, 0xd9, 0xf7, ...item(object));
}

/** A compression frame with a correct checksum. */
export function storedFrame(method: number, body: Uint8Array): Uint8Array {
  const head = Uint8Array.of(...utf8("\0k8s"), method);
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32LE(crc32c(crc32c(0, head), body));
  return Buffer.concat([head, checksum, body]);
}

/** An object as the API server stores it with compression. */
export function compressedObject(
  object: Uint8Array,
  declaredLength: number = object.length,
): Uint8Array {
  const length = new WireWriter().varint(declaredLength).finish();
  return storedFrame(1, Buffer.concat([length, deflateRawSync(object)]));
}
