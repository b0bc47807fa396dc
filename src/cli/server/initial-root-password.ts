/** Reads the file of `--initial-root-password-file`. No error shows any of its content. */
import { createReadStream } from "node:fs";
import { buffer } from "node:stream/consumers";
import { describeError } from "../../base/errors.js";
import { PASSWORD_BYTES_MAX } from "../../base/limits.js";
import { ArgumentError, type GivenFlags } from "./arguments.js";

const FLAG = "initial-root-password-file";

/** Enough to see that a password is too long, whatever file the path names. */
const READ_BYTES_MAX = 2 * PASSWORD_BYTES_MAX;

/** The password, without a byte order mark and one final line end; undefined without the flag. @throws ArgumentError */
export async function readInitialRootPassword(given: GivenFlags): Promise<string | undefined> {
  const path = given.get(FLAG);
  if (path === undefined) return undefined;
  // A variable of the shell that is not set must not leave a cluster open.
  if (path === "") throw invalid("is empty: give the path of a file with the password of root, or remove the flag");
  const password = (await readText(path)).replace(/\r?\n$/, "");
  if (password === "") throw invalid(`${path} is empty: write the password of root into it`);
  if (Buffer.byteLength(password) > PASSWORD_BYTES_MAX)
    throw invalid(`${path} has a password of more than ${PASSWORD_BYTES_MAX} bytes, the limit of bcrypt: shorten it`);
  return password;
}

async function readText(path: string): Promise<string> {
  const bytes = await buffer(createReadStream(path, { end: READ_BYTES_MAX - 1 })).catch((cause: unknown) => {
    throw invalid(`${path} cannot be read: ${describeError(cause)}`, { cause });
  });
  try {
    // The limit may have cut a character in two.
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: bytes.length === READ_BYTES_MAX });
  } catch (cause) {
    throw invalid(`${path} is not UTF-8 text: write the password of root as text`, { cause });
  }
}

function invalid(detail: string, options?: ErrorOptions): ArgumentError {
  return new ArgumentError("FLAG_INVALID", `--${FLAG} ${detail}`, options);
}
