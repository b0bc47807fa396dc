/** Tells the requests of browsers from those of other programs. `Origin` alone does not: many websocket libraries send one. */
import type { HttpHead } from "./messages.js";

/** Whether a request has one of the headers that browsers add. No single one is enough. */
export function isFromBrowser(head: Pick<HttpHead, "header">): boolean {
  // No page can change it, but it is sent only over TLS and to loopback addresses, and not with every websocket.
  if (head.header("sec-fetch-site") !== undefined) return true;
  // All browsers call themselves Gecko, or like it. A person can change that, and in some browsers a page can, for its own origin.
  if (head.header("user-agent")?.includes("Gecko") === true) return true;
  // Node's fetch sends this, too. It adds `Sec-Fetch-Mode`, which a browser sends only together with `Sec-Fetch-Site`.
  return head.header("accept-language") !== undefined && head.header("sec-fetch-mode") === undefined;
}
