/**
 * Builds the TLS settings of a client's connections.
 *
 * A server's certificate is verified by Go's rules, as in etcd's client, and not by Node's. It must
 * be signed by the given authority, or else by an authority of the system, and it must be valid for
 * the endpoint's host.
 */
import { X509Certificate } from "node:crypto";
import { wallNow } from "../base/platform/node/real-time.ts";
import type { Security } from "../net/channel/dial.ts";
import type { OwnCertificate } from "../net/channel/handshake-error.ts";
import { summaryOf, validityProblem } from "../net/tls/certificate-summary.ts";
import { clientContext } from "../net/tls/client-tls.ts";
import {
  isTrustedAt,
  peerCertificatesOf,
  serverCertificateProblem,
} from "../net/tls/x509/connection.ts";
import { readKeyPair } from "../net/tls/x509/key-pair.ts";
import { pemBlocks } from "../net/tls/x509/pem.ts";
import { systemAuthorities } from "../net/tls/x509/system.ts";
import { trustedFrom } from "../net/tls/x509/trusted.ts";

/** The contents of a client's PEM files, and how to verify the server. */
export interface ClientTls {
  /** The authorities that may sign the server's certificate; the system's when omitted. */
  readonly ca?: Uint8Array | undefined;
  /** The client's own certificate. It is used only together with `key`. */
  readonly cert?: Uint8Array | undefined;
  /** The private key of `cert`. */
  readonly key?: Uint8Array | undefined;
  /** Accepts any certificate. The connection is encrypted, but may be to anybody. */
  readonly anyServer?: boolean | undefined;
  /** The name that the server's certificate must be valid for, instead of the endpoint's host. */
  readonly serverName?: string | undefined;
}

/**
 * Returns the TLS settings for connections to one endpoint.
 *
 * @param target `host:port`, or `unix:path`
 */
export function securityOf(target: string, tls: ClientTls = {}): Security {
  const { cert, key, ca, serverName } = tls;
  const hasCertificate = cert !== undefined && key !== undefined;
  return {
    context: clientContext(hasCertificate ? readKeyPair(cert, key) : undefined),
    rejectionReason: serverCertificateCheck(hostOf(target), tls),
    ownCertificate: hasCertificate
      ? () => describeOwnCertificate(readKeyPair(cert, key).cert, ca)
      : undefined,
    ...(serverName === undefined ? {} : { serverName }),
  };
}

/**
 * Returns the check of a server's certificate. The check returns why the certificate is rejected,
 * or undefined if it is valid. It replaces Node's own check, so nothing may be sent before it has
 * run.
 */
function serverCertificateCheck(host: string, tls: ClientTls): Security["rejectionReason"] {
  const { ca, anyServer = false, serverName = host } = tls;
  if (anyServer) return () => undefined;

  const trusted = ca === undefined ? systemAuthorities() : trustedFrom(pemBlocks(ca));
  return (socket) => serverCertificateProblem(peerCertificatesOf(socket), trusted, serverName);
}

/** Finds what may be wrong with the client's own certificate, to explain a failed handshake. */
function describeOwnCertificate(pem: string, ca: Uint8Array | undefined): OwnCertificate {
  const chain = pemBlocks(Buffer.from(pem)).map(({ bytes }) => new X509Certificate(bytes));
  const summary = summaryOf(chain[0]!);
  const issuers = chain.map((certificate) => summaryOf(certificate).issuer);

  // Most clusters have one authority for servers and clients. So if `ca` has not signed the
  // client's certificate, that is the likely cause of a rejection.
  const hasForeignIssuer = ca !== undefined && !isTrustedBy(ca, chain);
  return {
    validityProblem: validityProblem(summary, wallNow()),
    foreignIssuer: hasForeignIssuer ? JSON.stringify(issuers.at(-1)) : undefined,
  };
}

/** Whether the authorities in `ca` accept a chain, for a client or for a server. */
function isTrustedBy(ca: Uint8Array, chain: X509Certificate[]): boolean {
  const trusted = trustedFrom(pemBlocks(ca));
  const usages = ["client", "server"] as const;
  return usages.some((usage) => isTrustedAt(wallNow(), chain, trusted, usage));
}

/** Returns the host that a certificate must be valid for, which is `localhost` for a socket. */
function hostOf(target: string): string {
  if (target.startsWith("unix:")) return "localhost";
  const hostWithoutPort = target.replace(/:\d+$/, "");
  // An IPv6 address loses its brackets.
  return hostWithoutPort.replace(/^\[(.*)\]$/, "$1");
}
