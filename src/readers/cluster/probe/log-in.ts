/**
 * Logs the user in once, for commands such as `walnut doctor` that ask each member, and gets a
 * token that all members accept.
 *
 * A login needs a quorum, but a cluster without a quorum must be checked, too. So a login that gets
 * no response is not an error, and the check goes on without the user.
 */
import { AuthDefinition } from "../../../base/proto/generated/etcdserverpb/auth.ts";
import type { ClientOptions } from "../../../client/client.ts";
import { LoginError, RpcError } from "../../../client/errors.ts";
import { usesTls } from "../../../client/http-page.ts";
import { reasonOf, singleClient } from "./endpoint-probe.ts";

/** The outcome of a login. */
export interface Login {
  /** The client's options without the user, and with the token if the login has given one. */
  readonly options: ClientOptions;
  /** Why no endpoint has completed the login. It is null after a success, or without a user. */
  readonly problem: string | null;
}

/**
 * Sends the login to all endpoints at once, because any of them may be down or cut off. The first
 * definite response counts. This takes at most one timeout.
 *
 * @throws LoginError for a wrong name or password
 */
export async function logIn({ user, ...options }: ClientOptions): Promise<Login> {
  if (user === undefined || user.password === "") return { options, problem: null };

  const clients = options.endpoints.map((endpoint) => singleClient(endpoint, options));
  try {
    const attempts = clients.map((client) =>
      client
        .auth(AuthDefinition.methods.authenticate, user)
        .then(({ token }) => token, asDefiniteResult),
    );
    const result = await Promise.any(attempts);
    if (result instanceof LoginError) throw result;
    return { options: { ...options, token: result }, problem: null };
  } catch (error) {
    if (!(error instanceof AggregateError)) throw error;
    return { options, problem: [...new Set(error.errors.map(reasonOf))].join("; ") };
  } finally {
    for (const client of clients) client.close();
  }
}

/** Returns the options without a user and without a token. */
export function withoutUser({
  user: _user,
  token: _token,
  ...options
}: ClientOptions): ClientOptions {
  return options;
}

/**
 * Whether a URL has no TLS, although all endpoints that the user has named have it. The user's
 * token must not be sent to such a URL.
 */
export function isDowngrade(url: string, options: ClientOptions): boolean {
  return (
    !usesTls(url, options) && options.endpoints.every((endpoint) => usesTls(endpoint, options))
  );
}

/**
 * Turns an error that every member would give into a result, so that it ends the login at once. The
 * result is an empty token if authentication is disabled. Any other error is thrown again.
 */
function asDefiniteResult(error: unknown): "" | LoginError {
  if (!(error instanceof RpcError)) throw error;
  if (error.text.endsWith("authentication is not enabled")) return "";
  if (error.text.includes("authentication failed")) {
    return new LoginError(error.status, error.text, { cause: error });
  }
  throw error;
}
