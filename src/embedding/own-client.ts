/** The client that `walnut.client` returns: connected to the program's own member. */
import { withoutUndefined } from "../base/input/optional.ts";
import { PEM_FILE, readLimitedFile } from "../base/platform/node/limited-file.ts";
import { Etcd, type EtcdOptions, type EtcdTls } from "../client/etcd.ts";
import { leaseDeputies } from "../client/sessions/lease-deputy.ts";
import { type ClientTls, maybeIssueOwnClient } from "../host/tls.ts";
import type { RunningMember } from "./running-member.ts";

/**
 * @param serverTls the TLS options of the member's client port
 * @throws TypeError for an unknown option; the error of a certificate file that cannot be read
 */
export function openOwnClient(
  running: RunningMember,
  serverTls: ClientTls | undefined,
  options: EtcdOptions,
): Etcd {
  const { clientUrls } = running.facts;
  const wantsTls = options.tls !== undefined;
  const url = clientUrls.find((each) => isSecure(each) === wantsTls) ?? clientUrls[0]!;
  const tls = isSecure(url) ? { tls: ownTls(serverTls ?? {}, options.tls ?? {}) } : {};
  const etcd = new Etcd(withLoopback(url), {
    proxyVariables: {},
    ...withoutUndefined(options),
    ...tls,
  });
  if (running.leaseDeputy !== undefined) leaseDeputies.set(etcd.client, running.leaseDeputy);
  return etcd;
}

const isSecure = (url: string): boolean => /^(https|unixs):/.test(url);

/**
 * The address for "all interfaces" is none to connect to. That of IPv6 accepts IPv4 too, and `::1`
 * may be missing.
 */
function withLoopback(url: string): string {
  return url.replace(/:\/\/(0\.0\.0\.0|\[::\]):/, "://127.0.0.1:");
}

/**
 * The certificate of a port that this process has bound proves nothing more, and is seldom valid
 * for the address. So it is verified only on request.
 */
function ownTls(server: ClientTls, given: EtcdTls): EtcdTls {
  const anyServer = given.ca === undefined && given.serverName === undefined;
  if (server.caKeyFile !== undefined && given.cert === undefined) {
    return { anyServer, ...maybeIssueOwnClient(server), ...withoutUndefined(given) };
  }
  const certFile = server.clientCertFile ?? server.certFile;
  const keyFile = server.clientKeyFile ?? server.keyFile;
  const isRequired = server.clientCertAuth === true || server.trustedCaFile !== undefined;
  if (!isRequired || given.cert !== undefined || certFile === undefined || keyFile === undefined) {
    return { anyServer, ...withoutUndefined(given) };
  }
  return {
    anyServer,
    cert: readLimitedFile(certFile, PEM_FILE),
    key: readLimitedFile(keyFile, PEM_FILE),
    ...withoutUndefined(given),
  };
}
