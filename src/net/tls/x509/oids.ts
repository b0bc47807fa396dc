/** The object identifiers (OIDs) that occur in certificates and revocation lists, in dotted form. */
export const Oid = {
  // Attributes of a subject.
  commonName: "2.5.4.3",
  organization: "2.5.4.10",

  // Extensions (RFC 5280, 4.2 and 5.2).
  subjectKeyId: "2.5.29.14",
  keyUsage: "2.5.29.15",
  subjectAltName: "2.5.29.17",
  basicConstraints: "2.5.29.19",
  crlNumber: "2.5.29.20",
  nameConstraints: "2.5.29.30",
  crlDistributionPoints: "2.5.29.31",
  certificatePolicies: "2.5.29.32",
  policyMappings: "2.5.29.33",
  authorityKeyId: "2.5.29.35",
  policyConstraints: "2.5.29.36",
  extendedKeyUsage: "2.5.29.37",
  inhibitAnyPolicy: "2.5.29.54",
  authorityInfoAccess: "1.3.6.1.5.5.7.1.1",

  // Extended key usages.
  anyExtendedKeyUsage: "2.5.29.37.0",
  serverAuth: "1.3.6.1.5.5.7.3.1",
  clientAuth: "1.3.6.1.5.5.7.3.2",

  // Types of public keys, and elliptic curves.
  rsaKey: "1.2.840.113549.1.1.1",
  ecKey: "1.2.840.10045.2.1",
  p224: "1.3.132.0.33",
  p256: "1.2.840.10045.3.1.7",
  p384: "1.3.132.0.34",
  p521: "1.3.132.0.35",

  // Signature algorithms.
  rsaPss: "1.2.840.113549.1.1.10",
  rsaWithSha256: "1.2.840.113549.1.1.11",
  rsaWithSha384: "1.2.840.113549.1.1.12",
  rsaWithSha512: "1.2.840.113549.1.1.13",
  ecdsaWithSha256: "1.2.840.10045.4.3.2",
  ecdsaWithSha384: "1.2.840.10045.4.3.3",
  ecdsaWithSha512: "1.2.840.10045.4.3.4",
} as const;

/**
 * The signature algorithms that take no separate hash, by Node's name for their type of key. Key
 * and signature have the same identifier.
 */
export const SELF_HASHING_ALGORITHMS: ReadonlyMap<string | undefined, string> = new Map([
  ["ed25519", "1.3.101.112"],
  ["ml-dsa-44", "2.16.840.1.101.3.4.3.17"],
  ["ml-dsa-65", "2.16.840.1.101.3.4.3.18"],
  ["ml-dsa-87", "2.16.840.1.101.3.4.3.19"],
]);
