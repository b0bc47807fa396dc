/**
 * Formats the output of `walnut auth export`: users and roles, as the YAML that `walnut auth
 * import` reads (`read-file.ts`).
 */
import { isUtf8 } from "node:buffer";
import { equalBytes } from "../../../base/binary/bytes.ts";
import { isOpenPrefix } from "../../../base/input/open-prefix.ts";
import { isOpenEnd, type KeyRange, prefixEnd } from "../../../base/key-ranges.ts";
import { type Access, type Permission, sortedByName } from "./access.ts";

const HEADER =
  "# Users and roles for `walnut auth import`. The user root and all passwords are left out.";

/** A string of this form needs no quotes, unless it is a `RESERVED_WORD`. */
const PLAIN_TEXT = /^[a-z/][\w/.@-]*$/i;
/** Some version of YAML reads each of these words as a boolean or as null. */
const RESERVED_WORD = /^(?:true|false|null|yes|no|on|off|y|n)$/i;

/** YAML allows about this many characters in a key that is not marked with `?`. */
const UNMARKED_KEY_CHARACTERS_MAX = 1_000;

/** Returns the whole users file, sorted by name. */
export function usersFileText({ users, roles }: Access): string {
  const lines = [HEADER, roles.size === 0 ? "roles: {}" : "roles:"];
  for (const [name, permissions] of sortedByName(roles)) {
    lines.push(
      ...nameLines(name),
      permissions.size === 0 ? "    permissions: []" : "    permissions:",
    );
    for (const [, permission] of sortedByName(permissions)) {
      lines.push(`      - ${permissionText(permission)}`);
    }
  }

  lines.push(users.size === 0 ? "users: {}" : "users:");
  for (const [name, roleNames] of sortedByName(users)) {
    const roleList = [...roleNames].sort().map(scalarText).join(", ");
    lines.push(...nameLines(name), `    roles: [${roleList}]`);
  }
  return `${lines.join("\n")}\n`;
}

/** Returns the lines that begin the entry of a user or a role. */
function nameLines(name: string): string[] {
  const text = scalarText(name);
  return text.length > UNMARKED_KEY_CHARACTERS_MAX ? [`  ? ${text}`, "  :"] : [`  ${text}:`];
}

/** Returns a permission as a map on one line, such as `{ access: read, prefix: /shop/ }`. */
export function permissionText(permission: Permission): string {
  const fields = Object.entries(rangeFields(permission));
  const isText = fields.every(([, bytes]) => isUtf8(bytes));

  const texts = [`access: ${permission.type}`];
  for (const [name, bytes] of fields) {
    const value = Buffer.from(bytes).toString(isText ? "utf8" : "base64");
    texts.push(`${name}: ${scalarText(value)}`);
  }
  if (!isText) texts.push("encoding: base64");
  return `{ ${texts.join(", ")} }`;
}

/**
 * Returns a string as a YAML scalar, in quotes if it needs them. It escapes the characters that a
 * reviewer could not see, or that a terminal would act on.
 */
export function scalarText(text: string): string {
  if (PLAIN_TEXT.test(text) && !RESERVED_WORD.test(text)) return text;
  return JSON.stringify(text).replaceAll(/(?! )[\p{C}\p{Z}]/gu, (character) => {
    const digits = character.codePointAt(0)!.toString(16);
    return digits.length <= 4 ? `\\u${digits.padStart(4, "0")}` : `\\U${digits.padStart(8, "0")}`;
  });
}

/**
 * Returns the fields with which the file describes a key range. A prefix that ends in a letter or a
 * digit is written as `open-prefix`, because `read-file.ts` rejects it as a `prefix`.
 */
function rangeFields({ key, rangeEnd }: KeyRange): Record<string, Uint8Array> {
  if (rangeEnd.length === 0) return { key };
  if (isOpenEnd(rangeEnd)) return { from: key };
  if (!equalBytes(rangeEnd, prefixEnd(key))) return { from: key, to: rangeEnd };
  return isOpenPrefix(Buffer.from(key).toString()) ? { "open-prefix": key } : { prefix: key };
}
