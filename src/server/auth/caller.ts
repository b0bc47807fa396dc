/** Who has made a request, as far as the permission checks need to know it. */

/** The user that a token or a client certificate has identified. It is etcd's `AuthInfo`. */
export interface Caller {
  /** The name of the user, or "" if the request has none. */
  readonly username: string;
  /** The auth revision at which the user was identified, or 0 if the request has no user. */
  readonly revision: number;
}

/** The caller of a request that identifies no user. */
export const ANONYMOUS: Caller = { username: "", revision: 0 };

/** The name of the user and of the role that may do everything. */
export const ROOT = "root";
