/**
 * Reads the password with which a member enables authentication (`--initial-root-password-file`).
 *
 * A mistake here would leave a cluster open to everybody, so each mistake stops the start. No error
 * shows any content of the file.
 */
import { createReadStream, existsSync } from "node:fs";
import { isAbsolute } from "node:path";
import { buffer } from "node:stream/consumers";
import { describeError } from "../../../base/errors.ts";
import { passwordFault, passwordOfFile } from "../../../base/input/password-file.ts";
import { PASSWORD_BYTES_MAX } from "../../../base/limits.ts";
import { kibibytes } from "../../../base/units.ts";
import { ArgumentError, rejectFlag } from "../../environment/argument-error.ts";
import type { GivenFlags, Warning } from "../given-flags.ts";

const PASSWORD_FLAG = "initial-root-password-file";

/**
 * This value of the flag means that there is no password file. The member then starts whether
 * authentication is enabled or not. A file of this name can be given as `./none`.
 */
export const NO_ROOT_PASSWORD = "none";

/** The path may name any file. This much of it is enough to see that a password is too long. */
const READ_BYTES_MAX = kibibytes(64);

/**
 * Returns the password. Returns undefined if the flag is not set, or is `none`.
 *
 * @throws ArgumentError
 */
export async function readInitialRootPassword(given: GivenFlags): Promise<string | undefined> {
  rejectPasswordsAsPaths(given);
  const path = given.get(PASSWORD_FLAG);
  if (path === undefined || path === NO_ROOT_PASSWORD) return undefined;
  // An empty value may come from a shell variable that is not set.
  if (path === "") {
    throw passwordFileError(
      "is empty: give the path of a file with the password of root, or remove the flag",
    );
  }

  const { password, isText } = passwordOfFile(await readFileStart(path));
  if (!isText) {
    throw passwordFileError(`${path} is not UTF-8 text: write the password of root as text`);
  }
  if (password === "") {
    throw passwordFileError(`${path} is empty: write the password of root into it`);
  }
  if (Buffer.byteLength(password) <= PASSWORD_BYTES_MAX) return password;

  // The password is too long. If the file has more than a password, say that instead.
  const problem = passwordFault(password);
  if (problem !== undefined) {
    throw passwordFileError(`${path} ${problem}: leave only the password in the file`);
  }
  throw passwordFileError(
    `${path} has a password of more than ${PASSWORD_BYTES_MAX} bytes, the limit of bcrypt: shorten it`,
  );
}

/**
 * Stops the start if a setting without effect was meant to enable authentication, unless
 * `--initial-root-password-file` is set.
 *
 * @throws ArgumentError
 */
export function rejectIgnoredPasswords(warnings: readonly Warning[], given: GivenFlags): void {
  const setting = warnings.find((warning) => warning.asksForAuth !== undefined)?.asksForAuth;
  if (setting === undefined || given.has(PASSWORD_FLAG)) return;
  rejectFlag(
    `${setting} does not enable authentication: write the password of root into a file, and give the file's path in --${PASSWORD_FLAG}. ` +
      "To start without a password, remove that setting",
  );
}

/**
 * Rejects a password file whose value neither looks like a path nor names a file. The value may be
 * the password itself, so the error does not repeat it.
 */
function rejectPasswordsAsPaths(given: GivenFlags): void {
  for (const flag of [PASSWORD_FLAG, "autopilot-root-password-file"] as const) {
    const value = given.get(flag) ?? "";
    const isNone = flag === PASSWORD_FLAG && value === NO_ROOT_PASSWORD;
    if (value === "" || isNone) continue;

    const isPath = isAbsolute(value) || value.startsWith(".") || existsSync(value);
    if (!isPath) {
      rejectFlag(
        `--${flag} names no file in ${process.cwd()}: give the path of a file, and not the password itself`,
      );
    }
  }
}

async function readFileStart(path: string): Promise<Buffer> {
  const stream = createReadStream(path, { end: READ_BYTES_MAX - 1 });
  try {
    return await buffer(stream);
  } catch (cause) {
    throw passwordFileError(`${path} cannot be read: ${describeError(cause)}`, { cause });
  }
}

function passwordFileError(detail: string, options?: ErrorOptions): ArgumentError {
  return new ArgumentError("FLAG_INVALID", `--${PASSWORD_FLAG} ${detail}`, options);
}
