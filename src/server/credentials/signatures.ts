/**
 * Makes and checks the signatures of JSON Web Tokens (RFC 7518, section 3; RFC 8037) with Node's
 * crypto module. It accepts the same keys as etcd.
 */
import {
  constants,
  createHmac,
  type KeyObject,
  sign,
  type SignKeyObjectInput,
  timingSafeEqual,
  verify,
  type VerifyKeyObjectInput,
} from "node:crypto";
import { promisify } from "node:util";
import type { SignMethod } from "./auth-token.ts";

/** A public or private key, or the bytes of a secret for HMAC. */
export type Key = KeyObject | Uint8Array;

/** The shortest RSA key. Go, and so etcd, does not sign with a shorter key either. */
const RSA_BITS_MIN = 1_024;

/** The shortest key for PS512. It must hold the hash, a salt of the same length, and two more bytes. */
const PS512_BITS_MIN = 8 * (64 + 64 + 1) + 2;

/** The curve that each ECDSA method requires, by OpenSSL's name. */
const CURVES: Partial<Record<SignMethod, string>> = {
  ES256: "prime256v1",
  ES384: "secp384r1",
  ES512: "secp521r1",
};
/** The usual names of those curves, for messages. */
const CURVE_NAMES: Readonly<Record<string, string>> = {
  prime256v1: "P-256",
  secp384r1: "P-384",
  secp521r1: "P-521",
};

/** Returns Node's name for the hash function of a method. EdDSA takes none: its hash is built in. */
function hashNameOf(method: SignMethod): string | null {
  return method === "EdDSA" ? null : `sha${method.slice(2)}`;
}

/** Returns Node's name for the type of key that a method needs. The method must not be HMAC. */
export function keyTypeOf(method: SignMethod): "ec" | "ed25519" | "rsa" {
  if (method === "EdDSA") return "ed25519";
  return method.startsWith("ES") ? "ec" : "rsa";
}

/**
 * Returns why a key of the right type cannot be used with a method, or undefined if it can. The
 * text continues a sentence whose subject is the key.
 */
export function signingKeyProblem(
  method: SignMethod,
  { asymmetricKeyDetails = {} }: KeyObject,
): string | undefined {
  const { namedCurve = "", modulusLength = 0 } = asymmetricKeyDetails;
  const curve = CURVES[method];
  if (curve !== undefined && curve !== namedCurve) {
    return `is on the curve ${CURVE_NAMES[namedCurve] ?? namedCurve}, but ${method} needs ${CURVE_NAMES[curve]}`;
  }

  if (keyTypeOf(method) !== "rsa") return undefined;
  const bitsMin = method === "PS512" ? PS512_BITS_MIN : RSA_BITS_MIN;
  if (modulusLength >= bitsMin) return undefined;
  return `has ${modulusLength} bits, but ${method} needs at least ${bitsMin}`;
}

type SignatureFormat = Pick<
  SignKeyObjectInput & VerifyKeyObjectInput,
  "dsaEncoding" | "padding" | "saltLength"
>;

/**
 * Returns the options with which Node uses the format that JWT prescribes for a method: two plain
 * numbers instead of DER for ECDSA, and PSS padding for the methods `PS…`.
 */
function signatureFormatOf(method: SignMethod, saltLength: number): SignatureFormat {
  if (method.startsWith("ES")) return { dsaEncoding: "ieee-p1363" };
  return method.startsWith("PS") ? { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength } : {};
}

// With a callback, `sign` and `verify` run in the thread pool.
const signInPool = promisify(sign) as (
  hash: string | null,
  data: Uint8Array,
  key: SignKeyObjectInput,
) => Promise<Buffer>;
const verifyInPool = promisify(verify) as (
  hash: string | null,
  data: Uint8Array,
  key: VerifyKeyObjectInput,
  signature: Uint8Array,
) => Promise<boolean>;

/** Signs a text with a private key or a secret. */
export async function signatureOf(method: SignMethod, key: Key, text: string): Promise<Buffer> {
  if (key instanceof Uint8Array) return createHmac(hashNameOf(method)!, key).update(text).digest();
  const format = signatureFormatOf(method, constants.RSA_PSS_SALTLEN_DIGEST);
  return signInPool(hashNameOf(method), Buffer.from(text), { key, ...format });
}

/**
 * Whether a text was signed with this secret, or with the private key that belongs to this public
 * key.
 */
export async function isSignedBy(
  method: SignMethod,
  key: Key,
  text: string,
  signature: Uint8Array,
): Promise<boolean> {
  if (key instanceof Uint8Array) {
    const expected = await signatureOf(method, key, text);
    return expected.length === signature.length && timingSafeEqual(expected, signature);
  }
  const format = signatureFormatOf(method, constants.RSA_PSS_SALTLEN_AUTO);
  return verifyInPool(hashNameOf(method), Buffer.from(text), { key, ...format }, signature);
}
