/**
 * Decides whether the bytes of a key, a value or a protobuf field are text, and decodes them. It
 * serves `walnut export`, and the decoders of Kubernetes objects.
 */
import { latin1FromBytes, NATIVE_BYTES_MIN, textFromUtf8 } from "../../base/binary/text.ts";

const TAB = 0x09;
const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const SPACE = 0x20;
const DELETE = 0x7f;

/** Decodes UTF-8. Invalid bytes become U+FFFD, as they do in Kubernetes' own JSON. */
export function decodeText(bytes: Uint8Array): string {
  if (bytes.length >= NATIVE_BYTES_MIN) return textFromUtf8(bytes);

  // Most texts are short and in ASCII. They take a fast path that needs no UTF-8 decoder.
  for (let offset = 0; offset < bytes.length; offset++) {
    if (bytes[offset]! > 0x7f) return textFromUtf8(bytes);
  }
  return latin1FromBytes(bytes);
}

/** Whether the bytes are UTF-8 without control characters, other than tabs and line ends. */
export function isPrintable(bytes: Uint8Array): boolean {
  let isAscii = true;
  // This loop uses an index, because an iterator takes several times as long.
  for (let offset = 0; offset < bytes.length; offset++) {
    const byte = bytes[offset]!;
    if (byte >= SPACE && byte < DELETE) continue;
    if (byte > DELETE) {
      isAscii = false;
    } else if (byte !== TAB && byte !== LINE_FEED && byte !== CARRIAGE_RETURN) {
      return false;
    }
  }
  // U+FFFD stands for invalid UTF-8, and U+0080 to U+009F are control characters.
  return isAscii || !/[\ufffd\u0080-\u009f]/.test(decodeText(bytes));
}
