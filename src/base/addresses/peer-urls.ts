/**
 * Validates lists of peer URLs as etcd does. An http or https URL needs a host and a port, and must
 * have no path. The API's checks use this, as do the client before it sends a request, and the
 * flags of a restore.
 *
 * The errors have the texts of Go's `net/url` and of etcd's `types.NewURLs`, because etcdctl prints
 * them.
 */

/** The valid URLs, or the error text for the first invalid URL. */
type PeerUrls = { readonly urls: readonly string[] } | { readonly fault: string };

/** Captures the scheme, and the text after its colon. */
const SCHEME = /^([a-zA-Z][a-zA-Z0-9+.-]*):(.*)$/s;
/** Captures the authority after `//`, and the path, which may be empty. */
const AUTHORITY_AND_PATH = /^\/\/([^/?#]*)([^?#]*)/s;

/**
 * Validates peer URLs. The result is sorted, has no surrounding spaces, and has its schemes in
 * lower case.
 */
export function parsePeerUrls(texts: readonly string[]): PeerUrls {
  if (texts.length === 0) return { fault: "no valid URLs given" };
  const urls: string[] = [];
  for (const text of texts) {
    const url = text.trim();
    const fault = maybeUrlFault(url);
    if (fault !== undefined) return { fault };
    urls.push(url.replace(/^[^:]*/, (scheme) => scheme.toLowerCase()));
  }
  return { urls: urls.sort() };
}

/** Returns etcd's error text for a URL, or undefined if the URL is valid. */
function maybeUrlFault(url: string): string | undefined {
  const [, scheme = "", afterScheme = url] = SCHEME.exec(url) ?? [];
  const [, authority = "", path = ""] = AUTHORITY_AND_PATH.exec(afterScheme) ?? [];
  const hostAndPort = authority.slice(authority.lastIndexOf("@") + 1);

  const syntaxFault = maybeSyntaxFault(url, scheme, hostAndPort);
  if (syntaxFault !== undefined) return `parse ${JSON.stringify(url)}: ${syntaxFault}`;

  switch (scheme.toLowerCase()) {
    case "http":
    case "https":
      if (!/^(\[[^\]]*\]|[^:[\]]*):\d*$/.test(hostAndPort)) {
        return `URL address does not have the form "host:port": ${url}`;
      }
      return path === "" ? undefined : `URL must not contain a path: ${url}`;
    case "unix":
    case "unixs":
      return undefined;
    default:
      return `URL scheme must be http, https, unix, or unixs: ${url}`;
  }
}

/**
 * Returns why Go's `url.Parse` rejects a URL, if it does. `scheme` is empty if the URL has no
 * scheme.
 */
function maybeSyntaxFault(url: string, scheme: string, hostAndPort: string): string | undefined {
  // oxlint-disable-next-line no-control-regex -- Go rejects these characters
  if (/[\u0000-\u001f\u007f]/.test(url)) return "net/url: invalid control character in URL";

  if (scheme === "") {
    if (url.startsWith(":")) return "missing protocol scheme";
    if (/^[^/?]*:/.test(url)) return "first path segment in URL cannot contain colon";
  }

  const portText = hostAndPort.slice(hostEnd(hostAndPort));
  if (portText !== "" && !/^:\d*$/.test(portText)) {
    return `invalid port ${JSON.stringify(portText)} after host`;
  }
  if (hostAndPort.includes(" ")) return 'invalid character " " in host name';
  return undefined;
}

/** Returns the position after the host, where the colon of the port should be. */
function hostEnd(hostAndPort: string): number {
  if (hostAndPort.startsWith("[")) return hostAndPort.lastIndexOf("]") + 1;
  const colon = hostAndPort.lastIndexOf(":");
  return colon < 0 ? hostAndPort.length : colon;
}
