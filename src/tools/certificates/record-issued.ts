/** Writes the cluster directory's record of issued certificates (`config/cluster-dir/issued.ts`). */
import type { X509Certificate } from "node:crypto";
import { appendFileSync } from "node:fs";
import { describeError } from "../../base/errors.ts";
import { note } from "../../cli/print/print.ts";
import type { ClusterDir } from "../../config/cluster-dir/cluster-dir.ts";
import type { IssuedRecord } from "../../config/cluster-dir/issued.ts";
import { FILES } from "../../config/cluster-dir/layout.ts";
import { summaryOf } from "../../net/tls/certificate-summary.ts";
import { serialOf } from "../../net/tls/revocation/revocation-list.ts";

/**
 * Adds a certificate to the record. The directory may be read-only, so a failure only prints a
 * note.
 *
 * @param issuedAt milliseconds since 1970; undefined for a certificate that was issued earlier
 */
export function recordIssued(
  directory: ClusterDir,
  certificate: X509Certificate,
  issuedAt?: number,
): void {
  const { subject, issuer, notAfter } = summaryOf(certificate);
  const serial = serialOf(certificate);
  const time = issuedAt === undefined ? "-" : new Date(issuedAt).toISOString().replace(/\.\d+/, "");
  const record: IssuedRecord = { serial, subject, issuer, issuedAt: time, notAfter };

  try {
    appendFileSync(directory.pathOf(FILES.issued), `${JSON.stringify(record)}\n`, { mode: 0o644 });
  } catch (error) {
    note(
      `\`walnut authority list\` will not show the certificate ${serial}: ${describeError(error)}`,
    );
  }
}
