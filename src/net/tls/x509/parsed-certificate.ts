/**
 * The types of a parsed certificate, with the properties that Go checks. `certificate.ts` has the
 * parser.
 */
import type { X509Certificate } from "node:crypto";

/** A subject alternative name, or a name in a constraint. */
export interface GeneralName {
  readonly kind: "email" | "dns" | "uri" | "ip" | "other";
  readonly value: Buffer;
}

/** The names that a CA may sign, and the names that it must not sign. */
export interface NameConstraints {
  readonly permitted: readonly GeneralName[];
  readonly excluded: readonly GeneralName[];
}

export interface ParsedCertificate {
  /** Node's view of the same certificate, which has its key and verifies signatures. */
  readonly x509: X509Certificate;
  /** The version of X.509, from 1 to 3. */
  readonly version: number;
  /**
   * The contents of the two distinguished names, as DER in hexadecimal. Go compares names by their
   * encoding.
   */
  readonly issuer: string;
  readonly subject: string;
  /** The subject key identifier, or undefined if the extension is missing. */
  readonly keyId: Uint8Array | undefined;
  /** The signature algorithm as an object identifier, and its parameters in hexadecimal. */
  readonly signature: { readonly algorithm: string; readonly parameters: string };
  readonly notBefore: Date;
  readonly notAfter: Date;
  /**
   * Whether this is a CA, and how many intermediate CAs may be below it. It is undefined if the
   * extension is missing.
   */
  readonly basicConstraints:
    | { readonly isAuthority: boolean; readonly pathLengthMax: number }
    | undefined;
  /** Whether the key usage allows signing certificates. It is true if there is no key usage. */
  readonly maySignCertificates: boolean;
  /** The extended key usages, as object identifiers. An empty list allows any use. */
  readonly extendedKeyUsage: readonly string[];
  /** The subject alternative names, or undefined if the extension is missing. */
  readonly names: readonly GeneralName[] | undefined;
  readonly nameConstraints: NameConstraints | undefined;
  /**
   * The object identifier of an extension that must be obeyed but is not supported. It makes every
   * chain with this certificate invalid.
   */
  readonly unhandledExtension: string | undefined;
}
