/**
 * The error of a call for which no endpoint could be reached in time.
 *
 * Its message is that of etcd's client, `context deadline exceeded`, which names no cause. So the
 * error also says what has happened at each endpoint, and gives advice if TLS has failed.
 */
import { lookupRemark } from "../base/platform/node/dns/names.ts";
import { HandshakeError, type HandshakeFault } from "../net/channel/handshake-error.ts";
import { GrpcStatus } from "../net/grpc/status.ts";
import { UnsentError } from "./errors.ts";

/** What has happened when the client tried to connect to one endpoint. */
export interface ConnectionAttempt {
  /** The endpoint as the user gave it. */
  readonly endpoint: string;
  /** Why the last attempt to connect has failed; undefined if it has not ended yet. */
  readonly failure: Error | undefined;
  /** `host:port` of the proxy, if a proxy was used. */
  readonly proxy?: string | undefined;
}

/** The texts for the system's error codes. All other errors have a readable message. */
const TEXT_BY_ERROR_CODE: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ECONNRESET: "connection reset",
  EHOSTUNREACH: "no route to host",
  ENETUNREACH: "network is unreachable",
  ETIMEDOUT: "connection timed out",
  ENOTFOUND: "unknown host name",
  EAI_AGAIN: "the host name could not be resolved",
  ENOENT: "no such socket",
  EACCES: "permission denied",
};

/** What a user can do about a failed TLS handshake. */
interface TlsAdvice {
  readonly text: string;
  /** The flags of the `walnut` command that carry out the advice. A program is not shown these. */
  readonly flags?: string;
}

const ADVICE_BY_FAULT: Readonly<Record<HandshakeFault, TlsAdvice>> = {
  "needs-tls": {
    text: "Use https:// in the endpoint, and give the server's authority",
    flags: "--cacert, or --cluster-dir",
  },
  "has-no-tls": {
    text: "Use http:// in the endpoint, or check its port",
    flags: "--endpoints",
  },
  "tls-versions": {
    text: "Check the member's --tls-min-version, --tls-max-version and --cipher-suites",
  },
  "server-authority": {
    text: "Give the authority that has signed the server's certificate",
    flags: "--cacert, or --cluster-dir",
  },
  "server-name": {
    text: "Use a host that the server's certificate names, or add this host to that certificate",
    flags: "--endpoints",
  },
  "server-validity": {
    text: "Renew the server's certificate, or correct the clock of this machine",
  },
  "server-certificate": {
    text: "Replace the server's certificate",
  },
  "no-certificate": {
    text: "Give a certificate and its key",
    flags: "--cert and --key, or --cluster-dir",
  },
  "client-authority": {
    text: "Give a certificate from an authority in the member's --trusted-ca-file",
    flags: "--cert and --key",
  },
  "client-validity": {
    text: "Renew the client's certificate, or correct the clock that is wrong",
  },
  "client-certificate": {
    text: 'Find the reason in the member\'s log, under "rejected connection", and give another certificate',
    flags: "--cert and --key",
  },
};

/** Matches the channel's errors for a server that responds with another protocol than HTTP/2. */
const NOT_HTTP2 = /speaks HTTP\/1\.1 only|does not speak HTTP\/2/;

/** Matches the scheme and the port of an endpoint, so that removing them leaves the host. */
const SCHEME_AND_PORT = /^\w+:\/\/|:\d+\/?$/g;

/**
 * No endpoint was reached in time, or each endpoint has no address or has rejected the client's TLS
 * settings. The call was not sent. The message is that of etcd's client.
 */
export class UnreachableError extends UnsentError {
  /** Whether TLS or the endpoints are certainly set up wrongly, so that waiting does not help. */
  isRejected = false;
  override readonly name = "UnreachableError";
  /**
   * The cause for each endpoint, such as `HOST:PORT: connection refused`, or `HOST:PORT through
   * proxy HOST:PORT: connection refused`. If TLS has failed, advice follows.
   */
  readonly reason: string;
  /** Whether a proxy was used for any endpoint. */
  readonly isProxied: boolean;
  /** `reason` with the flags of the `walnut` command; undefined unless TLS has failed. */
  readonly tlsAdvice: string | undefined;
  /** Whether the port of an endpoint was closed. A closed port of a proxy does not count. */
  readonly isRefused: boolean;
  /** Whether a port has responded, but not with the TLS or the HTTP/2 that its URL needs. */
  readonly hasOtherProtocol: boolean;

  constructor(attempts: readonly ConnectionAttempt[]) {
    const causes = attempts.map(describeAttempt).join("; ");
    const tlsFaults = distinctTlsFaults(attempts);
    const reason = [causes, ...tlsFaults.map((fault) => ADVICE_BY_FAULT[fault].text)].join(". ");
    const firstFailure = attempts.find(({ failure }) => failure !== undefined)?.failure;
    super(GrpcStatus.deadlineExceeded, "context deadline exceeded", {
      cause: new Error(reason, { cause: firstFailure }),
    });

    this.reason = reason;
    this.tlsAdvice =
      tlsFaults.length === 0 ? undefined : [causes, ...tlsFaults.map(adviceWithFlags)].join(". ");
    this.isRefused = attempts.some(foundPortClosed);
    this.hasOtherProtocol = tlsFaults.includes("has-no-tls") || NOT_HTTP2.test(causes);
    this.isProxied = attempts.some(({ proxy }) => proxy !== undefined);
  }
}

/**
 * Returns the `UnreachableError` that an error is, or has among its causes. A login and some
 * commands wrap it in errors of their own.
 */
export function unreachableIn(error: unknown): UnreachableError | undefined {
  if (error instanceof UnreachableError) return error;
  return error instanceof Error ? unreachableIn(error.cause) : undefined;
}

/**
 * Returns the cause of a TLS failure, with advice for the user of a command. Returns undefined for
 * any other error.
 */
export function tlsAdviceOf(error: unknown): string | undefined {
  if (error instanceof HandshakeError) return `${error.message}. ${adviceWithFlags(error.fault)}`;
  return unreachableIn(error)?.tlsAdvice;
}

/** Returns the advice for a TLS failure, followed by the flags of the command that carry it out. */
export function adviceWithFlags(fault: HandshakeFault): string {
  const { text, flags } = ADVICE_BY_FAULT[fault];
  return flags === undefined ? text : `${text} (${flags})`;
}

function distinctTlsFaults(attempts: readonly ConnectionAttempt[]): HandshakeFault[] {
  const faults = new Set<HandshakeFault>();
  for (const { failure } of attempts) {
    if (failure instanceof HandshakeError) faults.add(failure.fault);
  }
  return [...faults];
}

function foundPortClosed({ failure, proxy }: ConnectionAttempt): boolean {
  return proxy === undefined && errorCodeOf(failure) === "ECONNREFUSED";
}

function describeAttempt({ endpoint, failure, proxy }: ConnectionAttempt): string {
  const route = proxy === undefined ? endpoint : `${endpoint} through proxy ${proxy}`;
  if (failure !== undefined) {
    return `${route}: ${TEXT_BY_ERROR_CODE[errorCodeOf(failure)] ?? failure.message}`;
  }

  // The attempt has not ended, perhaps because the lookup of the host name hangs.
  const host = (proxy ?? endpoint).replaceAll(SCHEME_AND_PORT, "");
  return `${route}: no response${lookupRemark(host)}`;
}

function errorCodeOf(failure: NodeJS.ErrnoException | undefined): string {
  return failure?.code ?? "";
}
