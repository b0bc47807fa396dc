/** The TLS options of a port, for a program and for the server's flags, and the checks before anything is opened. */
import { autoTls, cipherList, type TlsSettings, type TlsVersion, versionsProblem } from "../net/tls/index.js";
import type { Platform } from "../base/platform/index.js";
import { makeFolderWithParents, MemberError } from "../server/member/index.js";

/** TLS options of a port. Files are paths of PEM files. */
export interface PortTlsOptions {
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  /** Client certificate for connections to other members; that of the port by default. */
  readonly clientCertFile?: string | undefined;
  readonly clientKeyFile?: string | undefined;
  /** CA certificates that the certificates of the other side are verified against; the system's by default. If set, a client certificate is required. */
  readonly trustedCaFile?: string | undefined;
  /** Whether a client certificate is required. */
  readonly clientCertAuth?: boolean;
  /** A list of revoked certificates, PEM or DER. */
  readonly crlFile?: string | undefined;
  /** Common names allowed in the other side's certificate; any if empty. Excludes `allowedHostnames`. */
  readonly allowedCommonNames?: readonly string[];
  /** Host names or addresses, one of which the other side's certificate must be valid for; any if empty. */
  readonly allowedHostnames?: readonly string[];
  /** Use a self-signed certificate, generated in the data directory. Certificates of the other side are not verified then. */
  readonly auto?: boolean;
  /** Validity period of the generated certificate in years; 1 by default. */
  readonly selfSignedValidityYears?: number;
  /** Cipher suites for TLS 1.2, by Go's names; Go's default set if empty. */
  readonly cipherSuites?: readonly string[];
  /** TLS1.2 by default. */
  readonly minVersion?: TlsVersion | undefined;
  readonly maxVersion?: TlsVersion | undefined;
}

/** TLS options for clients. With `clientCertAuth` the common name of a client's certificate is its user name, unless it sends a token. */
export type ClientTls = PortTlsOptions;

/** TLS options for connections between members. */
export interface PeerTls extends PortTlsOptions {
  /** Accepts certificates that do not contain the address from which the member connects. */
  readonly anyClientAddress?: boolean;
  /** The name that certificates of other members must be valid for, instead of the host in their URL. */
  readonly serverName?: string | undefined;
}

/** The settings for connections to other members. */
export function peerTrustSettings({ trustedCaFile, serverName }: PeerTls = {}): Pick<
  TlsSettings,
  "trustedAuthority" | "serverName"
> {
  return {
    ...(trustedCaFile === undefined ? {} : { trustedAuthority: { path: trustedCaFile } }),
    ...(serverName === undefined ? {} : { serverName }),
  };
}

/** Whether the port uses a generated certificate. Files take precedence. */
export function usesGeneratedCertificate({ auto, certFile, keyFile }: PortTlsOptions): boolean {
  return auto === true && certFile === undefined && keyFile === undefined;
}

/**
 * Converts the options to settings. A certificate is generated where the options ask for one.
 *
 * @param own `hosts` are the names and addresses in a generated certificate
 * @throws TlsError, DiskError
 */
export async function tlsSettings(
  tls: PeerTls,
  own: { readonly dataDir: string; readonly port: "client" | "peer"; readonly hosts: readonly string[] },
  platform: Platform,
): Promise<TlsSettings> {
  const { minVersion, maxVersion } = tls;
  const common = {
    cipherSuites: tls.cipherSuites ?? [],
    ...(minVersion === undefined ? {} : { minVersion }),
    ...(maxVersion === undefined ? {} : { maxVersion }),
  };
  if (usesGeneratedCertificate(tls)) {
    await makeFolderWithParents(platform.disk, own.dataDir);
    // etcd ignores the other options, too: a self-signed certificate identifies nobody.
    return { ...common, ...(await autoTls({ ...own, validityYears: tls.selfSignedValidityYears }, platform)) };
  }
  const file = <Name extends string>(name: Name, path: string | undefined): Partial<Record<Name, { path: string }>> =>
    path === undefined ? {} : ({ [name]: { path } } as Record<Name, { path: string }>);
  return {
    ...common,
    certificate: { path: tls.certFile! },
    key: { path: tls.keyFile! },
    ...file("clientCertificate", tls.clientCertFile),
    ...file("clientKey", tls.clientKeyFile),
    ...peerTrustSettings(tls),
    ...file("revocationList", tls.crlFile),
    clientCertificateRequired: tls.clientCertAuth ?? false,
    allowedNames: tls.allowedCommonNames ?? [],
    allowedHostnames: tls.allowedHostnames ?? [],
    anyClientAddress: tls.anyClientAddress ?? false,
  };
}

/** Reports invalid options. @throws MemberError `OPTIONS_INVALID` */
export function throwInvalidOptions(detail: string): never {
  throw new MemberError("OPTIONS_INVALID", detail);
}

/**
 * Rejects TLS versions, cipher suites and validity periods that etcd rejects at startup, even for ports without TLS.
 *
 * @throws MemberError `OPTIONS_INVALID`, TlsError `TLS_INVALID`
 */
export function checkTlsOptions(tls: PortTlsOptions): void {
  const why = versionsProblem(tls);
  if (why !== undefined) throwInvalidOptions(`${why}: check --tls-min-version, --tls-max-version and --cipher-suites`);
  cipherList(tls.cipherSuites ?? []);
  if (usesGeneratedCertificate(tls) && (tls.selfSignedValidityYears ?? 1) <= 0) {
    throwInvalidOptions("--self-signed-cert-validity must be greater than 0 (years)");
  }
}
