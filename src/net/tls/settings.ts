/** The settings of TLS, corresponding to etcd's `TLSInfo`, and their validation. */
import { cipherList } from "./cipher-suites.ts";
import { invalidTls } from "./errors.ts";

/** The path of a file, or the file's content. */
export type PemSource = { readonly path: string } | { readonly pem: string };

/** A version of TLS, as etcd's flags name it. */
export type TlsVersion = "TLS1.2" | "TLS1.3";

/**
 * A record of the revoked certificates, or of the removed CAs, that a port has ever learned of. It
 * only grows. Revoked certificates are recorded by their serial numbers from the optional
 * revocation lists, and removed CAs by their fingerprints.
 */
export interface KnownRevocations {
  /** The serial numbers or fingerprints, in hexadecimal. */
  readonly serials: ReadonlySet<string>;
  /**
   * Adds numbers to the record. It is called at each check of the files, mostly with no new number,
   * so that a stored record can repeat a failed write.
   */
  remember(serials: readonly string[]): void;
}

/** The TLS settings of one port. */
export interface TlsSettings {
  /**
   * The certificate for incoming connections. Outgoing connections use it, too, unless
   * `clientCertificate` is set.
   */
  readonly certificate?: PemSource;
  readonly key?: PemSource;
  /**
   * Makes the member issue its own certificates for these hosts, instead of reading them from
   * files. `key` is the private key of a CA in `trustedAuthority`.
   */
  readonly issuing?: { readonly key: PemSource; readonly hosts: readonly string[] };
  /**
   * Which port of a member this is, and the hosts for which its certificate should be valid. If
   * set, the member checks its own certificates and warns of faults.
   */
  readonly served?:
    | { readonly port: "client" | "peer"; readonly hosts: readonly string[] }
    | undefined;
  /** A separate certificate for outgoing connections. */
  readonly clientCertificate?: PemSource;
  readonly clientKey?: PemSource;

  /** The certificates of the trusted CAs. By default the system's CAs are trusted. */
  readonly trustedAuthority?: PemSource;
  /** Whether clients need a certificate. Setting `trustedAuthority` implies this. */
  readonly clientCertificateRequired?: boolean;
  /** A list of revoked certificates, in DER or PEM. */
  readonly revocationList?: PemSource;
  /** The paths of further revocation lists, which need not exist. */
  readonly optionalRevocationList?: string | readonly string[];
  /**
   * Records the serial numbers that the optional lists have ever contained. By default they are
   * kept only in memory.
   */
  readonly knownRevocations?: KnownRevocations;
  /** Records the CAs that were removed from `trustedAuthority`. */
  readonly removedAuthorities?: KnownRevocations;

  /**
   * The other side's certificate must have one of these common names. This cannot be combined with
   * `allowedHostnames`.
   */
  readonly allowedNames?: readonly string[];
  /** The other side's certificate must be valid for one of these hosts or addresses. */
  readonly allowedHostnames?: readonly string[];
  /**
   * Accepts a client's certificate even if its hosts do not match the address that the client
   * connects from.
   */
  readonly anyClientAddress?: boolean;
  /** Disables the verification of server certificates, for self-signed certificates. */
  readonly unverified?: boolean;
  /** The name for which server certificates must be valid, instead of the URL's host. */
  readonly serverName?: string;

  /**
   * The cipher suites, by Go's names. An empty list means Go's default. The suites of TLS 1.3 are
   * always enabled.
   */
  readonly cipherSuites?: readonly string[];
  /** The default is TLS 1.2. */
  readonly minVersion?: TlsVersion;
  readonly maxVersion?: TlsVersion;
}

/**
 * Checks the settings that can be checked without reading a file.
 *
 * @throws TlsError `TLS_INVALID` if settings contradict each other, or a suite or version is
 *   unknown
 */
export function assertConsistent(settings: TlsSettings): void {
  const {
    allowedNames,
    allowedHostnames,
    clientCertificate,
    clientKey,
    cipherSuites = [],
  } = settings;
  if ((allowedNames?.length ?? 0) > 0 && (allowedHostnames?.length ?? 0) > 0) {
    throw invalidTls(
      "allowed common names and allowed hostnames cannot be combined: set only one of them",
    );
  }
  if ((clientCertificate === undefined) !== (clientKey === undefined)) {
    throw invalidTls("a client certificate and its key must be set together: set both or neither");
  }

  // This throws for an unknown or unsupported suite.
  cipherList(cipherSuites);
  const problem = versionsProblem(settings);
  if (problem !== undefined) throw invalidTls(problem);
}

/**
 * Returns etcd's error text for an unknown version or an invalid combination of versions and
 * suites, or undefined if they are valid.
 */
export function versionsProblem({
  minVersion = "",
  maxVersion = "",
  cipherSuites = [],
}: {
  readonly minVersion?: string | undefined;
  readonly maxVersion?: string | undefined;
  readonly cipherSuites?: readonly string[] | undefined;
}): string | undefined {
  const unknown = [minVersion, maxVersion].find(
    (version) => !["", "TLS1.2", "TLS1.3"].includes(version),
  );
  if (unknown !== undefined) {
    return `unexpected TLS version "${unknown}" (must be one of: TLS1.2, TLS1.3)`;
  }
  if (maxVersion !== "" && minVersion > maxVersion) {
    return `min version (${minVersion}) is greater than max version (${maxVersion})`;
  }
  if (minVersion === "TLS1.3" && cipherSuites.length > 0) {
    return "cipher suites cannot be configured when only TLS1.3 is enabled";
  }
  return undefined;
}
