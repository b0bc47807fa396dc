/**
 * Recognizes the requests of browsers, which any web page can cause.
 *
 * The `Origin` header does not identify a browser, because many websocket libraries send it, too.
 * And no other header is present in every request of a browser. So `isFromBrowser` checks three
 * headers, and any of them is enough.
 */
import type { HttpHead } from "./messages.ts";

type SentHeaders = Pick<HttpHead, "header" | "hasLowerCaseHost">;

/** The `Accept-Language` that Node and Deno send. A browser names the languages of its user. */
const ANY_LANGUAGE = "*";

export function isFromBrowser(head: SentHeaders): boolean {
  // No page can change `Sec-Fetch-Site`. But it is sent only over TLS and to loopback addresses,
  // and not with every websocket.
  if (head.header("sec-fetch-site") !== undefined) return true;

  // The user agent of every browser has "Gecko" or "like Gecko", unless its user has changed it.
  if (head.header("user-agent")?.includes("Gecko") === true) return true;

  // Browsers send `Accept-Language`, but so do Node and Deno.
  return head.header("accept-language") !== undefined && !isFetchOfRuntime(head);
}

/** Whether a request with `Accept-Language` comes from `fetch` or `WebSocket` in Node or Deno. */
function isFetchOfRuntime(head: SentHeaders): boolean {
  // Node sends `Sec-Fetch-Mode` over TLS and to loopback. A browser sends it only with
  // `Sec-Fetch-Site`.
  if (head.header("sec-fetch-mode") !== undefined) return true;

  // Otherwise a page in Firefox can send the same names and values as Node. But browsers write
  // `Host` with a capital letter, and no page can change that.
  return head.header("accept-language") === ANY_LANGUAGE && head.hasLowerCaseHost === true;
}
