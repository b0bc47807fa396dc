/**
 * Declares the global flags, which every command in the style of etcdctl accepts. This file imports
 * nothing, because a server loads it, too, in order to recognize these names.
 */

export interface GlobalFlag {
  /** The long name, without its dashes. */
  readonly name: string;
  /** The letter of the short name. */
  readonly short?: string;
  /** The type of the value. A `switch` is a boolean, whose value may be left out. */
  readonly kind: "text" | "switch" | "duration" | "integer";
  /** The default, as a user would type it. */
  readonly initial: string;
  readonly help: string;
  /**
   * The environment variable of a flag that etcdctl does not have. The flag overrides that
   * variable. The other flags have an `ETCDCTL_*` variable, with which they conflict.
   */
  readonly variable?: string;
  /** Combines the values of a repeated flag. Without this function, the last value counts. */
  readonly parse?: typeof addEndpoints;
}

/**
 * Appends a value of `--endpoints` to the previous values, as one comma-separated list. etcdctl
 * reads each value as a line of CSV, so the quotes around an endpoint are removed.
 */
export function addEndpoints(text: string, previous = ""): string {
  const unquoted = text.replaceAll(/(?<=^|,)"|"(?=,|$)/g, "");
  return [previous, unquoted].filter((list) => list !== "").join(",");
}

/** The global flags, in the order of the help. */
export const GLOBAL_FLAGS: readonly GlobalFlag[] = [
  {
    name: "endpoints",
    kind: "text",
    initial: "127.0.0.1:2379",
    help: "comma-separated endpoints of the cluster; can be repeated",
    parse: addEndpoints,
  },
  {
    name: "write-out",
    short: "w",
    kind: "text",
    initial: "simple",
    help: "output format: fields, json, protobuf, simple, table",
  },
  { name: "hex", kind: "switch", initial: "false", help: "print keys and values in hexadecimal" },
  {
    name: "dial-timeout",
    kind: "duration",
    initial: "2s",
    help: "time to wait for a connection to an endpoint before the next one is tried",
  },
  { name: "command-timeout", kind: "duration", initial: "5s", help: "timeout of a request" },
  {
    name: "keepalive-time",
    kind: "duration",
    initial: "2s",
    help: "idle time before a keepalive ping is sent",
  },
  {
    name: "keepalive-timeout",
    kind: "duration",
    initial: "6s",
    help: "time to wait for the response to a keepalive ping",
  },
  {
    name: "max-request-bytes",
    kind: "integer",
    initial: "0",
    help: "maximum size of a request; 0 selects 2 MiB",
  },
  {
    name: "max-recv-bytes",
    kind: "integer",
    initial: "0",
    help: "maximum size of a response; 0 disables the limit",
  },
  { name: "debug", kind: "switch", initial: "false", help: "print the values of the global flags" },
  {
    name: "insecure-transport",
    kind: "switch",
    initial: "true",
    help: "do not use TLS for endpoints without https://",
  },
  {
    name: "insecure-discovery",
    kind: "switch",
    initial: "true",
    help: "accept endpoints without TLS in SRV records",
  },
  {
    name: "insecure-skip-tls-verify",
    kind: "switch",
    initial: "false",
    help: "do not verify the server's certificate (for tests only)",
  },
  { name: "cert", kind: "text", initial: "", help: "path of the client certificate" },
  { name: "key", kind: "text", initial: "", help: "path of the client's private key" },
  {
    name: "cacert",
    kind: "text",
    initial: "",
    help: "path of the CA certificates that servers are verified against",
  },
  {
    name: "user",
    kind: "text",
    initial: "",
    help: "user name, or USER:PASSWORD; prompts for the password if it is missing",
  },
  { name: "password", kind: "text", initial: "", help: "password, if it is not in --user" },
  {
    name: "auth-jwt-token",
    kind: "text",
    initial: "",
    help: "token to authenticate with, instead of --user",
  },
  {
    name: "discovery-srv",
    short: "d",
    kind: "text",
    initial: "",
    help: "DNS domain whose SRV records list the endpoints",
  },
  {
    name: "discovery-srv-name",
    kind: "text",
    initial: "",
    help: "suffix of the service name in the SRV records",
  },
  {
    name: "cluster-dir",
    kind: "text",
    initial: "",
    help: "directory that `walnut init` or `walnut certificate` wrote; it supplies the endpoints and the credentials",
    variable: "WALNUT_CLUSTER_DIR",
  },
  {
    name: "emulate",
    kind: "text",
    initial: "3.5",
    help: "version of etcdctl and etcdutl whose output to match: 3.5, 3.6 or 3.7",
    variable: "WALNUT_EMULATE",
  },
];

/** The long and short names, with their dashes, of the global flags that need a value. */
export const VALUE_FLAGS: ReadonlySet<string> = new Set(
  GLOBAL_FLAGS.filter(({ kind }) => kind !== "switch").flatMap(({ name, short }) =>
    short === undefined ? [`--${name}`] : [`--${name}`, `-${short}`],
  ),
);

/** The names, with their dashes, of the global switches. */
export const SWITCH_FLAGS: ReadonlySet<string> = new Set(
  GLOBAL_FLAGS.filter(({ kind }) => kind === "switch").map(({ name }) => `--${name}`),
);

/** The global flags that Walnut's own commands accept, too, if they connect to a server. */
export const CONNECTION_FLAGS = GLOBAL_FLAGS.filter(({ name }) =>
  [
    "dial-timeout",
    "command-timeout",
    "insecure-skip-tls-verify",
    "cert",
    "key",
    "cacert",
    "user",
    "password",
    "auth-jwt-token",
  ].includes(name),
);

/** The flags for TLS that a command has, and that a member has for its discovery service. */
export interface TlsFileFlags {
  /** The paths of the PEM files. A path is empty if its flag is not set. */
  readonly files: { readonly cert: string; readonly key: string; readonly cacert: string };
  /** Whether an endpoint without a scheme is used without TLS, unless another setting selects TLS. */
  readonly isOffByDefault: boolean;
  /** Whether the server's certificate is accepted without verification. */
  readonly anyServer: boolean;
  /** The name that the server's certificate must be valid for. If empty, it is the endpoint's host. */
  readonly serverName: string;
}
