/** Loads the TLS of the client ports and of the metrics ports, which share their options. */
import type { Log } from "../../base/platform/log.ts";
import type { Platform } from "../../base/platform/platform.ts";
import type { PortTls } from "../../net/grpc/port.ts";
import { loadTls, type Tls } from "../../net/tls/load-tls.ts";
import { logRejectedConnection } from "../../net/tls/rejected-connections.ts";
import {
  type ClientPortsOptions,
  hasTlsUrl,
  type ListenUrl,
  type PlannedPort,
} from "./client-port-plan.ts";
import { tlsSettings, withWithdrawalRecords } from "./tls-settings.ts";
import type { ClientTls } from "./tls.ts";

export interface ClientPortsTls {
  /** The certificates of the ports for gRPC and HTTP, which the metrics and pages report. */
  readonly loaded: Tls;
  /** What a port for gRPC or HTTP needs for its handshakes. */
  readonly forApi: PortTls;
  /** What a metrics port needs for its handshakes. Undefined unless a metrics URL uses TLS. */
  readonly forMetrics: PortTls | undefined;
  /** Whether a port for gRPC or HTTP asks its clients for a certificate. */
  readonly apiAsksForCertificates: boolean;
}

/**
 * Reads or generates the certificates, and warns of options that are ignored. Returns undefined if
 * no URL uses TLS. As in etcd, no certificate is read then.
 *
 * @throws TlsError, DiskError
 */
export async function loadClientPortsTls(
  options: ClientPortsOptions,
  ports: readonly PlannedPort[],
  dataDir: string,
  platform: Platform,
): Promise<ClientPortsTls | undefined> {
  const { clientTls = {}, advertiseClientUrls: advertiseUrls } = options;
  const { log } = platform;
  const urls = ports.flatMap((port) => port.urls);
  warnOfPlaintextUrls(clientTls, urls, log);
  if (!urls.some(({ usesTls }) => usesTls)) return undefined;
  if (hasCertificateFiles(clientTls) && clientTls.auto === true) {
    log.warn("ignoring client auto TLS since certs given");
  }

  const hosts = urls.map(({ host }) => host).filter((host) => host !== "");
  const identity = { dataDir, port: "client", hosts, advertiseUrls } as const;
  const givenSettings = await tlsSettings(clientTls, identity, platform);
  const settings = await withWithdrawalRecords(givenSettings, "client", dataDir, platform);

  // A client's certificate need not contain the address from which it connects. On a metrics port
  // it must, because certificates are checked there like those of members.
  const loaded = loadTls({ ...settings, anyClientAddress: true }, log);
  const forApi = { ...portTlsOf(loaded, log), gatewayCertAuth: options.http?.gatewayCertAuth };
  const tlsPorts = ports.filter(hasTlsUrl);
  const forMetrics = tlsPorts.some(({ traffic }) => traffic === "metrics")
    ? portTlsOf(loadTls({ ...settings, served: undefined }, log), log)
    : undefined;

  const asksForCertificates =
    settings.clientCertificateRequired === true || settings.trustedAuthority !== undefined;
  const apiUsesTls = tlsPorts.some(({ traffic }) => traffic !== "metrics");
  return { loaded, forApi, forMetrics, apiAsksForCertificates: asksForCertificates && apiUsesTls };
}

/** Logs etcd's warnings for each client URL on which the TLS options have no effect. */
function warnOfPlaintextUrls(tls: ClientTls, urls: readonly ListenUrl[], log: Log): void {
  for (const { text, usesTls, flag } of urls) {
    if (usesTls || flag === "--listen-metrics-urls") continue;
    const fields = { "client-url": text };
    if (hasCertificateFiles(tls)) {
      log.warn(
        "scheme is http or unix while key and cert files are present; ignoring key and cert files",
        fields,
      );
    }
    if (tls.clientCertAuth === true) {
      log.warn(
        "scheme is http or unix while --client-cert-auth is enabled; ignoring client cert auth for this URL",
        fields,
      );
    }
  }
}

function hasCertificateFiles({ certFile, keyFile }: ClientTls): boolean {
  return certFile !== undefined || keyFile !== undefined;
}

/** Adapts loaded certificates to the interface that a port calls during its handshakes. */
function portTlsOf({ server, connections }: Tls, log: Log): PortTls {
  return {
    options: () => server.options(),
    refresh: (listening) => server.refresh(listening),
    poll: () => connections.reloadFiles(),
    rejectionReason: (socket) => server.rejectionReason(socket),
    commonName: (socket) => server.commonName(socket),
    tokenUsers: (socket) => connections.tokenUsersOf(socket),
    refused: (socket, reason) =>
      logRejectedConnection(log, "rejected connection on client endpoint", socket, reason),
  };
}
