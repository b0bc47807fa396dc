/**
 * The options of npm `etcd3`, and their translation into the options of `Client`. Like `etcd3`,
 * `walnut/etcd3` is lenient: it ignores unknown options, and accepts durations as text.
 */
import { splitEndpoints } from "../endpoint.ts";
import type { Optional } from "../../base/input/optional.ts";
import type { ClientOptions } from "../client.ts";
import { warnIfMisspelt, warnOfIgnored } from "./ignored-names.ts";
import type { CallContext } from "./rpc/call-context.ts";
import { textOf } from "./rpc/field-values.ts";

/** Options of a single call. */
export interface ICallOptions {
  /** Time at which the call fails, as a date or in milliseconds since 1970. */
  deadline?: Date | number | undefined;
  /** Cancels the call. The server may execute the request anyway. */
  signal?: AbortSignal | undefined;
}

/** Options of calls, or a function that returns them for each call. */
export type CallOptionsFactory = ICallOptions | ((context: CallContext) => ICallOptions);

/** Wraps calls, for example to retry them. The policies of npm `cockatiel` have this interface. */
export interface IFaultPolicy {
  execute<T>(
    call: (context: { signal: AbortSignal }) => PromiseLike<T> | T,
    signal?: AbortSignal,
  ): Promise<T>;
}

/** Options of the client. Unknown options are ignored, and so is an option that is `null`. */
export interface IOptions {
  /**
   * One or several hosts, each as `HOST:PORT`, `http://HOST:PORT` or `https://HOST:PORT`. Default:
   * `127.0.0.1:2379`.
   */
  hosts: string[] | string;
  /** Certificates and a key in PEM format. If this option is set, all hosts use TLS. */
  credentials?:
    | {
        rootCertificate: Buffer;
        privateKey?: Buffer | undefined;
        certChain?: Buffer | undefined;
      }
    | undefined;
  auth?:
    | {
        username: string;
        password: string;
        /**
         * Options of the call that requests a token. They take precedence over
         * `defaultCallOptions`.
         */
        callOptions?: CallOptionsFactory | undefined;
      }
    | undefined;
  /** Default options of all calls. The options that are passed to a call take precedence. */
  defaultCallOptions?: CallOptionsFactory | undefined;
  /** How long a call waits for a connection, in milliseconds. Default: 5,000. */
  dialTimeout?: number | undefined;
  /**
   * Channel options of gRPC. `grpc.keepalive_time_ms`, `grpc.keepalive_timeout_ms` and
   * `grpc.ssl_target_name_override` have an effect, and all other options are ignored.
   */
  grpcOptions?: Readonly<Record<string, unknown>> | undefined;
  /**
   * The policy `global` wraps each call, so a policy with retries also repeats writes. `host` and
   * `watchBackoff` are accepted and ignored, because the client itself prefers hosts that respond,
   * and reopens watches.
   */
  faultHandling?:
    | {
        host?: ((hostname: string) => unknown) | undefined;
        global?: IFaultPolicy | undefined;
        watchBackoff?: unknown;
      }
    | undefined;
}

/** The options of one call, in the form that `Client` takes. */
interface ClientCallOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

const DIAL_TIMEOUT_MS = 5_000;
export const DEFAULT_HOST = "127.0.0.1:2379";

/** The type makes the compiler check that no option is missing here. */
const KNOWN_OPTIONS: Readonly<Record<keyof IOptions, true>> = {
  hosts: true,
  credentials: true,
  auth: true,
  defaultCallOptions: true,
  dialTimeout: true,
  grpcOptions: true,
  faultHandling: true,
};

const CALL_OPTIONS = ["deadline", "signal"];

/** The call options that have an effect in `etcd3`, because it uses grpc-js, and have none here. */
const GRPC_JS_OPTIONS = [
  "credentials",
  "host",
  "interceptors",
  "interceptor_providers",
  "parent",
  "propagate_flags",
];

/** The start of an address list of gRPC. `ipv4:2379` is no list, but a host with a port. */
const ADDRESS_LIST_SCHEME = /^ipv[46]:(?!\d+$)/;

/** Returns all hosts. Each address in a list of gRPC, `ipv4:A,B` or `ipv6:A,B`, is a host. */
export function hostsOf({ hosts }: Optional<IOptions>): readonly string[] {
  const hostLists = [hosts ?? DEFAULT_HOST].flat();
  return hostLists.flatMap((list) => splitEndpoints(list.replace(ADDRESS_LIST_SCHEME, "")));
}

/**
 * Translates the program's options for `Client`, and warns about misspelt options.
 *
 * @throws TypeError if the list of hosts is empty
 */
