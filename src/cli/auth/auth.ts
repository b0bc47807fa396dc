/** The commands `auth`, `user` and `role`, with etcdctl's messages. */
import { concatBytes, equalBytes } from "../../base/binary/bytes.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import { textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import type { BinaryWriter } from "../../base/proto/binary.ts";
import {
  AuthDefinition,
  type AuthRoleGetResponse,
  AuthRoleRevokePermissionRequest,
} from "../../base/proto/generated/etcdserverpb/auth.ts";
import type { ResponseHeader } from "../../base/proto/generated/etcdserverpb/header.ts";
import * as authpb from "../../base/proto/generated/authpb/auth.ts";
import { shownValue } from "../given-passwords.ts";
import { prefixEnd } from "../../base/key-ranges.ts";
import { RpcError } from "../../client/errors.ts";
import type { Run, CommandContext } from "../command-line/command.ts";
import { type CommandIo, rawLines } from "../command-line/command-io.ts";
import { CommandFailure, ExitCode, rejectArguments } from "../command-line/failure.ts";
import type { GoJson } from "../command-line/go-json.ts";
import { headerJson } from "../print/messages-json.ts";
import type { ShownMessage } from "../print/printer.ts";
import { askSecret } from "../connection/global-flags.ts";

const { methods } = AuthDefinition;
const { Permission_Type: PermissionType } = authpb;

// ---- auth -----------------------------------------------------------------------------------------------------------

export const authEnable: Run<object> = async ({ io, client }, args) => {
  rejectArguments(args, "auth enable command does not accept any arguments");
  try {
    await client.auth(methods.authEnable, {});
  } catch (error) {
    if (
      !(error instanceof RpcError) ||
      error.text !== "etcdserver: root user does not have root role"
    ) {
      throw error;
    }
    await client.auth(methods.roleAdd, { name: "root" });
    await client.auth(methods.userGrantRole, { user: "root", role: "root" });
    await client.auth(methods.authEnable, {});
  }
  io.out("Authentication Enabled\n");
};

export const authDisable: Run<object> = async ({ io, client }, args) => {
  rejectArguments(args, "auth disable command does not accept any arguments");
  await client.auth(methods.authDisable, {});
  io.out("Authentication Disabled\n");
};

export const authStatus: Run<object> = async ({ client, printer }, args) => {
  rejectArguments(args, "auth status command does not accept any arguments");
  const response = await client.auth(methods.authStatus, {});
  const { enabled, authRevision } = response;
  printer.show({
    ...shownOf(methods.authStatus, response),
    simple: `Authentication Status: ${enabled}\nAuthRevision: ${authRevision}\n`,
    fields: undefined,
    json: jsonOf(response.header, ["enabled", enabled], ["authRevision", authRevision]),
  });
};

// ---- users ----------------------------------------------------------------------------------------------------------

interface UserOptions {
  readonly notInteractive?: boolean;
  readonly newUserPassword?: string;
  readonly noPassword?: boolean;
}

export const userAdd: Run<UserOptions> = async ({ io, client, printer }, args, options) => {
  const given = oneOf(args, "user add command requires user name as its argument");
  const noPassword = options.noPassword === true;
  const { name, password } = noPassword
    ? { name: given, password: "" }
    : await newUserOf(given, options, io);
  const response = await client.auth(methods.userAdd, {
    name,
    password,
    options: { noPassword },
    hashedPassword: "",
  });
  printer.show(plain(methods.userAdd, response, `User ${name} created\n`));
};

async function newUserOf(
  given: string,
  { newUserPassword = "", notInteractive }: UserOptions,
  io: CommandIo,
): Promise<{ name: string; password: string }> {
  if (newUserPassword !== "") return { name: given, password: newUserPassword };
  const colon = given.indexOf(":");
  if (colon === 0) {
    throw new CommandFailure(ExitCode.badArguments, "empty user name is not allowed");
  }
  if (colon > 0) return { name: given.slice(0, colon), password: given.slice(colon + 1) };
  return { name: given, password: await passwordFor(given, notInteractive === true, io) };
}

