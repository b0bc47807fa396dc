/**
 * Turns etcdctl's global flags into the settings of a client and of the output.
 *
 * The value of a flag comes from the first of these sources that has one:
 *
 * 1. The command line, or the flag's `ETCDCTL_*` variable. As in etcdctl, setting both is an error.
 * 2. The cluster directory, which `walnut init` or `walnut certificate` has written. It supplies
 *    the endpoints and the certificates.
 * 3. The `ETCDCTL_DEFAULT_*` variables, which the Helm chart sets.
 * 4. The default in `config/environment/global-flag-table.ts`.
 *
 * Variables may be left over from another cluster, so there are two exceptions. If the flag
 * `--cluster-dir` supplies the endpoints, the variables for endpoints and credentials are ignored.
 * If a variable names that directory, it is an error if another variable names other endpoints.
 */
import { existsSync } from "node:fs";
import { maskEndpoint } from "../../base/display/mask.ts";
import { type CommandBehaviour, COMMANDS } from "../../base/versions/commands.ts";
import type { EtcdVersion } from "../../base/versions/server.ts";
import { Client, type ClientOptions } from "../../client/client.ts";
import { parseEndpoint } from "../../client/endpoint.ts";
import type { ClusterDir } from "../../config/cluster-dir/cluster-dir.ts";
import {
  clusterDirVariable,
  maybeClusterDir,
  rejectCommand,
} from "../../config/cluster-dir/layout.ts";
import { type CommandIo, rawLines } from "../io/command-io.ts";
import { CommandFailure, ExitCode } from "../io/failure.ts";
import { commandVersion } from "../../config/environment/emulated-version.ts";
import type { Environment } from "../../config/environment/environment.ts";
import { proxyVariables } from "../../config/environment/proxy-variables.ts";
import { discoverEndpoints } from "./discovery.ts";
import { addEndpoints } from "../../config/environment/global-flag-table.ts";
import {
  builtInDefault,
  type DefaultValues,
  ETCDCTL_FLAGS,
  GlobalFlagValues,
  type ParsedFlags,
} from "./global-flag-values.ts";
import { readTls } from "./tls-files.ts";

/** The flags that belong to one particular cluster. `--cluster-dir` overrides their variables. */
const CLUSTER_SPECIFIC_FLAGS = [
  "endpoints",
  "discovery-srv",
  "cacert",
  "cert",
  "key",
  "user",
  "auth-jwt-token",
];

/** The flags that concern the output. All other flags of etcdctl describe a connection. */
const OUTPUT_FLAGS = ["write-out", "hex", "debug"];

/** The settings that result from the global flags. */
export interface Globals {
  /** The version of etcdctl and etcdutl that the command behaves like. */
  readonly version: EtcdVersion;
  /** What that version does differently from the other versions. */
  readonly behaviour: CommandBehaviour;
  /** The value of `--emulate`, for commands that treat a missing flag differently from 3.5. */
  readonly emulateFlag: string | undefined;
  readonly endpoints: readonly string[];
  /** The value of `--cluster-dir`. */
  readonly clusterDirFlag: string | undefined;
  /** Whether the endpoints are those that the cluster directory lists, which are all members. */
  readonly hasListedEndpoints: boolean;
  /** The name of the output format. It has not been checked yet. */
  readonly writeOut: string;
  /** Whether keys and values are printed in hexadecimal. */
  readonly hex: boolean;
  readonly commandTimeoutMs: number;
  /** Whether `--command-timeout` is on the command line. Without it, a snapshot has no timeout. */
  readonly commandTimeoutGiven: boolean;
  readonly client: ClientOptions;
  /** Whether a user was named without a password, so that `withPassword` has to prompt for it. */
  readonly asksForPassword: boolean;
}

/**
 * Reads the global flags of a command that connects. It looks up SRV records and reads the files
 * for TLS, but neither connects nor prompts for a password.
 *
 * @throws CommandFailure if a value is invalid, if a flag is also set in the environment, or if
 *   discovery fails
 */
