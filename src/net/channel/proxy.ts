/**
 * Chooses the HTTP proxy of a client's connection, and opens a tunnel through it with CONNECT.
 *
 * As in other gRPC clients, environment variables choose the proxy: the first that is set of
 * `grpc_proxy`, `https_proxy` and `http_proxy`. The hosts in `no_grpc_proxy`, or else `no_proxy`,
 * are excluded. That list has the syntax of Go's `NO_PROXY`. All these variables may also be
 * written in capital letters.
 */
import { BlockList, isIP, isIPv6, type Socket } from "node:net";
import { unescape } from "node:querystring";
import { isLoopback } from "../../base/addresses/addresses.ts";

interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

/** The address of a proxy, and its credentials. */
export interface Proxy extends HostAndPort {
  /** The value of the header `Proxy-Authorization`. */
  readonly authorization: string | undefined;
}

/** Environment variables by name. */
export type Environment = Readonly<Record<string, string | undefined>>;

/** The limit for the headers of a proxy's response to CONNECT. */
const RESPONSE_HEAD_BYTES_MAX = 65_536;

const END_OF_HEAD = "\r\n\r\n";

/**
 * Returns the proxy for a target, or undefined for a direct connection. A connection to a loopback
 * address is always direct.
 */
export function proxyFor(target: HostAndPort, environment: Environment): Proxy | undefined {
  const proxyUrl = firstValue(environment, ["grpc_proxy", "https_proxy", "http_proxy"]);
  if (proxyUrl === undefined || isLoopback(target.host)) return undefined;

  const exclusions = firstValue(environment, ["no_grpc_proxy", "no_proxy"]) ?? "";
  for (const entry of exclusions.split(",")) {
    if (matchesExclusion(target, entry.trim().toLowerCase())) return undefined;
  }
  return parseProxy(proxyUrl);
}

/** Formats `host:port` for a request or an error. It never includes a proxy's password. */
export function hostPortText({ host, port }: HostAndPort): string {
  return isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * Asks the proxy at the other end of `socket` for a tunnel to the target. Resolves when the socket
 * is connected with the target. The socket is then paused.
 *
 * @throws Error with the proxy's status line if the proxy rejects the request
 */
export function connectThrough(socket: Socket, proxy: Proxy, target: HostAndPort): Promise<void> {
  const authority = hostPortText(target);
  const lines = [`CONNECT ${authority} HTTP/1.1`, `Host: ${authority}`];
  if (proxy.authorization !== undefined) lines.push(`Proxy-Authorization: ${proxy.authorization}`);

  return new Promise((resolve, reject) => {
    let received = Buffer.alloc(0);

    const finish = (error?: Error): void => {
      socket.off("data", onData).off("close", onClose).off("error", finish).pause();
      if (error === undefined) {
        resolve();
      } else {
        reject(error);
      }
    };
    const onClose = (): void => finish(new Error("the proxy closed the connection"));
    const onData = (bytes: Buffer): void => {
      received = Buffer.concat([received, bytes]);
      const headEnd = received.indexOf(END_OF_HEAD);
      if (headEnd === -1) {
        if (received.length > RESPONSE_HEAD_BYTES_MAX) {
          finish(new Error("the proxy does not respond in HTTP"));
        }
        return;
      }

      const [statusLine = ""] = received.toString("latin1", 0, headEnd).split("\r\n");
      if (!/^HTTP\/1\.[01] 2\d\d/.test(statusLine)) {
        finish(new Error(`the proxy rejected ${authority}: ${statusLine}`));
        return;
      }

      finish();
      // Whatever follows the proxy's response already comes from the target.
      const targetBytes = received.subarray(headEnd + END_OF_HEAD.length);
      if (targetBytes.length > 0) socket.unshift(targetBytes);
    };

    socket.on("data", onData).on("close", onClose).on("error", finish);
    socket.write(lines.join("\r\n") + END_OF_HEAD);
  });
}

/** Returns the first value that is not empty. Each name is tried in lower case, then in capitals. */
function firstValue(environment: Environment, names: readonly string[]): string | undefined {
  return names
    .flatMap((name) => [environment[name], environment[name.toUpperCase()]])
    .find((value) => (value ?? "") !== "");
}

/** Parses a proxy's URL. Returns undefined if it is invalid or not `http:`, such as HTTPS or SOCKS. */
function parseProxy(text: string): Proxy | undefined {
  const url = URL.parse(text.includes("://") ? text : `http://${text}`);
  if (url?.protocol !== "http:") return undefined;

  // Unlike `decodeURIComponent`, `unescape` accepts a lone `%`.
  const credentials = unescape(`${url.username}:${url.password}`);
  const hasCredentials = credentials !== ":";
  return {
    host: url.hostname.replace(/^\[(.*)\]$/, "$1"),
    port: url.port === "" ? 80 : Number(url.port),
    authorization: hasCredentials
      ? `Basic ${Buffer.from(credentials).toString("base64")}`
      : undefined,
  };
}

/**
 * Whether an entry of `no_proxy` matches a target. The last three forms may end with `:port`:
 *
 * - `*` matches every target.
 * - `10.0.0.0/8` matches the addresses of a subnet.
 * - `10.0.0.1` and `[::1]` match one address.
 * - `example.com` matches that name and all names below it.
 * - `.example.com` and `*.example.com` match only the names below it.
 */
function matchesExclusion({ host, port }: HostAndPort, entry: string): boolean {
  if (entry === "*") return true;

  const [, network, prefixBits] = /^(.*)\/(\d+)$/.exec(entry) ?? [];
  if (network !== undefined) return isInSubnet(host, network, Number(prefixBits));

  // An IPv6 address without brackets does not match this expression, and has no port.
  const [, bracketedHost, plainHost, entryPort = ""] =
    /^(?:\[(.*)\]|([^:]*))(?::(\d*))?$/.exec(entry) ?? [];
  const pattern = (bracketedHost ?? plainHost ?? entry).replace(/^\*\./, ".");
  const isForOtherPort = entryPort !== "" && Number(entryPort) !== port;
  if (pattern === "" || isForOtherPort) return false;

  if (isIP(host) !== 0) return isInSubnet(host, pattern);
  const name = host.toLowerCase();
  const suffix = pattern.startsWith(".") ? pattern : `.${pattern}`;
  return name === pattern || name.endsWith(suffix);
}

/**
 * Whether `host` is an IP address in a subnet. It compares addresses, not their texts.
 *
 * @param prefixBits the length of the subnet's prefix. By default, the whole address must be equal.
 */
function isInSubnet(host: string, network: string, prefixBits?: number): boolean {
  if (isIP(host) === 0 || isIP(network) === 0) return false;
  const addressBits = isIPv6(network) ? 128 : 32;
  if (prefixBits !== undefined && prefixBits > addressBits) return false;

  const subnet = new BlockList();
  subnet.addSubnet(network, prefixBits ?? addressBits, familyOf(network));
  return subnet.check(host, familyOf(host));
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return isIPv6(address) ? "ipv6" : "ipv4";
}
