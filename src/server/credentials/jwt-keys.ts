/**
 * Reads the key files that `--auth-token` names. A key with which no client could log in is
 * rejected here, when the member starts, and not at the first login.
 */
import { createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { describeError } from "../../base/errors.ts";
import { textOfFile } from "../../base/input/text-file.ts";
import { PEM_FILE, readLimitedFile } from "../../base/platform/node/limited-file.ts";
import type { JwtSettings, SignMethod } from "./auth-token.ts";
import { CredentialsError } from "./errors.ts";
import { type Key, keyTypeOf, signingKeyProblem } from "./signatures.ts";

export interface JwtKeys {
  /** Undefined for a member that has only the public key, and so can only verify tokens. */
  readonly signing: Key | undefined;
  readonly verifying: Key;
}

/** The option of `--auth-token` that names a key file. */
type KeyOption = "priv-key" | "pub-key";

/** @throws CredentialsError `TOKEN_KEY_UNUSABLE` if a key is missing or invalid, or the two differ */
export function readJwtKeys(settings: JwtSettings): JwtKeys {
  const { signMethod } = settings;
  const privateFile = maybeReadKeyFile("priv-key", settings.privateKey);
  const publicFile = maybeReadKeyFile("pub-key", settings.publicKey);

  // HMAC uses the bytes of one file, both to sign and to verify.
  if (signMethod.startsWith("HS")) {
    if (privateFile === undefined || privateFile.length === 0) {
      throw missingKeyError(signMethod, "priv-key, the file with the secret");
    }
    return { signing: privateFile, verifying: privateFile };
  }

  const privateKey = privateFile && parseKey("priv-key", signMethod, privateFile);
  const publicKey = publicFile && parseKey("pub-key", signMethod, publicFile);
  if (privateKey === undefined) {
    if (publicKey === undefined) throw missingKeyError(signMethod, "pub-key, priv-key or both");
    return { signing: undefined, verifying: publicKey };
  }

  const derivedPublicKey = createPublicKey(privateKey);
  if (publicKey !== undefined && !publicKey.equals(derivedPublicKey)) {
    throw new CredentialsError(
      "TOKEN_KEY_UNUSABLE",
      "--auth-token: pub-key and priv-key do not belong to the same key pair",
    );
  }
  return { signing: privateKey, verifying: derivedPublicKey };
}

/** Returns the content of a key file, or undefined if the option is not set. */
function maybeReadKeyFile(option: KeyOption, path: string | undefined): Buffer | undefined {
  if (path === undefined) return undefined;
  try {
    return readLimitedFile(path, PEM_FILE);
  } catch (cause) {
    throw new CredentialsError(
      "TOKEN_KEY_UNUSABLE",
      `--auth-token: ${option}=${path} cannot be read: ${describeError(cause)}`,
      { cause },
    );
  }
}

/** Parses a key in PEM format, and checks that it fits the method. */
function parseKey(option: KeyOption, method: SignMethod, file: Uint8Array): KeyObject {
  const unusableKeyError = (problem: string, cause?: unknown): CredentialsError =>
    new CredentialsError("TOKEN_KEY_UNUSABLE", `--auth-token: ${option} ${problem}`, { cause });

  const pem = textOfFile(file, (problem) => {
    throw unusableKeyError(problem);
  });
  let key: KeyObject;
  try {
    key = option === "priv-key" ? createPrivateKey(pem) : createPublicKey(pem);
  } catch (cause) {
    throw unusableKeyError("is not a key in PEM format", cause);
  }

  const type = keyTypeOf(method);
  if (key.asymmetricKeyType !== type) {
    throw unusableKeyError(
      `is of type ${key.asymmetricKeyType}, but sign-method=${method} needs ${type}`,
    );
  }
  const problem = signingKeyProblem(method, key);
  if (problem !== undefined) throw unusableKeyError(problem);
  return key;
}

function missingKeyError(method: SignMethod, neededOptions: string): CredentialsError {
  return new CredentialsError(
    "TOKEN_KEY_UNUSABLE",
    `--auth-token: sign-method=${method} needs ${neededOptions}`,
  );
}
