/**
 * Parses etcd's flag `--auth-token`, which selects the kind of token. Its value is `simple`, empty
 * for no tokens, or `jwt` with options:
 *
 *     jwt,pub-key=app.rsa.pub,priv-key=app.rsa,sign-method=RS512,ttl=10m
 */
import { parseDuration } from "../../base/go/go-values.ts";
import { CredentialsError } from "./errors.ts";

/** The values of the option `sign-method`. They are the `alg` names of JSON Web Tokens. */
export const SIGN_METHODS = [
  "HS256",
  "HS384",
  "HS512",
  "RS256",
  "RS384",
  "RS512",
  "PS256",
  "PS384",
  "PS512",
  "ES256",
  "ES384",
  "ES512",
  "EdDSA",
] as const;

export type SignMethod = (typeof SIGN_METHODS)[number];

export interface JwtSettings {
  readonly signMethod: SignMethod;
  /** The path of the public key, which verifies tokens. */
  readonly publicKey: string | undefined;
  /** The path of the private key, which signs tokens. For HMAC, this file is the shared secret. */
  readonly privateKey: string | undefined;
  /** The time for which a token is valid after the login. */
  readonly ttlMs: number;
}

export type AuthTokenSettings =
  | { readonly kind: "simple" }
  | { readonly kind: "none" }
  | {
      readonly kind: "jwt";
      readonly jwt: JwtSettings;
      /** The names of the options that are not known. As in etcd, they only cause a warning. */
      readonly unknownOptions: string[];
    };

/** The default of `ttl`, as in etcd. */
const DEFAULT_JWT_TTL_MS = 300_000;

const KNOWN_OPTIONS = ["sign-method", "pub-key", "priv-key", "ttl"];

/** @throws CredentialsError `TOKEN_OPTION_INVALID` for values with which etcd does not start */
export function parseAuthToken(text: string): AuthTokenSettings {
  const [kind, ...parts] = text.split(",");
  const options = parseOptions(text, parts);
  if (kind === "simple") return { kind };
  if (kind === "") return { kind: "none" };
  if (kind !== "jwt") throw invalidFlagError(text, `"${kind}" is neither simple nor jwt`);

  const unknownOptions = [...options.keys()].filter((name) => !KNOWN_OPTIONS.includes(name));
  return { kind, jwt: jwtSettings(text, options), unknownOptions };
}

/** Parses parts of the form `name=value`. `text` is the whole value of the flag, for errors. */
function parseOptions(text: string, parts: readonly string[]): Map<string, string> {
  const options = new Map<string, string>();
  for (const part of parts) {
    const nameAndValue = part.split("=");
    if (nameAndValue.length !== 2) throw invalidFlagError(text, `"${part}" is not name=value`);
    const [name, value] = nameAndValue as [string, string];
    if (options.has(name)) throw invalidFlagError(text, `${name} is set twice`);
    options.set(name, value);
  }
  return options;
}

function jwtSettings(text: string, options: ReadonlyMap<string, string>): JwtSettings {
  // An option with an empty value counts as not set.
  const option = (name: string): string | undefined => options.get(name) || undefined;

  const ttl = option("ttl");
  const ttlMs = ttl === undefined ? DEFAULT_JWT_TTL_MS : parseDuration(ttl);
  if (ttlMs === undefined) throw invalidFlagError(text, `ttl=${ttl} is not a duration such as 10m`);

  const method = option("sign-method");
  const signMethod = SIGN_METHODS.find((name) => name === method);
  if (signMethod === undefined) {
    throw invalidFlagError(
      text,
      `sign-method=${method ?? ""} is not one of ${SIGN_METHODS.join(", ")}`,
    );
  }
  return { signMethod, publicKey: option("pub-key"), privateKey: option("priv-key"), ttlMs };
}

function invalidFlagError(text: string, reason: string): CredentialsError {
  return new CredentialsError("TOKEN_OPTION_INVALID", `--auth-token=${text}: ${reason}`);
}
