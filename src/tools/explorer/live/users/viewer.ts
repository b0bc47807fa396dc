/**
 * Finds out which keys the user of `walnut open` may read, if that user is not root. The web page
 * of `walnut open` fetches the result under the name `viewer`, and then offers only those keys.
 *
 * `walnut doctor` reports denied requests as a problem. So this file asks only for what etcd tells
 * every user: the user's own roles, and their permissions.
 */
import { compareBytes, equalBytes } from "../../../../base/binary/bytes.ts";
import { utf8FromText } from "../../../../base/binary/text.ts";
import { escapeLine } from "../../../../base/display/control-characters.ts";
import {
  type KeyInterval,
  intervalOfKey,
  intervalOfPrefix,
  overlaps,
} from "../../../../base/key-ranges.ts";
import { RangeRequest } from "../../../../base/proto/generated/etcdserverpb/kv.ts";
import type { Client, ClientOptions } from "../../../../client/client.ts";
import { RpcError } from "../../../../client/errors.ts";
import { certificatesIn } from "../../../../client/http-page.ts";
import type { KeyWording } from "../../dependencies.ts";
import { bytesOfId, idOfBytes } from "../../name.ts";
import { isPermissionDenied } from "../call-errors.ts";
import type { PermissionView, ViewerView } from "../views.ts";
import { isUserOrRoleNotFound, readPermissionsOfRoles, readRolesOfUser } from "./roles.ts";

/** The key that health probes read. */
const HEALTH_KEY = utf8FromText("health");

/** Without a quorum, a call for a user's roles gets no response. The page must open nevertheless. */
const CALL_OPTIONS = { timeoutMs: 3_000 };

/**
 * Returns the user as which a server sees the client: the user of the login, or else the common
 * name of the certificate. Returns undefined if there is no user, or if only a token is given.
 */
export function maybeUserName({ user, token, tls }: ClientOptions): string | undefined {
  if (user !== undefined || token !== undefined) return user?.name;
  const commonName: unknown = certificatesIn(tls?.cert)[0]?.toLegacyObject().subject?.CN;
  return typeof commonName === "string" ? commonName : undefined;
}

/**
 * Reads the permissions of a user. Returns null if the user may do everything, and also if the
 * cluster does not say.
 */
export async function readViewer(
  wording: KeyWording,
  client: Client,
  userName: string | undefined,
): Promise<ViewerView | null> {
  if (userName === undefined || userName === "root") return null;
  try {
    const roles = await readRolesOfUser(client, userName, CALL_OPTIONS);
    if (roles?.includes("root") === true) return null;

    const permissions = (await readPermissionsOfRoles(wording, client, roles ?? [])).flat();
    const viewer = {
      name: escapeLine(userName),
      exists: roles !== undefined,
      permissions,
      prefixes: readablePrefixIds(permissions),
    };
    return (await arePermissionsEnforced(client, viewer)) ? viewer : null;
  } catch (error) {
    // The page opens without this view. Its other views show why the cluster does not respond.
    if (!(error instanceof RpcError)) throw error;
    return null;
  }
}

/** Returns whether a permission allows the user to read the key. */
export function mayRead(viewer: ViewerView, key: Uint8Array): boolean {
  return readableRanges(viewer).some((range) => overlaps(range, intervalOfKey(key)));
}

/** Returns whether a permission allows the user to write the key. */
export function mayWrite({ permissions }: ViewerView, key: Uint8Array): boolean {
  return permissions
    .filter(({ access }) => access !== "read")
    .some((permission) => overlaps(rangeOfPermission(permission), intervalOfKey(key)));
}

/** Returns the ranges of keys that the user may read, sorted by their first keys. They may overlap. */
export function readableRanges({ permissions }: ViewerView): KeyInterval[] {
  return permissions
    .filter(({ access }) => access !== "write")
    .map(rangeOfPermission)
    .sort((a, b) => compareBytes(a.low, b.low));
}

function rangeOfPermission({ kind, key, end }: PermissionView): KeyInterval {
  const low = bytesOfId(key.id)!;
  switch (kind) {
    case "key":
      return intervalOfKey(low);
    case "prefix":
      return intervalOfPrefix(low);
    case "range":
      return { low, high: end === null ? undefined : bytesOfId(end.id) };
  }
}

/**
 * Returns whether authentication is enabled. While it is disabled, permissions do not apply.
 *
 * Only root may ask for that status, and `doctor` would report the denied request. So this function
 * tries to read the key of the health probes instead, because `doctor` ignores denials of that
 * key.
 */
async function arePermissionsEnforced(client: Client, viewer: ViewerView): Promise<boolean> {
  // If the user may read that key, the read proves nothing. Presume that the permissions apply.
  if (mayRead(viewer, HEALTH_KEY)) return true;
  try {
    const request = RangeRequest.create({ key: HEALTH_KEY, countOnly: true, serializable: true });
    await client.range(request, CALL_OPTIONS);
    return false;
  } catch (error) {
    if (isPermissionDenied(error) || isUserOrRoleNotFound(error)) return true;
    throw error;
  }
}

/** Returns the IDs of the readable prefixes in sorted order, without those that another contains. */
function readablePrefixIds(permissions: readonly PermissionView[]): string[] {
  const prefixes = permissions
    .filter(({ kind, access }) => kind === "prefix" && access !== "write")
    .map(({ key }) => bytesOfId(key.id)!)
    .sort(compareBytes);

  // In sorted order, the prefixes within a prefix directly follow it.
  const outermostPrefixes: Uint8Array[] = [];
  for (const prefix of prefixes) {
    const outer = outermostPrefixes.at(-1);
    const isContained = outer !== undefined && equalBytes(outer, prefix.subarray(0, outer.length));
    if (!isContained) outermostPrefixes.push(prefix);
  }
  return outermostPrefixes.map(idOfBytes);
}
