/** etcdctl's global flags, from the command line, from ETCDCTL_* variables or by default. */
import { existsSync } from "node:fs";
import { type Command, Option } from "commander";
import { parseGoBoolean, formatDuration, parseDuration } from "../../base/go-values.js";
import { maskEndpoint } from "../../base/mask.js";
import { shownValue } from "../given-passwords.js";
import { Client, type ClientOptions } from "../../client/index.js";
import { COMMANDS, type CommandBehaviour, type EtcdVersion } from "../../base/versions/index.js";
import { maybeClusterDir } from "../cluster-dir/layout.js";
import { proxyVariables } from "../proxy-variables.js";
import type { CommandIo } from "../command-line/command-io.js";
import { commandVersion } from "../command-line/command-version.js";
import { discoverEndpoints } from "./discovery.js";
import { CommandFailure, ExitCode } from "../command-line/failure.js";
import { GLOBAL_FLAGS } from "./global-flag-table.js";
import { quoteAscii, quoteText } from "../command-line/go-text.js";
import { clampInteger, goInteger } from "../keys/requests.js";
import { readTls } from "./tls-files.js";

const ETCDCTL_FLAGS = GLOBAL_FLAGS.filter(({ variable }) => variable === undefined);

/** Their variables may be left over from another cluster, so the flag `--cluster-dir` overrides them. */
const OF_ONE_CLUSTER = ["endpoints", "discovery-srv", "cacert", "cert", "key", "user", "auth-jwt-token"];

/** Adds the global flags to a command. */
export function addGlobalFlags(command: Command): void {
  for (const { name, short, kind, initial, help } of GLOBAL_FLAGS) {
    const prefix = short === undefined ? "" : `-${short}, `;
    const takes = kind === "switch" ? "[boolean]" : "<value>";
    const shown = initial === "" || initial === "false" ? help : `${help} (default ${initial})`;
    const option = new Option(`${prefix}--${name} ${takes}`, shown);
    command.addOption(option.helpGroup("Global Options:"));
  }
}

/** A switch whose name begins with `--no-`, which the parser would treat as the opposite of another flag. */
export function noOption(flag: string, help: string): Option {
  const option = new Option(flag, help);
  option.negate = false;
  return option;
}

/** The values of the global flags. */
export interface Globals {
  /** The version of etcdctl and etcdutl that the command acts as. */
  readonly version: EtcdVersion;
  readonly behaviour: CommandBehaviour;
  /** The value of `--emulate`, for commands that treat a missing one differently from 3.5. */
  readonly emulateFlag: string | undefined;
  readonly endpoints: readonly string[];
  /** The value of `--cluster-dir`. */
  readonly clusterDirFlag: string | undefined;
  /** Whether the endpoints are all members of a cluster directory. */
  readonly hasListedEndpoints: boolean;
  readonly writeOut: string;
  readonly hex: boolean;
  readonly commandTimeoutMs: number;
  /** Whether the timeout is set explicitly. By default a snapshot has none. */
  readonly commandTimeoutGiven: boolean;
  readonly client: ClientOptions;
  /** Whether a user is set without a password. */
  readonly asksForPassword: boolean;
}

