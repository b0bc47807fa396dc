/**
 * Reads the input of `walnut auth import`, the users file. It lists the users and roles that a
 * cluster should have:
 *
 * ```yaml
 * roles:
 *   shop:
 *     permissions:
 *       - { access: readwrite, prefix: /shop/ }
 * users:
 *   shop:
 *     roles: [shop]
 * ```
 *
 * The file is parsed by the reader of key files (`readers/key-files/`), which are the input of
 * `walnut import`. So the same encodings apply. That reader sees a map with the keys `roles` and
 * `users`, and returns the value of each section as JSON, a long section in several parts.
 */
import { isOpenPrefix } from "../../../base/input/open-prefix.ts";
import { EVERYTHING_FROM, type KeyRange, prefixEnd } from "../../../base/key-ranges.ts";
import { locationOf } from "../../../readers/key-files/errors.ts";
import { bytesOfBase64, type FileKeyValue } from "../../../readers/key-files/key-value.ts";
import {
  type Access,
  ACCESS_TYPES,
  hasAnyKey,
  type Permission,
  type Permissions,
  permissionsOf,
  ROOT,
} from "./access.ts";
import { FileValue, unknownFieldText } from "./file-value.ts";
import type { UnlistedPolicy } from "./plan-steps.ts";
import { scalarText } from "./write-file.ts";

const SECTIONS = ["roles", "users"];
/** A permission has exactly one of these fields, which gives the form of its key range. */
const RANGE_FIELDS = ["prefix", "open-prefix", "key", "from"];
const PERMISSION_FIELDS = ["access", ...RANGE_FIELDS, "to", "encoding"];

export interface UsersFile {
  readonly access: Access;
  /** Whether the file lists the user root. It may do so, although no import changes that user. */
  readonly listsRootUser: boolean;
}

/**
 * Reads and checks a users file.
 *
 * @param entries the file as `readKeyFile` or `readKeyStream` yields it for the content `users`
 * @param name the name of the file in errors
 * @param unlisted with `prune`, the file must have both sections
 * @throws KeyFileError
 */
export async function readUsersFile(
  entries: AsyncIterable<readonly FileKeyValue[]>,
  name: string,
  unlisted: UnlistedPolicy,
): Promise<UsersFile> {
  const sections = await readSections(entries, name);
  // This value has no content, and serves only to throw errors that name the file.
  const file = new FileValue(null, name);
  if (sections.size === 0) {
    file.reject("it has no roles and no users; `walnut auth export` prints an example");
  }

  // A file that was cut off may lack a section. That must not delete all that the section listed.
  const missing = SECTIONS.find((section) => !sections.has(section));
  if (unlisted === "prune" && missing !== undefined) {
    file.reject(
      `it has no section ${missing}; if the cluster should have none, write \`${missing}: {}\``,
    );
  }

  const roles = readRoles(sections.get("roles") ?? new Map());
  const userEntries = sections.get("users") ?? new Map<string, FileValue>();
  return {
    access: { roles, users: readUsers(userEntries, roles) },
    listsRootUser: userEntries.has(ROOT),
  };
}

/** Returns the users and the roles by their section and their name. */
async function readSections(
  entries: AsyncIterable<readonly FileKeyValue[]>,
  name: string,
): Promise<Map<string, Map<string, FileValue>>> {
  const sections = new Map<string, Map<string, FileValue>>();
  for await (const batch of entries) {
    for (const { key, value, line } of batch) {
      const section = Buffer.from(key).toString();
      if (!SECTIONS.includes(section)) {
        new FileValue(null, locationOf(name, line)).reject(unknownFieldText(section, SECTIONS));
      }
      const content = parseSection(Buffer.from(value).toString());
      addEntries(
        new FileValue(content, `${name}, in ${section}`),
        sections.getOrInsert(section, new Map()),
      );
    }
  }
  return sections;
}

/**
 * Parses the value of a section. The reader of key files returns a map as JSON, but a scalar as it
 * was typed. Numbers are kept as their text, because a name or a key may consist of digits.
 */
