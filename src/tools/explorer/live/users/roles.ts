/**
 * Reads the roles of users and the permissions of roles from a running cluster, for the web page of
 * `walnut open`.
 *
 * Each of these calls becomes an entry in the cluster's log. So they are made only when a page
 * asks, and are never repeated in the background.
 */
import { compareBytes, EMPTY_BYTES, equalBytes } from "../../../../base/binary/bytes.ts";
import { EVERYTHING_FROM, prefixEnd } from "../../../../base/key-ranges.ts";
import type { Permission } from "../../../../base/proto/generated/authpb/auth.ts";
import { AuthDefinition } from "../../../../base/proto/generated/etcdserverpb/auth.ts";
import type { Client } from "../../../../client/client.ts";
import { RpcError } from "../../../../client/errors.ts";
import type { KeyWording } from "../../dependencies.ts";
import { nameOf } from "../../name.ts";
import type { PermissionView } from "../views.ts";

const { userGet, roleGet } = AuthDefinition.methods;

const CALLS_IN_FLIGHT_MAX = 16;

/** The names of etcd's permission types, by their numbers. */
const ACCESS_NAMES: readonly PermissionView["access"][] = ["read", "write", "read and write"];

/** Returns the roles of a user, or undefined if there is no such user. */
export async function readRolesOfUser(
  client: Client,
  name: string,
  callOptions?: { readonly timeoutMs: number },
): Promise<readonly string[] | undefined> {
  const response = await client.auth(userGet, { name }, callOptions).catch(ignoreNotFound);
  return response?.roles;
}

/** Returns the permissions of each role, in the order of `roles`. A role that is missing has none. */
export function readPermissionsOfRoles(
  wording: KeyWording,
  client: Client,
  roles: readonly string[],
): Promise<PermissionView[][]> {
  return callInBatches(roles, async (role) => {
    const response = await client.auth(roleGet, { role }).catch(ignoreNotFound);
    return (response?.perm ?? []).map((permission) => permissionView(wording, permission));
  });
}

/** Makes a call for each name, a limited number at a time. The results have the order of the names. */
export async function callInBatches<Result>(
  names: readonly string[],
  call: (name: string) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let start = 0; start < names.length; start += CALLS_IN_FLIGHT_MAX) {
    const batch = names.slice(start, start + CALLS_IN_FLIGHT_MAX);
    results.push(...(await Promise.all(batch.map(call))));
  }
  return results;
}

export function isUserOrRoleNotFound(error: unknown): boolean {
  return error instanceof RpcError && /(user|role) name not found$/.test(error.text);
}

/** A user or a role may have been deleted since it was listed, so its absence is no failure. */
function ignoreNotFound(error: unknown): undefined {
  if (!isUserOrRoleNotFound(error)) throw error;
}

/** Recognises whether the range of a permission is one key, a prefix, or another range. */
function permissionView(
  wording: KeyWording,
  { permType, key, rangeEnd }: Permission,
): PermissionView {
  const access = ACCESS_NAMES[permType] ?? "write";
  const hasNoEnd = equalBytes(rangeEnd, EVERYTHING_FROM);
  // `EVERYTHING_FROM` is one zero byte. As a range's end it means that the range has no end, and as
  // a key it is the smallest key.
  const coversAllKeys = hasNoEnd && compareBytes(key, EVERYTHING_FROM) <= 0;
  if (coversAllKeys) {
    return { access, kind: "prefix", key: nameOf(wording, EMPTY_BYTES), end: null };
  }

  const keyName = nameOf(wording, key);
  if (rangeEnd.length === 0) return { access, kind: "key", key: keyName, end: null };
  if (equalBytes(rangeEnd, prefixEnd(key))) {
    return { access, kind: "prefix", key: keyName, end: null };
  }
  return { access, kind: "range", key: keyName, end: hasNoEnd ? null : nameOf(wording, rangeEnd) };
}
