/**
 * Decodes a configuration file as etcd's YAML reader does: UTF-8, or UTF-16 with a byte-order mark. Lines may end with LF, CR LF or CR.
 *
 * Other encodings are rejected: a wrong guess could select another data directory, and the member would start empty.
 */
import { decodeTextFile } from "../../base/input/text-file.js";
import { ArgumentError } from "./arguments.js";

/** Characters that YAML does not allow. */
const FORBIDDEN = /[^\t\n\r\x20-\x7e\x85\xa0-\ud7ff\ue000-\ufefe\uff00-\ufffd\u{10000}-\u{10ffff}]/u;

/** @throws ArgumentError `CONFIG_FILE_INVALID` with the line of the first invalid byte or character */
export function decodeConfigText(bytes: Uint8Array, path: string): string {
  const file = decodeTextFile(bytes);
  if (file.fault !== undefined) throw invalid(path, file.fault + hintOf(bytes));
  const text = file.text.replaceAll(/\r\n?|\x85/g, "\n");
  const forbidden = FORBIDDEN.exec(text);
  if (forbidden === null) return text;
  const code = forbidden[0].codePointAt(0)!;
  const name = `U+${code.toString(16).toUpperCase().padStart(4, "0")}`;
  throw invalid(
    path,
    `contains the control character ${name} in line ${lineAt(text, forbidden.index)}${hintOf(bytes)}`,
  );
}

function hintOf(bytes: Uint8Array): string {
  const hasMark = bytes[0] === 0xff || bytes[0] === 0xfe;
  return !hasMark && bytes.includes(0) ? "; is it UTF-16 without a byte-order mark?" : "";
}

function lineAt(text: string, position: number): number {
  return text.slice(0, position).split(/\r\n?|\n/).length;
}

function invalid(path: string, what: string): ArgumentError {
  return new ArgumentError("CONFIG_FILE_INVALID", `${path} ${what}; save the file as UTF-8`);
}
