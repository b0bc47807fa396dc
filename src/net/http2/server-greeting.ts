/** Recognizes a server that does not speak HTTP/2, by the first bytes that it sends. */

/** First byte of the answer of a TLS server. */
const TLS_ALERT = 0x15;

/** What answers when the first bytes, at `at`, are no HTTP/2 frame. */
export function describeStranger(bytes: Uint8Array, at: number): string {
  const start = String.fromCharCode(...bytes.subarray(at, at + 5));
  if (bytes[at] === TLS_ALERT && bytes[at + 1] === 3) return "the server needs TLS";
  if (start === "HTTP/") return "the server speaks HTTP/1.1 only, or needs TLS";
  return "the server does not speak HTTP/2";
}