export function clientOptionsOf(options: Optional<IOptions>): ClientOptions {
  for (const name of Object.keys(options)) {
    if (!Object.hasOwn(KNOWN_OPTIONS, name)) {
      warnIfMisspelt("option", name, Object.keys(KNOWN_OPTIONS));
    }
  }
  const hosts = hostsOf(options);
  if (hosts.length === 0) throw new TypeError("hosts is empty: name at least one host");

  const { credentials, auth, grpcOptions, defaultCallOptions } = options;
  const dialTimeoutMs = durationOf(options.dialTimeout) ?? DIAL_TIMEOUT_MS;
  const keepAliveMs = durationOf(grpcOptions?.["grpc.keepalive_time_ms"]);
  const keepAliveTimeoutMs = durationOf(grpcOptions?.["grpc.keepalive_timeout_ms"]);
  const serverName = grpcOptions?.["grpc.ssl_target_name_override"];
  return {
    // With credentials, all hosts use TLS, so the scheme `http://` is dropped.
    endpoints: credentials ? hosts.map((host) => host.replace(/^http:\/\//, "")) : hosts,
    dialTimeoutMs,
    connectTimeoutMs: dialTimeoutMs,
    callTimeoutMs: Number.POSITIVE_INFINITY,
    ...(keepAliveMs === undefined ? {} : { keepAliveMs }),
    ...(keepAliveTimeoutMs === undefined ? {} : { keepAliveTimeoutMs }),
    ...(auth ? { user: userOf(auth, defaultCallOptions) } : {}),
    ...(credentials ? { tls: tlsOf(credentials, serverName) } : {}),
  };
}

/** Reads milliseconds from a number or from text. Returns undefined unless they are positive. */
function durationOf(value: unknown): number | undefined {
  return Number(value) > 0 ? Number(value) : undefined;
}

/** Returns the user for `Client`. The call options of its login are resolved for each login. */
function userOf(
  auth: NonNullable<IOptions["auth"]>,
  defaults: CallOptionsFactory | undefined,
): NonNullable<ClientOptions["user"]> {
  const params = { name: textOf(auth.username) ?? "", password: textOf(auth.password) ?? "" };
  const context = { service: "Auth", method: "authenticate", isStream: false, params } as const;
  const loginOptions = (): ClientCallOptions => {
    const authOptions = resolveCallOptions(undefined, auth.callOptions, context);
    return clientCallOptionsOf(resolveCallOptions(authOptions, defaults, context));
  };
  return { ...params, loginOptions };
}

function tlsOf(
  { rootCertificate, certChain, privateKey }: NonNullable<IOptions["credentials"]>,
  serverName: unknown,
): NonNullable<ClientOptions["tls"]> {
  return {
    ...(rootCertificate ? { ca: rootCertificate } : {}),
    ...(certChain ? { cert: certChain } : {}),
    ...(privateKey ? { key: privateKey } : {}),
    ...(typeof serverName === "string" ? { serverName } : {}),
  };
}

/** Returns the options of one call: its own options, and the defaults for all others. */
export function resolveCallOptions(
  ownOptions: ICallOptions | undefined,
  defaults: CallOptionsFactory | undefined,
  context: CallContext,
): ICallOptions {
  const defaultOptions = typeof defaults === "function" ? defaults(context) : defaults;
  return { ...defaultOptions, ...ownOptions };
}

/** Translates the options of a call for `Client`, and warns about options without an effect. */
export function clientCallOptionsOf(options: ICallOptions): ClientCallOptions {
  for (const [name, value] of Object.entries(options) as [string, unknown][]) {
    const isUnset = !value || (Array.isArray(value) && value.length === 0);
    if (isUnset || CALL_OPTIONS.includes(name)) continue;

    if (GRPC_JS_OPTIONS.includes(name)) {
      warnOfIgnored(`the call option "${name}"`, "it does not use grpc-js");
    } else {
      warnIfMisspelt("call option", name, CALL_OPTIONS);
    }
  }

  const { deadline, signal } = options;
  return { timeoutMs: timeLeftUntil(deadline), ...(signal ? { signal } : {}) };
}

/** Returns the milliseconds until a deadline. A missing or invalid deadline sets no limit. */
function timeLeftUntil(deadline: ICallOptions["deadline"] | null): number {
  if (deadline === undefined || deadline === null) return Number.POSITIVE_INFINITY;
  const time = Number(deadline);
  if (Number.isNaN(time)) return Number.POSITIVE_INFINITY;
  // A test may have replaced `Date`. It is still the right clock, because the program has computed
  // the deadline with it.
  return time - Date.now();
}
