/**
 * Turns the contents of a port's files into its certificates: parses them, checks that the keys
 * match, and issues certificates if the member has the key of a CA.
 */
import { MEMBER_CERTIFICATE_MS } from "../../base/certificates.ts";
import { describeError } from "../../base/errors.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import {
  issue,
  MEMBER_NAME,
  memberHosts,
  type OwnAuthorities,
  readAuthorities,
} from "./authority.ts";
import { invalidTls } from "./errors.ts";
import { rejectRemovedAuthorities } from "./revocation/removed-authorities.ts";
import { describeSource } from "./reloading-files.ts";
import type { PemSource, TlsSettings } from "./settings.ts";
import { type KeyPair, readKeyPair } from "./x509/key-pair.ts";
import { cleanPem, pemBlocks } from "./x509/pem.ts";
import { systemAuthorities } from "./x509/system.ts";
import { type TrustedCertificates, trustedFrom } from "./x509/trusted.ts";

/** The CAs that a port trusts. */
export interface Authorities {
  /** The CAs as PEM, for OpenSSL. It is empty if the system's CAs are used. */
  readonly pem: readonly string[];
  readonly trusted: TrustedCertificates;
}

/** The certificates of a port at one time. A change of the files gives a new object. */
export interface LoadedCertificates {
  /** The certificate for incoming connections. */
  readonly server: KeyPair | undefined;
  /**
   * The certificate for outgoing connections. It is the same object as `server` unless the port has
   * a separate client certificate.
   */
  readonly client: KeyPair | undefined;
  readonly authorities: Authorities;
  /**
   * The CAs whose keys the member has. It is undefined unless the member issues its own
   * certificates.
   */
  readonly ownAuthorities: OwnAuthorities | undefined;
}

/**
 * Returns the files that the settings name, in the order in which `loadCertificates` expects their
 * contents.
 */
export function sourcesOf(settings: TlsSettings): PemSource[] {
  const { certificate, key, clientCertificate, clientKey, trustedAuthority, issuing } = settings;
  return [certificate, key, clientCertificate, clientKey, trustedAuthority, issuing?.key].filter(
    (source) => source !== undefined,
  );
}

/**
 * Parses the files of a port. It also records the removals of CAs that the file of trusted CAs
 * notes.
 *
 * @param contents the contents of `sourcesOf(settings)`
 * @throws TlsError `TLS_INVALID`
 */
export function loadCertificates(
  settings: TlsSettings,
  contents: readonly Buffer[],
): LoadedCertificates {
  const { certificate, key, clientCertificate, clientKey, trustedAuthority, issuing } = settings;
  const remaining = [...contents];
  const takePair = (certificateSource?: PemSource, keySource?: PemSource): KeyPair | undefined => {
    if (certificateSource === undefined || keySource === undefined) return undefined;
    return parsePair([certificateSource, keySource], remaining.splice(0, 2));
  };
  const server = takePair(certificate, key);
  const client = takePair(clientCertificate, clientKey) ?? server;

  const [authorityFile, authorityKeyFile] = remaining;
  if (authorityFile !== undefined && settings.removedAuthorities !== undefined) {
    rejectRemovedAuthorities(
      describeSource(trustedAuthority!),
      authorityFile,
      settings.removedAuthorities,
    );
  }
  const authorities = parseAuthorities(trustedAuthority, authorityFile);
  if (issuing === undefined) return { server, client, authorities, ownAuthorities: undefined };

  const ownAuthorities = readAuthorities(
    { name: describeSource(trustedAuthority!), bytes: authorityFile! },
    { name: describeSource(issuing.key), bytes: authorityKeyFile! },
  );
  return { ...issuePairs(ownAuthorities, settings), authorities, ownAuthorities };
}

/** Issues a member's certificates for incoming and outgoing connections. */
export function issuePairs(
  { signer }: OwnAuthorities,
  { issuing, allowedNames = [], allowedHostnames = [] }: TlsSettings,
): Pick<LoadedCertificates, "server" | "client"> {
  // If only some common names are allowed, the certificates get the first of them. All members have
  // the same settings, so they accept that name.
  const common = { commonName: allowedNames[0] ?? MEMBER_NAME, lifeMs: MEMBER_CERTIFICATE_MS };
  const hosts = memberHosts(signer, issuing!.hosts);

  // Send the CA with the server's certificate. OpenSSL would otherwise add it itself, after
  // verifying the chain anew for each handshake.
  const { cert, key } = issue(signer, { ...common, uses: ["server"], hosts }, wallNow());
  const authority = signer.certificate.x509.toString();
  const server = { cert: cert.endsWith(authority) ? cert : cert + authority, key };

  // The client's certificate names no host, so that it is accepted from any address, as behind NAT.
  // It needs the hosts only if the other members check them against allowed hostnames.
  const clientHosts = allowedHostnames.length > 0 ? hosts : [];
  const client = issue(signer, { ...common, uses: ["client"], hosts: clientHosts }, wallNow());
  return { server, client };
}

/** Parses the file of trusted CAs. Without such a file, the system's CAs are trusted. */
function parseAuthorities(source: PemSource | undefined, file: Buffer | undefined): Authorities {
  if (source === undefined || file === undefined) {
    return {
      pem: [],
      // This is a getter so that the system's CAs are loaded only when a certificate is verified.
      get trusted() {
        return systemAuthorities();
      },
    };
  }

  const blocks = pemBlocks(file, describeSource(source));
  try {
    return { pem: blocks.map(cleanPem), trusted: trustedFrom(blocks) };
  } catch (cause) {
    throw invalidTls(
      `${describeSource(source)} contains no valid authority certificate: ${describeError(cause)}`,
      cause,
    );
  }
}

function parsePair(
  sources: readonly PemSource[],
  [certificates, keys]: readonly Buffer[],
): KeyPair {
  try {
    return readKeyPair(certificates!, keys!);
  } catch (cause) {
    const names = sources.map(describeSource).join(" and ");
    throw invalidTls(`${names} are not a certificate and its key: ${describeError(cause)}`, cause);
  }
}
