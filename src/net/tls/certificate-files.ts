/**
 * Keeps the certificates of a port current. They are either read from files, which may be replaced
 * at any time, or issued by the member itself with the key of a CA.
 *
 * Invalid files are an error only at startup. Later they are logged, and the old certificates
 * remain in use. So a renewal that has replaced the certificate, but not yet its key, does no
 * harm.
 */
import type { CertificateSummary } from "../../base/certificates.ts";
import { DAY_MS } from "../../base/units.ts";
import { describeError } from "../../base/errors.ts";
import type { Log } from "../../base/platform/log.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import { summaryOf, summaryOfPem, validityProblem } from "./certificate-summary.ts";
import {
  issuePairs,
  loadCertificates,
  type LoadedCertificates,
  sourcesOf,
} from "./loaded-certificates.ts";
import { ownCertificateFaults } from "./own-certificates.ts";
import { describeSource, ReloadingFiles } from "./reloading-files.ts";
import type { TlsSettings } from "./settings.ts";

export class CertificateFiles {
  readonly #settings: TlsSettings;
  readonly #log: Log;
  readonly #files: ReloadingFiles;

  /** The contents of the files at the last attempt to load them, even if that has failed. */
  #contents: readonly Buffer[];
  /** The certificates in use. */
  #certificates: LoadedCertificates;
  /** When the daily issuing of certificates last ran, in milliseconds since 1970. */
  #issuedAt = wallNow();
  /** The last error that was logged, so that an error is logged once, and not for every connection. */
  #loggedError: string | undefined;

  /** @throws TlsError `TLS_INVALID` if a file cannot be read or the key does not match */
  constructor(settings: TlsSettings, log: Log) {
    this.#settings = settings;
    this.#log = log;
    this.#files = new ReloadingFiles(sourcesOf(settings));
    this.#contents = this.#files.current();
    this.#certificates = loadCertificates(settings, this.#contents);
    this.#warnOfFaults();
  }

  /**
   * Checks the files for changes without waiting for a handshake, but only if the member issues its
   * own certificates. Such a member's file of CAs may record that a CA was removed
   * (`revocation/removed-authorities.ts`), and the member must learn that even while it is idle.
   * Other files are reloaded only for a handshake, because a poll could read a new certificate
   * before its new key is in place.
   */
  poll(): void {
    if (this.#settings.issuing !== undefined) this.current();
  }

  /**
   * Returns the current certificates. The result is the same object until the files change, or
   * until an issued certificate is a day old. Callers compare it to detect a change.
   */
  current(): LoadedCertificates {
    // If saving the record of removed CAs has failed, a call with an empty list retries it.
    this.#settings.removedAuthorities?.remember([]);
    // Issue before reloading, so that issuing continues while the files are unreadable.
    this.#maybeReissue();
    this.#maybeReload();
    return this.#certificates;
  }

  /** Issues new certificates once a day, and also after the clock was set back by a day. */
  #maybeReissue(): void {
    const { ownAuthorities } = this.#certificates;
    if (ownAuthorities === undefined) return;
    if (Math.abs(wallNow() - this.#issuedAt) < DAY_MS) return;

    this.#issuedAt = wallNow();
    try {
      this.#certificates = { ...this.#certificates, ...issuePairs(ownAuthorities, this.#settings) };
      this.#log.info("renewed certificates", this.#logFields);
    } catch (error) {
      this.#log.error("failed to issue a certificate", {
        ...this.#logFields,
        error: describeError(error),
      });
    }
  }

  /** Loads the files again if their contents have changed. */
  #maybeReload(): void {
    try {
      const contents = this.#files.current();
      if (contents === this.#contents) return;
      this.#contents = contents;
      this.#certificates = loadCertificates(this.#settings, contents);
      this.#loggedError = undefined;
      this.#log.info("renewed certificates", this.#logFields);
      this.#warnOfFaults();
    } catch (error) {
      const reason = describeError(error);
      if (reason !== this.#loggedError) {
        this.#log.warn("failed to renew certificates; the old ones remain in use", {
          ...this.#logFields,
          error: reason,
        });
      }
      this.#loggedError = reason;
    }
  }

  /** Logs what is wrong with the certificates. None of these faults stops the member. */
  #warnOfFaults(): void {
    const { server, client } = this.#certificates;
    const pairs = [...new Set([server, client])].filter((pair) => pair !== undefined);
    const memberCertificates = pairs.map(({ cert }) => summaryOfPem(cert));

    for (const { subject, canSign } of memberCertificates) {
      if (!canSign) continue;
      const message =
        "this member's certificate can sign other certificates; replace it with one that has CA:FALSE";
      this.#log.warn(message, { ...this.#logFields, subject });
    }

    for (const certificate of this.#certificatesThatMustBeValid(memberCertificates)) {
      const problem = validityProblem(certificate, wallNow());
      if (problem === undefined) continue;
      const message = `a certificate ${problem}; replace it, or correct the clock of this machine`;
      this.#log.warn(message, { ...this.#logFields, subject: certificate.subject });
    }

    for (const { message, error } of ownCertificateFaults(
      this.#certificates,
      this.#settings,
      wallNow(),
    )) {
      this.#log.warn(message, { ...this.#logFields, error });
    }
  }

  /** Returns the certificates that deserve a warning if they have expired or are not valid yet. */
  #certificatesThatMustBeValid(memberCertificates: CertificateSummary[]): CertificateSummary[] {
    const { authorities, ownAuthorities } = this.#certificates;
    const trusted = authorities.pem.map(summaryOfPem);

    // An issued certificate is valid whenever its CA is.
    if (ownAuthorities !== undefined) return [summaryOf(ownAuthorities.signer.certificate.x509)];

    // A bundle often keeps CAs that have expired, which matters only if no valid CA is left.
    const hasValidAuthority = trusted.some(
      (authority) => validityProblem(authority, wallNow()) === undefined,
    );
    return hasValidAuthority ? memberCertificates : [...memberCertificates, ...trusted];
  }

  /** The paths of the files, as the fields of a log line. */
  get #logFields(): Record<string, unknown> {
    const { certificate, key, trustedAuthority } = this.#settings;
    const fields: Record<string, unknown> = {};
    if (certificate !== undefined) fields["cert-file"] = describeSource(certificate);
    if (key !== undefined) fields["key-file"] = describeSource(key);
    if (trustedAuthority !== undefined) {
      fields["trusted-ca-file"] = describeSource(trustedAuthority);
    }
    return fields;
  }
}
