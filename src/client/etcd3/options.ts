/** Options of the client and of its calls, and what they mean to the client below. */
import type { ClientOptions } from "../index.js";
import type { CallContext } from "./rpc/call-context.js";

/** Options of a single call. */
export interface ICallOptions {
  /** Time at which the call fails, as a date or in milliseconds since 1970. */
  deadline?: Date | number;
  /** Cancels the call. The server may execute the request anyway. */
  signal?: AbortSignal;
}

/** Options of calls, or a function that returns them for each call. */
export type CallOptionsFactory = ICallOptions | ((context: CallContext) => ICallOptions);

/** Runs calls, for example with retries. The policies of npm `cockatiel` are of this kind. */
export interface IFaultPolicy {
  execute<T>(call: (context: { signal: AbortSignal }) => PromiseLike<T> | T, signal?: AbortSignal): Promise<T>;
}

/** Options of the client. */
export interface IOptions {
  /** `HOST:PORT`, `http://HOST:PORT` or `https://HOST:PORT`; one or several. Default: `127.0.0.1:2379`. */
  hosts: string[] | string;
  /** PEM files for TLS. With them, all hosts use TLS. */
  credentials?: {
    rootCertificate: Buffer;
    privateKey?: Buffer;
    certChain?: Buffer;
  };
  auth?: {
    username: string;
    password: string;
    /** Accepted and ignored: the options of the call that needs the token apply. */
    callOptions?: CallOptionsFactory;
  };
  /** Options of each call. Those of a single call take precedence. */
  defaultCallOptions?: CallOptionsFactory;
  /** How long a call waits for a connection, in milliseconds. Default: 5,000. */
  dialTimeout?: number;
  /**
   * Channel options of gRPC. `grpc.keepalive_time_ms`, `grpc.keepalive_timeout_ms` and `grpc.ssl_target_name_override`
   * have an effect; the others are ignored.
   */
  grpcOptions?: Readonly<Record<string, unknown>>;
  /**
   * `global` runs each call: a policy with retries also repeats writes. `host` and `watchBackoff` are accepted and
   * ignored, because the client itself prefers hosts that answer, and reopens watches.
   */
  faultHandling?: {
    host?: (hostname: string) => unknown;
    global?: IFaultPolicy;
    watchBackoff?: unknown;
  };
}

const DIAL_TIMEOUT_MS = 5_000;
const DEFAULT_HOST = "127.0.0.1:2379";

const KNOWN: Readonly<Record<keyof IOptions, true>> = {
  hosts: true,
  credentials: true,
  auth: true,
  defaultCallOptions: true,
  dialTimeout: true,
  grpcOptions: true,
  faultHandling: true,
};

export function hostsOf({ hosts = DEFAULT_HOST }: Partial<IOptions>): readonly string[] {
  return typeof hosts === "string" ? [hosts] : hosts;
}

/** @throws TypeError for an unknown option, or without hosts */
export function clientOptionsOf(options: Partial<IOptions>): ClientOptions {
  const unknown = Object.keys(options).find((name) => !Object.hasOwn(KNOWN, name));
  if (unknown !== undefined) {
    throw new TypeError(`unknown option "${unknown}"; the options are ${Object.keys(KNOWN).join(", ")}`);
  }
  const hosts = hostsOf(options);
  if (hosts.length === 0) throw new TypeError("hosts is empty: name at least one host");
  const { credentials, auth, dialTimeout = DIAL_TIMEOUT_MS, grpcOptions = {} } = options;
  const numberOf = (name: string): number | undefined => {
    const value = grpcOptions[name];
    return typeof value === "number" ? value : undefined;
  };
  const keepAliveMs = numberOf("grpc.keepalive_time_ms");
  const keepAliveTimeoutMs = numberOf("grpc.keepalive_timeout_ms");
  const serverName = grpcOptions["grpc.ssl_target_name_override"];
  return {
    // With credentials, a host without https:// uses TLS, too.
    endpoints: credentials === undefined ? hosts : hosts.map((host) => host.replace(/^http:\/\//, "")),
    dialTimeoutMs: dialTimeout,
    connectTimeoutMs: dialTimeout,
    callTimeoutMs: Number.POSITIVE_INFINITY,
    ...(keepAliveMs === undefined ? {} : { keepAliveMs }),
    ...(keepAliveTimeoutMs === undefined ? {} : { keepAliveTimeoutMs }),
    ...(auth === undefined ? {} : { user: { name: auth.username, password: auth.password } }),
    ...(credentials === undefined
      ? {}
      : {
          tls: {
            ca: credentials.rootCertificate,
            ...(credentials.certChain === undefined ? {} : { cert: credentials.certChain }),
            ...(credentials.privateKey === undefined ? {} : { key: credentials.privateKey }),
            ...(typeof serverName === "string" ? { serverName } : {}),
          },
        }),
  };
}

/** The options of one call: its own, and the defaults for what it leaves out. */
export function resolveCallOptions(
  own: ICallOptions | undefined,
  defaults: CallOptionsFactory | undefined,
  context: CallContext,
): ICallOptions {
  return { ...(typeof defaults === "function" ? defaults(context) : defaults), ...own };
}

const CALL_OPTIONS = ["deadline", "signal"];

/** @throws TypeError for an option without an effect: a caller relies on it */
export function timeoutOf(options: ICallOptions): { readonly timeoutMs: number; readonly signal?: AbortSignal } {
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || CALL_OPTIONS.includes(name)) continue;
    throw new TypeError(`call option "${name}" is not supported; use ${CALL_OPTIONS.join(" or ")}`);
  }
  const { deadline, signal } = options;
  // The caller's clock, even if a test replaced it: the deadline was computed with it.
  const timeoutMs = deadline === undefined ? Number.POSITIVE_INFINITY : Number(deadline) - Date.now();
  return { timeoutMs, ...(signal === undefined ? {} : { signal }) };
}
