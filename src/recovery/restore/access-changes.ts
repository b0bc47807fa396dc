/**
 * Lists the `walnut` commands that turn the users and roles of one state into those of another
 * state. After a recovery to an earlier point in time, an operator can use them to repeat the later
 * changes. The commands contain no password and no hash of a password.
 */
import { EVERYTHING_FROM, isOpenEnd, prefixEnd } from "../../base/key-ranges.ts";
import { equalBytes } from "../../base/binary/bytes.ts";
import type { Permission, Role, User } from "../../base/proto/generated/authpb/auth.ts";
import { shellWord } from "../../base/display/shell-word.ts";
import { hexOfBytes, textFromUtf8, utf8FromText } from "../../base/binary/text.ts";

/** Who may do what: the users and roles of one state, by their names. */
export interface Access {
  /** Whether authentication is enabled. */
  readonly isEnabled: boolean;
  readonly users: ReadonlyMap<string, User>;
  readonly roles: ReadonlyMap<string, Role>;
}

/** The part of a member's `AuthTables` that `accessOf` reads. */
export interface AccessTables {
  readonly isEnabled: boolean;
  userNames(): string[];
  roleNames(): string[];
  mustUser(name: string): User;
  mustRole(name: string): Role;
}

/** A command of `walnut`, whose arguments and flags are already quoted for a shell. */
interface Command {
  /** For example `user add`. */
  readonly name: string;
  /** The arguments. Undefined stands for an argument that no shell can pass. */
  readonly words?: readonly (string | undefined)[];
  readonly flags?: string;
}

/** The argument for each value of `Permission.permType`. */
const PERMISSION_TYPES = ["read", "write", "readwrite"];

/** Matches an argument that begins with a dash, in each form that `maybeShellWord` gives it. */
const LEADING_DASH = /^(?:'|"\$\(printf ')?(?:-|\\055)/;

/** Reads all users and roles. */
export function accessOf(tables: AccessTables): Access {
  return {
    isEnabled: tables.isEnabled,
    users: new Map(tables.userNames().map((name) => [name, tables.mustUser(name)])),
    roles: new Map(tables.roleNames().map((name) => [name, tables.mustRole(name)])),
  };
}

/**
 * Returns the commands that lead from one state to another, as lines for a shell. They are in an
 * order in which each command succeeds.
 *
 * @param targetFlags the quoted flags that select the cluster
 */
export function accessCommands(from: Access, to: Access, targetFlags: string): string[] {
  const commands: Command[] = [];
  if (from.isEnabled && !to.isEnabled) commands.push({ name: "auth disable" });

  for (const user of from.users.keys()) {
    if (!isUserKept(user, from, to)) commands.push(commandOn("user delete", user));
  }
  for (const role of from.roles.keys()) {
    if (!to.roles.has(role)) commands.push(commandOn("role delete", role));
  }

  // A role must exist before it is granted to a user.
  for (const [name, role] of to.roles) addRoleCommands(commands, name, from.roles.get(name), role);
  for (const name of to.users.keys()) addUserCommands(commands, name, from, to);

  if (!from.isEnabled && to.isEnabled) commands.push({ name: "auth enable" });
  return commands.map((command) => shellLineOf(command, targetFlags));
}

function shellLineOf({ name, words = [], flags = "" }: Command, targetFlags: string): string {
  if (words.includes(undefined)) {
    const shownWords = words.map((word) => word ?? "?").join(" ");
    return `# ${name} ${shownWords}: ? has a zero byte, so use a client library`;
  }

  // An argument that looks like a flag must come after `--`.
  const hasFlagLikeWord = words.some((word) => LEADING_DASH.test(word!));
  const parts = hasFlagLikeWord
    ? [flags, targetFlags, "--", ...words]
    : [...words, flags, targetFlags];
  return ["walnut", name, ...parts].filter(Boolean).join(" ");
}

/** Returns a command whose arguments are the names of users or roles. */
function commandOn(name: string, ...subjects: readonly string[]): Command {
  return { name, words: subjects.map((subject) => maybeShellWord(utf8FromText(subject))) };
}

function hasNoPassword(user: User): boolean {
  return user.options?.noPassword === true;
}

/**
 * Whether a user is in both states, and can be changed in place. No command gives a password to a
 * user that has none, or takes it away. For that, the user must be deleted and added again.
 */
