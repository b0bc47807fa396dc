/**
 * Reads a password from a file, and detects content that the author probably did not mean to be
 * part of the password.
 *
 * Invariant: a file gives the same password in every release, because clusters have stored its
 * hash. So comments and blank lines are never dropped. Instead, `passwordFault` keeps a new cluster
 * from storing such a password.
 */
import { decodeTextFile } from "./text-file.ts";

/**
 * Returns the password in a file, which is its whole text without a byte-order mark and without one
 * final line end. `isText` is false if invalid bytes have been replaced with U+FFFD.
 */
export function passwordOfFile(bytes: Uint8Array): {
  readonly password: string;
  readonly isText: boolean;
} {
  const { text, fault } = decodeTextFile(bytes);
  return {
    password: text.replace(/\r?\n$/, ""),
    isText: fault === undefined || !text.includes("\ufffd"),
  };
}

/**
 * Returns why nobody could type a file's password, or undefined if it can be typed. The result
 * continues a sentence that begins with the file's name, and never shows the password.
 */
export function passwordFault(password: string): string | undefined {
  const content = maybeUntypableContent(password);
  if (content === undefined) return undefined;
  return `has ${content}, which counts as a part of the password`;
}

/**
 * Like `passwordFault`, but it also reports content that may be intended, and so deserves only a
 * warning.
 */
export function passwordDoubt(password: string): string | undefined {
  if (password === "") return "is empty";
  if (password.includes("\ufffd")) return "is not UTF-8 text";

  const fault = passwordFault(password);
  if (fault !== undefined) return fault;
  if (password !== password.trim()) {
    return "has white space at the start or end of its line, which counts as a part of the password";
  }
  return undefined;
}

/** Names the part of a password that cannot be typed at a prompt, if there is such a part. */
function maybeUntypableContent(password: string): string | undefined {
  if (password.includes("\0")) return "a zero byte (is it UTF-16 without a byte-order mark?)";

  const lines = password.split(/\r?\n/);
  if (lines.some((line) => line.includes("\r"))) return "a carriage return";
  if (lines.length > 1) {
    const textLineCount = lines.filter((line) => line.trim() !== "").length;
    return textLineCount > 1 ? "a comment or a second line" : "a blank line";
  }

  const hasControlExceptTab = /(?!\t)[\p{Cc}\ufeff]/u.test(password);
  return hasControlExceptTab ? "a control character" : undefined;
}