export async function resolveGlobals(options: ParsedFlags, io: CommandIo): Promise<Globals> {
  const emulation = emulationOf(options, io.env);

  // 1. Collect the values from all sources.
  const clusterDir = await maybeOpenClusterDir(options, io.env);
  const listedEndpoints = clusterDir?.maybeEndpoints();
  const flags = readFlagValues(options, listedEndpoints, io);
  flags.rejectConflicts();
  if (flags.isOn("debug")) io.err(flags.describe(emulation.behaviour));
  rejectEmptyPaths(flags);

  // 2. Find the endpoints and the credentials. A token takes the place of a user.
  const endpoints = await resolveEndpoints(flags, io);
  if (listedEndpoints !== undefined) {
    rejectOtherCluster(endpoints, listedEndpoints, options, io.env);
  }
  const tls = await resolveTls(flags, emulation.behaviour, clusterDir, io);
  const token = flags.text("auth-jwt-token");
  const user = token === "" ? parseUser(flags.text("user"), flags.text("password")) : undefined;
  const hasPassword = flags.text("password") !== "" || flags.text("user").includes(":");

  // 3. Convert the remaining values.
  return {
    ...emulation,
    endpoints,
    clusterDirFlag: options["clusterDir"] as string | undefined,
    hasListedEndpoints: flags.text("endpoints") === listedEndpoints,
    writeOut: flags.text("write-out"),
    hex: flags.isOn("hex"),
    commandTimeoutMs: flags.durationMs("command-timeout"),
    commandTimeoutGiven: flags.isGiven("command-timeout"),
    client: {
      endpoints,
      dialTimeoutMs: flags.durationMs("dial-timeout"),
      callTimeoutMs: flags.durationMs("command-timeout"),
      keepAliveMs: flags.durationMs("keepalive-time"),
      keepAliveTimeoutMs: flags.durationMs("keepalive-timeout"),
      ...(tls === undefined ? {} : { tls }),
      ...(user === undefined ? {} : { user }),
      ...(token === "" ? {} : { token }),
      proxyVariables: proxyVariables(io.env),
      ...messageLimits(flags),
    },
    asksForPassword: user !== undefined && !hasPassword,
  };
}

/**
 * Reads the global flags of a command that makes no connection.
 *
 * As in etcdctl, the settings for a connection cannot make such a command fail: their files are not
 * read, and their variables are ignored. A flag for the output overrides its variable.
 *
 * @throws CommandFailure if a value has the wrong type
 */
export function resolveOfflineGlobals(options: ParsedFlags, io: CommandIo): Globals {
  const emulation = emulationOf(options, io.env);
  const flags = new GlobalFlagValues(options, OUTPUT_FLAGS, {}, io);

  // The description is made even without `--debug`, because that checks the type of each value.
  const description = flags.describe(emulation.behaviour);
  if (flags.isOn("debug")) io.err(description);

  const endpoints = [builtInDefault("endpoints")];
  return {
    ...emulation,
    endpoints,
    clusterDirFlag: options["clusterDir"] as string | undefined,
    hasListedEndpoints: false,
    commandTimeoutMs: flags.durationMs("command-timeout"),
    commandTimeoutGiven: flags.isGiven("command-timeout"),
    writeOut: flags.text("write-out"),
    hex: flags.isOn("hex"),
    client: { endpoints, dialTimeoutMs: 0, callTimeoutMs: 0 },
    asksForPassword: false,
  };
}

/** Creates a client with these settings. The caller must close it. */
export function openClient(
  globals: Globals,
  endpoints: readonly string[] = globals.endpoints,
): Client {
  return new Client({ ...globals.client, endpoints });
}

/**
 * Returns an endpoint whose member has all data: the first to respond to a linearizable read. If no
 * member responds, as without a quorum, it returns the first endpoint of the list.
 */
export async function currentEndpoint(globals: Globals): Promise<string> {
  const { endpoints } = globals;
  const firstEndpoint = endpoints[0] ?? "";
  if (endpoints.length <= 1) return firstEndpoint;

  const clients = endpoints.map((endpoint) => openClient(globals, [endpoint]));
  try {
    const reads = clients.map((client, index) =>
      client.memberList(true).then(() => endpoints[index]!),
    );
    return await Promise.any(reads).catch(() => firstEndpoint);
  } finally {
    for (const client of clients) client.close();
  }
}

/**
 * Combines the values of `--user` and `--password`. If `password` is empty, `user` may have the
 * form `NAME:PASSWORD`. Returns undefined if `user` is empty.
 */
