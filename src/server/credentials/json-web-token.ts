/**
 * Signs and verifies JSON Web Tokens in their compact form (RFC 7519): `HEADER.CLAIMS.SIGNATURE`,
 * with each part in base64url.
 */
import { isObject } from "../../base/input/json.ts";
import type { SignMethod } from "./auth-token.ts";
import { isSignedBy, type Key, signatureOf } from "./signatures.ts";

/** The content of a token. The types of its values are not checked. */
export type Claims = Readonly<Record<string, unknown>>;

const BASE64URL_PATTERN = /^[\w-]*$/;

/** Returns a signed token with these claims. */
export async function signToken(method: SignMethod, key: Key, claims: Claims): Promise<string> {
  const signedText = `${encodePart({ alg: method, typ: "JWT" })}.${encodePart(claims)}`;
  const signature = await signatureOf(method, key, signedText);
  return `${signedText}.${signature.toString("base64url")}`;
}

/**
 * Verifies the signature of a token and its claims `exp` and `nbf`, and returns all its claims.
 *
 * @param nowMs milliseconds since 1970
 * @throws Error with the reason why the token is invalid
 */
export async function verifyToken(
  method: SignMethod,
  key: Key,
  token: string,
  nowMs: number,
): Promise<Claims> {
  const parts = token.split(".");
  if (parts.length !== 3 || !parts.every((part) => BASE64URL_PATTERN.test(part))) {
    throw new Error("this is not a JSON Web Token");
  }
  const [headerPart, claimsPart, signaturePart] = parts as [string, string, string];

  // The header must not select the method. Otherwise a forged token could name HMAC, and have the
  // public key used as the secret.
  if (decodePart(headerPart)["alg"] !== method) throw new Error("invalid signing method");
  const signature = Buffer.from(signaturePart, "base64url");
  const isAuthentic = await isSignedBy(method, key, `${headerPart}.${claimsPart}`, signature);
  if (!isAuthentic) throw new Error("signature is invalid");

  const claims = decodePart(claimsPart);
  const nowSeconds = Math.floor(nowMs / 1000);
  if (nowSeconds >= (timeOf(claims, "exp") ?? Infinity)) throw new Error("token is expired");
  if (nowSeconds < (timeOf(claims, "nbf") ?? 0)) throw new Error("token is not valid yet");
  return claims;
}

/**
 * Returns the time of expiry, of issue, or of the first validity, in seconds since 1970. Returns
 * undefined if the claim is missing. As in etcd, the value 0 counts as missing.
 *
 * @throws Error if the claim is not a number
 */
export function timeOf(claims: Claims, name: "exp" | "iat" | "nbf"): number | undefined {
  const value = claims[name];
  if (value === undefined || value === 0) return undefined;
  if (typeof value !== "number") throw new Error(`${name} is not a number`);
  return value;
}

function encodePart(value: Claims): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}

function decodePart(part: string): Claims {
  const value: unknown = JSON.parse(Buffer.from(part, "base64url").toString());
  if (!isObject(value)) throw new Error("a part is not a JSON object");
  return value;
}
