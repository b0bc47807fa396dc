/** The options of a `Client` and of its calls. */
import type { MessageLimits } from "./message-limits.ts";
import type { ClientTls } from "./secure-credentials.ts";

/** The options of a client. Times are in milliseconds. */
export interface ClientOptions extends MessageLimits {
  /** `host:port`, or URLs that begin with `http`, `https`, `unix` or `unixs`. */
  readonly endpoints: readonly string[];
  /** How long to wait for one endpoint before others are tried. More than 500 counts as 500. */
  readonly dialTimeoutMs: number;
  readonly callTimeoutMs: number;
  /** How long a call waits for a connection to any endpoint; until its own timeout when omitted. */
  readonly connectTimeoutMs?: number | undefined;
  /**
   * Idle time before a keepalive ping is sent, at least 5,000. When it is omitted, a client with
   * several endpoints uses 10,000, and a client with one endpoint sends no pings.
   */
  readonly keepAliveMs?: number | undefined;
  /** Timeout of the response to a ping, after which the connection is closed. */
  readonly keepAliveTimeoutMs?: number | undefined;
  /**
   * The TLS settings. If they are given, endpoints without a scheme use TLS, too. If they are
   * omitted, https endpoints are verified with the system's certificate authorities.
   */
  readonly tls?: ClientTls | undefined;
  /** The user to log in as, for a cluster with authentication enabled. */
  readonly user?:
    | {
        readonly name: string;
        readonly password: string;
        /** Returns the options of each call that requests a token. */
        readonly loginOptions?: (() => CallOptions) | undefined;
      }
    | undefined;
  /** A token that was issued elsewhere, such as a JWT, instead of `user`. It is never renewed. */
  readonly token?: string | undefined;
  /**
   * The variables that select a proxy, such as `HTTPS_PROXY` and `NO_PROXY`; the environment of the
   * process when omitted.
   */
  readonly proxyVariables?: Readonly<Record<string, string | undefined>> | undefined;
}

/** Options of a single call. */
export interface CallOptions {
  /** Replaces the client's `callTimeoutMs`; Infinity disables the timeout. */
  readonly timeoutMs?: number | undefined;
  /**
   * Cancels the call: it rejects with the signal's reason. The server may execute the request
   * anyway.
   */
  readonly signal?: AbortSignal | undefined;
}

/** Options of a call that may change something. */
export interface RequestOptions extends CallOptions {
  /** Repeats the call like a read when its response was lost. It may then be executed twice. */
  readonly idempotent?: boolean | undefined;
}

/** The names that `checkOptions` accepts for a client. */
export const CLIENT_OPTIONS = [
  "endpoints",
  "dialTimeoutMs",
  "callTimeoutMs",
  "connectTimeoutMs",
  "keepAliveMs",
  "keepAliveTimeoutMs",
  "tls",
  "user",
  "token",
  "requestBytesMax",
  "responseBytesMax",
  "proxyVariables",
] as const satisfies readonly (keyof ClientOptions)[];

/** The names that `checkOptions` accepts for a call. */
export const REQUEST_OPTIONS = [
  "timeoutMs",
  "signal",
  "idempotent",
] as const satisfies readonly (keyof RequestOptions)[];
