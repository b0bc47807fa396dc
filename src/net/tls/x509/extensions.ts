/**
 * Parses the extensions of a certificate (RFC 5280, 4.2) by Go's rules. A malformed extension
 * throws a `TlsError` with the code `TLS_INVALID`.
 */
import { type DerField, Tag } from "../der.ts";
import { invalidTls } from "../errors.ts";
import { isConstraint, isDomain } from "./name-constraints.ts";
import { Oid } from "./oids.ts";
import type { GeneralName, NameConstraints, ParsedCertificate } from "./parsed-certificate.ts";
import {
  hexOf,
  isAscii,
  latin1,
  numberOf,
  oidOf,
  onlyValue,
  strictFieldsOf,
  takeBoolean,
} from "./strict-der.ts";

interface Extension {
  readonly critical: boolean;
  /** The extension's content, which is itself DER. */
  readonly value: Uint8Array;
}

/** The extensions of a certificate, by their object identifiers. */
type Extensions = ReadonlyMap<string, Extension>;

/**
 * The extensions that Go supports, whether they are critical or not, with the tag that the content
 * of each must have.
 */
const SUPPORTED: ReadonlyMap<string, number> = new Map([
  [Oid.subjectKeyId, Tag.octets],
  [Oid.keyUsage, Tag.bits],
  [Oid.subjectAltName, Tag.sequence],
  [Oid.basicConstraints, Tag.sequence],
  [Oid.nameConstraints, Tag.sequence],
  [Oid.crlDistributionPoints, Tag.sequence],
  [Oid.certificatePolicies, Tag.sequence],
  [Oid.policyMappings, Tag.sequence],
  [Oid.authorityKeyId, Tag.sequence],
  [Oid.extendedKeyUsage, Tag.sequence],
  [Oid.inhibitAnyPolicy, Tag.integer],
]);

/** Go rejects a certificate in which one of these extensions is critical. */
const NEVER_CRITICAL: readonly string[] = [
  Oid.subjectKeyId,
  Oid.authorityKeyId,
  Oid.authorityInfoAccess,
];

/**
 * Finds the extensions among the fields of a certificate's signed part, and checks their outer
 * structure.
 */
export function readExtensions(fields: readonly DerField[]): Extensions {
  const extensions = new Map<string, Extension>();
  const list = fields.find(({ tag }) => tag === Tag.explicit(3));
  if (list === undefined) return extensions;

  for (const { value } of strictFieldsOf(onlyValue(list.value, Tag.sequence))) {
    const [name, ...parts] = strictFieldsOf(value);
    const id = oidOf(name!);
    const critical = takeBoolean(parts);
    const [content, ...extra] = parts;
    if (content?.tag !== Tag.octets || extra.length > 0) {
      throw invalidTls(`x509: malformed extension ${id}`);
    }
    if (extensions.has(id)) {
      throw invalidTls(`x509: certificate contains duplicate extension with OID "${id}"`);
    }
    if (critical && NEVER_CRITICAL.includes(id)) {
      throw invalidTls(`x509: extension ${id} is incorrectly marked critical`);
    }

    // This throws unless the content of a supported extension is a single field of the right type.
    const tag = SUPPORTED.get(id);
    if (tag !== undefined) onlyValue(content.value, tag);
    extensions.set(id, { critical, value: content.value });
  }
  return extensions;
}

/** Decodes the extensions that matter for the verification of a chain. */
export function parseExtensions(
  extensions: Extensions,
): Pick<
  ParsedCertificate,
  | "keyId"
  | "basicConstraints"
  | "maySignCertificates"
  | "extendedKeyUsage"
  | "names"
  | "nameConstraints"
  | "unhandledExtension"
> {
  const keyId = extensions.get(Oid.subjectKeyId);
  const basicConstraints = extensions.get(Oid.basicConstraints);
  const keyUsage = extensions.get(Oid.keyUsage);
  const extendedKeyUsage = extensions.get(Oid.extendedKeyUsage);
  const names = extensions.get(Oid.subjectAltName);
  const nameConstraints = extensions.get(Oid.nameConstraints);
  return {
    keyId: keyId && onlyValue(keyId.value, Tag.octets),
    basicConstraints: basicConstraints && basicConstraintsOf(basicConstraints),
    maySignCertificates: keyUsage === undefined || allowsCertificateSigning(keyUsage),
    extendedKeyUsage: extendedKeyUsage === undefined ? [] : sequenceOf(extendedKeyUsage).map(oidOf),
    names: names && alternativeNamesOf(names),
    nameConstraints: nameConstraints && nameConstraintsOf(nameConstraints),
    unhandledExtension: [...extensions].find(([id, extension]) => isUnhandled(id, extension))?.[0],
  };
}

/** Returns the fields of an extension whose content is a sequence. */
function sequenceOf(extension: Extension): DerField[] {
  return strictFieldsOf(onlyValue(extension.value, Tag.sequence));
}

function basicConstraintsOf(extension: Extension): ParsedCertificate["basicConstraints"] {
  const fields = sequenceOf(extension);
  const isAuthority = takeBoolean(fields);
  const [length, ...extra] = fields;
  if ((length !== undefined && length.tag !== Tag.integer) || extra.length > 0) {
    throw invalidTls("x509: invalid basic constraints");
  }
  return { isAuthority, pathLengthMax: length === undefined ? Infinity : numberOf(length.value) };
}

