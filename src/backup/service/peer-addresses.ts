/**
 * Compares the peer addresses of clusters, to decide which of them may write a backup
 * (`ownership.ts`). A cluster that runs on cloned disks has the ID and the log of its original, so
 * the addresses are often all that tells the two apart. This file does no I/O.
 */
import type { SourceStatus } from "./contract.ts";

/**
 * Returns the peer URLs of each voter. For an only voter that has moved, these are the URLs that it
 * advertises now, and not the old URLs in its member list.
 */
export function advertisedBy({
  voters,
  movedTo,
}: Pick<SourceStatus, "voters" | "movedTo">): SourceStatus["voters"] {
  return voters.length === 1 && movedTo !== undefined ? [movedTo] : voters;
}

/**
 * Whether two lists of URLs have no address in common. An empty list proves nothing, so the result
 * is false then.
 */
export function sharesNoAddress(urls: readonly string[], otherUrls: readonly string[]): boolean {
  if (urls.length === 0 || otherUrls.length === 0) return false;
  const addresses = new Set(urls.map(addressOf));
  return !otherUrls.some((url) => addresses.has(addressOf(url)));
}

/** Returns a URL without its scheme, because a change from http to https moves no member. */
function addressOf(url: string): string {
  return url.replace(/^\w+:\/\//, "").toLowerCase();
}
