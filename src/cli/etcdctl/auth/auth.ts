/** The commands `auth enable`, `auth disable` and `auth status`, with etcdctl's output and errors. */
import { AuthDefinition } from "../../../base/proto/generated/etcdserverpb/auth.ts";
import { RpcError } from "../../../client/errors.ts";
import type { Run } from "../../command/command.ts";
import { rejectArguments } from "../../io/failure.ts";
import { headerAndProtobuf, responseJson } from "./auth-responses.ts";

const { methods } = AuthDefinition;

/**
 * Enables authentication. If the user root lacks the role root, the command creates and grants that
 * role first, as etcdctl does.
 */
export const authEnable: Run<object> = async ({ io, client }, args) => {
  rejectArguments(args, "auth enable command does not accept any arguments");
  try {
    await client.auth(methods.authEnable, {});
  } catch (error) {
    const lacksRootRole =
      error instanceof RpcError && error.text === "etcdserver: root user does not have root role";
    if (!lacksRootRole) throw error;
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
    ...headerAndProtobuf(methods.authStatus, response),
    simple: `Authentication Status: ${enabled}\nAuthRevision: ${authRevision}\n`,
    fields: undefined,
    json: responseJson(response.header, ["enabled", enabled], ["authRevision", authRevision]),
  });
};
