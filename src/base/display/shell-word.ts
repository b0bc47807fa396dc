/**
 * Quotes words for a command line that users paste into a shell. A quoted word is always one line,
 * without control characters.
 */
import { hasControls } from "./control-characters.ts";

/** Matches a word that needs no quotes. It must not begin with `=`, because zsh expands such a word. */
const PLAIN_WORD = /^(?!=)[\w@%+=:,./-]+$/;
/**
 * Matches the characters that are written as octal escapes in a format of `printf`. A leading dash
 * is among them, because `printf` would take it for an option.
 */
const SPECIAL_IN_FORMAT = /^-|[^\p{L}\p{N}_@+=:,./ -]/gu;

/** Quotes a word for a POSIX shell. A word without special characters stays unchanged. */
export function shellWord(word: string): string {
  if (PLAIN_WORD.test(word)) return word;
  if (hasControls(word)) {
    return printfWord(word, (body) => body.replace(SPECIAL_IN_FORMAT, octalOfCharacter));
  }
  return `'${word.replaceAll("'", `'\\''`)}'`;
}

/**
 * Like `shellWord`, for any bytes except zero, given as a latin1 string. The word stays harmless if
 * it is copied from a JSON log together with the backslashes that JSON has added.
 */
export function shellBytes(word: string): string {
  // Printable ASCII needs no escapes, unless it has quotes or backslashes.
  if (/^[ !#-&(-[\]-~]*$/.test(word)) return shellWord(word);
  return printfWord(word, (body) =>
    body.replace(/[^\w./]/g, (byte) => octalOfByte(byte.charCodeAt(0))),
  );
}

/**
 * Like `shellWord`, for a path. A path that begins with a dash gets `./`, so that the command does
 * not take it for a flag.
 */
export function shellPath(path: string): string {
  return shellWord(path.startsWith("-") ? `./${path}` : path);
}

/**
 * Returns the arguments of a command that takes one name or key. A name that begins with a dash
 * goes to the end, after `--`. The caller must have quoted `flags`.
 */
export function shellArguments(name: string, flags: string): string {
  return name.startsWith("-") ? `${flags} -- ${shellWord(name)}` : `${shellWord(name)} ${flags}`;
}

/**
 * Writes a word as the output of `printf`, because some shells, such as `dash`, lack the quotes
 * `$'…'`. Only line feeds at the end of the word still need `$'…'`, because `$(…)` drops them.
 *
 * @param toFormat Escapes the text for the format of `printf`.
 */
function printfWord(word: string, toFormat: (body: string) => string): string {
  const body = word.replace(/\n+$/, "");
  const end = body === word ? "" : `$'${"\\n".repeat(word.length - body.length)}'`;
  return `"$(printf '${toFormat(body)}')"${end}`;
}

function octalOfCharacter(character: string): string {
  return [...new TextEncoder().encode(character)].map(octalOfByte).join("");
}

function octalOfByte(byte: number): string {
  return `\\${byte.toString(8).padStart(3, "0")}`;
}
