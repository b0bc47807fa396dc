/** Formats the addresses of sockets as Go does, and tells who can reach a host. */
import { canonicalAddress } from "./ip-address.ts";

/** The remote address of a socket. A closed socket and a unix socket have neither field. */
interface RemoteEnd {
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
}

/**
 * Returns the remote IP address of a socket. A dual-stack socket reports an IPv4 address as
 * `::ffff:10.0.0.1`, so that prefix is removed.
 */
export function remoteHost({ remoteAddress }: RemoteEnd): string | undefined {
  return remoteAddress?.replace(/^::ffff:(?=\d+\.)/, "");
}

/** Returns the remote address of a socket as `10.0.0.1:2379` or `[fd00::1]:2379`. */
export function remoteText(socket: RemoteEnd): string {
  const host = remoteHost(socket) ?? "";
  const bracketedHost = host.includes(":") ? `[${host}]` : host;
  return `${bracketedHost}:${socket.remotePort ?? 0}`;
}

/**
 * Converts the host of a listen URL to the host that Node's `listen` needs.
 *
 * `0.0.0.0` and `::` both mean all IPv4 and IPv6 addresses. For these hosts the result is
 * undefined, because Node listens on all addresses when it gets no host (only on IPv4 if the
 * machine has no IPv6). `localhost` means the IPv4 loopback address.
 */
export function listeningHost(host: string): string | undefined {
  const isWildcard = host === "0.0.0.0" || /^[0:]*:[0:]*$/.test(host);
  if (isWildcard) return undefined;
  return host === "localhost" ? "127.0.0.1" : host;
}

interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

/**
 * Whether a listener on `wider` also covers the address `other`, so that the system would not bind
 * both. Port 0 covers nothing, because each listener then gets a different port.
 */
export function includesAddress(wider: HostAndPort, other: HostAndPort): boolean {
  const widerHost = listeningHost(wider.host);
  const isSamePort = wider.port === other.port && wider.port !== 0;
  return isSamePort && (widerHost === undefined || widerHost === listeningHost(other.host));
}

/** Whether only the machine itself can connect to a host. An IPv6 address must have no brackets. */
export function isLoopback(host: string): boolean {
  return /^(localhost|127\.\d+\.\d+\.\d+|::1)$/i.test(canonicalAddress(host) ?? host);
}

/**
 * Returns the host of an http or https URL, without brackets. Returns undefined for any other URL,
 * such as that of a unix socket.
 */
export function hostOfUrl(url: string): string | undefined {
  const match = /^https?:\/\/(?:\[([^\]]*)\]|([^:/]*))/.exec(url);
  return match?.[1] ?? match?.[2];
}

/** Whether other machines can connect to a URL. */
export function isOnNetwork(url: string): boolean {
  const host = hostOfUrl(url);
  return host !== undefined && !isLoopback(host);
}
