/**
 * Compares lists of peer URLs by address, like etcd's `URLStringsEqual`. One list may have a host's
 * name where the other list has its IP address.
 *
 * Callers resolve names only if the URLs differ as text, so a member with identical flags starts
 * without DNS. As in etcd, `localhost` and unix sockets are compared as text, the first address of
 * a name is used, and a failed lookup is retried for 30 seconds.
 *
 * etcd 3.5, 3.6 and 3.7 accept the same lists. Their only difference is that 3.7 needs no DNS to
 * compare two spellings of one address.
 */
import { describeError } from "../../base/errors.ts";
import { canonicalAddress } from "../../base/addresses/ip-address.ts";
import type { Platform } from "../../base/platform/platform.ts";

const LOOKUP_RETRY_MS = 1_000;
/** The time limit for all lookups of one call of `resolvePeerUrls`, including their retries. */
const LOOKUP_TIMEOUT_MS = 30_000;

/** Matches `scheme://host:port`. An IPv6 address, which is in brackets, has its own group. */
const NETWORK_URL = /^(https?):\/\/(?:\[([^\]]+)\]|([^[\]:]+)):(\d+)$/;

/** Maps a URL to the form in which it is compared, for example with an address for its host. */
export type AddressOf = (url: string) => string;

/** The `AddressOf` that changes nothing, so that URLs are compared as text. */
export const asWritten: AddressOf = (url) => url;

/** The result of `resolvePeerUrls`. */
export interface ResolvedUrls {
  /** Replaces a resolved host with its address, and gives addresses and ports one spelling. */
  readonly addressOf: AddressOf;
  /** The first failure to resolve a URL, or undefined if there was none. */
  readonly failure: string | undefined;
}

interface UrlParts {
  readonly scheme: string;
  /** A name or an IP address, without brackets. */
  readonly host: string;
  readonly port: number;
}

type LookupResult = { readonly address: string } | { readonly failure: string };
type LookupPlatform = Pick<Platform, "clock" | "log" | "resolveHost">;

/** The time limit that concurrent lookups share. */
interface LookupDeadline {
  hasPassed: boolean;
  /** Resolves with a failure when the time is up. */
  readonly timeout: Promise<LookupResult>;
}

/** Whether two lists have the same URLs, in any order, after `addressOf` has mapped each URL. */
export function haveSameUrls(
  a: readonly string[],
  b: readonly string[],
  addressOf: AddressOf = asWritten,
): boolean {
  const textOf = (urls: readonly string[]): string => urls.map(addressOf).sort().join();
  return a.length === b.length && textOf(a) === textOf(b);
}

/**
 * Returns the URLs that are in only one of the two lists, and so may need a lookup. Two spellings
 * of the same address or port count as the same URL.
 */
export function differingUrls(a: readonly string[], b: readonly string[]): string[] {
  return [...urlsMissingFrom(b, a), ...urlsMissingFrom(a, b)];
}

/**
 * Resolves the host names in these URLs concurrently, in at most 30 seconds altogether. A platform
 * without `resolveHost` resolves nothing, which is not a failure.
 */
export async function resolvePeerUrls(
  platform: LookupPlatform,
  urls: readonly string[],
): Promise<ResolvedUrls> {
  const timeout = Promise.withResolvers<LookupResult>();
  const deadline: LookupDeadline = { hasPassed: false, timeout: timeout.promise };
  const onTimeout = (): void => {
    deadline.hasPassed = true;
    timeout.resolve({ failure: "timed out" });
  };
  // With "process", the pending timer keeps the process alive while the caller waits.
  const timer = platform.clock.after(LOOKUP_TIMEOUT_MS, onTimeout, "process");

  const resolvedByCanonicalUrl = new Map<string, string>();
  const failures: string[] = [];
  const resolveUrl = async (url: string): Promise<void> => {
    const parts = maybeSplitUrl(url);
    if (parts === undefined || platform.resolveHost === undefined) return;
    const isIpAddress = canonicalAddress(parts.host) !== undefined;
    if (isIpAddress) return;

    const result = await lookUpWithRetries(platform, url, parts.host, deadline);
    if ("failure" in result) {
      failures.push(`failed to resolve "${url}" (${result.failure})`);
    } else {
      resolvedByCanonicalUrl.set(canonicalUrl(url), formatUrl({ ...parts, host: result.address }));
    }
  };

  try {
    await Promise.all([...new Set(urls)].map(resolveUrl));
  } finally {
    timer.cancel();
  }
  return {
    addressOf: (url) => resolvedByCanonicalUrl.get(canonicalUrl(url)) ?? canonicalUrl(url),
    failure: failures[0],
  };
}

/** Looks up a host until that succeeds or the deadline passes. Returns the last attempt's result. */
async function lookUpWithRetries(
  { clock, log, resolveHost }: LookupPlatform,
  url: string,
  host: string,
  deadline: LookupDeadline,
): Promise<LookupResult> {
  for (;;) {
    const lookup = resolveHost!(host).then(
      (address) => ({ address }),
      (error: unknown) => ({ failure: describeError(error) }),
    );
    const result = await Promise.race([lookup, deadline.timeout]);
    if ("address" in result) {
      log.info("resolved URL Host", { url, host, "resolved-addr": result.address });
      return result;
    }

    log.warn("failed to resolve URL Host", {
      url,
      host,
      "retry-interval": "1s",
      error: result.failure,
    });
    const pause = new Promise<void>((resolve) => clock.after(LOOKUP_RETRY_MS, resolve));
    await Promise.race([pause, deadline.timeout]);
    if (deadline.hasPassed) return result;
  }
}

/** Returns the candidates that `list` does not have in any spelling. */
function urlsMissingFrom(list: readonly string[], candidates: readonly string[]): string[] {
  const listedUrls = new Set(list.map(canonicalUrl));
  return candidates.filter((url) => !listedUrls.has(canonicalUrl(url)));
}

/** Splits a URL. Returns undefined for a URL that is compared as text, as with `localhost`. */
function maybeSplitUrl(url: string): UrlParts | undefined {
  const match = NETWORK_URL.exec(url);
  if (match === null) return undefined;

  const [, scheme, bracketedHost, plainHost, port] = match;
  const host = bracketedHost ?? plainHost!;
  if (host === "localhost") return undefined;
  return { scheme: scheme!, host, port: Number(port) };
}

/** Returns a URL with the standard spelling of its port, and of its IP address if it has one. */
function canonicalUrl(url: string): string {
  const parts = maybeSplitUrl(url);
  return parts === undefined ? url : formatUrl(parts);
}

function formatUrl({ scheme, host, port }: UrlParts): string {
  const canonicalHost = canonicalAddress(host) ?? host;
  const isIpv6 = canonicalHost.includes(":");
  return isIpv6 ? `${scheme}://[${canonicalHost}]:${port}` : `${scheme}://${canonicalHost}:${port}`;
}
