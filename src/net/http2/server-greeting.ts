/** Recognizes a server that does not speak HTTP/2 by the first bytes that it sends. */

/** A TLS server responds to plain text with an alert record, which begins with these two bytes. */
const TLS_ALERT_RECORD = 0x15;
const TLS_MAJOR_VERSION = 3;

/** Returns an error text for a server whose first bytes, at `at`, are not an HTTP/2 frame. */
export function describeWrongProtocol(bytes: Uint8Array, at: number): string {
  const isTlsAlert = bytes[at] === TLS_ALERT_RECORD && bytes[at + 1] === TLS_MAJOR_VERSION;
  if (isTlsAlert) return "the server needs TLS";

  const firstCharacters = String.fromCharCode(...bytes.subarray(at, at + 5));
  if (firstCharacters === "HTTP/") return "the server speaks HTTP/1.1 only, or needs TLS";
  return "the server does not speak HTTP/2";
}
