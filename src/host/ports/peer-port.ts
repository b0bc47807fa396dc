/**
 * Checks the options of the peer port, loads its certificates, and binds it. `HttpPeers` then
 * speaks etcd's peer protocol on it.
 */
import { isIP } from "node:net";
import type { Optional } from "../../base/input/optional.ts";
import { PEER_REQUESTS_BYTES_MAX, REQUEST_OVERHEAD_BYTES } from "../../base/limits.ts";
import type { Log } from "../../base/platform/log.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { loadClientTls, loadTls, type Tls } from "../../net/tls/load-tls.ts";
import type { TlsSettings } from "../../net/tls/settings.ts";
import type { MemberOptions } from "../../server/member/options.ts";
import { HttpPeers } from "../../server/peer/http-peers.ts";
import type { PeerMetrics } from "../../server/peer/metrics.ts";
import { isPeerUrl, peerAddress } from "../../server/peer/urls.ts";
import { checkPeerAdmission } from "./admission-checks.ts";
import { throwInvalidOptions } from "../invalid-options.ts";
import { peerTrustSettings, tlsSettings, withWithdrawalRecords } from "./tls-settings.ts";
import {
  checkTlsOptions,
  type PeerTls,
  requiresCertificates,
  usesGeneratedCertificate,
} from "./tls.ts";

/** Timeouts of connections between members, in milliseconds. */
export interface PeerTimeouts {
  /**
   * Idle time after which a connection is closed, and time to wait for the response to a request.
   * It limits writes, too.
   */
  readonly readMs: number;
}

/** Where a member listens for other members, and with which certificates. */
interface PeerListenOptions {
  /** Each URL is `http://HOST:PORT`, `https://HOST:PORT`, `unix://FILE` or `unixs://FILE`. */
  readonly listenPeerUrls: readonly string[];
  readonly peerTls?: PeerTls | undefined;
}

/** The fields of `ServerOptions` that the peer port depends on. */
interface PeerPortOptions extends PeerListenOptions {
  readonly peerTimeouts?: PeerTimeouts | undefined;
  readonly dialFromAdvertisedAddress?: boolean | undefined;
  readonly dataDir: string;
  readonly member?:
    | Optional<Pick<MemberOptions, "electionMs" | "requestBytesMax" | "initialAdvertisePeerUrls">>
    | undefined;
}

/** A bound peer port. */
export interface OpenPeerPort {
  readonly peers: HttpPeers;
  /** The listen URLs, with the ports that the system chose. */
  readonly urls: readonly string[];
  /** Undefined if the member has no peer certificate. */
  readonly tls: Tls | undefined;
}

/** Matches the loopback and wildcard addresses, which other hosts cannot connect to. */
const LOOPBACK_OR_WILDCARD = /^(127\.|0\.0\.0\.0$|::1?$)/;

/**
 * Binds the peer port. Returns undefined if there is no URL to listen on.
 *
 * @throws PeerError, TlsError, DiskError
 */
export async function openPeerPort(
  options: PeerPortOptions,
  dependencies: Platform & { readonly metrics: PeerMetrics },
): Promise<OpenPeerPort | undefined> {
  const { listenPeerUrls, peerTimeouts, member } = options;
  const { log } = dependencies;
  if (listenPeerUrls.length === 0) return undefined;
  const advertiseUrls = member?.initialAdvertisePeerUrls;

  const settings = await maybePeerTlsSettings(options, dependencies);
  const tls = settings === undefined ? undefined : loadTls(settings, log);
  const localAddress =
    options.dialFromAdvertisedAddress === true
      ? chooseLocalAddress(advertiseUrls ?? listenPeerUrls, log)
      : undefined;
  // The entry of the largest request that a client may send must fit into one message.
  const entryBytesMax = (member?.requestBytesMax ?? 0) + REQUEST_OVERHEAD_BYTES;

  const peers = await HttpPeers.open(
    {
      listenUrls: listenPeerUrls,
      ...(advertiseUrls === undefined ? {} : { advertiseUrls }),
      // A member without a certificate can still dial members that use TLS.
      tls: tls ?? { client: loadClientTls(peerTrustSettings(options.peerTls), log) },
      localAddress,
      electionMs: member?.electionMs,
      messageBytesMax: Math.max(PEER_REQUESTS_BYTES_MAX, entryBytesMax),
      ...(peerTimeouts === undefined ? {} : { timeouts: { connectionMs: peerTimeouts.readMs } }),
    },
    dependencies,
  );
  return { peers, urls: peers.listenUrls, tls };
}

