/**
 * Base64 as in protobuf's JSON mapping. It is written in the standard alphabet, with padding. It is
 * read in the standard or the URL-safe alphabet, with or without padding.
 */
import { WireError } from "../binary/wire.ts";

export function base64FromBytes(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
}

/**
 * Decodes base64. It validates the text first, because `Buffer` would silently skip invalid parts.
 *
 * @throws WireError `WIRE_MALFORMED` for invalid base64.
 */
export function bytesFromBase64(text: string): Uint8Array {
  const digits = text.replace(/==?$/, "");
  if (digits.length % 4 === 1) {
    throw new WireError("WIRE_MALFORMED", `base64 of ${digits.length} characters`);
  }
  const invalidPosition = digits.search(/[^\w+/-]/);
  if (invalidPosition >= 0) {
    throw new WireError("WIRE_MALFORMED", `not base64 at character ${invalidPosition}`);
  }
  return new Uint8Array(Buffer.from(digits, "base64"));
}
