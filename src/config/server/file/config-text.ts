/**
 * Decodes the bytes of a configuration file as etcd's YAML reader does: as UTF-8, or as UTF-16 with
 * a byte-order mark. Lines may end with LF, CR LF or CR.
 *
 * Other encodings are rejected. A wrong guess could select another data directory, and the member
 * would start empty.
 */
import { decodeTextFile, lineOf } from "../../../base/input/text-file.ts";
import { ArgumentError } from "../../environment/argument-error.ts";

/** Matches the line breaks of YAML 1.1 other than LF. */
const LINE_BREAK = /\r\n?|\x85/g;

/** Matches a character that YAML does not allow. */
const FORBIDDEN_CHARACTER =
  /[^\t\n\r\x20-\x7e\x85\xa0-\ud7ff\ue000-\ufefe\uff00-\ufffd\u{10000}-\u{10ffff}]/u;

/**
 * Returns the text of the file, with LF at the end of each line.
 *
 * @throws ArgumentError `CONFIG_FILE_INVALID` with the line of the first invalid byte or character
 */
export function decodeConfigText(bytes: Uint8Array, path: string): string {
  const file = decodeTextFile(bytes);
  if (file.fault !== undefined) throw encodingError(path, file.fault);

  const text = file.text.replaceAll(LINE_BREAK, "\n");
  const character = FORBIDDEN_CHARACTER.exec(text)?.[0];
  if (character === undefined) return text;

  const name = `U+${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0")}`;
  const problem = `contains the control character ${name} in line ${lineOf(text, character)}`;
  throw encodingError(path, problem);
}

function encodingError(path: string, problem: string): ArgumentError {
  return new ArgumentError("CONFIG_FILE_INVALID", `${path} ${problem}; save the file as UTF-8`);
}