export function parseUser(user: string, password: string): ClientOptions["user"] {
  if (user === "") return undefined;
  if (password !== "") return { name: user, password };

  const colon = user.indexOf(":");
  if (colon < 0) return { name: user, password: "" };
  return { name: user.slice(0, colon), password: user.slice(colon + 1) };
}

/** Prompts for the password if the user was named without one, and returns the settings with it. */
export async function withPassword(globals: Globals, io: CommandIo): Promise<Globals> {
  const { user } = globals.client;
  if (user === undefined || !globals.asksForPassword) return globals;

  const lines = rawLines(io.stdin());
  try {
    const password = await askSecret("Password: ", lines, io);
    return { ...globals, client: { ...globals.client, user: { ...user, password } } };
  } finally {
    // Stop reading. Otherwise an open standard input would keep the process alive.
    await lines.return(undefined);
  }
}

/**
 * Prints a prompt, and reads one line while the terminal's echo is off.
 *
 * @throws CommandFailure at the end of the input
 */
export async function askSecret(
  prompt: string,
  lines: AsyncGenerator<string>,
  io: CommandIo,
): Promise<string> {
  io.out(prompt);
  io.setEcho(false);
  try {
    const { done, value } = await lines.next();
    io.out("\n");
    if (done !== true) return value.trim();
  } finally {
    io.setEcho(true);
  }
  throw new CommandFailure(
    ExitCode.badArguments,
    "failed to ask password: failed during password entry: EOF",
  );
}

function emulationOf(
  options: ParsedFlags,
  env: Environment,
): Pick<Globals, "version" | "behaviour" | "emulateFlag"> {
  const emulateFlag = options["emulate"] as string | undefined;
  const version = commandVersion(emulateFlag, env);
  return { version, behaviour: COMMANDS[version], emulateFlag };
}

/** Opens the cluster directory, if a flag or a variable names one. Only then is its code loaded. */
async function maybeOpenClusterDir(
  options: ParsedFlags,
  env: Environment,
): Promise<ClusterDir | undefined> {
  const path = maybeClusterDir(options["clusterDir"], env);
  if (path === undefined) return undefined;
  const { ClusterDir } = await import("../../config/cluster-dir/cluster-dir.ts");
  return new ClusterDir(path);
}

/**
 * Collects the values from the sources that the header of this file lists.
 *
 * @param listedEndpoints the comma-separated endpoints of the cluster directory, if it has any
 */
function readFlagValues(
  options: ParsedFlags,
  listedEndpoints: string | undefined,
  io: CommandIo,
): GlobalFlagValues {
  const allFlags = ETCDCTL_FLAGS.map(({ name }) => name);
  if (listedEndpoints === undefined) {
    return new GlobalFlagValues(options, allFlags, defaultsOfChart(options, io.env), io);
  }

  const isNamedByFlag = options["clusterDir"] !== undefined;
  const flagsWithVariables = isNamedByFlag
    ? allFlags.filter((name) => !CLUSTER_SPECIFIC_FLAGS.includes(name))
    : allFlags;
  return new GlobalFlagValues(options, flagsWithVariables, { endpoints: listedEndpoints }, io);
}

/**
 * Rejects endpoints from a variable that the cluster directory does not list. Either variable may
 * be left over from another cluster, and nothing shows which cluster is meant.
 */
function rejectOtherCluster(
  endpoints: readonly string[],
  listedEndpoints: string,
  options: ParsedFlags,
  env: Environment,
): void {
  // A command that has chosen its endpoints itself passes `endpoints: undefined`.
  if ("endpoints" in options || options["discoverySrv"] !== undefined) return;

  const targetOf = (endpoint: string): string => parseEndpoint(endpoint).target.toLowerCase();
  const listedTargets = new Set(listedEndpoints.split(",").map(targetOf));
  const other = endpoints.find((each) => each !== "" && !listedTargets.has(targetOf(each)));
  if (other === undefined) return;

  const variable = env["ETCDCTL_DISCOVERY_SRV"] ? "ETCDCTL_DISCOVERY_SRV" : "ETCDCTL_ENDPOINTS";
  const directoryVariable = clusterDirVariable(env);
  rejectCommand(
    `${variable} names ${other}, but ${directoryVariable} names the cluster at ${listedEndpoints}: unset one of them. ` +
      `To use the directory's certificates at another address, unset ${variable} and give --endpoints`,
  );
}

