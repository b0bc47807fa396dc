/** Parses the CAs that this machine trusts. They apply where no file of trusted CAs is configured. */
import { readSystemAuthorities } from "../../../base/platform/node/system-authorities.ts";
import { parseCertificate } from "./certificate.ts";
import type { ParsedCertificate } from "./parsed-certificate.ts";
import { pemBlocksOfText } from "./pem.ts";
import { TrustedCertificates } from "./trusted.ts";

let cachedAuthorities: TrustedCertificates | undefined;

/**
 * Returns the system's CAs. As in Go, they are loaded at their first use and then kept, so a change
 * takes effect only after a restart.
 */
export function systemAuthorities(): TrustedCertificates {
  cachedAuthorities ??= parseAuthorities(readSystemAuthorities());
  return cachedAuthorities;
}

/**
 * Parses the certificates in the texts of PEM files. Duplicates and invalid certificates are
 * skipped.
 */
function parseAuthorities(files: readonly string[]): TrustedCertificates {
  const seen = new Set<string>();
  const certificates: ParsedCertificate[] = [];
  for (const { label, bytes, hasHeaders } of files.flatMap(pemBlocksOfText)) {
    const text = bytes.toString("latin1");
    if (label !== "CERTIFICATE" || hasHeaders || seen.has(text)) continue;
    seen.add(text);
    const parsed = maybeParse(bytes);
    if (parsed !== undefined) certificates.push(parsed);
  }
  return new TrustedCertificates(certificates);
}

function maybeParse(bytes: Uint8Array): ParsedCertificate | undefined {
  try {
    return parseCertificate(bytes);
  } catch {
    return undefined;
  }
}
