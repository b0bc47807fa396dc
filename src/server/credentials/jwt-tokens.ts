/**
 * Signed tokens (JSON Web Tokens), the counterpart of etcd's `tokenJWT`. A token contains its user,
 * its expiry and the auth revision of the login, so members need not store it.
 *
 * Requests about keys are rejected if that revision is old. So for them, every change of users or
 * roles invalidates all tokens.
 *
 * Other calls, such as those that manage users, still accept the token after a change, so that one
 * login can set up several users and roles. But when the user's password changes, these calls must
 * reject the token, too. So a token also has the claim `login`, which etcd ignores: a digest of the
 * password's hash. Nobody can test a guessed password against it, because the hash has a random
 * salt.
 *
 * Verifying a signature takes tens of microseconds and a promise, so valid tokens are cached until
 * they expire.
 */
import { createHash } from "node:crypto";
import { describeError } from "../../base/errors.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Log } from "../../base/platform/log.ts";
import type { Bearer, Tokens } from "../auth/credentials.ts";
import { AuthError } from "../auth/errors.ts";
import type { JwtSettings } from "./auth-token.ts";
import { signToken, timeOf, verifyToken } from "./json-web-token.ts";
import { readJwtKeys, type JwtKeys } from "./jwt-keys.ts";

/** The most tokens in the cache. The token that was verified first is evicted first. */
const CACHED_TOKENS_MAX = 10_000;

/** What a token with a valid signature says. */
interface VerifiedToken extends Bearer {
  readonly revision: number;
  /** The expiry in milliseconds since 1970, or `Infinity` if the token has none. */
  readonly expiresAt: number;
}

export interface JwtDependencies {
  readonly clock: Pick<Clock, "wallNow">;
  readonly log: Log;
}

export class JwtTokens implements Tokens {
  readonly #dependencies: JwtDependencies;
  readonly #settings: JwtSettings;
  readonly #keys: JwtKeys;
  readonly #cache = new Map<string, VerifiedToken>();

  /**
   * Reads the key files.
   *
   * @throws CredentialsError if a key is missing or invalid, or the two keys do not belong together
   */
  constructor(dependencies: JwtDependencies, settings: JwtSettings) {
    this.#dependencies = dependencies;
    this.#settings = settings;
    this.#keys = readJwtKeys(settings);
  }

  /** Returns no prefix, because a signed token needs no random part that all members know. */
  newPrefix(): string {
    return "";
  }

  /** Stores nothing. Returns the value of the claim `login`, which is passed on to `issue`. */
  assign(_username: string, _prefix: string, _index: number, passwordHash: Uint8Array): string {
    return digestOf(passwordHash);
  }

  async issue(login: string, username: string, revision: number): Promise<string> {
    const { signing } = this.#keys;
    if (signing === undefined) {
      throw new AuthError(
        "AUTH_VERIFY_ONLY",
        "this member has no priv-key in --auth-token, and can only verify tokens",
      );
    }

    const expirySeconds = Math.floor(
      (this.#dependencies.clock.wallNow() + this.#settings.ttlMs) / 1000,
    );
    const claims = { username, revision, exp: expirySeconds, login };
    return signToken(this.#settings.signMethod, signing, claims);
  }

  find(token: string, checksIssueTime = true): Bearer | undefined | Promise<Bearer | undefined> {
    const cached = this.#cache.get(token);
    if (cached === undefined) return this.#verify(token, checksIssueTime);
    if (this.#dependencies.clock.wallNow() < cached.expiresAt) return cached;
    this.#cache.delete(token);
    return undefined;
  }

  peek(token: string): string | undefined {
    return this.#cache.get(token)?.username;
  }

  /** Verifies a token that is not cached, and caches it. For an invalid token, it logs the reason. */
  async #verify(token: string, checksIssueTime: boolean): Promise<Bearer | undefined> {
    const now = this.#dependencies.clock.wallNow();
    try {
      const claims = await verifyToken(this.#settings.signMethod, this.#keys.verifying, token, now);
      if (checksIssueTime && Math.floor(now / 1000) < (timeOf(claims, "iat") ?? 0)) {
        throw new Error("token used before issued");
      }

      const { username, revision, login } = claims;
      if (typeof username !== "string" || typeof revision !== "number") {
        throw new Error("username or revision is missing");
      }
      const verified: VerifiedToken = {
        username,
        revision: Math.trunc(revision),
        expiresAt: (timeOf(claims, "exp") ?? Infinity) * 1000,
        isForPassword: typeof login === "string" ? passwordCheckOf(login) : undefined,
      };
      this.#addToCache(token, verified);
      return verified;
    } catch (error) {
      this.#dependencies.log.warn("failed to parse a JWT token", { error: describeError(error) });
      return undefined;
    }
  }

  #addToCache(token: string, verified: VerifiedToken): void {
    if (this.#cache.size >= CACHED_TOKENS_MAX) {
      const [oldest] = this.#cache.keys();
      if (oldest !== undefined) this.#cache.delete(oldest);
    }
    this.#cache.set(token, verified);
  }

  /** Returns 0, because a member can verify a signed token without applying any entry first. */
  indexOf(): number {
    return 0;
  }

  /** Does nothing, because the change of the user has raised the auth revision. */
  invalidate(): void {}

  enable(): void {}

  disable(): void {
    this.#cache.clear();
  }

  /** Does nothing, because `find` checks the expiry, and the cache is bounded. */
  onTick(): void {}
}

/**
 * Returns a check whether a password's hash belongs to the claim `login`. It runs for each call, so
 * it remembers the hash that has matched.
 */
function passwordCheckOf(login: string): (passwordHash: Uint8Array) => boolean {
  let matchedHash: Uint8Array | undefined;
  return (passwordHash) => {
    if (passwordHash !== matchedHash && login !== digestOf(passwordHash)) return false;
    matchedHash = passwordHash;
    return true;
  };
}

function digestOf(passwordHash: Uint8Array): string {
  return createHash("sha256").update(passwordHash).digest("base64url");
}