/** Reads the global flags. @throws CommandFailure for an invalid value, for a flag that is also set in the environment, and where discovery finds nothing */
export async function resolveGlobals(options: Readonly<Record<string, unknown>>, io: CommandIo): Promise<Globals> {
  const emulateFlag = options["emulate"] as string | undefined;
  const version = commandVersion(emulateFlag, io.env);
  const behaviour = COMMANDS[version];
  const clusterDir = maybeClusterDir(options["clusterDir"], io.env);
  const folder =
    clusterDir === undefined ? undefined : new (await import("../cluster-dir/cluster-dir.js")).ClusterDir(clusterDir);
  const listed = folder?.maybeEndpoints();
  const overridden = listed !== undefined && options["clusterDir"] !== undefined ? OF_ONE_CLUSTER : [];
  const defaults = listed === undefined ? defaultConnection(options, io.env) : { endpoints: listed };
  const values = new Map<string, string>();
  const given = new Set<string>();
  for (const flag of ETCDCTL_FLAGS) {
    const variable = `ETCDCTL_${flag.name.toUpperCase().replaceAll("-", "_")}`;
    const fromEnvironment = overridden.includes(flag.name) ? undefined : io.env[variable];
    // The parser gives text, or true for a switch without a value.
    const option = options[flag.name.replace(/-(\w)/g, (_dash, letter: string) => letter.toUpperCase())] as
      | string
      | true
      | undefined;
    if (option !== undefined && fromEnvironment !== undefined) {
      throw new CommandFailure(
        ExitCode.error,
        `conflicting environment variable "${variable}" is shadowed by corresponding command-line flag (either unset environment variable or disable flag)`,
      );
    }
    if (option !== undefined) given.add(flag.name);
    const usual = defaults[flag.name] || flag.initial;
    values.set(flag.name, option !== undefined ? String(option) : fromEnvironment || usual);
  }
  const text = (name: string): string => values.get(name)!;
  const toggle = (name: string): boolean => parseSwitch(name, text(name));
  const duration = (name: string): number => durationOfFlag(name, text(name));
  if (toggle("debug")) io.err(describeFlags(values, behaviour));
  for (const name of ["cert", "key", "cacert"]) {
    if (given.has(name) && text(name) === "") {
      throw new CommandFailure(ExitCode.badArguments, `empty string is passed to --${name} option`);
    }
  }
  const domain = text("discovery-srv");
  const insecureDiscovery = toggle("insecure-discovery");
  const discovered =
    domain === "" ? [] : await discoverEndpoints(domain, text("discovery-srv-name"), insecureDiscovery, io);
  const named = text("endpoints")
    .split(",")
    .map((endpoint) => maskEndpoint(endpoint.trim())); // no connection uses a password in a URL
  const endpoints = discovered.length > 0 ? discovered : named;
  const anyServer = toggle("insecure-skip-tls-verify");
  const tls = await readTls({
    files: { cert: text("cert"), key: text("key"), cacert: text("cacert") },
    isOffByDefault: toggle("insecure-transport") && !(anyServer && behaviour.skipVerifySelectsTls),
    anyServer,
    folder,
    warn: (sentence) => io.err(`walnut: ${sentence}\n`),
    serverName: insecureDiscovery ? "" : domain,
  });
  const token = text("auth-jwt-token");
  const user = token === "" ? parseUser(text("user"), text("password")) : undefined;
  return {
    version,
    behaviour,
    emulateFlag,
    endpoints,
    clusterDirFlag: options["clusterDir"] as string | undefined,
    hasListedEndpoints: text("endpoints") === listed,
    writeOut: text("write-out"),
    hex: toggle("hex"),
    commandTimeoutMs: duration("command-timeout"),
    commandTimeoutGiven: given.has("command-timeout"),
    client: {
      endpoints,
      dialTimeoutMs: duration("dial-timeout"),
      callTimeoutMs: duration("command-timeout"),
      keepAliveMs: duration("keepalive-time"),
      keepAliveTimeoutMs: duration("keepalive-timeout"),
      ...(tls === undefined ? {} : { tls }),
      ...(user === undefined ? {} : { user }),
      ...(token === "" ? {} : { token }),
      proxyVariables: proxyVariables(io.env),
      ...messageLimits(text("max-request-bytes"), text("max-recv-bytes")),
    },
    asksForPassword: user !== undefined && text("password") === "" && !text("user").includes(":"),
  };
}

/**
 * The flags from `ETCDCTL_DEFAULT_*`, which the chart sets. Unlike etcdctl's variables, they do not conflict with flags. They describe one
 * server, so none applies to other endpoints. A missing file is left out: the Secret of a public authority's certificate has no `ca.crt`.
 */
