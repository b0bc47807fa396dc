/** The error of a call for which no endpoint could be reached in time. */
import { lookupRemark } from "../base/platform/node/names.js";
import { GrpcStatus } from "../net/grpc/status.js";
import { UnsentError } from "./errors.js";

/** What happened at one endpoint. */
export interface Attempt {
  /** As given by the user. */
  readonly endpoint: string;
  /** Why the last attempt to connect has failed; undefined if it has not ended yet. */
  readonly failure: Error | undefined;
  /** `host:port` of the proxy, if one was used. */
  readonly proxy?: string | undefined;
}

/** What the system's error codes mean; the other errors have a readable message. */
const MEANINGS: Readonly<Record<string, string>> = {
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

/** No endpoint was reached in time. The call was not sent. The message is that of etcd's client. */
export class UnreachableError extends UnsentError {
  override readonly name = "UnreachableError";
  /** Why, for each endpoint: `HOST:PORT: connection refused`, or `HOST:PORT through proxy HOST:PORT: connection refused`. */
  readonly reason: string;
  /** Whether a proxy was used for any endpoint. */
  readonly isProxied: boolean;

  constructor(attempts: readonly Attempt[]) {
    const reason = attempts.map(describeAttempt).join("; ");
    const cause = attempts.find(({ failure }) => failure !== undefined)?.failure;
    super(GrpcStatus.deadlineExceeded, "context deadline exceeded", { cause: new Error(reason, { cause }) });
    this.reason = reason;
    this.isProxied = attempts.some(({ proxy }) => proxy !== undefined);
  }
}

/** The error, or its cause: a login and some commands wrap it. */
export function unreachableIn(error: unknown): UnreachableError | undefined {
  if (error instanceof UnreachableError) return error;
  return error instanceof Error ? unreachableIn(error.cause) : undefined;
}

function describeAttempt({ endpoint, failure, proxy }: Attempt): string {
  const remark = failure === undefined ? lookupRemark((proxy ?? endpoint).replaceAll(/^\w+:\/\/|:\d+\/?$/g, "")) : "";
  return `${endpoint}${proxy === undefined ? "" : ` through proxy ${proxy}`}: ${reasonOf(failure)}${remark}`;
}

function reasonOf(failure: Error | undefined): string {
  if (failure === undefined) return "no answer";
  return ("code" in failure ? MEANINGS[String(failure.code)] : undefined) ?? failure.message;
}
