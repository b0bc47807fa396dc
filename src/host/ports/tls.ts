/**
 * The TLS options of a port, and the checks that need no I/O. The client ports and the peer port
 * take the same options. They are the counterpart of etcd's `transport.TLSInfo`.
 *
 * A port gets its certificate in one of three ways:
 *
 * - It reads the certificate from `certFile` and `keyFile`, as in etcd.
 * - With `auto`, it generates a self-signed certificate, as with etcd's `--auto-tls`.
 * - With `caKeyFile`, it issues the certificate itself, with the key of the cluster's certificate
 *   authority (CA). etcd has no such option.
 */
import { isIP } from "node:net";
import { cipherList } from "../../net/tls/cipher-suites.ts";
import { type TlsVersion, versionsProblem } from "../../net/tls/settings.ts";
import { throwInvalidOptions } from "../invalid-options.ts";

/** TLS options of a port. Files are paths of PEM files. */
export interface PortTlsOptions {
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  /** Client certificate for connections to other members; `certFile` by default. */
  readonly clientCertFile?: string | undefined;
  readonly clientKeyFile?: string | undefined;
  /**
   * CA certificates that the other side's certificate is verified against; the system's CAs by
   * default. If it is set, a client certificate is required.
   */
  readonly trustedCaFile?: string | undefined;
  /**
   * The key of a CA in `trustedCaFile`, with which the member issues its own certificate at each
   * start and daily. It replaces `certFile` and `keyFile`.
   */
  readonly caKeyFile?: string | undefined;
  /**
   * Further host names and addresses for the certificate that is issued with `caKeyFile`. It always
   * contains localhost and the hosts of the port's URLs.
   */
  readonly certificateHosts?: readonly string[] | undefined;
  /** Whether a client certificate is required. It needs `trustedCaFile`, or a list of allowed names. */
  readonly clientCertAuth?: boolean | undefined;
  /** A list of revoked certificates, in PEM or DER. */
  readonly crlFile?: string | undefined;
  /**
   * Common names that the other side's certificate may have. An empty list allows any name. It
   * cannot be combined with `allowedHostnames`.
   */
  readonly allowedCommonNames?: readonly string[] | undefined;
  /**
   * The other side's certificate must be valid for one of these host names or addresses. An empty
   * list allows any host.
   */
  readonly allowedHostnames?: readonly string[] | undefined;
  /**
   * Use a self-signed certificate, generated in the data directory. Certificates of the other side
   * are not verified then.
   */
  readonly auto?: boolean | undefined;
  /** Validity period of the generated certificate in years; 1 by default. */
  readonly selfSignedValidityYears?: number | undefined;
  /** Cipher suites for TLS 1.2, by Go's names. An empty list selects Go's default set. */
  readonly cipherSuites?: readonly string[] | undefined;
  /** The lowest version of TLS to accept; TLS1.2 by default. */
  readonly minVersion?: TlsVersion | undefined;
  readonly maxVersion?: TlsVersion | undefined;
}

/**
 * TLS options for clients. With `clientCertAuth` the common name of a client's certificate is its
 * user name, unless it sends a token.
 */
export type ClientTls = PortTlsOptions;

/** TLS options for connections between members. */
export interface PeerTls extends PortTlsOptions {
  /** Accepts certificates that do not contain the address from which the member connects. */
  readonly anyClientAddress?: boolean | undefined;
  /**
   * The name that certificates of other members must be valid for, instead of the host in their
   * URL.
   */
  readonly serverName?: string | undefined;
}

/** The TLS options that the flags of the `walnut` command can set. */
export interface ServerFlagsTls extends PeerTls {
  /** The cluster directory. Its revocation list applies even if flags replace its other files. */
  readonly clusterDir?: string | undefined;
}

/**
 * How the names of a port's TLS flags begin: `--cert-file` for clients, `--peer-cert-file` for
 * peers.
 */
export type TlsFlagPrefix = "--" | "--peer-";

/** Matches a host name, which may begin with the wildcard `*.`. */
const HOST_NAME = /^(\*\.)?[\w-]+(\.[\w-]+)*\.?$/;

/** Whether the port uses a self-signed certificate. Given files take precedence over `auto`. */
export function usesGeneratedCertificate(tls: PortTlsOptions): boolean {
  const hasFile = (tls.certFile ?? tls.keyFile ?? tls.caKeyFile) !== undefined;
  return tls.auto === true && !hasFile;
}

/**
 * Whether TLS admits only known clients: their certificates must come from the cluster's CA, or
 * have an allowed name. `clientCertAuth` alone is not enough, because it would then trust the
 * system's CAs, which sign for anybody.
 */
export function requiresCertificates(tls: PortTlsOptions): boolean {
  const { allowedCommonNames = [], allowedHostnames = [] } = tls;
  const hasOwnCertificate = (tls.certFile ?? tls.caKeyFile) !== undefined;
  const hasAllowedNames = allowedCommonNames.length + allowedHostnames.length > 0;
  const admitsOnlyAllowedNames = tls.clientCertAuth === true && hasAllowedNames;
  return hasOwnCertificate && (tls.trustedCaFile !== undefined || admitsOnlyAllowedNames);
}

/**
 * Checks the options that are rejected even if no URL uses TLS: the TLS versions, cipher suites and
 * validity period, as in etcd, and the options that belong to `caKeyFile`.
 *
 * @throws MemberError `OPTIONS_INVALID`, TlsError `TLS_INVALID`
 */
export function checkTlsOptions(tls: PortTlsOptions, prefix: TlsFlagPrefix): void {
  if (tls.caKeyFile !== undefined) checkCaKeyOptions(tls, prefix);

  const problem = versionsProblem(tls);
  if (problem !== undefined) {
    throwInvalidOptions(
      `${problem}: check --tls-min-version, --tls-max-version and --cipher-suites`,
    );
  }
  // This throws if a cipher suite is unknown.
  cipherList(tls.cipherSuites ?? []);

  if (usesGeneratedCertificate(tls) && (tls.selfSignedValidityYears ?? 1) <= 0) {
    throwInvalidOptions("--self-signed-cert-validity must be greater than 0 (years)");
  }
}

/** Checks the options of a port that issues its own certificate. */
function checkCaKeyOptions(tls: PortTlsOptions, prefix: TlsFlagPrefix): void {
  const flag = `${prefix}ca-key-file`;
  if (tls.trustedCaFile === undefined) {
    throwInvalidOptions(
      `${flag} needs ${prefix}trusted-ca-file, with the certificate of that authority`,
    );
  }

  const givenFile = tls.certFile ?? tls.keyFile ?? tls.clientCertFile ?? tls.clientKeyFile;
  if (givenFile !== undefined) {
    const names = ["cert-file", "key-file", "client-cert-file", "client-key-file"];
    const fileFlags = names.map((name) => prefix + name).join(", ");
    throwInvalidOptions(
      `with ${flag} the member issues its own certificates: remove that flag, or ${fileFlags}`,
    );
  }

  const invalidHost = tls.certificateHosts?.find(
    (host) => isIP(host) === 0 && !HOST_NAME.test(host),
  );
  if (invalidHost !== undefined) {
    throwInvalidOptions(
      `--certificate-hosts: "${invalidHost}" is not a host name or an address: write it without a scheme or a port`,
    );
  }
}
