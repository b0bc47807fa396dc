/**
 * Reads the identity file (`--backup-identity-file`), whose keys decrypt a backup. It has one
 * identity on each line (`age.ts`). No error quotes a line of the file, because any line may be a
 * secret.
 */
import { closeSync, openSync, readSync } from "node:fs";
import { textOfFile } from "../../../../base/input/text-file.ts";
import { describeError } from "../../../../base/errors.ts";
import { kibibytes } from "../../../../base/units.ts";
import { BackupError } from "../../../service/errors.ts";
import { printable } from "../stores.ts";

const FILE_BYTES_MAX = kibibytes(256);
const KEYGEN_ADVICE = "`age-keygen -o FILE` makes an age key";

/** The first lines of files that are often mistaken for an identity file, and the advice for each. */
const MISTAKES: readonly (readonly [RegExp, string])[] = [
  [/^age1/, "is a recipient, which is public: give the file with the line AGE-SECRET-KEY-1…"],
  [/^age-encryption\.org|^-----BEGIN AGE/, "begins an encrypted file: decrypt it with `age -d`"],
  [/^-----BEGIN|^ssh-/, `begins an SSH key, which is not supported: ${KEYGEN_ADVICE}`],
  [/^AGE-PLUGIN-/, `needs a plugin, which is not supported: ${KEYGEN_ADVICE} that needs no plugin`],
];

/**
 * The buffer for the file's content. It is reused, because a member reads the file every second.
 * The extra byte shows that a file is too large.
 */
const scratchBuffer = Buffer.alloc(FILE_BYTES_MAX + 1);

/**
 * Reads the identities of a file. Comments and empty lines are ignored.
 *
 * @param accept receives each identity, and throws if it is invalid
 * @throws BackupError `BACKUP_SETTING_INVALID`
 */
export function readIdentities(path: string, accept: (identity: string) => void): void {
  if (/AGE-SECRET-KEY-/i.test(path)) {
    throw invalid(
      "the identity file is given as a private key: put the key in a file, and give the path of the file",
    );
  }
  const file = `the identity file ${printable(path)}`;
  const lines = readText(path, file)
    .split("\n")
    .map((line, index) => ({ text: line.replace(/#.*/s, "").trim(), number: index + 1 }))
    .filter(({ text }) => text !== "");
  if (lines.length === 0) throw invalid(`${file} has no line AGE-SECRET-KEY-1…: ${KEYGEN_ADVICE}`);
  for (const { text, number } of lines) {
    try {
      accept(text);
    } catch {
      const mistake = MISTAKES.find(([pattern]) => pattern.test(text))?.[1];
      throw invalid(
        `line ${number} of ${file} ${mistake ?? "is no valid identity: copy the line AGE-SECRET-KEY-1… again"}`,
      );
    }
  }
}

/** @param file the words that name the file in an error */
function readText(path: string, file: string): string {
  let size: number;
  try {
    size = readIntoScratchBuffer(path);
  } catch (error) {
    // Node's message ends with the system call and the path, which the error has already.
    const cause = printable(describeError(error).replace(/, \w+( '.*')?$/s, ""));
    throw invalid(`cannot read ${file} (${cause}): check its path, and that this user may read it`);
  }
  if (size > FILE_BYTES_MAX) {
    throw invalid(`${file} is too large for a file of keys (the limit is 256 KiB): check its path`);
  }
  return textOfFile(scratchBuffer.subarray(0, size), (why) => {
    throw invalid(`${file} ${why}`);
  });
}

/**
 * Reads a file until it ends or the buffer is full, and returns the number of bytes. The file may
 * be a pipe, which has no size.
 */
function readIntoScratchBuffer(path: string): number {
  const descriptor = openSync(path, "r");
  try {
    let size = 0;
    while (size < scratchBuffer.length) {
      const count = readSync(descriptor, scratchBuffer, size, scratchBuffer.length - size, null);
      if (count === 0) break;
      size += count;
    }
    return size;
  } finally {
    closeSync(descriptor);
  }
}

function invalid(detail: string): BackupError {
  return new BackupError("BACKUP_SETTING_INVALID", detail);
}
