/**
 * Creates and loads self-signed certificates (`--auto-tls`, `--peer-auto-tls`). Certificate and key
 * are stored in the data directory, at etcd's paths (`fixtures/client` and `fixtures/peer`), and
 * are reused by later starts, even after they have expired, as in etcd.
 *
 * Connections are encrypted, but no certificate is verified, so every client is accepted.
 */
import { isIP } from "node:net";
import { DAY_MS } from "../../base/units.ts";
import { utf8FromText } from "../../base/binary/text.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { publishFile } from "../../base/platform/publish.ts";
import { makeCertificate } from "./certificates.ts";
import { invalidTls } from "./errors.ts";
import type { TlsSettings } from "./settings.ts";

const YEAR_MS = 365 * DAY_MS;

export interface AutoTlsOptions {
  /** The data directory, which must exist. */
  readonly dataDir: string;
  readonly port: "client" | "peer";
  /** The host names and IP addresses for the certificate. */
  readonly hosts: readonly string[];
  /** etcd's `--self-signed-cert-validity`. The default is 1. */
  readonly validityYears?: number | undefined;
}

/**
 * Returns the TLS settings for a port's self-signed certificate, which it first creates if it is
 * missing. This is the counterpart of etcd's `transport.SelfCert`.
 *
 * @throws DiskError, or TlsError `TLS_INVALID` if the validity is not positive
 */
export async function autoTls(
  { dataDir, port, hosts, validityYears = 1 }: AutoTlsOptions,
  { disk, clock }: { readonly disk: Disk; readonly clock: Clock },
): Promise<TlsSettings> {
  if (validityYears <= 0) {
    throw invalidTls("--self-signed-cert-validity must be greater than 0 (years)");
  }

  const fixtures = joinPath(dataDir, "fixtures");
  const directory = joinPath(fixtures, port);
  const certificate = { path: joinPath(directory, "cert.pem") };
  const key = { path: joinPath(directory, "key.pem") };
  const settings = { certificate, key, unverified: true };
  const bothFilesExist =
    (await disk.stat(certificate.path)) !== undefined && (await disk.stat(key.path)) !== undefined;
  if (bothFilesExist) return settings;

  const now = clock.wallNow();
  const { keyPem, certificatePem } = makeCertificate({
    organization: "etcd",
    // Names come before addresses, as in Go.
    hosts: [...new Set(hosts)].sort((a, b) => isIP(a) - isIP(b)),
    notBefore: now,
    notAfter: now + validityYears * YEAR_MS,
    uses: ["server"],
  });

  const writeFile = (path: string, text: string): Promise<void> =>
    publishFile(disk, `${path}.tmp`, path, (file) => file.write([utf8FromText(text)], 0));
  await disk.makeFolder(fixtures);
  await disk.makeFolder(directory);
  // After a crash between these two writes, the next start creates both files again.
  await writeFile(key.path, keyPem);
  await writeFile(certificate.path, certificatePem);
  await disk.syncFolder(fixtures);
  await disk.syncFolder(dataDir);
  return settings;
}
