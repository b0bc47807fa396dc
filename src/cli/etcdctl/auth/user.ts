/** The commands of `user`, with etcdctl's output and errors. */
import { AuthDefinition } from "../../../base/proto/generated/etcdserverpb/auth.ts";
import type { Run } from "../../command/command.ts";
import type { CommandIo } from "../../io/command-io.ts";
import { badArguments, rejectArguments } from "../../io/failure.ts";
import { onlyArgument } from "../../command/only-argument.ts";
import { headerAndProtobuf, headerOnlyResponse, responseJson } from "./auth-responses.ts";
import { readNewPassword } from "./new-password.ts";
import { printRole } from "./role.ts";

const { methods } = AuthDefinition;

interface UserAddFlags {
  /** Set by `--interactive=false`. */
  readonly notInteractive?: boolean;
  readonly newUserPassword?: string;
  readonly noPassword?: boolean;
}

export const userAdd: Run<UserAddFlags> = async ({ io, client, printer }, args, options) => {
  const argument = onlyArgument(args, "user add command requires user name as its argument");
  const noPassword = options.noPassword === true;
  const { name, password } = noPassword
    ? { name: argument, password: "" }
    : await nameAndPassword(argument, options, io);
  const response = await client.auth(methods.userAdd, {
    name,
    password,
    options: { noPassword },
    hashedPassword: "",
  });
  printer.show(headerOnlyResponse(methods.userAdd, response, `User ${name} created\n`));
};

/**
 * Returns the name and the password of a new user. The password comes from the first of these that
 * is given: `--new-user-password`, an argument `NAME:PASSWORD`, or standard input.
 */
async function nameAndPassword(
  argument: string,
  { newUserPassword = "", notInteractive }: UserAddFlags,
  io: CommandIo,
): Promise<{ name: string; password: string }> {
  if (newUserPassword !== "") return { name: argument, password: newUserPassword };
  const colon = argument.indexOf(":");
  if (colon === 0) {
    throw badArguments("empty user name is not allowed");
  }
  if (colon > 0) return { name: argument.slice(0, colon), password: argument.slice(colon + 1) };
  return { name: argument, password: await readNewPassword(argument, notInteractive === true, io) };
}

export const userDelete: Run<object> = async ({ client, printer }, args) => {
  const name = onlyArgument(args, "user delete command requires user name as its argument");
  const response = await client.auth(methods.userDelete, { name });
  printer.show(headerOnlyResponse(methods.userDelete, response, `User ${name} deleted\n`));
};

/** Prints a user's roles, or with `--detail` the permissions of each role. */
export const userGet: Run<{ detail?: boolean }> = async (context, args, { detail }) => {
  const { io, client, printer } = context;
  const name = onlyArgument(args, "user get command requires user name as its argument");
  const response = await client.auth(methods.userGet, { name });
  if (detail !== true) {
    printer.show({
      ...headerAndProtobuf(methods.userGet, response),
      simple: `User: ${name}\nRoles:${response.roles.map((role) => ` ${role}`).join("")}\n`,
      fields: undefined,
      json: responseJson(response.header, ["roles", response.roles]),
    });
    return;
  }
  io.out(`User: ${name}\n`);
  for (const role of response.roles) {
    io.out("\n");
    await printRole(context, role);
  }
};

export const userList: Run<object> = async ({ client, printer }, args) => {
  rejectArguments(args, "user list command requires no arguments");
  const response = await client.auth(methods.userList, {});
  printer.show({
    ...headerAndProtobuf(methods.userList, response),
    simple: response.users.map((name) => `${name}\n`).join(""),
    fields: undefined,
    json: responseJson(response.header, ["users", response.users]),
  });
};

export const userPasswd: Run<{ notInteractive?: boolean }> = async (
  { io, client, printer },
  args,
  { notInteractive },
) => {
  const name = onlyArgument(args, "user passwd command requires user name as its argument");
  const password = await readNewPassword(name, notInteractive === true, io);
  const response = await client.auth(methods.userChangePassword, {
    name,
    password,
    hashedPassword: "",
  });
  printer.show(headerOnlyResponse(methods.userChangePassword, response, "Password updated\n"));
};

export const userGrantRole: Run<object> = async ({ client, printer }, args) => {
  const [user, role] = twoArguments(
    args,
    "user grant command requires user name and role name as its argument",
  );
  const response = await client.auth(methods.userGrantRole, { user, role });
  printer.show(
    headerOnlyResponse(
      methods.userGrantRole,
      response,
      `Role ${role} is granted to user ${user}\n`,
    ),
  );
};

export const userRevokeRole: Run<object> = async ({ client, printer }, args) => {
  const [name, role] = twoArguments(
    args,
    "user revoke-role requires user name and role name as its argument",
  );
  const response = await client.auth(methods.userRevokeRole, { name, role });
  printer.show(
    headerOnlyResponse(
      methods.userRevokeRole,
      response,
      `Role ${role} is revoked from user ${name}\n`,
    ),
  );
};

/** Returns the arguments of a command that takes exactly two, or fails with `usage`. */
function twoArguments(args: readonly string[], usage: string): [string, string] {
  const [first, second] = args;
  if (first === undefined || second === undefined || args.length !== 2) {
    throw badArguments(usage);
  }
  return [first, second];
}
