/** The commands of `role`, with etcdctl's output and errors. */
import { concatBytes, equalBytes } from "../../../base/binary/bytes.ts";
import { quoteBytes } from "../../../base/go/go-quote.ts";
import { textFromUtf8, utf8FromText } from "../../../base/binary/text.ts";
import {
  AuthDefinition,
  type AuthRoleGetResponse,
  AuthRoleRevokePermissionRequest,
} from "../../../base/proto/generated/etcdserverpb/auth.ts";
import * as authpb from "../../../base/proto/generated/authpb/auth.ts";
import { EVERYTHING_FROM, isOpenEnd, type KeyRange, prefixEnd } from "../../../base/key-ranges.ts";
import type { Run, CommandContext } from "../../command/command.ts";
import { badArguments, rejectArguments } from "../../io/failure.ts";
import { onlyArgument } from "../../command/only-argument.ts";
import { headerAndProtobuf, headerOnlyResponse, responseJson } from "./auth-responses.ts";
import type { RangeFlags, ToBytes } from "../keys/key-arguments.ts";

const { methods } = AuthDefinition;
const { Permission_Type: PermissionType } = authpb;

const NO_BYTES = new Uint8Array(0);

export const roleAdd: Run<object> = async ({ client, printer }, args) => {
  const name = onlyArgument(args, "role add command requires role name as its argument");
  const response = await client.auth(methods.roleAdd, { name });
  printer.show(headerOnlyResponse(methods.roleAdd, response, `Role ${name} created\n`));
};

export const roleDelete: Run<object> = async ({ client, printer }, args) => {
  const role = onlyArgument(args, "role delete command requires role name as its argument");
  const response = await client.auth(methods.roleDelete, { role });
  printer.show(headerOnlyResponse(methods.roleDelete, response, `Role ${role} deleted\n`));
};

export const roleGet: Run<object> = (context, args) =>
  printRole(context, onlyArgument(args, "role get command requires role name as its argument"));

export const roleList: Run<object> = async ({ client, printer }, args) => {
  rejectArguments(args, "role list command requires no arguments");
  const response = await client.auth(methods.roleList, {});
  printer.show({
    ...headerAndProtobuf(methods.roleList, response),
    simple: response.roles.map((name) => `${name}\n`).join(""),
    fields: [
      `"Roles" :${response.roles.map((name) => ` ${quoteBytes(utf8FromText(name))}`).join("")}`,
    ],
    json: responseJson(response.header, ["roles", response.roles]),
  });
};

export const roleGrantPermission: Run<RangeFlags> = async (
  { io, client, printer },
  args,
  options,
) => {
  const [name, type, ...range] = args;
  if (name === undefined || type === undefined || range.length === 0 || range.length > 2) {
    const usage =
      "role grant command requires role name, permission type, and key [endkey] as its argument";
    throw badArguments(usage);
  }

  const permType = Object.entries(PermissionType).find(
    ([known]) => known === type.toUpperCase(),
  )?.[1];
  if (permType === undefined) {
    throw badArguments(`invalid permission type: ${type}`);
  }

  const perm = { permType, ...permissionRange(range, options, io.argumentBytes) };
  const response = await client.auth(methods.roleGrantPermission, { name, perm });
  printer.show(headerOnlyResponse(methods.roleGrantPermission, response, `Role ${name} updated\n`));
};

export const roleRevokePermission: Run<RangeFlags> = async (
  { io, client, printer },
  args,
  options,
) => {
  const [role, keyText, ...endTexts] = args;
  if (role === undefined || keyText === undefined || endTexts.length > 1) {
    const usage =
      "role revoke-permission command requires role name and key [endkey] as its argument";
    throw badArguments(usage);
  }

  const { key, rangeEnd } = permissionRange([keyText, ...endTexts], options, io.argumentBytes);
  const request = AuthRoleRevokePermissionRequest.fromPartial({ role, key, rangeEnd });
  const response = await client.auth(methods.roleRevokePermission, request);
  const confirmation = `Permission of ${revokedKeysText(keyText, rangeEnd)} is revoked from role ${role}\n`;
  printer.show(headerOnlyResponse(methods.roleRevokePermission, response, confirmation));
};

/** Names the keys of a revoked permission. `keyText` is the key as the user gave it. */
function revokedKeysText(keyText: string, rangeEnd: Uint8Array): string {
  if (rangeEnd.length === 0) return `key ${keyText}`;
  if (isOpenEnd(rangeEnd)) return `range [${keyText}, <open ended>`;
  return `range [${keyText}, ${textFromUtf8(rangeEnd)})`;
}

