/** Errors of authentication and authorization. The API maps each code to etcd's status and text. */
import { CodedError } from "../../base/errors.ts";

export type AuthErrorCode =
  | "AUTH_ROOT_USER_MISSING"
  | "AUTH_ROOT_ROLE_MISSING"
  | "AUTH_USER_EXISTS"
  | "AUTH_USER_EMPTY"
  | "AUTH_USER_NOT_FOUND"
  | "AUTH_ROLE_EXISTS"
  | "AUTH_ROLE_NOT_FOUND"
  | "AUTH_ROLE_EMPTY"
  | "AUTH_ROLE_NOT_GRANTED"
  | "AUTH_NAME_TOO_LONG"
  | "AUTH_FAILED"
  | "AUTH_NO_PASSWORD_USER"
  | "AUTH_PASSWORD_TOO_LONG"
  | "AUTH_PERMISSION_NOT_GIVEN"
  | "AUTH_PERMISSION_NOT_GRANTED"
  | "AUTH_PERMISSION_DENIED"
  | "AUTH_NOT_ENABLED"
  | "AUTH_OLD_REVISION"
  | "AUTH_TOKEN_INVALID"
  | "AUTH_VERIFY_ONLY"
  | "AUTH_MANAGEMENT_INVALID";

export class AuthError extends CodedError<AuthErrorCode> {
  override readonly name = "AuthError";

  /** Creates the error without a stack trace, which would be the largest cost of a denied call. */
  constructor(...args: ConstructorParameters<typeof CodedError<AuthErrorCode>>) {
    const usualLimit: unknown = Reflect.get(Error, "stackTraceLimit");
    Reflect.set(Error, "stackTraceLimit", 0);
    super(...args);
    Reflect.set(Error, "stackTraceLimit", usualLimit);
  }
}

/** What a call does with a key. */
export type Access = "read" | "write";

/**
 * A permission that a call needs. `key` and `rangeEnd` are latin1 text, and have the same meaning
 * as in a request.
 */
export interface RequiredPermission {
  readonly access: Access;
  readonly key: string;
  readonly rangeEnd: string;
}

/**
 * A user lacks a permission. The message does not say which, because the key may be another user's
 * key on the same lease. Only the operator learns it, through `DeniedCalls`.
 */
export class DeniedError extends AuthError {
  readonly user: string;
  /**
   * The call needs these permissions, and the user lacks at least one. Empty if it needs the role
   * root.
   */
  readonly needs: readonly RequiredPermission[];

  constructor(user: string, needs: readonly RequiredPermission[]) {
    super("AUTH_PERMISSION_DENIED", `${JSON.stringify(user)} may not do this`);
    this.user = user;
    this.needs = needs;
  }
}

/**
 * Rethrows an error, and keeps a denial out of the log and of `walnut doctor`. It is for a call
 * that clients make by themselves, and do without if it is denied.
 */
export function rethrowUnreported(error: unknown): never {
  throw error instanceof DeniedError ? new AuthError(error.code, error.detail) : error;
}
