/**
 * Checks the URLs in the server's flags. As in etcd, a URL has a scheme, a host and a port, and
 * nothing after the port. The URL of a unix socket may have any path.
 *
 * Each check returns words that continue a sentence which begins with the URL, such as "must have a
 * host and a port". It returns undefined if the URL passes.
 */
import { isIP } from "node:net";

const PORT_MAX = 65_535;

/** Splits a comma-separated list of URLs, and removes the spaces around each. */
export function splitUrls(list: string): string[] {
  return list.split(",").map((url) => url.trim());
}

/** Checks the syntax of a URL. */
export function maybeUrlProblem(url: string): string | undefined {
  const match = /^(https?|unixs?):\/\/[^/?#]*(.*)$/.exec(url);
  if (match === null) return "must start with http://, https://, unix:// or unixs://";

  const [, scheme, afterPort] = match as unknown as [string, string, string];
  if (scheme.startsWith("unix")) return undefined;
  if (maybeHostOf(url) === undefined) {
    return "must have a host and a port, such as http://127.0.0.1:2379";
  }
  return afterPort === "" ? undefined : "must have nothing after the port";
}

/** Checks that a well-formed URL to listen on has no host name other than `localhost`. */
export function maybeListenProblem(url: string): string | undefined {
  const host = maybeHostOf(url);
  if (host === undefined || host === "localhost" || isIP(host) !== 0) return undefined;
  return "must have an IP address of this machine (or localhost) to listen on; 0.0.0.0 selects all";
}

/** Checks that a well-formed URL to advertise has a host. */
export function maybeAdvertiseProblem(url: string): string | undefined {
  return maybeHostOf(url) === "" ? "must name a host that others can reach" : undefined;
}

/**
 * Returns the host of an http or https URL, without the brackets of an IPv6 address. Returns
 * undefined for another scheme, and for a URL without a valid port.
 */
function maybeHostOf(url: string): string | undefined {
  const match = /^https?:\/\/(?:\[([^\]]*)\]|([^:/?#]*)):(\d+)(?=$|[/?#])/.exec(url);
  if (match === null) return undefined;

  const [, bracketedHost, plainHost, port] = match;
  return Number(port) > PORT_MAX ? undefined : (bracketedHost ?? plainHost);
}
