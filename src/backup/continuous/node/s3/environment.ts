/**
 * Reads the environment variables for a backup in S3 that the AWS SDK does not read, or does not
 * check. The SDK reads all other variables itself.
 */
import { devNull, homedir } from "node:os";
import { textOfFile } from "../../../../base/input/text-file.ts";
import { PEM_FILE, readLimitedFile } from "../../../../base/platform/node/limited-file.ts";
import { parseOnOff } from "../../../../base/input/typed-values.ts";
import { BackupError } from "../../../service/errors.ts";
import { printable } from "../stores.ts";

export interface S3Environment {
  readonly region: string | undefined;
  /**
   * Whether the bucket is in the path of a request, and not in its host name. Undefined if the
   * variable is not set, so that the profile or the endpoint decides.
   */
  readonly usesPathStyle: boolean | undefined;
  /** The certificate authorities from `AWS_CA_BUNDLE`, as PEM. */
  readonly ca: string | undefined;
  readonly encryption: Encryption;
}

const ALGORITHMS = ["AES256", "aws:kms", "aws:kms:dsse"] as const;

/** The fields with which a request that begins an object asks for server-side encryption. */
export interface Encryption {
  readonly ServerSideEncryption?: (typeof ALGORITHMS)[number];
  readonly SSEKMSKeyId?: string | undefined;
}

/**
 * Reads and checks the variables. An empty variable counts as not set.
 *
 * @throws BackupError `BACKUP_SETTING_INVALID`
 */
export function readEnvironment(env: NodeJS.ProcessEnv): S3Environment {
  const valueOf = (name: string): string | undefined => (env[name] === "" ? undefined : env[name]);
  for (const name of ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]) {
    checkEndpoint(valueOf(name), name);
  }

  const regionVariable = valueOf("AWS_REGION") === undefined ? "AWS_DEFAULT_REGION" : "AWS_REGION";
  const region = valueOf(regionVariable);
  if (region !== undefined && !/^[a-z\d][a-z\d-]*$/i.test(region)) {
    throw invalid(
      `"${printable(region)}" is no region: set ${regionVariable} to one such as eu-west-1`,
    );
  }

  const pathStyle = valueOf("AWS_S3_FORCE_PATH_STYLE")?.toLowerCase();
  if (pathStyle !== undefined && parseOnOff(pathStyle) === undefined) {
    throw invalid(`AWS_S3_FORCE_PATH_STYLE is "${printable(pathStyle)}": set it to true or false`);
  }

  const bundlePath = valueOf("AWS_CA_BUNDLE");
  return {
    region,
    usesPathStyle: parseOnOff(pathStyle ?? ""),
    ca: bundlePath === undefined ? undefined : readBundle(bundlePath, "AWS_CA_BUNDLE"),
    encryption: encryptionOf(valueOf("AWS_S3_SSE"), valueOf("AWS_S3_SSE_KMS_KEY_ID")),
  };
}

/** Checks the settings for server-side encryption. A key ID without an algorithm means `aws:kms`. */
function encryptionOf(givenAlgorithm: string | undefined, keyId: string | undefined): Encryption {
  if (givenAlgorithm === undefined && keyId === undefined) return {};

  const name = givenAlgorithm ?? "aws:kms";
  const algorithm = ALGORITHMS.find((known) => known === name);
  if (algorithm === undefined) {
    throw invalid(`AWS_S3_SSE is "${printable(name)}": set it to one of ${ALGORITHMS.join(", ")}`);
  }
  if (keyId !== undefined && algorithm === "AES256") {
    throw invalid(
      "AWS_S3_SSE is AES256, which uses no key of KMS: set it to aws:kms, or unset AWS_S3_SSE_KMS_KEY_ID",
    );
  }
  if (/[^!-~]/.test(keyId ?? "")) {
    throw invalid(
      "AWS_S3_SSE_KMS_KEY_ID has a space, a line end or a character outside ASCII: set it to the ID or ARN of a key",
    );
  }
  return { ServerSideEncryption: algorithm, SSEKMSKeyId: keyId };
}

/**
 * Sets `HOME` if the process has no home directory.
 *
 * The SDK asks for the home directory whenever it reads a profile, whatever the variables say. That
 * throws for a user ID without an entry in /etc/passwd and without `HOME`, as in many containers.
 * Such a process gets a `HOME` below which nobody can create a file.
 */
export function ensureHome(env: NodeJS.ProcessEnv): void {
  if ((env["HOME"] ?? "") !== "") return;
  try {
    homedir();
  } catch {
    env["HOME"] = devNull;
  }
}

/**
 * Checks the address of a storage, if there is one. The error does not quote the address, which may
 * contain a password.
 *
 * @param name names the setting in an error
 */
export function checkEndpoint(text: string | undefined, name: string): void {
  if (text === undefined) return;
  const isValid = /^https?:\/\/[^@?#\s]+$/i.test(text) && URL.canParse(text);
  if (!isValid) {
    throw invalid(
      `${name} is not the address of a storage service: use the form https://host:port, without credentials or a query`,
    );
  }
}

/**
 * Reads a file of certificate authorities, and returns them as PEM.
 *
 * @param setting names the source of the path in an error
 */
export function readBundle(path: string, setting: string): string {
  let bytes: Uint8Array;
  try {
    bytes = readLimitedFile(path, PEM_FILE);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const why = code === undefined ? `: ${message}` : ` (${code}): check its path and mode`;
    throw invalid(`cannot read ${setting}, ${printable(path)}${why}`);
  }

  // A bundle that was joined with `cat` can have byte order marks in its middle. They are removed,
  // because OpenSSL would skip the later parts.
  const text = textOfFile(bytes, (why) => {
    throw invalid(`${setting}, ${printable(path)}, ${why}`);
  }).replaceAll("\ufeff", "");
  if (!text.includes("-----BEGIN CERTIFICATE-----")) {
    throw invalid(`${setting}, ${printable(path)}, has no certificate: give a file in PEM format`);
  }
  return text;
}

/** Returns the error for a wrong setting. */
export function invalid(detail: string): BackupError {
  return new BackupError("BACKUP_SETTING_INVALID", detail);
}