/** The bit `keyCertSign` in the first byte of a key usage. */
const CERTIFICATE_SIGNING = 0b0000_0100;

/**
 * Returns whether a key usage allows signing certificates. That is the only key usage that Go
 * checks, and a key usage without any bit allows everything.
 */
function allowsCertificateSigning({ value }: Extension): boolean {
  const [unusedBits = 8, ...bytes] = onlyValue(value, Tag.bits);
  const padding = (bytes.at(-1) ?? 0) & ((1 << unusedBits) - 1);
  if (unusedBits > 7 || padding !== 0) throw invalidTls("x509: invalid key usage");

  const isEmpty = bytes.every((byte) => byte === 0);
  return isEmpty || (bytes[0]! & CERTIFICATE_SIGNING) !== 0;
}

// ---- names ----

/** The bit of a tag that marks a value that consists of further fields. */
const CONSTRUCTED = 0x20;

/** The kinds of names that Go reads, by their tags. */
const KINDS: Readonly<Record<number, GeneralName["kind"]>> = {
  [Tag.context(1)]: "email",
  [Tag.context(2)]: "dns",
  [Tag.context(6)]: "uri",
  [Tag.context(7)]: "ip",
};

function generalNameOf({ tag, value }: DerField): GeneralName {
  // OpenSSL would join the parts of such a name, and Go would not.
  if (KINDS[tag - CONSTRUCTED] !== undefined) throw invalidTls("x509: a name is in several parts");
  return { kind: KINDS[tag] ?? "other", value: Buffer.from(value) };
}

function alternativeNamesOf(extension: Extension): GeneralName[] {
  const names = sequenceOf(extension).map(generalNameOf);
  const malformed = names.find((name) => !isWellFormed(name));
  if (malformed !== undefined) {
    throw invalidTls(`x509: a name of kind ${malformed.kind} is malformed`);
  }
  return names;
}

function isWellFormed({ kind, value }: GeneralName): boolean {
  switch (kind) {
    case "ip":
      return value.length === 4 || value.length === 16;
    case "dns":
    case "email":
      return isAscii(value);
    case "uri":
      return isAscii(value) && isUri(latin1(value));
    case "other":
      return true;
  }
}

/**
 * Makes the checks of a URI for which Go rejects a certificate: of its characters, its escapes and
 * its host.
 */
function isUri(text: string): boolean {
  const host = /^[^:/?#]*:?\/\/(?:[^/?#]*@)?([^/?#]*)/.exec(text)?.[1] ?? "";
  const hasBadCharacter = /[^ -~]|%(?![\da-f]{2})/i.test(text);
  return !hasBadCharacter && (host === "" || isDomain(host));
}

const PERMITTED = Tag.explicit(0);
const EXCLUDED = Tag.explicit(1);
/** The allowed sequences of tags in name constraints: either list, or both lists in this order. */
const CONSTRAINT_LAYOUTS = [`${PERMITTED}`, `${EXCLUDED}`, `${PERMITTED} ${EXCLUDED}`];

function nameConstraintsOf(extension: Extension): NameConstraints {
  const lists = sequenceOf(extension);
  // A list consists of subtrees, each of which begins with a name.
  const namesIn = (tag: number): GeneralName[] =>
    lists
      .filter((list) => list.tag === tag)
      .flatMap(({ value }) =>
        strictFieldsOf(value).map((subtree) => generalNameOf(strictFieldsOf(subtree.value)[0]!)),
      );
  const permitted = namesIn(PERMITTED);
  const excluded = namesIn(EXCLUDED);

  const all = [...permitted, ...excluded];
  const hasValidLayout = CONSTRAINT_LAYOUTS.includes(lists.map(({ tag }) => tag).join(" "));
  if (!hasValidLayout || all.length === 0 || !all.every(isConstraint)) {
    throw invalidTls("x509: invalid NameConstraints extension");
  }
  return { permitted, excluded };
}

// ---- unhandled extensions ----

/** The encoding of `anyPolicy` (2.5.29.32.0), the policy that includes all other policies. */
const ANY_POLICY = "551d2000";

/**
 * Returns whether an extension demands something that is not checked here, so that a chain with
 * this certificate must be rejected.
 */
function isUnhandled(id: string, extension: Extension): boolean {
  // Policy constraints can invalidate a chain, and policies are not evaluated here. etcd requires
  // no policies, and certificates rarely have such constraints.
  if (id === Oid.policyConstraints) return true;
  // Go rejects a chain that maps a policy to or from `anyPolicy`.
  if (id === Oid.policyMappings && mapsAnyPolicy(extension)) return true;

  // Any other extension may be ignored unless it is critical.
  if (!extension.critical) return false;
  if (!SUPPORTED.has(id)) return true;
  if (id === Oid.subjectAltName) {
    return !sequenceOf(extension).map(generalNameOf).some(hasKnownKind);
  }
  if (id === Oid.nameConstraints) {
    const { permitted, excluded } = nameConstraintsOf(extension);
    return ![...permitted, ...excluded].every(hasKnownKind);
  }
  return false;
}

function mapsAnyPolicy(extension: Extension): boolean {
  return sequenceOf(extension).some((mapping) =>
    strictFieldsOf(mapping.value).some((policy) => hexOf(policy.value) === ANY_POLICY),
  );
}

function hasKnownKind({ kind }: GeneralName): boolean {
  return kind !== "other";
}
