/** Lets an offline command read a running server, too: the flags for a connection, with the names and variables of the client's commands. */
import { resolve } from "node:path";
import { type Command, Option } from "commander";
import { writeError } from "../output.js";
import { maskEndpoint } from "../../base/mask.js";
import { withoutPasswords } from "../given-passwords.js";
import { escapeLines } from "../../base/control-characters.js";
import type { Client } from "../../client/index.js";
import { GLOBAL_FLAGS } from "./global-flag-table.js";
import type { Globals } from "./global-flags.js";

const CONNECTION_FLAGS: readonly string[] = [
  "dial-timeout",
  "command-timeout",
  "insecure-skip-tls-verify",
  "cert",
  "key",
  "cacert",
  "user",
  "password",
  "auth-jwt-token",
];

/** Adds the flags for certificates, users and timeouts. */
export function addClientFlags(command: Command): Command {
  for (const { name, kind, initial, help } of GLOBAL_FLAGS) {
    if (!CONNECTION_FLAGS.includes(name)) continue;
    const shown = initial === "" || initial === "false" ? help : `${help} (default ${initial})`;
    const option = new Option(`--${name} ${kind === "switch" ? "[boolean]" : "<value>"}`, shown);
    command.addOption(option.helpGroup("Flags for a running server:"));
  }
  return command;
}

/** The flags of a command line that printed commands need, too, by name: without secrets, and with paths that are right in any folder. */
export function flagsToRepeat(given: Readonly<Record<string, unknown>>): Record<string, string> {
  const text = (name: string): string | undefined => (typeof given[name] === "string" ? given[name] : undefined);
  const path = (name: string): string | undefined => text(name) && resolve(text(name)!);
  const values = {
    "cluster-dir": path("clusterDir"),
    cacert: path("cacert"),
    cert: path("cert"),
    key: path("key"),
    "insecure-skip-tls-verify": text("insecureSkipTlsVerify"),
    user: text("user")?.split(":")[0],
    "dial-timeout": text("dialTimeout"),
    "command-timeout": text("commandTimeout"),
  };
  return Object.fromEntries(Object.entries(values).flatMap(([name, value]) => (value ? [[name, value]] : [])));
}

/** Creates clients with the values of the flags. */
export interface Clients {
  /** Those of the flags, the variables or the cluster directory. */
  readonly endpoints: readonly string[];
  /** A client for one server. */
  open(endpoint: string): Client;
  close(): void;
}

/** The values of the flags. A missing password is asked for on a terminal. @throws CommandFailure for an invalid flag */
export async function globalsOf(flags: Readonly<Record<string, unknown>>): Promise<Globals> {
  const [{ resolveGlobals }, { processIo }, { CommandFailure, ExitCode }] = await Promise.all([
    import("./global-flags.js"),
    import("../command-line/command-io.js"),
    import("../command-line/failure.js"),
  ]);
  process.noDeprecation = true; // Node warns of every TLS connection to an IP address
  const io = processIo();
  const globals = await resolveGlobals(flags, io);
  if (!globals.asksForPassword) return globals;
  // A script must not wait for input that never comes.
  if (!process.stdin.isTTY) {
    const ways = "use --user NAME:PASSWORD, --password or ETCDCTL_PASSWORD";
    throw new CommandFailure(ExitCode.error, `this command does not prompt without a terminal: ${ways}`);
  }
  const { withPassword } = await import("../auth/auth.js");
  return withPassword(globals, { ...io, out: (prompt) => io.err(String(prompt)) }); // standard output may be a file
}

/** @throws CommandFailure for an invalid flag */
export async function clientsOf(flags: Readonly<Record<string, unknown>>): Promise<Clients> {
  const [globals, { openClient }] = await Promise.all([globalsOf(flags), import("./global-flags.js")]);
  const opened: Client[] = [];
  return {
    endpoints: globals.endpoints,
    open: (endpoint) => {
      const client = openClient(globals, [maskEndpoint(endpoint)]);
      opened.push(client);
      return client;
    },
    close: () => {
      for (const client of opened) client.close();
    },
  };
}

/** Runs the work; reports errors of the connection and its flags without a stack trace, as the client's commands do. */
export async function withClientErrors(exitCode: number, work: () => Promise<number>): Promise<number> {
  try {
    return await work();
  } catch (error) {
    const [{ CommandFailure, failureLines }, { RpcError, UnreachableError }] = await Promise.all([
      import("../command-line/failure.js"),
      import("../../client/index.js"),
    ]);
    const isExpected = [CommandFailure, RpcError, UnreachableError].some((kind) => error instanceof kind);
    if (!isExpected) throw error;
    writeError(`${escapeLines(withoutPasswords(failureLines(error).lines.join("\n")))}\n`);
    return exitCode;
  }
}
