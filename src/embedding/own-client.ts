/**
 * Creates `walnut.client`, the client of a program's own member. It is an ordinary client on one of
 * the member's client URLs, but it derives its TLS options from the member's.
 */
import { withoutUndefined } from "../base/input/optional.ts";
import { PEM_FILE, readLimitedFile } from "../base/platform/node/limited-file.ts";
import { Etcd, type EtcdOptions, type EtcdTls } from "../client/etcd.ts";
import { leaseDeputies } from "../client/sessions/lease-deputy.ts";
import { maybeIssueOwnClientCertificate } from "../host/ports/tls-settings.ts";
import type { ClientTls } from "../host/ports/tls.ts";
import type { RunningMember } from "./running-member.ts";

/**
 * Opens the client. It prefers a URL with TLS if `options.tls` is set, and otherwise a URL without
 * TLS. By default it ignores the proxy variables of the environment.
 *
 * @param portTls the TLS options of the member's client port
 * @throws TypeError for an unknown option, or the error of a certificate file that cannot be read
 */
export function openOwnClient(
  member: RunningMember,
  portTls: ClientTls | undefined,
  options: EtcdOptions,
): Etcd {
  const { clientUrls } = member.info;
  const prefersTls = options.tls !== undefined;
  const url = clientUrls.find((candidate) => usesTls(candidate) === prefersTls) ?? clientUrls[0]!;
  const tlsOption = usesTls(url) ? { tls: clientTlsOf(portTls ?? {}, options.tls ?? {}) } : {};

  const etcd = new Etcd(replaceWildcardHost(url), {
    proxyVariables: {},
    ...withoutUndefined(options),
    ...tlsOption,
  });
  if (member.leaseDeputy !== undefined) leaseDeputies.set(etcd.client, member.leaseDeputy);
  return etcd;
}

function usesTls(url: string): boolean {
  return /^(https|unixs):/.test(url);
}

/**
 * Replaces a host that means "all interfaces" with an address that a client can connect to. That is
 * 127.0.0.1 even for `[::]`, because such a port accepts IPv4 too, and the machine may lack `::1`.
 */
function replaceWildcardHost(url: string): string {
  return url.replace(/:\/\/(0\.0\.0\.0|\[::\]):/, "://127.0.0.1:");
}

/**
 * Completes the TLS options that the program has given for its client.
 *
 * The server's certificate is verified only if the program gives `ca` or `serverName`. This process
 * has bound the port itself, so the certificate proves nothing more, and it is seldom valid for the
 * address that the client dials.
 */
function clientTlsOf(portTls: ClientTls, given: EtcdTls): EtcdTls {
  const anyServer = given.ca === undefined && given.serverName === undefined;
  const certificate = given.cert === undefined ? maybeClientCertificate(portTls) : undefined;
  return { anyServer, ...certificate, ...withoutUndefined(given) };
}

/**
 * Returns a certificate and key with which the client can pass the port's check. A port with a CA's
 * key issues them. Otherwise, if the port requires a certificate, the port's own files are used.
 */
function maybeClientCertificate(portTls: ClientTls): EtcdTls | undefined {
  if (portTls.caKeyFile !== undefined) return maybeIssueOwnClientCertificate(portTls);

  const isRequired = portTls.clientCertAuth === true || portTls.trustedCaFile !== undefined;
  const certFile = portTls.clientCertFile ?? portTls.certFile;
  const keyFile = portTls.clientKeyFile ?? portTls.keyFile;
  if (!isRequired || certFile === undefined || keyFile === undefined) return undefined;
  return { cert: readLimitedFile(certFile, PEM_FILE), key: readLimitedFile(keyFile, PEM_FILE) };
}
