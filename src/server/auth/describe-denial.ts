/**
 * Describes a denied call to the operator, and suggests the permission that would allow it.
 *
 * An operator may paste the suggestion without thinking, so it must be safe:
 *
 * - It covers only the denied range.
 * - It takes no permission away.
 * - It goes to a role that no other user has.
 * - It allows no write to a key that another user may write.
 */
import { bytesFromLatin1, latin1FromBytes } from "../../base/binary/text.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import { latin1PrefixEnd } from "../../base/key-ranges.ts";
import {
  Permission_Type as PermissionType,
  type Role,
} from "../../base/proto/generated/authpb/auth.ts";
import type { DeniedCall } from "../reports/denied-call.ts";
import type { AuthTables } from "./auth-tables.ts";
import type { RequiredPermission } from "./errors.ts";

/** A longer key is shown truncated, and gets no suggestion. */
export const KEY_BYTES_MAX = 512;

/** The denied calls of one user for one range of keys. */
export interface Denial {
  readonly user: string;
  /**
   * The missing permissions for that range: to read it, to write it, or both in this order. Empty
   * for calls that need the role `root`.
   */
  readonly needs: readonly RequiredPermission[];
  /** The time of the last such call, in milliseconds since 1970. */
  readonly at: number;
}

/** Describes a denial. The result has a `grant` only if a safe permission can be suggested. */
export function describeDenial({ user, needs, at }: Denial, auth: AuthTables): DeniedCall {
  const [need] = needs;
  if (need === undefined) {
    return { user, at, holder: undefined, action: "make a call that needs the role root" };
  }

  const holder = auth.maybeOtherWriter(user, need);
  const { text, flags, keys } = describeRange(need);
  const action = `${needs.map(({ access }) => access).join(" and ")} ${text}`;
  const call = { user, at, holder, action };

  // Do not suggest adding a deleted user again, which would make its certificates valid again.
  if (auth.user(user) === undefined) {
    return { ...call, action: `${action}, because there is no such user` };
  }

  const roleName = auth.exclusiveRoleOf(user);
  if (keys === undefined || ![user, roleName, ...keys].every(canBeArgument)) return call;

  // A grant replaces the role's permission for the same range, so it must include that permission.
  const role = auth.role(roleName);
  const needsBoth = needs.length > 1 || (role !== undefined && hasOtherAccess(role, need));
  const type = needsBoth ? "readwrite" : need.access;
  if (holder !== undefined && type !== "read") return call;

  return { ...call, grant: { role: roleName, isNewRole: role === undefined, type, flags, keys } };
}

/** Whether a role has a permission of another type for exactly the range of `need`. */
function hasOtherAccess(role: Role, need: RequiredPermission): boolean {
  const neededType = need.access === "read" ? PermissionType.READ : PermissionType.WRITE;
  return role.keyPermission.some(
    ({ key, rangeEnd, permType }) =>
      permType !== neededType &&
      latin1FromBytes(key) === need.key &&
      latin1FromBytes(rangeEnd) === need.rangeEnd,
  );
}

/** Whether a word is complete and can be passed to a command, which cannot take a zero byte. */
function canBeArgument(word: string): boolean {
  return !word.includes("\0") && word.length <= KEY_BYTES_MAX;
}

/** A range of keys in words, and as the arguments of `role grant-permission`. */
interface RangeDescription {
  readonly text: string;
  readonly flags: readonly string[];
  /** Undefined for a range without any key, which cannot be granted. */
  readonly keys: readonly string[] | undefined;
}

function describeRange({ key, rangeEnd }: RequiredPermission): RangeDescription {
  if (key === "\0" && rangeEnd === "\0") {
    return { text: "all keys", flags: ["--prefix"], keys: [""] };
  }
  if (rangeEnd === "") return { text: `the key ${quoteKey(key)}`, flags: [], keys: [key] };
  if (rangeEnd === "\0") {
    return { text: `all keys from ${quoteKey(key)} on`, flags: ["--from-key"], keys: [key] };
  }
  if (rangeEnd === latin1PrefixEnd(key)) {
    return { text: `the prefix ${quoteKey(key)}`, flags: ["--prefix"], keys: [key] };
  }
  const text = `the range [${quoteKey(key)}, ${quoteKey(rangeEnd)})`;
  return { text, flags: [], keys: key < rangeEnd ? [key, rangeEnd] : undefined };
}

function quoteKey(key: string): string {
  const quoted = quoteBytes(bytesFromLatin1(key.slice(0, KEY_BYTES_MAX)));
  return key.length > KEY_BYTES_MAX ? `${quoted}…` : quoted;
}
