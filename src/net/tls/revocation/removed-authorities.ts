/**
 * Keeps a removed CA untrusted, even if an older copy of the file of trusted CAs comes back.
 *
 * `walnut authority remove` leaves a line in the file of trusted authorities, which every reader of
 * PEM ignores:
 *
 *     # removed authority: SHA-256 OF THE CERTIFICATE
 *
 * A member remembers each such line, and rejects a file that contains that certificate. A
 * certificate that is merely missing from the file does not count as removed. Otherwise, once the
 * wrong file had been copied by mistake, the member would reject the right file forever.
 */
import { createHash } from "node:crypto";
import { decodeTextFile } from "../../../base/input/text-file.ts";
import { invalidTls } from "../errors.ts";
import type { KnownRevocations } from "../settings.ts";
import { pemBlocks } from "../x509/pem.ts";

const REMOVAL_LINE = /^# removed authority: ([0-9a-f]{64})\s*$/gm;

/**
 * Returns the removal lines for the top of a file: the lines that it already has, and a new line
 * for each removed certificate (in DER).
 */
export function removalLines(file: Uint8Array, removedCertificates: readonly Uint8Array[]): string {
  const fingerprints = [...removalsIn(file), ...removedCertificates.map(fingerprintOf)];
  return fingerprints.map((fingerprint) => `# removed authority: ${fingerprint}\n`).join("");
}

/**
 * Adds the removals that a file notes to the known removals, and checks the file's certificates
 * against all of them.
 *
 * @param name the file's name, for the error
 * @throws TlsError `TLS_INVALID` if the file contains a removed CA
 */
export function rejectRemovedAuthorities(
  name: string,
  file: Uint8Array,
  known: KnownRevocations,
): void {
  known.remember(removalsIn(file));
  const hasRemoved = pemBlocks(file, name).some(({ bytes }) =>
    known.serials.has(fingerprintOf(bytes)),
  );
  if (!hasRemoved) return;
  throw invalidTls(
    `${name} is outdated: it has a CA that \`walnut authority remove\` has removed. Copy the current files to this machine. ` +
      "To trust that CA again, stop the member, and delete fixtures/removed-*-authorities in its data directory",
  );
}

/** Returns the fingerprints in a file's removal lines. */
function removalsIn(file: Uint8Array): string[] {
  return [...decodeTextFile(file).text.matchAll(REMOVAL_LINE)].map(
    ([, fingerprint]) => fingerprint!,
  );
}

function fingerprintOf(certificate: Uint8Array): string {
  return createHash("sha256").update(certificate).digest("hex");
}
