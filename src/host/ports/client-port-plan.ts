/**
 * Turns the listen URLs for clients into a list of ports to bind. It does no I/O.
 *
 * As in etcd, there are three lists of URLs:
 *
 * - `--listen-client-urls` serve gRPC and HTTP, or only gRPC if the next list is not empty.
 * - `--listen-client-http-urls` serve only HTTP.
 * - `--listen-metrics-urls` serve metrics and health.
 *
 * URLs of one list with the same host and port share one port. If such a port has both an http and
 * an https URL, the first byte of each connection shows whether it uses TLS. URLs of different
 * lists must not overlap.
 */
import { includesAddress, listeningHost } from "../../base/addresses/addresses.ts";
import type { Optional } from "../../base/input/optional.ts";
import type { Address } from "../../base/platform/address.ts";
import type { ClientHttpOptions, ClientTraffic } from "../../server/api/client-port.ts";
import type { ClientLimits } from "./client-limits.ts";
import { throwInvalidOptions } from "../invalid-options.ts";
import type { ClientTls } from "./tls.ts";

/** Where clients are served, and how. */
export interface ClientPortsOptions {
  /** Each URL is `http://HOST:PORT`, `https://HOST:PORT`, `unix://PATH` or `unixs://PATH`. */
  readonly listenClientUrls: readonly string[];
  readonly listenClientHttpUrls: readonly string[];
  readonly listenMetricsUrls: readonly string[];
  readonly advertiseClientUrls?: readonly string[] | undefined;
  readonly clientTls: ClientTls | undefined;
  readonly clientLimits: ClientLimits | undefined;
  /** The JSON gateway, and the access rules for HTTP. */
  readonly http: Optional<ClientHttpOptions> | undefined;
  /** Whether the member also has a peer port, for which file descriptors must be reserved. */
  readonly servesPeers: boolean;
}

/** What a port serves. */
export type PortTraffic = ClientTraffic | "metrics";

/** An address to listen on, with all URLs that name it. */
export interface PlannedPort {
  readonly address: Address;
  readonly urls: readonly ListenUrl[];
  readonly traffic: PortTraffic;
}

export interface ListenUrl {
  /** The flag that lists this URL. */
  readonly flag: string;
  /** The URL as the user wrote it. */
  readonly text: string;
  readonly usesTls: boolean;
  /** The host and port in a normal form, or a socket's path. URLs with the same key share a port. */
  readonly portKey: string;
  /** The host as written, without the brackets of IPv6. It is empty for a Unix socket. */
  readonly host: string;
  readonly address: Address;
}

/**
 * Returns the ports for all three lists of URLs, in the order of the lists.
 *
 * @throws MemberError `OPTIONS_INVALID` if a URL is malformed or overlaps a URL of another list
 */
export function planClientPorts(options: ClientPortsOptions): PlannedPort[] {
  const { listenClientUrls, listenClientHttpUrls, listenMetricsUrls } = options;
  const clientTraffic = listenClientHttpUrls.length > 0 ? "grpc" : "grpc+http";
  const clientPorts = planPortsOfFlag("--listen-client-urls", listenClientUrls, clientTraffic);

  const httpPorts = planPortsOfFlag("--listen-client-http-urls", listenClientHttpUrls, "http");
  for (const httpPort of httpPorts) {
    if (!clientPorts.some((clientPort) => overlap(httpPort, clientPort))) continue;
    throwInvalidOptions(
      `cannot bind both --listen-client-urls and --listen-client-http-urls on the same url ${httpPort.urls[0]!.text}: use a separate port for HTTP`,
    );
  }

  const apiPorts = [...clientPorts, ...httpPorts];
  const metricsPorts = planPortsOfFlag("--listen-metrics-urls", listenMetricsUrls, "metrics");
  for (const metricsPort of metricsPorts) {
    const overlapped = apiPorts.find((apiPort) => overlap(metricsPort, apiPort));
    if (overlapped === undefined) continue;
    const { flag, text } = overlapped.urls[0]!;
    throwInvalidOptions(
      `--listen-metrics-urls=${metricsPort.urls[0]!.text} overlaps ${flag}=${text}: use a separate port for metrics`,
    );
  }

  return [...apiPorts, ...metricsPorts];
}

/** Whether at least one of the port's URLs uses TLS. */
export function hasTlsUrl({ urls }: PlannedPort): boolean {
  return urls.some((url) => url.usesTls);
}

/**
 * Whether `wider` would also receive the connections to `narrower`, so that the system would not
 * bind both. For example, `0.0.0.0:2379` covers `127.0.0.1:2379`.
 */
export function covers(wider: PlannedPort, narrower: PlannedPort): boolean {
  const { address } = narrower;
  if (wider.address.kind === "unix") {
    return address.kind === "unix" && wider.address.path === address.path;
  }
  return address.kind === "tcp" && includesAddress(wider.address, address);
}

function overlap(first: PlannedPort, second: PlannedPort): boolean {
  return covers(first, second) || covers(second, first);
}

function planPortsOfFlag(
  flag: string,
  urlTexts: readonly string[],
  traffic: PortTraffic,
): PlannedPort[] {
  const allUrls = urlTexts.map((text) => parseListenUrl(flag, text));
  const urlsByPort = Map.groupBy(allUrls, (url) => url.portKey);
  return [...urlsByPort.values()].map((urls) => ({ address: urls[0]!.address, urls, traffic }));
}

/** The groups are the scheme and the path. */
const UNIX_URL = /^(unixs?):\/\/(.+)$/;
/** The groups are the scheme, the host (with the brackets of IPv6) and the port. */
const TCP_URL = /^(https?):\/\/(\[[^\]]+\]|[^/:]*):(\d+)\/?$/;

function parseListenUrl(flag: string, text: string): ListenUrl {
  const unixMatch = UNIX_URL.exec(text);
  if (unixMatch !== null) {
    const path = unixMatch[2]!;
    const usesTls = unixMatch[1] === "unixs";
    return { flag, text, usesTls, portKey: path, host: "", address: { kind: "unix", path } };
  }

  const tcpMatch = TCP_URL.exec(text);
  if (tcpMatch === null) {
    throwInvalidOptions(
      `${flag}: "${text}" is not supported; use http(s)://HOST:PORT or unix(s)://PATH`,
    );
  }
  const writtenHost = tcpMatch[2]!;
  const portText = tcpMatch[3]!;
  const port = Number(portText);
  const host = writtenHost.replace(/^\[|\]$/g, "");
  const boundHost = hostToBind(host);
  // With port 0 the system picks a new port each time, so two spellings of a host do not collide.
  const keyHost = port === 0 ? writtenHost : (listeningHost(boundHost) ?? "");
  return {
    flag,
    text,
    usesTls: tcpMatch[1] === "https",
    portKey: `${keyHost}:${portText}`,
    host,
    address: { kind: "tcp", host: boundHost, port },
  };
}

function hostToBind(host: string): string {
  // etcd listens on IPv4 for localhost, because Go resolves that name to IPv4 first.
  if (host === "localhost") return "127.0.0.1";
  // An empty host means all interfaces.
  if (host === "") return "::";
  return host;
}