export const userDelete: Run<object> = async ({ client, printer }, args) => {
  const name = oneOf(args, "user delete command requires user name as its argument");
  printer.show(
    plain(
      methods.userDelete,
      await client.auth(methods.userDelete, { name }),
      `User ${name} deleted\n`,
    ),
  );
};

export const userGet: Run<{ detail?: boolean }> = async (context, args, { detail }) => {
  const { io, client, printer } = context;
  const name = oneOf(args, "user get command requires user name as its argument");
  const response = await client.auth(methods.userGet, { name });
  if (detail !== true) {
    printer.show({
      ...shownOf(methods.userGet, response),
      simple: `User: ${name}\nRoles:${response.roles.map((role) => ` ${role}`).join("")}\n`,
      fields: undefined,
      json: jsonOf(response.header, ["roles", response.roles]),
    });
    return;
  }
  io.out(`User: ${name}\n`);
  for (const role of response.roles) {
    io.out("\n");
    await showRole(context, role);
  }
};

export const userList: Run<object> = async ({ client, printer }, args) => {
  rejectArguments(args, "user list command requires no arguments");
  const response = await client.auth(methods.userList, {});
  printer.show({
    ...shownOf(methods.userList, response),
    simple: response.users.map((name) => `${name}\n`).join(""),
    fields: undefined,
    json: jsonOf(response.header, ["users", response.users]),
  });
};

export const userPasswd: Run<{ notInteractive?: boolean }> = async (
  { io, client, printer },
  args,
  { notInteractive },
) => {
  const name = oneOf(args, "user passwd command requires user name as its argument");
  const password = await passwordFor(name, notInteractive === true, io);
  const response = await client.auth(methods.userChangePassword, {
    name,
    password,
    hashedPassword: "",
  });
  printer.show(plain(methods.userChangePassword, response, "Password updated\n"));
};

export const userGrantRole: Run<object> = async ({ client, printer }, args) => {
  const [user, role] = twoOf(
    args,
    "user grant command requires user name and role name as its argument",
  );
  const response = await client.auth(methods.userGrantRole, { user, role });
  printer.show(plain(methods.userGrantRole, response, `Role ${role} is granted to user ${user}\n`));
};

export const userRevokeRole: Run<object> = async ({ client, printer }, args) => {
  const [name, role] = twoOf(
    args,
    "user revoke-role requires user name and role name as its argument",
  );
  const response = await client.auth(methods.userRevokeRole, { name, role });
  printer.show(
    plain(methods.userRevokeRole, response, `Role ${role} is revoked from user ${name}\n`),
  );
};

// ---- roles ----------------------------------------------------------------------------------------------------------

export const roleAdd: Run<object> = async ({ client, printer }, args) => {
  const name = oneOf(args, "role add command requires role name as its argument");
  printer.show(
    plain(methods.roleAdd, await client.auth(methods.roleAdd, { name }), `Role ${name} created\n`),
  );
};

export const roleDelete: Run<object> = async ({ client, printer }, args) => {
  const role = oneOf(args, "role delete command requires role name as its argument");
  printer.show(
    plain(
      methods.roleDelete,
      await client.auth(methods.roleDelete, { role }),
      `Role ${role} deleted\n`,
    ),
  );
};

export const roleGet: Run<object> = (context, args) =>
  showRole(context, oneOf(args, "role get command requires role name as its argument"));

