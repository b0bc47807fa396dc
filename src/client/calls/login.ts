/**
 * Logs the client's user in, and provides the metadata of calls, which carries the user's token.
 *
 * The client requests a token when a call first needs it, and keeps the token until a server
 * rejects it. All calls that need a token at the same time wait for one login.
 */
import type { Metadata } from "../../net/channel/request-headers.ts";
import { GrpcStatus } from "../../net/grpc/status.ts";
import type { ClientOptions } from "../client-options.ts";
import { isTransient, LoginError, RpcError, UnsentError } from "../errors.ts";
import { within } from "../timers.ts";

type User = NonNullable<ClientOptions["user"]>;

/** Sends etcd's `Authenticate` call. */
type Authenticate = (user: User) => Promise<{ readonly token: string }>;

/** The API version that etcd's client 3.5 sends. */
const CLIENT_API_VERSION = "3.5";

/**
 * How often a call is retried with a new token. One retry is not enough, because users and roles
 * may change again each time.
 */
export const TOKEN_RENEWALS_MAX = 5;

/**
 * The errors for a token that is missing, invalid, expired, or older than the last change of users
 * and roles.
 */
const TOKEN_ERROR_TEXTS: readonly string[] = [
  "etcdserver: invalid auth token",
  "etcdserver: revision of auth store is old",
  "etcdserver: user name is empty",
];

/** Whether a call has failed because it had no valid token. */
export function isTokenProblem(error: unknown): boolean {
  return error instanceof RpcError && TOKEN_ERROR_TEXTS.includes(error.text);
}

/**
 * The metadata for all calls with one token. The same two lists are passed to each call, because a
 * channel caches their encoding.
 */
export interface Credentials {
  /** The metadata of an ordinary call. */
  readonly plain: Metadata;
  /**
   * The same metadata, and also what `WithRequireLeader` adds in etcd's Go client. A member without
   * a leader rejects such a call at once, before it does anything.
   */
  readonly requiringLeader: Metadata;
}

/** The credentials for calls that need no token. */
export const ANONYMOUS: Credentials = credentialsOf("");

export class Login {
  /** The user to log in as. It is undefined if the client has a fixed token, or none. */
  readonly #user: User | undefined;
  readonly #authenticate: Authenticate;

  #cachedCredentials: Credentials | undefined;
  #loginInFlight: Promise<Credentials> | undefined;
  /**
   * The read with which `isStale` tests the token. It resolves to true if an outage has made the
   * read fail.
   */
  #tokenCheckInFlight: Promise<unknown> | undefined;

  constructor({ user, token = "" }: ClientOptions, authenticate: Authenticate) {
    // Like etcd's client, this client requests no token for a user without a password.
    this.#user = user?.password === "" ? undefined : user;
    this.#authenticate = authenticate;
    if (this.#user === undefined) this.#cachedCredentials = credentialsOf(token);
  }

  /** The current credentials, or undefined if a token must be requested first. */
  get cachedCredentials(): Credentials | undefined {
    return this.#cachedCredentials;
  }

  /**
   * Returns the current credentials, and logs in first if there are none.
   *
   * @throws LoginError, also at the deadline; the signal's reason
   */
  async credentials(deadline: number, signal?: AbortSignal): Promise<Credentials> {
    if (this.#cachedCredentials !== undefined) return this.#cachedCredentials;

    this.#loginInFlight ??= this.#logIn(this.#user!).finally(() => {
      this.#loginInFlight = undefined;
    });
    const credentials = await within(this.#loginInFlight, deadline, signal);
    if (credentials !== undefined) return credentials;

    const cause = new UnsentError(GrpcStatus.deadlineExceeded, "context deadline exceeded");
    throw new LoginError(cause.status, cause.text, { cause });
  }

  /**
   * Whether a call that has failed with this error may succeed after a new login. The retry is
   * safe, because a server that rejects a token has not executed the call.
   */
  mayNewTokenHelp(error: unknown): boolean {
    return this.#user !== undefined && isTokenProblem(error);
  }

  /**
   * Drops credentials that a server has rejected, so that the next call logs in again. Does nothing
   * if another call has already replaced these credentials.
   */
  forget(credentials: Credentials | undefined): void {
    if (this.#user !== undefined && this.#cachedCredentials === credentials) {
      this.#cachedCredentials = undefined;
    }
  }

  /**
   * Returns whether the server may have canceled a watch because these credentials have expired, so
   * that the watch should be tried on a new stream.
   *
   * Older versions of etcd report an expired token of a watch as a denied permission. A read tells
   * an expired token from a real denial, and unlike a login, it does not make the server hash a
   * password.
   *
   * @param readWithToken makes any unary call, which replaces the token if it has expired
   */
  async isStale(
    credentials: Credentials,
    cancelReason: string,
    readWithToken: () => Promise<unknown>,
  ): Promise<boolean> {
    if (this.#user === undefined) return false;

    if (TOKEN_ERROR_TEXTS.some((text) => cancelReason.includes(text))) {
      this.forget(credentials);
    } else if (cancelReason.includes("permission denied")) {
      // A check in flight may have begun before the token expired, so let it end and start another.
      await this.#tokenCheckInFlight;
    } else {
      return false;
    }
    if (this.#cachedCredentials !== credentials) return true;

    // A read that fails in an outage leaves the question open, so the watch is tried again.
    this.#tokenCheckInFlight ??= readWithToken()
      .catch(isTransient)
      .finally(() => {
        this.#tokenCheckInFlight = undefined;
      });
    const wasOutage = (await this.#tokenCheckInFlight) === true;
    const wasTokenReplaced = this.#cachedCredentials !== credentials;
    return wasOutage || wasTokenReplaced;
  }

  async #logIn(user: User): Promise<Credentials> {
    try {
      const { token } = await this.#authenticate(user);
      this.#cachedCredentials = credentialsOf(token);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (error.text !== "etcdserver: authentication is not enabled") {
        throw new LoginError(error.status, error.text, { cause: error });
      }
      // A client with a password may use a cluster without authentication, too.
      this.#cachedCredentials = credentialsOf("");
    }
    return this.#cachedCredentials;
  }
}

/** Builds the metadata for a token. An empty token is left out. */
function credentialsOf(token: string): Credentials {
  const tokenMetadata: Metadata = token === "" ? [] : [["token", token]];
  const plain: Metadata = [["client-api-version", CLIENT_API_VERSION], ...tokenMetadata];
  return { plain, requiringLeader: [...plain, ["hasleader", "true"]] };
}
