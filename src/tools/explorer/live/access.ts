/**
 * Holds the connections and the login through which `walnut open` reads a running cluster.
 *
 * The user may name only one endpoint. The other members are then found at the client URLs that
 * they advertise. Such a URL need not lead to its member: members often advertise
 * `http://localhost:2379`, where another program may listen on this machine. So two rules hold:
 *
 * - A password or a token goes only to a named endpoint, or to an advertised URL whose certificate
 *   is verified. Such URLs are called trusted.
 * - Keys are read at an advertised URL only after the expected member has responded there.
 */
import { monotonicNow } from "../../../base/platform/node/real-time.ts";
import { Client, type ClientOptions } from "../../../client/client.ts";
import { parseEndpoint } from "../../../client/endpoint.ts";
import { LoginError } from "../../../client/errors.ts";
import { usesTls } from "../../../client/http-page.ts";
import { asUrl } from "../../doctor/cluster/gather/gather.ts";
import { logIn, withoutUser } from "../../../readers/cluster/probe/log-in.ts";

/** The least time between two logins. Each costs the cluster a bcrypt hash and a log entry. */
const LOGIN_PAUSE_MS = 3_000;
/** This many clients stay open, because a client that was replaced may still have calls. */
const OPEN_CLIENTS_MAX = 4;

/** Returns whether two URLs have the same host and port, and agree on the use of TLS. */
export function isSameUrl(a: string, b: string): boolean {
  const first = parseEndpoint(a);
  const second = parseEndpoint(b);
  return first.target === second.target && first.secure === second.secure;
}

/** Close it after use. */
export class ClusterAccess {
  /** The endpoints that the user has named, as URLs. */
  readonly namedUrls: readonly string[];

  /** The user's options, with the password. */
  readonly #givenOptions: ClientOptions;
  /** The same options without any password or token. */
  readonly #anonymousOptions: ClientOptions;
  /** The same options with the current token. All polls of single members share that token. */
  #tokenOptions: ClientOptions;

  #loginInFlight: Promise<void> | undefined;
  /** The monotonic time at which the last login succeeded or failed; undefined before the first. */
  #loginEndedAt: number | undefined;
  #loginProblem: string | null = null;

  /** The open clients. The last is the current client, which has the endpoints `#clientUrls`. */
  readonly #clients: Client[];
  #clientUrls: readonly string[];

  constructor(options: ClientOptions) {
    const { endpoints, token } = options;
    this.namedUrls = [...new Set(endpoints.map((endpoint) => asUrl(endpoint, options)))];

    this.#givenOptions = options;
    this.#anonymousOptions = withoutUser(options);
    this.#tokenOptions =
      token === undefined ? this.#anonymousOptions : { ...this.#anonymousOptions, token };

    this.#clientUrls = this.namedUrls;
    this.#clients = [new Client({ ...options, endpoints: this.namedUrls })];
  }

  /** The client for calls to any member. It is replaced when a member is found, so do not keep it. */
  get client(): Client {
    return this.#clients.at(-1)!;
  }

  /** Why the last login failed; null if it succeeded, or if there was none. */
  get loginProblem(): string | null {
    return this.#loginProblem;
  }

  /**
   * The options with the token and the named endpoints. Use them only for trusted URLs. Each new
   * token comes in a new object.
   */
  get tokenOptions(): ClientOptions {
    return this.#tokenOptions;
  }

  /** Returns whether a URL may get the user's credentials. Without credentials, every URL may. */
  isTrusted(url: string): boolean {
    const { user, token, tls } = this.#givenOptions;
    if (user === undefined && token === undefined) return true;
    if (this.namedUrls.some((namedUrl) => isSameUrl(namedUrl, url))) return true;

    // `anyServer` is set if the user has turned the verification of certificates off.
    const verifiesCertificates = tls?.anyServer !== true;
    return usesTls(url, this.#givenOptions) && verifiesCertificates;
  }

  /** Returns the options for polling one URL. It is the same object until there is a new token. */
  optionsFor(url: string): ClientOptions {
    return this.isTrusted(url) ? this.#tokenOptions : this.#anonymousOptions;
  }

  /**
   * Replaces `client` by one that uses more members, if any of `voterUrls` is trusted and new.
   *
   * @param voterUrls the URLs at which voters have responded
   * @param polledUrls all URLs that are being polled. The new client keeps those that the old
   *   client had, even if they do not respond now, so that the restart of a member changes
   *   nothing.
   */
  addEndpoints(voterUrls: readonly string[], polledUrls: readonly string[]): void {
    const newUrls = voterUrls.filter(
      (url) => this.isTrusted(url) && !this.#clientUrls.includes(url),
    );
    if (newUrls.length === 0) return;

    const keptUrls = this.#clientUrls.filter(
      (url) => this.namedUrls.includes(url) || polledUrls.includes(url),
    );
    this.#clientUrls = [...keptUrls, ...newUrls];
    this.#clients.push(new Client({ ...this.#givenOptions, endpoints: this.#clientUrls }));

    if (this.#clients.length > OPEN_CLIENTS_MAX) {
      const oldestClient = this.#clients.shift()!;
      oldestClient.close();
    }
  }

  /** Resolves when a login has been tried at least once, or at once if there is no password. */
  ensureFirstLogin(): Promise<void> {
    return this.#loginEndedAt === undefined ? this.renewToken() : Promise.resolve();
  }

  /**
   * Logs in for a new token, unless there is no password or a login has just ended. Concurrent
   * callers share one login. A failure is not thrown, but stored in `loginProblem`.
   */
  renewToken(): Promise<void> {
    const hasJustEnded =
      this.#loginEndedAt !== undefined && monotonicNow() - this.#loginEndedAt < LOGIN_PAUSE_MS;
    if (this.#givenOptions.user === undefined || hasJustEnded) return Promise.resolve();

    this.#loginInFlight ??= this.#logIn().finally(() => {
      this.#loginInFlight = undefined;
      this.#loginEndedAt = monotonicNow();
    });
    return this.#loginInFlight;
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }

  async #logIn(): Promise<void> {
    try {
      const { options, problem } = await logIn({
        ...this.#givenOptions,
        endpoints: this.#clientUrls,
      });
      this.#loginProblem = problem;
      if (problem === null) this.#tokenOptions = { ...options, endpoints: this.namedUrls };
    } catch (error) {
      if (!(error instanceof LoginError)) throw error;
      this.#loginProblem = error.text;
    }
  }
}
