/** Encodes objects in the form in which Kubernetes stores them, for tests without its samples. */
import { WireWriter } from "../../../base/bytes.js";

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
