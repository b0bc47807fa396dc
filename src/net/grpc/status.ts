/** gRPC's status codes, and the error that carries a status. */

/** The status codes of gRPC. */
export const GrpcStatus = {
  ok: 0,
  cancelled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  aborted: 10,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;
export type GrpcStatus = (typeof GrpcStatus)[keyof typeof GrpcStatus];

/** The names that grpc-go gives the status codes, indexed by code. Metrics and errors show them. */
export const GRPC_STATUS_NAMES: readonly string[] = [
  "OK",
  "Canceled",
  "Unknown",
  "InvalidArgument",
  "DeadlineExceeded",
  "NotFound",
  "AlreadyExists",
  "PermissionDenied",
  "ResourceExhausted",
  "FailedPrecondition",
  "Aborted",
  "OutOfRange",
  "Unimplemented",
  "Internal",
  "Unavailable",
  "DataLoss",
  "Unauthenticated",
];

/** Thrown by a handler to end its call with a status. `text` is sent to the client unchanged. */
export class GrpcError extends Error {
  override readonly name = "GrpcError";
  readonly status: GrpcStatus;
  readonly text: string;
  /** Metadata to send with the status, by lower-case name. A binary value's name ends in `-bin`. */
  readonly metadata: Readonly<Record<string, string | Uint8Array>>;

  constructor(
    status: GrpcStatus,
    text: string,
    options?: ErrorOptions & {
      readonly metadata?: Readonly<Record<string, string | Uint8Array>> | undefined;
    },
  ) {
    super(`${GRPC_STATUS_NAMES[status]}: ${text}`, options);
    this.status = status;
    this.text = text;
    this.metadata = options?.metadata ?? {};
  }
}

/**
 * With the status `unavailable`, this text tells etcd's Go client that its call was not executed.
 * The client then retries even a write on another endpoint.
 */
export const NO_CONNECTION_TEXT = "there is no connection available";
