/**
 * The error classes of npm `etcd3`, under the same names. The `name` of an error is the name of its
 * class.
 *
 * An error with the property `RecoverableError` is a failure of the connection or of a member, so
 * another attempt may succeed. A write that fails with such an error may have been executed.
 */

/** Marks errors after which another attempt may succeed. */
export const RecoverableError: unique symbol = Symbol("RecoverableError");

/** Whether another attempt may succeed. */
export const isRecoverableError = (error: Error): boolean => RecoverableError in error;

/** A bug in this module. */
export class ClientRuntimeError extends Error {}

/** The client was closed before the call. */
export class ClientClosedError extends Error {
  /** @param namespace the service that was called, such as `KV` */
  constructor(namespace: string) {
    super(`the client is closed: ${namespace} cannot be called`);
  }
}

/** A failed call without a more specific class. */
export class GRPCGenericError extends Error {}
/** The server does not speak gRPC as expected. */
export class GRPCProtocolError extends GRPCGenericError {}
/** gRPC status 13. */
export class GRPCInternalError extends GRPCGenericError {
  [RecoverableError] = true;
}
/** gRPC status 1: the call was canceled. */
export class GRPCCancelledError extends GRPCGenericError {
  [RecoverableError] = true;
}
/** gRPC status 2. */
export class GRPCUnknownError extends GRPCGenericError {
  [RecoverableError] = true;
}
/** gRPC status 3: the server rejected the request. */
export class GRPCInvalidArgumentError extends GRPCGenericError {}
/** gRPC status 4: there was no response before the deadline. */
export class GRPCDeadlineExceededError extends GRPCGenericError {
  [RecoverableError] = true;
}
/** gRPC status 5. */
export class GRPCNotFoundError extends GRPCGenericError {}
/** gRPC status 6. */
export class GRPCAlreadyExistsError extends GRPCGenericError {}
/** gRPC status 8: too many requests, or the database is full. */
export class GRPCResourceExhastedError extends GRPCGenericError {
  [RecoverableError] = true;
}
/** gRPC status 9. */
export class GRPCFailedPreconditionError extends GRPCGenericError {}
/** gRPC status 10. */
export class GRPCAbortedError extends GRPCGenericError {
  [RecoverableError] = true;
}
/** gRPC status 12: the server does not have this method. */
export class GRPCNotImplementedError extends GRPCGenericError {}
/** gRPC status 11, for example when a revision was compacted. */
export class GRPCOutOfRangeError extends GRPCGenericError {}
/** gRPC status 15. */
export class GRPCDataLossError extends GRPCGenericError {}
/** gRPC status 14: no member can be reached, or it has no leader. */
export class GRPCUnavailableError extends GRPCGenericError {
  [RecoverableError] = true;
}
/** gRPC status 16. */
export class GRPCUnauthenticatedError extends GRPCGenericError {}

/** An error of etcd without a class of its own. */
export class EtcdError extends Error {}
/** The lease has expired or was revoked. */
export class EtcdLeaseInvalidError extends Error {
  /** @param leaseID the ID of the lease. A text with a space is taken as the whole message. */
  constructor(leaseID: string) {
    super(leaseID.includes(" ") ? leaseID : `lease ${leaseID} has expired or was revoked`);
  }
}
/** A role with this name exists. */
export class EtcdRoleExistsError extends Error {}
/** A user with this name exists. */
export class EtcdUserExistsError extends Error {}
/** The user does not have the role that was to be removed. */
export class EtcdRoleNotGrantedError extends Error {}
/** No role has this name. */
export class EtcdRoleNotFoundError extends Error {}
/** No user has this name. */
export class EtcdUserNotFoundError extends Error {}
/** Someone else holds the lock. */
export class EtcdLockFailedError extends Error {}
/** The user's name or password is wrong. */
export class EtcdAuthenticationFailedError extends Error {}
/** The token is not valid any more. The client requests a new token by itself. */
export class EtcdInvalidAuthTokenError extends Error {}
/** The user lacks the permission for this call. */
export class EtcdPermissionDeniedError extends Error {}
/** The server ended a watch stream. The watch continues on a new stream. */
export class EtcdWatchStreamEnded extends Error {
  constructor() {
    super("the server ended the watch stream");
  }
}
/** The campaign has ended: it cannot publish a value. */
export class NotCampaigningError extends Error {
  constructor(message = "the campaign has ended", options?: ErrorOptions) {
    super(message, options);
  }
}
/** Other clients changed the keys of a software transaction at each attempt. */
export class STMConflictError extends Error {
  constructor() {
    super("other clients changed the keys of the transaction at each attempt");
  }
}

// Each class gets its `name` from a key of this object, because a bundler may rename the classes.
const CLASSES_BY_NAME = {
  ClientRuntimeError,
  ClientClosedError,
  GRPCGenericError,
  GRPCProtocolError,
  GRPCInternalError,
  GRPCCancelledError,
  GRPCUnknownError,
  GRPCInvalidArgumentError,
  GRPCDeadlineExceededError,
  GRPCNotFoundError,
  GRPCAlreadyExistsError,
  GRPCResourceExhastedError,
  GRPCFailedPreconditionError,
  GRPCAbortedError,
  GRPCNotImplementedError,
  GRPCOutOfRangeError,
  GRPCDataLossError,
  GRPCUnavailableError,
  GRPCUnauthenticatedError,
  EtcdError,
  EtcdLeaseInvalidError,
  EtcdRoleExistsError,
  EtcdUserExistsError,
  EtcdRoleNotGrantedError,
  EtcdRoleNotFoundError,
  EtcdUserNotFoundError,
  EtcdLockFailedError,
  EtcdAuthenticationFailedError,
  EtcdInvalidAuthTokenError,
  EtcdPermissionDeniedError,
  EtcdWatchStreamEnded,
  NotCampaigningError,
  STMConflictError,
};
for (const [name, errorClass] of Object.entries(CLASSES_BY_NAME)) {
  Object.defineProperty(errorClass.prototype, "name", {
    value: name,
    configurable: true,
    writable: true,
  });
}
