/** Checks for which hosts a certificate is valid, by Go's rules. */
import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { parseCertificate } from "./certificate.ts";

/**
 * Returns whether a certificate is valid for a host name or an IP address, as Go's `VerifyHostname`
 * decides it. Only the alternative names count, and not the subject. OpenSSL's comparison of names
 * is not used, because ".example.com" would match all hosts below it.
 *
 * @throws TlsError `TLS_INVALID` for a certificate that Go does not accept
 */
export function isValidForHost(certificate: X509Certificate, host: string): boolean {
  // An address with a zone never matches.
  if (isIP(host) !== 0) return !host.includes("%") && certificate.checkIP(host) !== undefined;
  const { names = [] } = parseCertificate(certificate);
  return names.some(
    ({ kind, value }) => kind === "dns" && matchesHost(value.toString("latin1"), host),
  );
}

/** Matches a well-formed host name. */
const HOST_NAME = /^[a-z\d_][a-z\d_-]*(?:\.[a-z\d_][a-z\d_-]*)*$/i;

/**
 * Returns whether a DNS name from a certificate matches a host. A leading `*` matches exactly one
 * label. If either name is malformed, they must be equal except for case.
 */
function matchesHost(pattern: string, host: string): boolean {
  const name = host.replace(/\.$/, "");
  const areWellFormed = HOST_NAME.test(name) && HOST_NAME.test(pattern.replace(/^\*\./, ""));
  if (!areWellFormed) {
    return !["", "."].includes(host) && lowerCase(pattern) === lowerCase(host);
  }
  const matchingPattern = pattern.startsWith("*.") ? name.replace(/^[^.]+/, "*") : name;
  return lowerCase(pattern) === lowerCase(matchingPattern);
}

/**
 * Converts only ASCII letters. `toLowerCase` alone would turn some other letters into ASCII
 * letters.
 */
function lowerCase(text: string): string {
  return text.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

/**
 * Returns the DNS names and IP addresses of a certificate. A name with ambiguous characters keeps
 * the quotes that Node adds.
 */
export function hostsOf(certificate: X509Certificate): {
  readonly names: readonly string[];
  readonly addresses: readonly string[];
} {
  // Node separates the entries by commas, which may also occur within quotes.
  const entries = (certificate.subjectAltName ?? "").match(/(?:[^,"]|"(?:\\.|[^"\\])*")+/g) ?? [];
  const trimmed = entries.map((entry) => entry.trim());
  const valuesAfter = (prefix: string): string[] =>
    trimmed.filter((entry) => entry.startsWith(prefix)).map((entry) => entry.slice(prefix.length));
  return { names: valuesAfter("DNS:"), addresses: valuesAfter("IP Address:") };
}

/** Returns why a server's certificate is not valid for a host, in Go's words, or undefined if it is. */
export function hostProblem(certificate: X509Certificate, host: string): string | undefined {
  if (isValidForHost(certificate, host)) return undefined;

  const matchesOnlyCommonName =
    certificate.subjectAltName === undefined &&
    certificate.checkHost(host, { subject: "always" }) !== undefined;
  if (matchesOnlyCommonName) {
    return "x509: certificate relies on legacy Common Name field, use SANs instead";
  }

  const { names, addresses } = hostsOf(certificate);
  const isAddress = isIP(host) !== 0;
  if (isAddress && addresses.length === 0) {
    return `x509: cannot validate certificate for ${host} because it doesn't contain any IP SANs`;
  }
  const validHosts = (isAddress ? addresses : names).join(", ");
  return validHosts === ""
    ? `x509: certificate is not valid for any names, but wanted to match ${host}`
    : `x509: certificate is valid for ${validHosts}, not ${host}`;
}
