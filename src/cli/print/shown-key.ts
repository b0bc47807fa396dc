/** Keys and values as people read them. */
import { quoteBytes } from "../../base/go-quote.js";
import { latin1FromBytes } from "../../base/text.js";

/** Printable ASCII without spaces, double quotes and backslashes: most keys, which need not be quoted character by character. */
const PLAIN = /^[!#-[\]-~]+$/;

/** Printable text as it is, anything else quoted: spaces, control characters and bytes that are not UTF-8. */
export function shownKey(bytes: Uint8Array): string {
  const text = latin1FromBytes(bytes);
  if (PLAIN.test(text)) return text;
  const quoted = quoteBytes(bytes);
  return /^"[^"\\\s]+"$/.test(quoted) ? quoted.slice(1, -1) : quoted;
}

/** A word for JSON, as in the output of `get -w json`. */
export function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
}