function defaultConnection(
  options: Readonly<Record<string, unknown>>,
  env: CommandIo["env"],
): Record<string, string | undefined> {
  if (options["endpoints"] || options["discoverySrv"] || env["ETCDCTL_ENDPOINTS"] || env["ETCDCTL_DISCOVERY_SRV"])
    return {};
  const file = (path: string | undefined): string | undefined => (path && existsSync(path) ? path : undefined);
  return {
    endpoints: env["ETCDCTL_DEFAULT_ENDPOINTS"],
    cacert: file(env["ETCDCTL_DEFAULT_CACERT"]),
    cert: file(env["ETCDCTL_DEFAULT_CERT"]),
    key: file(env["ETCDCTL_DEFAULT_KEY"]),
  };
}

/** Values up to 0 select the defaults. */
function messageLimits(request: string, response: string): Pick<ClientOptions, "requestBytesMax" | "responseBytesMax"> {
  const requestBytesMax = parseCount("max-request-bytes", request);
  const responseBytesMax = parseCount("max-recv-bytes", response);
  if (responseBytesMax > 0 && requestBytesMax > responseBytesMax) {
    const sentence = `gRPC message recv limit (${responseBytesMax} bytes) must be greater than send limit (${requestBytesMax} bytes)`;
    const advice = "--max-recv-bytes must be at least --max-request-bytes";
    throw new CommandFailure(ExitCode.badConnection, sentence, { advice });
  }
  return { ...(requestBytesMax > 0 ? { requestBytesMax } : {}), ...(responseBytesMax > 0 ? { responseBytesMax } : {}) };
}

/** The output of etcdctl's --debug: sorted, with values in Go's form. Unlike there, secrets are masked. */
function describeFlags(values: ReadonlyMap<string, string>, behaviour: CommandBehaviour): string {
  const flags = ETCDCTL_FLAGS.filter(({ name }) => !behaviour.flagsOmittedFromDebug.includes(name));
  const lines = flags.map(({ name, kind }) => {
    const value = shownValue(`--${name}`, values.get(name)!);
    const shown = {
      text: name === "endpoints" ? `[${value.split(",").map(csvField).join(",")}]` : value,
      switch: String(parseSwitch(name, kind === "switch" ? value : "false")),
      duration: kind === "duration" ? formatDuration(durationOfFlag(name, value)) : "",
      integer: kind === "integer" ? String(parseCount(name, value)) : "",
    };
    return `ETCDCTL_${name.toUpperCase().replaceAll("-", "_")}=${shown[kind]}\n`;
  });
  return lines.sort().join("");
}

/** An element of a list in Go's form: quoted where it begins with a space. */
function csvField(text: string): string {
  return /^\s|"/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

/** A client for these endpoints. */
export function openClient(globals: Globals, endpoints: readonly string[] = globals.endpoints): Client {
  return new Client({ ...globals.client, endpoints });
}

/** Parses a boolean as Go's flag package does. @throws CommandFailure for other values */
function parseSwitch(name: string, text: string): boolean {
  const value = parseGoBoolean(text);
  if (value !== undefined) return value;
  throw new CommandFailure(
    ExitCode.error,
    `invalid argument ${quoteText(text)} for "--${name}" flag: strconv.ParseBool: parsing ${quoteText(text)}: invalid syntax`,
  );
}

function parseCount(name: string, text: string): number {
  const value = goInteger(text);
  if (value !== undefined) return clampInteger(value);
  throw new CommandFailure(
    ExitCode.error,
    `invalid argument ${quoteText(text)} for "--${name}" flag: strconv.ParseInt: parsing ${quoteText(text)}: invalid syntax`,
  );
}

function durationOfFlag(name: string, text: string): number {
  const milliseconds = parseDuration(text);
  if (milliseconds !== undefined) return milliseconds;
  throw new CommandFailure(
    ExitCode.error,
    `invalid argument ${quoteText(text)} for "--${name}" flag: time: invalid duration ${quoteAscii(text)}`,
  );
}

/** Combines the user and the password. @param user may contain the password after a colon */
export function parseUser(user: string, password: string): ClientOptions["user"] {
  if (user === "") return undefined;
  if (password !== "") return { name: user, password };
  const colon = user.indexOf(":");
  if (colon < 0) return { name: user, password: "" };
  return { name: user.slice(0, colon), password: user.slice(colon + 1) };
}
