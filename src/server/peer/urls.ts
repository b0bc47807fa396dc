/** Parses peer URLs, and chooses among the URLs of a member. */
import { PeerError } from "./errors.ts";

/** A parsed peer URL. */
export interface PeerAddress {
  /** Whether the scheme is `https` or `unixs`. See also `isEncrypted`. */
  readonly secure: boolean;
  /** A name or an IP address, without the brackets of IPv6. */
  readonly host: string;
  /** The TCP port, or 0 for a unix socket. */
  readonly port: number;
  /** The path of a unix socket. Undefined for TCP. */
  readonly socketPath?: string;
}

/** Captures the scheme, and then either a file in the position of the host, or an absolute path. */
const UNIX_URL = /^(unixs?):\/\/(?:([^/?#]+)|(\/[^?#]+))/i;
/** Captures the scheme, either an IPv6 address or another host, and the port. */
const TCP_URL = /^(https?):\/\/(?:\[([0-9a-f:.%]+)\]|([^:/?#@[\]\s]+)):(\d{1,5})\/?$/i;

/**
 * Parses `http://HOST:PORT`, `https://HOST:PORT`, `unix://FILE` or `unixs://FILE`.
 *
 * As in etcd, FILE stands in the position of host and port, and is relative to the working
 * directory. The URL's path counts only if FILE is empty, as in `unix:///run/peer.sock`.
 *
 * @throws PeerError PEER_URL_INVALID
 */
export function peerAddress(url: string): PeerAddress {
  const parsed = parse(url);
  if (parsed === undefined) {
    throw new PeerError(
      "PEER_URL_INVALID",
      `"${url}" is not a peer URL; give http://HOST:PORT, https://HOST:PORT or unix://FILE`,
    );
  }
  return parsed;
}

/**
 * Whether connections to an address use TLS. As in etcd, a member without certificates treats
 * `unixs` as plain `unix`.
 */
export function isEncrypted(
  { secure, socketPath }: PeerAddress,
  hasCertificates: boolean,
): boolean {
  return secure && (socketPath === undefined || hasCertificates);
}

export function isPeerUrl(url: string): boolean {
  return parse(url) !== undefined;
}

/** Returns `HOST:PORT`, with brackets around an IPv6 address. */
export function hostAndPort(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

function parse(url: string): PeerAddress | undefined {
  const trimmedUrl = url.trim();
  return parseUnixUrl(trimmedUrl) ?? parseTcpUrl(trimmedUrl);
}

function parseUnixUrl(url: string): PeerAddress | undefined {
  const match = UNIX_URL.exec(url);
  if (match === null) return undefined;
  const [, scheme = "", file, path = ""] = match;
  const host = file?.replace(/:\d*$/, "") ?? "localhost";
  return { secure: scheme.toLowerCase() === "unixs", host, port: 0, socketPath: file ?? path };
}

function parseTcpUrl(url: string): PeerAddress | undefined {
  const match = TCP_URL.exec(url);
  if (match === null) return undefined;
  const [, scheme = "", ipv6Address, otherHost = "", portText] = match;
  const port = Number(portText);
  if (port > 65_535) return undefined;
  return { secure: scheme.toLowerCase() === "https", host: ipv6Address ?? otherHost, port };
}

/**
 * Chooses which of a peer's URLs to dial, like etcd's `urlPicker`. It keeps a URL while that works,
 * and moves on to the next URL after a failure.
 */
export class UrlPicker {
  #urls: readonly string[];
  #pickedIndex = 0;

  /** @param urls must be valid, and not empty */
  constructor(urls: readonly string[]) {
    this.#urls = urls;
  }

  /** Replaces the URLs, and starts again with the first. */
  update(urls: readonly string[]): void {
    this.#urls = urls;
    this.#pickedIndex = 0;
  }

  pick(): string {
    return this.#urls[this.#pickedIndex]!;
  }

  /** Reports that `url` has failed. This has no effect if the picker has already moved on. */
  onUnreachable(url: string): void {
    if (this.pick() === url) this.#pickedIndex = (this.#pickedIndex + 1) % this.#urls.length;
  }
}
