/**
 * Checks a member's own certificates as its clients and peers will check them, so that a mistake
 * shows in the member's log at once. A fault is only a warning, because etcd starts with such
 * files. This file does no I/O.
 */
import { describeError } from "../../base/errors.ts";
import { maySign } from "./authority.ts";
import { allowedNamesProblem } from "./certificate-names.ts";
import type { LoadedCertificates } from "./loaded-certificates.ts";
import type { TlsSettings } from "./settings.ts";
import { parseCertificate } from "./x509/certificate.ts";
import { chainProblem, type Purpose } from "./x509/chain.ts";
import { hostProblem } from "./x509/hosts.ts";
import type { KeyPair } from "./x509/key-pair.ts";
import type { ParsedCertificate } from "./x509/parsed-certificate.ts";
import { pemBlocks } from "./x509/pem.ts";
import { TrustedCertificates } from "./x509/trusted.ts";

export interface CertificateFault {
  /** Who is affected, and what to do. */
  readonly message: string;
  /** What the other side will report. */
  readonly error: string;
}

/**
 * Returns the reasons for which others would reject the member's certificates, each reason once.
 * The validity period of the member's certificate is not checked, because it has a warning of its
 * own.
 *
 * @param now milliseconds since 1970
 */
export function ownCertificateFaults(
  loaded: LoadedCertificates,
  settings: TlsSettings,
  now: number,
): CertificateFault[] {
  const { served } = settings;
  const { server, client, ownAuthorities } = loaded;
  if (served === undefined || server === undefined) return [];
  const isPeer = served.port === "peer";
  const others = isPeer ? "other members" : "clients";

  const messagesByError = new Map<string, string>();
  const check = (message: string, findProblem: () => string | undefined): void => {
    let error: string | undefined;
    try {
      error = findProblem();
    } catch (cause) {
      // Go would not be able to parse the certificate.
      error = describeError(cause);
    }
    if (error !== undefined) messagesByError.getOrInsert(error, message);
  };

  // 1. Check the chains. A member is also a client of its peers, if they ask for certificates.
  const checkPair = (pair: KeyPair, purpose: Purpose): void => {
    const culprit = ownAuthorities === undefined ? "it" : "its authority";
    const message = `${others} will reject this member's certificate as that of a ${purpose}; replace ${culprit}, or correct the trusted authorities`;
    check(message, () => {
      const sent = chainOf(pair);
      const notAllowed = isPeer ? allowedNamesProblem(sent[0]!.x509, settings) : undefined;
      return trustProblem(sent, loaded, isPeer, purpose, now) ?? notAllowed;
    });
  };
  checkPair(server, "server");
  const requiresCertificates =
    settings.clientCertificateRequired === true || settings.trustedAuthority !== undefined;
  if (isPeer && requiresCertificates) checkPair(client ?? server, "client");

  // 2. Check that the certificate is valid for each host under which the member is reached.
  for (const host of served.hosts) {
    const remedy =
      ownAuthorities === undefined || maySign(ownAuthorities.signer, host)
        ? "add that host to the certificate, or advertise another URL"
        : "the name constraints of its authority forbid that host; use a permitted one, or another authority";
    check(
      `${others} that connect to ${host} will reject this member's certificate; ${remedy}`,
      () => hostProblem(chainOf(server)[0]!.x509, host),
    );
  }

  return [...messagesByError].map(([error, message]) => ({ message, error }));
}

/** Parses the certificates that a member sends in a handshake, with its own certificate first. */
function chainOf({ cert }: KeyPair): ParsedCertificate[] {
  return pemBlocks(Buffer.from(cert)).map(({ bytes }) => parseCertificate(bytes));
}

/** Returns why the other side would not trust a chain, or undefined if it would. */
function trustProblem(
  sent: readonly ParsedCertificate[],
  { authorities }: LoadedCertificates,
  isPeer: boolean,
  purpose: Purpose,
  now: number,
): string | undefined {
  // Choose a time within the certificate's validity period, which is checked elsewhere.
  const { notBefore, notAfter } = sent[0]!;
  const time = new Date(Math.min(Math.max(now, notBefore.getTime()), notAfter.getTime()));

  // All members trust the same CAs, so a peer verifies the chain with this member's file.
  const hasAuthorityFile = authorities.pem.length > 0;
  if (isPeer && hasAuthorityFile) {
    return chainProblem({ sent, trusted: authorities.trusted, purpose, now: time });
  }

  // Which CAs a client trusts is unknown, because the port's file is for the clients' own
  // certificates. So if that file has the issuer of the last certificate that is sent, verify with
  // the file. Otherwise treat that last certificate as trusted. The system's CAs are not consulted,
  // because they take long to load.
  const known = hasAuthorityFile ? authorities.trusted : new TrustedCertificates([]);
  const last = sent.at(-1)!;
  const hasIssuer = known
    .withSubject(last.issuer)
    .some(({ x509 }) => last.x509.verify(x509.publicKey));
  const trusted = hasIssuer ? known : new TrustedCertificates([last]);
  return chainProblem({ sent, trusted, purpose, now: time });
}