/**
 * Parses the arguments `KEY [ENDKEY]` of a permission, like etcdctl's `permRange`.
 *
 * @throws CommandFailure if the flags conflict with each other or with `ENDKEY`
 */
function permissionRange(
  [keyText, endText]: readonly string[],
  { prefix = false, fromKey = false }: RangeFlags,
  toBytes: ToBytes,
): KeyRange {
  // The server rejects an empty key, so the smallest key takes its place.
  const isEmptyKey = keyText === "";
  const key = isEmptyKey ? EVERYTHING_FROM : toBytes(keyText!);
  if (prefix && fromKey && (endText === undefined || isEmptyKey)) {
    throw badArguments("--from-key and --prefix flags are mutually exclusive");
  }

  if (endText !== undefined) {
    if (prefix) throw badArguments("unexpected endkey argument with --prefix flag");
    if (fromKey) throw badArguments("unexpected endkey argument with --from-key flag");
    return { key, rangeEnd: toBytes(endText) };
  }
  if (prefix && !isEmptyKey) return { key, rangeEnd: prefixEnd(key) };
  if (prefix || fromKey) return { key, rangeEnd: EVERYTHING_FROM };
  return { key, rangeEnd: NO_BYTES };
}

/** Fetches a role and prints its permissions, for `role get` and `user get --detail`. */
export async function printRole(
  { globals, client, printer }: CommandContext,
  role: string,
): Promise<void> {
  const response = await client.auth(methods.roleGet, { role });
  printer.show({
    ...headerAndProtobuf(methods.roleGet, response),
    simple: describeRole(role, response, globals.behaviour.roleShowsAllKeys),
    fields: response.perm.flatMap(({ permType, key, rangeEnd }) => [
      `"PermType" :  ${authpb.permission_TypeToJSON(permType)}`,
      `"Key" : ${quoteBytes(key)}`,
      `"RangeEnd" : ${quoteBytes(rangeEnd)}`,
    ]),
    json: responseJson(response.header, [
      "perm",
      response.perm.map(({ permType, key, rangeEnd }) => ({
        fields: [
          ["permType", permType],
          ["key", key],
          ["range_end", rangeEnd],
        ],
      })),
    ]),
  });
}

/**
 * Formats a role for the format `simple`: first the keys that it may read, and then the keys that
 * it may write. The result is bytes, because keys need not be UTF-8.
 *
 * @param showsAllKeys `CommandBehaviour.roleShowsAllKeys`
 */
function describeRole(
  role: string,
  { perm }: AuthRoleGetResponse,
  showsAllKeys: boolean,
): Uint8Array {
  const { READ, WRITE, READWRITE } = PermissionType;
  // The role root has access to all keys without any stored permission.
  const hasImplicitAccess = showsAllKeys && role === "root" && perm.length === 0;
  const permissions = hasImplicitAccess
    ? [{ permType: READWRITE, key: NO_BYTES, rangeEnd: EVERYTHING_FROM }]
    : perm;
  const linesFor = (type: authpb.Permission_Type): Uint8Array[] =>
    permissions
      .filter(({ permType }) => permType === type || permType === READWRITE)
      .map((permission) => permissionLine(permission, showsAllKeys));
  return joinBytes([
    `Role ${role}\nKV Read:\n`,
    ...linesFor(READ),
    "KV Write:\n",
    ...linesFor(WRITE),
  ]);
}

/** Formats the key or the range of one permission, such as `[a, b) (prefix a)`. */
function permissionLine({ key, rangeEnd }: authpb.Permission, showsAllKeys: boolean): Uint8Array {
  if (rangeEnd.length === 0) return joinBytes(["\t", key, "\n"]);
  const end = isOpenEnd(rangeEnd) ? ["<open ended>"] : [rangeEnd, ")"];
  const isShownAsAllKeys = showsAllKeys && key.length === 0;
  const isPrefix = equalBytes(prefixEnd(key), rangeEnd) && !isShownAsAllKeys;
  const prefixRemark = isPrefix ? [" (prefix ", key, ")"] : [];
  return joinBytes(["\t[", key, ", ", ...end, ...prefixRemark, "\n"]);
}

function joinBytes(parts: readonly (string | Uint8Array)[]): Uint8Array {
  return concatBytes(parts.map((part) => (typeof part === "string" ? utf8FromText(part) : part)));
}