function isUserKept(name: string, from: Access, to: Access): boolean {
  const before = from.users.get(name);
  const after = to.users.get(name);
  if (before === undefined || after === undefined) return false;
  return hasNoPassword(before) === hasNoPassword(after);
}

/** Adds the commands that create or update a user of the state `to`. */
function addUserCommands(commands: Command[], name: string, from: Access, to: Access): void {
  const before = isUserKept(name, from, to) ? from.users.get(name) : undefined;
  const after = to.users.get(name)!;
  if (before === undefined) {
    commands.push({ ...commandOn("user add", name), flags: passwordFlagsOf(name, after) });
  } else if (!equalBytes(before.password, after.password)) {
    commands.push(commandOn("user passwd", name));
  }

  // The deletion of a role has already revoked it from its users.
  const wasDeleted = (role: string): boolean => from.roles.has(role) && !to.roles.has(role);
  const heldRoles = (before?.roles ?? []).filter((role) => !wasDeleted(role));
  for (const role of heldRoles) {
    if (!after.roles.includes(role)) commands.push(commandOn("user revoke-role", name, role));
  }
  for (const role of after.roles) {
    if (!heldRoles.includes(role)) commands.push(commandOn("user grant-role", name, role));
  }
}

/** Returns the flags of `user add`. Without any, the command prompts for the password. */
function passwordFlagsOf(name: string, user: User): string {
  if (hasNoPassword(user)) return "--no-password";
  // Without this flag, a name with a colon would be taken for a name and a password.
  if (name.includes(":")) return '--new-user-password "${NEW_PASSWORD:?}"';
  return "";
}

/** Adds the commands that create or update a role. `before` is undefined for a new role. */
function addRoleCommands(
  commands: Command[],
  name: string,
  before: Role | undefined,
  after: Role,
): void {
  if (before === undefined) commands.push(commandOn("role add", name));

  const roleWord = maybeShellWord(utf8FromText(name));
  const oldPermissions = permissionsByRange(before);
  const newPermissions = permissionsByRange(after);
  for (const [range, permission] of oldPermissions) {
    if (newPermissions.has(range)) continue;
    commands.push(commandOnRange("role revoke-permission", [roleWord], permission));
  }
  for (const [range, permission] of newPermissions) {
    if (oldPermissions.get(range)?.permType === permission.permType) continue;
    const type = PERMISSION_TYPES[permission.permType] ?? "?";
    commands.push(commandOnRange("role grant-permission", [roleWord, type], permission));
  }
}

function permissionsByRange(role: Role | undefined): Map<string, Permission> {
  const rangeText = ({ key, rangeEnd }: Permission): string =>
    `${hexOfBytes(key)} ${hexOfBytes(rangeEnd)}`;
  return new Map(role?.keyPermission.map((permission) => [rangeText(permission), permission]));
}

/** Returns a command whose arguments end with the key range of a permission. */
function commandOnRange(
  name: string,
  firstWords: readonly (string | undefined)[],
  permission: Permission,
): Command {
  const { keys, flags } = rangeArguments(permission);
  return { name, words: [...firstWords, ...keys.map(maybeShellWord)], flags };
}

/** Returns the keys and the flag with which a command names the range of a permission. */
function rangeArguments({ key, rangeEnd }: Permission): { keys: Uint8Array[]; flags: string } {
  // A single zero byte is the lowest key. No shell can pass it, but the command takes an empty key
  // for it, unless an explicit end follows.
  const startKey = equalBytes(key, EVERYTHING_FROM) ? new Uint8Array(0) : key;
  if (rangeEnd.length === 0) return { keys: [startKey], flags: "" };
  if (isOpenEnd(rangeEnd)) return { keys: [startKey], flags: "--from-key" };
  if (equalBytes(rangeEnd, prefixEnd(key))) return { keys: [key], flags: "--prefix" };
  return { keys: [key, rangeEnd], flags: "" };
}

/** Quotes bytes as one argument. Returns undefined if they have a zero byte. */
function maybeShellWord(bytes: Uint8Array): string | undefined {
  if (bytes.includes(0)) return undefined;

  const text = textFromUtf8(bytes);
  const isUtf8 = equalBytes(utf8FromText(text), bytes);
  if (isUtf8) return shellWord(text);

  const octalEscapes = [...bytes].map((byte) => `\\${byte.toString(8).padStart(3, "0")}`);
  return `"$(printf '${octalEscapes.join("")}')"`;
}
