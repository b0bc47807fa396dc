/**
 * Connects one of Walnut's own commands to running servers. These commands have only some of
 * etcdctl's global flags, but read them and their variables by the same rules.
 */
import { resolve } from "node:path";
import { maskEndpoint } from "../../base/display/mask.ts";
import { type Connection, variableOf } from "../../readers/cluster/command-lines.ts";
import type { Client, ClientOptions } from "../../client/client.ts";
import { GLOBAL_FLAGS } from "../../config/environment/global-flag-table.ts";
import type { ParsedFlags } from "./global-flag-values.ts";
import {
  currentEndpoint,
  type Globals,
  openClient,
  resolveGlobals,
  withPassword,
} from "./global-flags.ts";
import { processIo, promptingOnStderr } from "../io/command-io.ts";
import { CommandFailure, ExitCode } from "../io/failure.ts";
import { cleanEnvironment } from "../../config/environment/environment.ts";

/** Creates clients that share the credentials and timeouts of one command line, and closes them. */
export interface Clients {
  /** The endpoints that the flags, the variables or the cluster directory name. */
  readonly endpoints: readonly string[];
  /** The settings of the clients, for requests that are made without a client. */
  readonly options: Omit<ClientOptions, "endpoints">;
  /**
   * Creates a client for one server, or for a comma-separated list of members between which it
   * fails over.
   */
  open(endpoints: string): Client;
  /**
   * Picks a member that has all data from a comma-separated list, for a request that must go to a
   * single member, such as a snapshot. See `currentEndpoint`.
   */
  currentOf(endpoints: string): Promise<string>;
  /** Closes all clients that `open` has created. */
  close(): void;
}

/**
 * Reads the flags for a connection. If a password is missing, it prompts for it on the terminal.
 *
 * @throws CommandFailure for an invalid flag, or for a missing password without a terminal
 */
export async function globalsOf(flags: ParsedFlags): Promise<Globals> {
  // Node would print a deprecation warning for every TLS connection to an IP address.
  process.noDeprecation = true;
  const io = processIo();
  const globals = await resolveGlobals(flags, io);
  if (!globals.asksForPassword) return globals;

  // A script must not wait for input that never comes.
  if (!process.stdin.isTTY) {
    throw new CommandFailure(
      ExitCode.error,
      "this command does not prompt without a terminal: use --user NAME:PASSWORD, --password or ETCDCTL_PASSWORD",
    );
  }
  // Standard output may be redirected to a file, where the prompt does not belong.
  return withPassword(globals, promptingOnStderr(io));
}

/** Reads the flags with `globalsOf`, and returns the `Clients` for them. */
export async function clientsOf(flags: ParsedFlags): Promise<Clients> {
  return clientsWith(await globalsOf(flags));
}

/** Returns the `Clients` for flags that have already been read. */
export function clientsWith(globals: Globals): Clients {
  const openedClients: Client[] = [];
  return {
    endpoints: globals.endpoints,
    options: globals.client,
    open: (endpoints) => {
      const client = openClient(globals, maskedEndpoints(endpoints));
      openedClients.push(client);
      return client;
    },
    currentOf: (endpoints) =>
      currentEndpoint({ ...globals, endpoints: maskedEndpoints(endpoints) }),
    close: () => {
      for (const client of openedClients) client.close();
    },
  };
}

/**
 * Splits the value of `--endpoints` into URLs.
 *
 * @throws CommandFailure if there is no URL, or if a URL contains a user or a password
 */
export function parseEndpoints(text: string): string[] {
  const endpoints = text
    .split(",")
    .map((endpoint) => endpoint.trim())
    .filter((endpoint) => endpoint !== "");
  if (endpoints.length === 0) {
    throw new CommandFailure(ExitCode.error, "--endpoints needs the URL of a member");
  }

  const hasCredentials = endpoints.some((endpoint) => /^(https?:\/\/)?[^/]*@/i.test(endpoint));
  if (hasCredentials) {
    throw new CommandFailure(
      ExitCode.error,
      "--endpoints cannot have a user or a password: use --user",
    );
  }
  return endpoints;
}

/**
 * Returns the flags and variables with which the user has connected. Commands such as `doctor`
 * print further commands to run, which must connect in the same way.
 */
export function connectionOf(flags: ParsedFlags): Connection {
  const environment = cleanEnvironment();
  const flagsWithVariable = GLOBAL_FLAGS.map(({ name }) => name).filter(
    (name) => environment[variableOf(name)] !== undefined,
  );
  return { flags: flagsToRepeat(flags), variables: flagsWithVariable };
}

/**
 * Returns the flags of this command line that a printed command needs, too, by their names. Secrets
 * are left out. Paths are made absolute, so that the printed command works in any directory.
 */
export function flagsToRepeat(flags: ParsedFlags): Record<string, string> {
  const text = (name: string): string => (typeof flags[name] === "string" ? flags[name] : "");
  const absolutePath = (name: string): string => (text(name) === "" ? "" : resolve(text(name)));
  const values = {
    "cluster-dir": absolutePath("clusterDir"),
    cacert: absolutePath("cacert"),
    cert: absolutePath("cert"),
    key: absolutePath("key"),
    "insecure-skip-tls-verify": text("insecureSkipTlsVerify"),
    user: text("user").split(":")[0]!,
    "dial-timeout": text("dialTimeout"),
    "command-timeout": text("commandTimeout"),
  };
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== ""));
}

/** Splits a comma-separated list of endpoints, and masks any password in them. */
function maskedEndpoints(list: string): string[] {
  return list.split(",").map((endpoint) => maskEndpoint(endpoint.trim()));
}