function parseSection(text: string): unknown {
  if (/^(?:|~|null)$/i.test(text)) return null;
  if (!text.startsWith("{")) return text;

  const keepDigits = (
    _name: string,
    value: unknown,
    context?: { readonly source?: string },
  ): unknown => (typeof value === "number" ? context!.source : value);
  try {
    return JSON.parse(text, keepDigits);
  } catch {
    // The value is a quoted string that begins with a brace. The caller rejects it as no map.
    return text;
  }
}

/** Adds the users or the roles in one part of a section to those of its earlier parts. */
function addEntries(part: FileValue, entries: Map<string, FileValue>): void {
  for (const [name, entry] of part.entries()) {
    if (name === "" || !name.isWellFormed()) entry.reject("this cannot be a name");
    if (entries.has(name)) entry.reject("the name is also in an earlier line; remove one of them");
    entries.set(name, entry);
  }
}

function readRoles(entries: ReadonlyMap<string, FileValue>): Map<string, Permissions> {
  const roles = new Map<string, Permissions>();
  for (const [name, entry] of entries) {
    const items = entry.fields(["permissions"]).get("permissions")?.items() ?? [];
    if (name !== ROOT) {
      roles.set(name, permissionsOf(items.map(readPermission)));
    } else if (items.length > 0) {
      entry.reject("the role root always allows everything; remove it from the file");
    }
  }
  return roles;
}

function readUsers(
  entries: ReadonlyMap<string, FileValue>,
  roles: Access["roles"],
): Map<string, Set<string>> {
  const users = new Map<string, Set<string>>();
  for (const [name, entry] of entries) {
    const items = entry.fields(["roles"]).get("roles")?.items() ?? [];
    const roleNames = new Set(items.map((item) => readRoleName(item, roles)));
    if (name !== ROOT) {
      users.set(name, roleNames);
    } else if (roleNames.size !== 1 || !roleNames.has(ROOT)) {
      entry.reject(
        "the user root always has the role root, and needs no other; remove it from the file",
      );
    }
  }
  return users;
}

/** Reads the name of a user's role, which must be root or a role of the file. */
function readRoleName(item: FileValue, roles: Access["roles"]): string {
  const name = item.text();
  if (name !== ROOT && !roles.has(name)) {
    item.reject(`the file has no role ${scalarText(name)}; add it under roles`);
  }
  return name;
}

function readPermission(item: FileValue): Permission {
  const fields = item.fields(PERMISSION_FIELDS);
  const typeText = fields.get("access")?.text().toLowerCase();
  const type = ACCESS_TYPES.find((each) => each === typeText);
  if (type === undefined) {
    item.reject("it needs `access: read`, `access: write` or `access: readwrite`");
  }
  const range = readRange(item, fields);
  if (!hasAnyKey(range)) item.reject("the range has no key; `to` must come after `from`");
  return { type, ...range };
}

/**
 * Reads the key range of a permission. `docs/operate/import.md#users-and-roles` has a table of its
 * forms.
 */
function readRange(item: FileValue, fields: ReadonlyMap<string, FileValue>): KeyRange {
  const [form, secondForm] = RANGE_FIELDS.filter((name) => fields.has(name));
  if (form === undefined || secondForm !== undefined) {
    item.reject("it needs exactly one of prefix, key and from");
  }
  const to = fields.get("to");
  if (to !== undefined && form !== "from") item.reject("`to` needs `from`");

  const encoding = fields.get("encoding");
  if (encoding !== undefined && encoding.text() !== "base64") {
    encoding.reject("the only encoding is base64");
  }
  const bytesOf = (field: FileValue): Uint8Array =>
    encoding === undefined
      ? Buffer.from(field.text())
      : bytesOfBase64(field.text(), field.location);

  const key = bytesOf(fields.get(form)!);
  if (form === "key") return { key, rangeEnd: new Uint8Array(0) };
  if (form === "from") return { key, rangeEnd: to === undefined ? EVERYTHING_FROM : bytesOf(to) };

  // The form is `prefix` or `open-prefix`. Only `open-prefix` may end in the middle of a name.
  const prefix = Buffer.from(key).toString();
  if (form === "prefix" && isOpenPrefix(prefix)) {
    item.reject(
      `the prefix ${scalarText(prefix)} also covers keys such as ${scalarText(`${prefix}-old/a`)}; end it with a separator such as /, or write open-prefix if you mean that`,
    );
  }
  return { key, rangeEnd: prefixEnd(key) };
}