/**
 * Returns the values of the `ETCDCTL_DEFAULT_*` variables. Unlike etcdctl's variables, they do not
 * conflict with flags. Together they describe one server, so none of them applies if the user names
 * other endpoints.
 */
function defaultsOfChart(options: ParsedFlags, env: Environment): DefaultValues {
  const namesEndpoints =
    options["endpoints"] ||
    options["discoverySrv"] ||
    env["ETCDCTL_ENDPOINTS"] ||
    env["ETCDCTL_DISCOVERY_SRV"];
  if (namesEndpoints) return {};

  // A missing file is left out. The Secret of a certificate from a public CA has no `ca.crt`.
  const ifExists = (path: string | undefined): string | undefined =>
    path && existsSync(path) ? path : undefined;
  return {
    endpoints: env["ETCDCTL_DEFAULT_ENDPOINTS"],
    cacert: ifExists(env["ETCDCTL_DEFAULT_CACERT"]),
    cert: ifExists(env["ETCDCTL_DEFAULT_CERT"]),
    key: ifExists(env["ETCDCTL_DEFAULT_KEY"]),
  };
}

function rejectEmptyPaths(flags: GlobalFlagValues): void {
  for (const name of ["cert", "key", "cacert"]) {
    if (flags.isGiven(name) && flags.text(name) === "") {
      throw new CommandFailure(ExitCode.badArguments, `empty string is passed to --${name} option`);
    }
  }
}

/** Returns the endpoints that discovery finds, or else those of `--endpoints`. */
async function resolveEndpoints(flags: GlobalFlagValues, io: CommandIo): Promise<string[]> {
  const domain = flags.text("discovery-srv");
  const allowsInsecure = flags.isOn("insecure-discovery");
  if (domain !== "") {
    const serviceSuffix = flags.text("discovery-srv-name");
    const discovered = await discoverEndpoints(domain, serviceSuffix, allowsInsecure, io);
    if (discovered.length > 0) return discovered;
  }

  // No connection uses a password in a URL, so it can be masked before any message repeats it.
  const endpoints = addEndpoints(flags.text("endpoints"))
    .split(",")
    .map((endpoint) => maskEndpoint(endpoint.trim()));
  if (endpoints.every((endpoint) => endpoint === "")) {
    throw new CommandFailure(ExitCode.badConnection, "etcdclient: no available endpoints", {
      advice: "--endpoints is empty: give the address of a member, such as 127.0.0.1:2379",
    });
  }
  return endpoints;
}

function resolveTls(
  flags: GlobalFlagValues,
  behaviour: CommandBehaviour,
  clusterDir: ClusterDir | undefined,
  io: CommandIo,
): Promise<ClientOptions["tls"]> {
  const skipsVerification = flags.isOn("insecure-skip-tls-verify");
  const isTlsImplied = skipsVerification && behaviour.skipVerifySelectsTls;
  return readTls({
    files: { cert: flags.text("cert"), key: flags.text("key"), cacert: flags.text("cacert") },
    isOffByDefault: flags.isOn("insecure-transport") && !isTlsImplied,
    anyServer: skipsVerification,
    clusterDir,
    warn: (sentence) => io.err(`walnut: ${sentence}\n`),
    // With secure discovery, the servers' certificates must be valid for the domain.
    serverName: flags.isOn("insecure-discovery") ? "" : flags.text("discovery-srv"),
  });
}

/** Returns the limits on the size of messages. A value up to 0 selects the client's default. */
function messageLimits(
  flags: GlobalFlagValues,
): Pick<ClientOptions, "requestBytesMax" | "responseBytesMax"> {
  const requestBytesMax = flags.integer("max-request-bytes");
  const responseBytesMax = flags.integer("max-recv-bytes");
  if (responseBytesMax > 0 && requestBytesMax > responseBytesMax) {
    const sentence = `gRPC message recv limit (${responseBytesMax} bytes) must be greater than send limit (${requestBytesMax} bytes)`;
    const advice = "--max-recv-bytes must be at least --max-request-bytes";
    throw new CommandFailure(ExitCode.badConnection, sentence, { advice });
  }
  return {
    ...(requestBytesMax > 0 ? { requestBytesMax } : {}),
    ...(responseBytesMax > 0 ? { responseBytesMax } : {}),
  };
}
