/**
 * Rejects options that are meant to limit who may connect to a port, but would have no effect.
 *
 * An example is `--client-cert-auth` with an http URL. etcd accepts such options, and then serves
 * everybody, while its operator believes that the port is protected. These checks do no I/O.
 */
import { isOnNetwork } from "../../base/addresses/addresses.ts";
import { throwInvalidOptions } from "../invalid-options.ts";
import {
  type PortTlsOptions,
  requiresCertificates,
  type TlsFlagPrefix,
  usesGeneratedCertificate,
} from "./tls.ts";

/** An address on which a member listens. Several URLs may share it. */
export interface Listener {
  /** Any of the address's URLs. */
  readonly url: string;
  /**
   * Whether at least one of the address's URLs uses TLS. An operator who lists an address with both
   * http and https means to serve both.
   */
  readonly hasTls: boolean;
}

/**
 * Checks the options of the client ports.
 *
 * @throws MemberError `OPTIONS_INVALID`
 */
export function checkClientAdmission(
  tls: PortTlsOptions,
  listeners: readonly Listener[],
  metricsListeners: readonly Listener[],
): void {
  if (tls.clientCertAuth === true) checkListenersUseTls("--client-cert-auth", listeners);

  const flag = firstSetFlag({
    "--client-cert-auth": tls.clientCertAuth === true,
    "--trusted-ca-file": tls.trustedCaFile !== undefined,
    "--client-cert-allowed-cn": hasNames(tls.allowedCommonNames),
    "--client-cert-allowed-hostname": hasNames(tls.allowedHostnames),
    "--client-crl-file": tls.crlFile !== undefined,
  });
  // These flags also protect a metrics port, so they have an effect if only that port uses TLS.
  const allListeners = [...listeners, ...metricsListeners];
  if (flag !== undefined) checkCertificatesAreVerified(flag, tls, allListeners, "--");
}

/**
 * Checks the options of the peer port.
 *
 * @throws MemberError `OPTIONS_INVALID`
 */
export function checkPeerAdmission(tls: PortTlsOptions, listeners: readonly Listener[]): void {
  if (tls.clientCertAuth === true) checkListenersUseTls("--peer-client-cert-auth", listeners);

  const flag = firstSetFlag({
    "--peer-client-cert-auth": tls.clientCertAuth === true,
    // A member that listens without TLS still needs the CA, to dial members that have moved to TLS.
    "--peer-trusted-ca-file": tls.trustedCaFile !== undefined && anyHasTls(listeners),
    "--peer-cert-allowed-cn": hasNames(tls.allowedCommonNames),
    "--peer-cert-allowed-hostname": hasNames(tls.allowedHostnames),
    "--peer-crl-file": tls.crlFile !== undefined,
  });
  if (flag !== undefined) checkCertificatesAreVerified(flag, tls, listeners, "--peer-");
}

/** Returns the name of the first flag that is set, for an error message. */
function firstSetFlag(isSetByFlag: Readonly<Record<string, boolean>>): string | undefined {
  return Object.keys(isSetByFlag).find((flag) => isSetByFlag[flag]);
}

/** Whether a list has a real name. A flag with an empty value gives a list with one empty name. */
function hasNames(names: readonly string[] = []): boolean {
  return names.some((name) => name !== "");
}

function anyHasTls(listeners: readonly Listener[]): boolean {
  return listeners.some((listener) => listener.hasTls);
}

/**
 * Rejects `flag` if a listener without TLS would bypass it. Beside a listener with TLS, a listener
 * that only this machine can reach is allowed, because that is a common way in for local tools.
 */
function checkListenersUseTls(flag: string, listeners: readonly Listener[]): void {
  const allowsLocalPlaintext = anyHasTls(listeners);
  const unprotected = listeners.find(({ hasTls, url }) => {
    if (hasTls) return false;
    return !allowsLocalPlaintext || isOnNetwork(url);
  });
  if (unprotected === undefined) return;
  throwInvalidOptions(
    `${flag} has no effect on ${unprotected.url}, which would serve everybody: change that URL to https, or remove ${flag}`,
  );
}

/** Rejects `flag` unless some listener uses TLS, and TLS admits only known certificates. */
function checkCertificatesAreVerified(
  flag: string,
  tls: PortTlsOptions,
  listeners: readonly Listener[],
  prefix: TlsFlagPrefix,
): void {
  if (listeners.length === 0) return;
  if (!anyHasTls(listeners)) checkListenersUseTls(flag, listeners);
  if (requiresCertificates(tls)) return;

  if (usesGeneratedCertificate(tls)) {
    throwInvalidOptions(
      `${flag} checks no certificate with ${prefix}auto-tls: set ${prefix}cert-file, ${prefix}key-file and ${prefix}trusted-ca-file, or remove ${flag}`,
    );
  }
  const outcome =
    tls.clientCertAuth === true
      ? "would admit any certificate of a public CA"
      : "would admit a client without a certificate";
  throwInvalidOptions(`${flag} ${outcome}: name your own CA with ${prefix}trusted-ca-file`);
}
