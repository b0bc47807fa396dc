/**
 * Parses the target of a request by the rules of Go's `net/http` and its `ServeMux`.
 *
 * The target is the second word of the request line. It is usually a path with a query, but it can
 * also be an absolute URL, only a host (for CONNECT), or `*` (for OPTIONS).
 */
import type { HttpAnswer, HttpHead, HttpRequest } from "./messages.ts";

/** The request target is invalid. */
export class BadTarget extends Error {
  override readonly name = "BadTarget";
}

/** Go's response to an invalid target. */
export const BAD_TARGET_RESPONSE: HttpAnswer = {
  status: 400,
  headers: { "content-type": "text/plain; charset=utf-8", connection: "close" },
  body: "400 Bad Request",
};

/** The response to the target `*` with any method other than OPTIONS. */
export const ASTERISK_TARGET_RESPONSE: HttpAnswer = {
  status: 400,
  headers: { connection: "close" },
  body: "",
};

/** Matches `//`, or a segment that is `.` or `..`. */
const UNCLEAN_SEGMENT = /\/(?:\/|\.\.?(?:\/|$))/;

/** Matches `SCHEME://[USER@]HOST[:PORT][REST]`, and captures the host with its port, and the rest. */
const ABSOLUTE_URL = /^[a-z][a-z0-9+.-]*:\/\/(?:[^/?@]*@)?([^/?]*?(?::\d*)?)([/?].*)?$/is;

/**
 * Returns the path without empty, `.` and `..` segments, and keeps a trailing slash. Go's server
 * redirects a request to this path.
 */
export function cleanPath(path: string): string {
  if (path === "") return "/";
  if (!UNCLEAN_SEGMENT.test(path)) return path;

  const segments: string[] = [];
  for (const segment of path.split("/")) {
    if (segment === "..") {
      segments.pop();
    } else if (segment !== "" && segment !== ".") {
      segments.push(segment);
    }
  }
  const trailingSlash = path.endsWith("/") && segments.length > 0 ? "/" : "";
  return `/${segments.join("/")}${trailingSlash}`;
}

/** Returns a redirect to another path with the same query. For GET and HEAD, it has an HTML link. */
export function movedTo(
  path: string,
  { method, query }: Pick<HttpRequest, "method" | "query">,
  status: 301 | 307 = 301,
): HttpAnswer {
  const location = encodeURI(path) + (query.size === 0 ? "" : `?${query.toString()}`);
  if (method !== "GET" && method !== "HEAD") return { status, headers: { location }, body: "" };

  const link = location.replaceAll("&", "&amp;").replaceAll('"', "&#34;").replaceAll("<", "&lt;");
  const title = status === 301 ? "Moved Permanently" : "Temporary Redirect";
  return {
    status,
    headers: { location, "content-type": "text/html; charset=utf-8" },
    body: `<a href="${link}">${title}</a>.\n\n`,
  };
}

/**
 * Returns a copy of a request with the path and the query of its target.
 *
 * @throws BadTarget if the target is invalid
 */
export function withParsedTarget<Transport extends Omit<HttpHead, "path" | "query">>(
  target: string,
  transport: Transport,
): Transport & Pick<HttpHead, "path" | "query"> {
  const { host, pathAndQuery } = splitOffHost(target, transport.method);
  const [path = "", ...queryParts] = pathAndQuery.split("?");
  const request = {
    ...transport,
    path: decodePath(path),
    query: new URLSearchParams(queryParts.join("?")),
  };
  if (host === undefined) return request;

  // A host in the target overrides the `Host` header (RFC 9112, section 3.2.2), so checks of the
  // host must see it.
  return { ...request, header: (name) => (name === "host" ? host : transport.header(name)) };
}

/**
 * Separates the host from the rest of a target. The host is undefined if the target is a path.
 *
 * @throws BadTarget if the target is invalid
 */
function splitOffHost(
  target: string,
  method: string,
): { host: string | undefined; pathAndQuery: string } {
  if (target.startsWith("/")) return { host: undefined, pathAndQuery: target };
  if (method === "CONNECT") return { host: target, pathAndQuery: "" };

  // Anything else must be an absolute URL, as a client sends it to a proxy.
  const match = ABSOLUTE_URL.exec(target);
  if (match === null) throw new BadTarget(target);

  const host = match[1]!;
  const hostWithoutIpv6Address = host.replace(/^\[.*\]/, "");
  const hasInvalidPort = /:(?!\d*$)/.test(hostWithoutIpv6Address);
  if (hasInvalidPort) throw new BadTarget(target);
  return { host, pathAndQuery: match[2] ?? "" };
}

/** Decodes the `%XX` escapes of a path. Throws `BadTarget` for a malformed escape. */
function decodePath(path: string): string {
  const hasMalformedEscape = /%(?![0-9a-fA-F]{2})/.test(path);
  if (hasMalformedEscape) throw new BadTarget(path);
  try {
    return decodeURIComponent(path);
  } catch {
    // The escapes are not valid UTF-8. Such a path matches no handler, so it can stay encoded.
    return path;
  }
}
