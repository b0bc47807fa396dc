/**
 * Reads certificate revocation lists (RFC 5280, 5) like etcd: only the serial numbers count. The signature and age of
 * the list, and the issuer of a certificate, are ignored.
 */
import type { X509Certificate } from "node:crypto";
import { fieldsOf, type DerField, Tag } from "./der.js";
import { describeError } from "../../base/errors.js";
import { invalid } from "./errors.js";
import { describeSource, RenewedFiles } from "./renewed-files.js";
import type { PemSource } from "./settings.js";

const PEM = /^-----BEGIN X509 CRL-----\s([A-Za-z0-9+/=\s]*)-----END X509 CRL-----/;

/**
 * The serial numbers in a DER or PEM list, in the format of `serialOf`. @throws TlsError `TLS_INVALID` if it is
 * invalid
 */
export function revokedSerials(bytes: Uint8Array): ReadonlySet<string> {
  const text = PEM.exec(Buffer.from(bytes).toString("latin1"))?.[1];
  const [list, ...extra] = fieldsOf(text === undefined ? bytes : Buffer.from(text, "base64"));
  const [body] = list?.tag === Tag.sequence ? fieldsOf(list.value) : [];
  if (body?.tag !== Tag.sequence || extra.length > 0) throw invalid("this is not a certificate revocation list");
  // Version, algorithm, issuer and times precede the entries, extensions follow; the version and the second time are optional.
  const fields = fieldsOf(body.value);
  if (fields[0]?.tag === Tag.integer) fields.shift();
  const [algorithm, issuer, thisUpdate, ...rest] = fields;
  if (algorithm?.tag !== Tag.sequence || issuer?.tag !== Tag.sequence || !isTime(thisUpdate)) {
    throw invalid("this is not a certificate revocation list");
  }
  if (isTime(rest[0])) rest.shift();
  const [entries] = rest;
  if (entries?.tag !== Tag.sequence) return new Set();
  return new Set(fieldsOf(entries.value).map(serialOfEntry));
}

const isTime = (field: DerField | undefined): boolean => field?.tag === Tag.utcTime || field?.tag === Tag.time;

function serialOfEntry({ tag, value }: DerField): string {
  const [serial] = tag === Tag.sequence ? fieldsOf(value) : [];
  if (serial?.tag !== Tag.integer) throw invalid("an entry of the certificate revocation list has no serial number");
  return hexOf(Buffer.from(serial.value).toString("hex"));
}

/** An even number of lower-case digits, without leading zero bytes. */
function hexOf(digits: string): string {
  const number = digits.toLowerCase().replace(/^-?(00)*/, "");
  return number.length % 2 === 0 ? number : `0${number}`;
}

function serialOf(certificate: X509Certificate): string {
  const digits = certificate.serialNumber;
  return hexOf(digits.length % 2 === 0 ? digits : `0${digits}`);
}

/** A revocation list file, which is reloaded when it changes. */
export class RevocationList {
  readonly #source: PemSource;
  readonly #files: RenewedFiles;
  #texts: readonly Buffer[] | undefined;
  #serials: ReadonlySet<string> = new Set();

  constructor(source: PemSource) {
    this.#source = source;
    this.#files = new RenewedFiles([source]);
  }

  /** Why a client with these certificates is rejected; undefined if none is revoked. */
  rejectionReason(certificates: readonly X509Certificate[]): string | undefined {
    try {
      this.#renew();
    } catch (error) {
      return describeError(error); // an unreadable list could contain any certificate
    }
    const revoked = certificates.map(serialOf).find((serial) => this.#serials.has(serial));
    return revoked === undefined ? undefined : `transport: certificate serial ${revoked} revoked`;
  }

  #renew(): void {
    const texts = this.#files.current();
    if (texts === this.#texts) return;
    this.#texts = undefined;
    try {
      this.#serials = revokedSerials(texts[0]!);
    } catch (cause) {
      throw invalid(`${describeSource(this.#source)}: ${describeError(cause)}`, cause);
    }
    this.#texts = texts;
  }
}