async function showRole({ globals, client, printer }: CommandContext, role: string): Promise<void> {
  const response = await client.auth(methods.roleGet, { role });
  printer.show({
    ...shownOf(methods.roleGet, response),
    simple: describeRole(role, response, globals.behaviour.roleShowsAllKeys),
    fields: response.perm.flatMap(({ permType, key, rangeEnd }) => [
      `"PermType" :  ${authpb.permission_TypeToJSON(permType)}`,
      `"Key" : ${quoteBytes(key)}`,
      `"RangeEnd" : ${quoteBytes(rangeEnd)}`,
    ]),
    json: jsonOf(response.header, [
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

function describeRole(
  role: string,
  { perm }: AuthRoleGetResponse,
  showsAllKeys: boolean,
): Uint8Array {
  const { READ, WRITE, READWRITE } = PermissionType;
  const isImplicit = showsAllKeys && role === "root" && perm.length === 0;
  const shown = isImplicit ? [{ permType: READWRITE, key: NOTHING, rangeEnd: FROM_KEY }] : perm;
  const ranges = (type: authpb.Permission_Type): Uint8Array[] =>
    shown
      .filter(({ permType }) => permType === type || permType === READWRITE)
      .map((each) => describeRange(each, showsAllKeys));
  const head = utf8FromText(`Role ${role}\nKV Read:\n`);
  return concatBytes([head, ...ranges(READ), utf8FromText("KV Write:\n"), ...ranges(WRITE)]);
}

function describeRange({ key, rangeEnd }: authpb.Permission, showsAllKeys: boolean): Uint8Array {
  if (rangeEnd.length === 0) return concatBytes([TAB, key, LINE_END]);
  const isOpen = equalBytes(rangeEnd, FROM_KEY);
  const end = isOpen ? utf8FromText("<open ended>") : concatBytes([rangeEnd, utf8FromText(")")]);
  const isPrefix = equalBytes(prefixEnd(key), rangeEnd) && !(showsAllKeys && key.length === 0);
  const prefix = isPrefix ? [utf8FromText(" (prefix "), key, utf8FromText(")")] : [];
  return concatBytes([TAB, utf8FromText("["), key, utf8FromText(", "), end, ...prefix, LINE_END]);
}

const TAB = utf8FromText("\t");
const LINE_END = utf8FromText("\n");
const FROM_KEY = Uint8Array.of(0);

export const roleList: Run<object> = async ({ client, printer }, args) => {
  rejectArguments(args, "role list command requires no arguments");
  const response = await client.auth(methods.roleList, {});
  printer.show({
    ...shownOf(methods.roleList, response),
    simple: response.roles.map((name) => `${name}\n`).join(""),
    fields: [
      `"Roles" :${response.roles.map((name) => ` ${quoteBytes(utf8FromText(name))}`).join("")}`,
    ],
    json: jsonOf(response.header, ["roles", response.roles]),
  });
};

interface SpanOptions {
  readonly prefix?: boolean;
  readonly fromKey?: boolean;
}

export const roleGrantPermission: Run<SpanOptions> = async (
  { io, client, printer },
  args,
  options,
) => {
  const [name, type, ...range] = args;
  if (name === undefined || type === undefined || range.length === 0 || range.length > 2) {
    const detail =
      "role grant command requires role name, permission type, and key [endkey] as its argument";
    throw new CommandFailure(ExitCode.badArguments, detail);
  }
  const permType = Object.entries(PermissionType).find(
    ([known]) => known === type.toUpperCase(),
  )?.[1];
  if (permType === undefined) {
    throw new CommandFailure(ExitCode.badArguments, `invalid permission type: ${type}`);
  }
  const perm = { permType, ...permissionRange(range, options, io.argumentBytes) };
  const response = await client.auth(methods.roleGrantPermission, { name, perm });
  printer.show(plain(methods.roleGrantPermission, response, `Role ${name} updated\n`));
};

export const roleRevokePermission: Run<SpanOptions> = async (
  { io, client, printer },
  args,
  options,
) => {
  const [role, given, ...rest] = args;
  if (role === undefined || given === undefined || rest.length > 1) {
    const detail =
      "role revoke-permission command requires role name and key [endkey] as its argument";
    throw new CommandFailure(ExitCode.badArguments, detail);
  }
  const { key, rangeEnd } = permissionRange([given, ...rest], options, io.argumentBytes);
  const request = AuthRoleRevokePermissionRequest.fromPartial({ role, key, rangeEnd });
  const response = await client.auth(methods.roleRevokePermission, request);
  let what: string;
  if (rangeEnd.length === 0) what = `key ${given}`;
  else if (equalBytes(rangeEnd, FROM_KEY)) what = `range [${given}, <open ended>`;
  else what = `range [${given}, ${textFromUtf8(rangeEnd)})`;
  printer.show(
    plain(
      methods.roleRevokePermission,
      response,
      `Permission of ${what} is revoked from role ${role}\n`,
    ),
  );
};

/** The server rejects an empty key, so the smallest key takes its place. */
function permissionRange(
  [first, second]: readonly string[],
  { prefix, fromKey }: SpanOptions,
  toBytes: (argument: string) => Uint8Array,
): { key: Uint8Array; rangeEnd: Uint8Array } {
  const spans = prefix === true || fromKey === true;
  const isEmptyKey = first === "";
  const key = isEmptyKey ? FROM_KEY : toBytes(first!);
  if (prefix === true && fromKey === true && (second === undefined || isEmptyKey)) {
    throw new CommandFailure(
      ExitCode.badArguments,
      "--from-key and --prefix flags are mutually exclusive",
    );
  }
  if (second === undefined) {
    if (!spans) return { key, rangeEnd: NOTHING };
    return { key, rangeEnd: prefix === true && !isEmptyKey ? prefixEnd(key) : FROM_KEY };
  }
  if (spans) {
    const flag = prefix === true ? "prefix" : "from-key";
    throw new CommandFailure(
      ExitCode.badArguments,
      `unexpected endkey argument with --${flag} flag`,
    );
  }
  return { key, rangeEnd: toBytes(second) };
}

const NOTHING = new Uint8Array(0);

// ---- passwords ------------------------------------------------------------------------------------------------------

/** Reads a new password, from two equal prompts or as the only word in the first line of stdin. */
async function passwordFor(name: string, notInteractive: boolean, io: CommandIo): Promise<string> {
  const lines = rawLines(io.stdin());
  try {
    return await (notInteractive
      ? onlyWord(lines)
      : newPassword(shownValue("--user", name), lines, io));
  } finally {
    await lines.return(undefined); // otherwise an open stdin keeps the process running
  }
}

/** etcdctl takes the first word, which would set a shorter password than the user believes. */
async function onlyWord(lines: AsyncGenerator<string>): Promise<string> {
  const { done, value } = await lines.next();
  const word = done === true ? "" : value.trim();
  if (/\s/.test(word)) {
    throw new CommandFailure(
      ExitCode.badArguments,
      "--interactive=false reads one word, but the password has a space",
      {
        advice: "leave out that flag, and give the password twice, on two lines",
      },
    );
  }
  return word;
}

async function newPassword(
  name: string,
  lines: AsyncGenerator<string>,
  io: CommandIo,
): Promise<string> {
  const first = await askSecret(`Password of ${name}: `, lines, io);
  if (first === "") throw new CommandFailure(ExitCode.badArguments, "empty password");
  const second = await askSecret(`Type password of ${name} again for confirmation: `, lines, io);
  if (first !== second) {
    throw new CommandFailure(ExitCode.badArguments, "given passwords are different");
  }
  return first;
}

// ---- shared ---------------------------------------------------------------------------------------------------------

function oneOf(args: readonly string[], sentence: string): string {
  const [only] = args;
  if (only === undefined || args.length !== 1) {
    throw new CommandFailure(ExitCode.badArguments, sentence);
  }
  return only;
}

function twoOf(args: readonly string[], sentence: string): [string, string] {
  const [first, second] = args;
  if (first === undefined || second === undefined || args.length !== 2) {
    throw new CommandFailure(ExitCode.badArguments, sentence);
  }
  return [first, second];
}

interface Answer {
  readonly header: ResponseHeader | undefined;
}

function shownOf<Response extends Answer>(
  method: { readonly responseType: { encode(message: Response): BinaryWriter } },
  response: Response,
): Pick<ShownMessage, "header" | "protobuf"> {
  return { header: response.header, protobuf: method.responseType.encode(response).finish() };
}

/** A response that contains only a header. */
function plain<Response extends Answer>(
  method: { readonly responseType: { encode(message: Response): BinaryWriter } },
  response: Response,
  simple: string,
): ShownMessage {
  return { ...shownOf(method, response), simple, fields: [], json: jsonOf(response.header) };
}

function jsonOf(
  header: ResponseHeader | undefined,
  ...rest: (readonly [string, GoJson])[]
): GoJson {
  return { fields: [["header", headerJson(header)], ...rest] };
}
