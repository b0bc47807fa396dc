/**
 * Reads the certificates that a cluster's ports present, and those in the user's `--cert` and
 * `--cacert`, for the certificate checks of `walnut doctor`.
 */
import type { X509Certificate } from "node:crypto";
import {
  certificatesAt,
  certificatesIn,
  summaryOf,
  usesTls,
} from "../../../../client/http-page.ts";
import type { ClientOptions } from "../../../../client/client.ts";
import { parseEndpoint } from "../../../../client/endpoint.ts";
import type { CertificateFacts, CertificateUse } from "../../../../readers/cluster/facts.ts";
import { reasonOf, timeoutSignal } from "../../../../readers/cluster/probe/endpoint-probe.ts";

/** What the TLS handshake with one port has shown. */
interface PortReading {
  /** The port's certificate, followed by its authorities. It is empty if the handshake has failed. */
  readonly chain: readonly X509Certificate[];
  readonly facts: readonly CertificateFacts[];
}

/**
 * Reads the certificates of the client URLs that use TLS, the certificate in `--cert`, and the
 * authorities in `--cacert` that have signed them. It takes at most the dial timeout.
 */
export async function readClientCertificates(
  urls: readonly string[],
  options: ClientOptions,
): Promise<CertificateFacts[]> {
  const tlsUrls = urls.filter((url) => usesTls(url, options));
  if (tlsUrls.length === 0) return [];

  const ports = await Promise.all(tlsUrls.map((url) => readPort("server", url, options)));
  const ownChain = certificatesIn(options.tls?.cert);
  const authorities = certificatesIn(options.tls?.ca);
  const usedAuthorities = new Set(
    [ownChain, ...ports.map(({ chain }) => chain)].flatMap(
      (chain) => maybeAuthorityOf(chain, authorities) ?? [],
    ),
  );
  return [
    ...ports.flatMap(({ facts }) => facts),
    ...ownChain.map((certificate, i) => factsOf("client", "--cert", certificate, i === 0)),
    ...[...usedAuthorities].map((authority) => factsOf("authority", "--cacert", authority)),
  ];
}

/** Reads the certificates of the peer URLs that use TLS. It takes at most the dial timeout. */
export async function readPeerCertificates(
  urls: readonly string[],
  options: ClientOptions,
): Promise<CertificateFacts[]> {
  const tlsUrls = urls.filter((url) => parseEndpoint(url).secure === true);
  const ports = await Promise.all(tlsUrls.map((url) => readPort("peer", url, options)));
  return ports.flatMap(({ facts }) => facts);
}

/**
 * Returns the authority that has signed a chain. A file may also have authorities that are no
 * longer used, or the same authority twice after a renewal. Of several that fit, the certificate
 * that expires last is returned.
 */
function maybeAuthorityOf(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): X509Certificate | undefined {
  return authorities
    .filter((authority) => chain.at(-1)?.checkIssued(authority))
    .sort((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo))[0];
}

async function readPort(
  use: CertificateUse,
  url: string,
  options: ClientOptions,
): Promise<PortReading> {
  try {
    const chain = await certificatesAt(url, options, timeoutSignal(options.dialTimeoutMs));
    return { chain, facts: chain.map((certificate, i) => factsOf(use, url, certificate, i === 0)) };
  } catch (error) {
    const validity = { unknown: `${url}: ${reasonOf(error)}` };
    return { chain: [], facts: [{ use, place: url, validity }] };
  }
}

/**
 * Describes a certificate. Only for a leaf does it matter who has signed it, and that it can sign.
 *
 * @param isLeaf whether the certificate is the first of its chain. The rest are authorities.
 */
function factsOf(
  use: CertificateUse,
  place: string,
  certificate: X509Certificate,
  isLeaf = false,
): CertificateFacts {
  const { subject, issuer, notBefore, notAfter, canSign } = summaryOf(certificate);
  return {
    use,
    place,
    ...(isLeaf && { issuer }),
    ...(isLeaf && canSign && { canSign }),
    validity: { subject, notBefore, notAfter },
  };
}
