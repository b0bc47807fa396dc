/**
 * Parses endpoints as users write them: `host:port`, `:port`, `http://host:port`,
 * `https://host:port`, `unix://path` and `unixs://path`.
 */

/** A parsed endpoint. */
export interface Endpoint {
  /** The endpoint as the user gave it, without white space around it. */
  readonly text: string;
  /** The address in gRPC's format: `host:port`, or `unix:path`. */
  readonly target: string;
  /** Whether to use TLS; undefined when the client's settings decide. */
  readonly secure: boolean | undefined;
}

/** Matches the URL of a unix socket. The groups are its scheme and its path. */
const SOCKET_URL = /^(unixs?):(?:\/\/)?(.*?)\/?$/;

/**
 * Matches an HTTP URL. The groups are its scheme and its `host:port`. Its user, path, query and
 * fragment are ignored.
 */
const HTTP_URL = /^(https?):\/\/(?:[^/?#]*@)?([^/?#]*)/i;

/** Matches the empty host of `:port` and of `[]:port`. */
const EMPTY_HOST = /^(?:\[\])?(?=:\d+$)/;

/**
 * Matches a comma between two endpoints. The path of a socket may contain commas, so in a list that
 * begins with a socket, a comma separates only if another socket follows.
 */
const ENDPOINT_SEPARATOR = /(?<!^unix.*),\s*|,(?=unix)/;

/**
 * Parses an endpoint as etcd's client does. It never fails: a text of another form is used as an
 * address.
 */
export function parseEndpoint(given: string): Endpoint {
  const text = given.trim();

  const [, socketScheme, path] = SOCKET_URL.exec(text) ?? [];
  if (path !== undefined) {
    return { text, target: `unix:${path}`, secure: socketScheme === "unixs" ? true : undefined };
  }

  const [, scheme, address = text] = HTTP_URL.exec(text) ?? [];
  // A port without a host is on this machine.
  const target = address.replace(EMPTY_HOST, "127.0.0.1");
  const secure = scheme === undefined ? undefined : scheme.toLowerCase() === "https";
  return { text, target, secure };
}

/**
 * Splits a comma-separated list of endpoints, as in `ETCDCTL_ENDPOINTS`, or each list in an array.
 * A comma at the end of a list is ignored.
 */
export function splitEndpoints(given: unknown): string[] {
  const lists = [given].flat();
  return lists.flatMap((list) => String(list).replace(/,\s*$/, "").split(ENDPOINT_SEPARATOR));
}