/** Whether there is a peer port, and all of its URLs admit only members with a known certificate. */
export function checksPeerCertificates(options: PeerListenOptions): boolean {
  const { listenPeerUrls, peerTls = {} } = options;
  if (listenPeerUrls.length === 0) return false;
  return listenPeerUrls.every((url) => peerAddress(url).secure) && requiresCertificates(peerTls);
}

/**
 * Chooses the source address of connections to other members, for etcd's feature gate
 * `SetMemberLocalAddr`. It is the first IP address in `urls` that other hosts can reach. If there
 * is none, this returns undefined, which leaves the choice to the system.
 */
export function chooseLocalAddress(urls: readonly string[], log: Log): string | undefined {
  const hosts = urls.map((url) => peerAddress(url).host);
  const address = hosts.find((host) => isIP(host) !== 0 && !LOOPBACK_OR_WILDCARD.test(host));
  if (address === undefined) {
    log.warn(
      "SetMemberLocalAddr is ignored: no advertised peer URL has an IP address other than loopback",
      { "advertise-peer-urls": urls.join(",") },
    );
  } else {
    log.info("setting member local address", { LocalAddr: address });
  }
  return address;
}

/**
 * Returns the TLS settings, or undefined if the member has no peer certificate. Given files count
 * even if no listen URL uses TLS, but a certificate is generated only if some listen URL does.
 */
async function maybePeerTlsSettings(
  { listenPeerUrls, peerTls = {}, dataDir, member }: PeerPortOptions,
  platform: Platform,
): Promise<TlsSettings | undefined> {
  const listensWithTls = listenPeerUrls.some((url) => /^(https|unixs):/.test(url));
  const generatesCertificate = listensWithTls && usesGeneratedCertificate(peerTls);
  if (!hasCertificateOrCaKey(peerTls) && !generatesCertificate) return undefined;

  const hosts = listenPeerUrls.map((url) => peerAddress(url).host);
  const advertiseUrls = member?.initialAdvertisePeerUrls;
  const identity = { dataDir, port: "peer", hosts, advertiseUrls } as const;
  const settings = await tlsSettings(peerTls, identity, platform);
  return withWithdrawalRecords(settings, "peer", dataDir, platform);
}

/** Whether the options name a certificate with its key, or a CA key that can issue a certificate. */
function hasCertificateOrCaKey({ certFile, keyFile, caKeyFile }: PeerTls): boolean {
  return caKeyFile !== undefined || (certFile !== undefined && keyFile !== undefined);
}

/**
 * Rejects the options that etcd rejects at startup, and those that `admission-checks.ts` rejects.
 * It does no I/O.
 *
 * @throws MemberError `OPTIONS_INVALID`, TlsError `TLS_INVALID`
 */
export function checkPeerPort({ listenPeerUrls, peerTls = {} }: PeerListenOptions): void {
  const unsupportedUrl = listenPeerUrls.find((url) => !isPeerUrl(url));
  if (unsupportedUrl !== undefined) {
    throwInvalidOptions(
      `--listen-peer-urls: "${unsupportedUrl}" is not supported; use http(s):// or unix(s)://`,
    );
  }
  checkTlsOptions(peerTls, "--peer-");

  const { certFile, keyFile, clientCertFile, clientKeyFile } = peerTls;
  const httpsUrl = listenPeerUrls.find((url) => url.startsWith("https:"));
  const canServeTls = peerTls.auto === true || hasCertificateOrCaKey(peerTls);
  if (httpsUrl !== undefined && !canServeTls) {
    throwInvalidOptions(
      `--listen-peer-urls: "${httpsUrl}" needs --peer-cert-file and --peer-key-file (or --peer-auto-tls)`,
    );
  }
  if ((certFile === undefined) !== (keyFile === undefined)) {
    throwInvalidOptions("--peer-cert-file and --peer-key-file must be set together");
  }

  const listeners = listenPeerUrls.map((url) => ({ url, hasTls: peerAddress(url).secure }));
  checkPeerAdmission(peerTls, listeners);

  // Without a certificate file, etcd ignores the remaining options.
  if (certFile === undefined) return;
  if ((clientCertFile === undefined) !== (clientKeyFile === undefined)) {
    throwInvalidOptions("--peer-client-cert-file and --peer-client-key-file must be set together");
  }
  const { allowedCommonNames = [], allowedHostnames = [] } = peerTls;
  if (allowedCommonNames.length > 0 && allowedHostnames.length > 0) {
    throwInvalidOptions(
      "--peer-cert-allowed-cn and --peer-cert-allowed-hostname exclude each other: set only one",
    );
  }
}
