/**
 * etcd's simple tokens. A token such as `KQqTnaXyWLpVsNrd.17` has sixteen random letters, a dot,
 * and the index of the entry before the login. The letters are sent through the log, so every
 * member has every token. Tokens are kept only in memory.
 *
 * A token expires when it has not been used for its TTL. In etcd, each member counts only the uses
 * that it sees itself. Walnut's members also report uses to each other, and supply tokens that a
 * member has lost (`member/access/token-sharing.ts`). For that, tokens are stored by their
 * digests.
 */
import type { Clock } from "../../base/platform/clock.ts";
import type { Random } from "../../base/platform/random.ts";
import type { Bearer, SharedToken, SharedTokens, Tokens } from "./credentials.ts";

const LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const PREFIX_LETTERS = 16;

/** The time to live after the last use. This is the default of etcd's `--auth-token-ttl`. */
const DEFAULT_TTL_SECONDS = 300;

/** The interval between two sweeps, which remove the expired tokens. It is the same as in etcd. */
const SWEEP_INTERVAL_MS = 1_000;

/**
 * A use is reported to the other members only if this part of the TTL has passed since the last
 * report.
 */
const REPORT_FRACTION = 0.1;

/**
 * The most tokens that `describe` returns, which take about 1 MB. A member that lacks a further
 * token asks for it when a client sends it.
 */
const DESCRIBED_TOKENS_MAX = 10_000;

/** Matches a token, and captures its index. */
const TOKEN_PATTERN = /^[^.]*\.([0-9]{1,20})$/;

/** What this member knows of one token. */
class Session implements Bearer {
  readonly digest: string;
  readonly username: string;
  /** A simple token counts as issued at the current auth revision. */
  readonly revision = undefined;
  /** The `Clock.now` after which the token has expired. */
  expiresAt: number;
  /** The token itself. Undefined until it has been issued or looked up on this member. */
  token: string | undefined;
  /**
   * Whether `expiresAt` can be traced back to the time of the login, here or through other members.
   *
   * A member may apply the entry of a login after the token has expired, and may receive a report
   * of its use just as late. So neither confirms the expiry time. Only issuing the token here does,
   * or another member's response. Unconfirmed sessions are not passed on to other members.
   */
  isExpiryConfirmed = false;
  /** Whether a use has prolonged the token, be it here or on another member. */
  isUsed = false;
  /** When a use was last queued to be reported. */
  reportedAt = Number.NEGATIVE_INFINITY;

  constructor(digest: string, username: string, expiresAt: number) {
    this.digest = digest;
    this.username = username;
    this.expiresAt = expiresAt;
  }
}

export interface SimpleTokensOptions {
  /** The time to live after the last use. The value 0 selects the default. */
  readonly ttlSeconds: number;
  /** Returns a cryptographic hash of a token. Without this function, tokens are not shared. */
  readonly digestOf?: (token: string) => string;
}

export class SimpleTokens implements Tokens, SharedTokens {
  readonly shared: SharedTokens | undefined;
  readonly digestOf: (token: string) => string;
  readonly #clock: Pick<Clock, "now">;
  readonly #random: Pick<Random, "below">;
  readonly #ttlMs: number;
  readonly #sessionsByDigest = new Map<string, Session>();
  /** The sessions whose token is known. This saves computing a digest for each call. */
  readonly #sessionsByToken = new Map<string, Session>();
  /** The sessions that `takeUsed` will return. */
  readonly #sessionsToReport = new Set<Session>();
  #isEnabled = false;
  #lastSweepAt = Number.NEGATIVE_INFINITY;

  constructor(
    clock: Pick<Clock, "now">,
    random: Pick<Random, "below">,
    { ttlSeconds, digestOf }: SimpleTokensOptions = { ttlSeconds: DEFAULT_TTL_SECONDS },
  ) {
    this.#clock = clock;
    this.#random = random;
    this.#ttlMs = (ttlSeconds === 0 ? DEFAULT_TTL_SECONDS : ttlSeconds) * 1000;
    this.digestOf = digestOf ?? ((token) => token);
    this.shared = digestOf === undefined ? undefined : this;
  }

  /** The number of tokens, including those that have expired since the last sweep. */
  get size(): number {
    return this.#sessionsByDigest.size;
  }

  newPrefix(): string {
    let prefix = "";
    for (let i = 0; i < PREFIX_LETTERS; i++) {
      prefix += LETTERS.charAt(this.#random.below(LETTERS.length));
    }
    return prefix;
  }

  assign(username: string, prefix: string, index: number): string {
    const token = `${prefix}.${index}`;
    if (this.#isEnabled) {
      this.#getOrAddSession(this.digestOf(token), username, this.#clock.now() + this.#ttlMs);
    }
    return token;
  }

  issue(assigned: string): Promise<string> {
    const session = this.#sessionOf(assigned);
    if (session !== undefined) session.isExpiryConfirmed = true;
    // The login counts as the token's first use.
    this.find(assigned);
    return Promise.resolve(assigned);
  }

  find(token: string): Bearer | undefined {
    const session = this.#sessionOf(token);
    const now = this.#clock.now();
    if (session === undefined) return undefined;
    const isValid = this.#prolongUnlessExpired(session, now);
    if (!isValid) return undefined;

    if (now - session.reportedAt >= this.#ttlMs * REPORT_FRACTION) {
      session.reportedAt = now;
      this.#sessionsToReport.add(session);
    }
    return session;
  }

  peek(token: string): string | undefined {
    return this.#sessionOf(token)?.username;
  }

  /**
   * Returns the index of the login's own entry, which is one more than the index in the token. etcd
   * waits only for the index in the token, and may therefore miss a token that the next entry
   * creates.
   */
  indexOf(token: string): number {
    const match = TOKEN_PATTERN.exec(token);
    return match === null ? 0 : Number(match[1]) + 1;
  }

  invalidate(username: string): void {
    this.#removeSessions((session) => session.username === username);
  }

  enable(): void {
    this.#isEnabled = true;
  }

  disable(): void {
    this.#isEnabled = false;
    this.#removeSessions(() => true);
  }

  onTick(): void {
    const now = this.#clock.now();
    if (now < this.#lastSweepAt + SWEEP_INTERVAL_MS) return;
    this.#lastSweepAt = now;
    this.#removeSessions(({ expiresAt }) => now > expiresAt);
  }

  // ---- sharing with other members ----

  takeUsed(countMax: number): string[] {
    const digests: string[] = [];
    for (const session of this.#sessionsToReport) {
      if (digests.length === countMax) break;
      digests.push(session.digest);
      this.#sessionsToReport.delete(session);
    }
    return digests;
  }

  prolong(digest: string): boolean {
    const session = this.#sessionsByDigest.get(digest);
    if (session === undefined) return false;
    const isValid = this.#prolongUnlessExpired(session, this.#clock.now());
    return isValid && session.isExpiryConfirmed;
  }

  describe(digests: readonly string[], includesAll: boolean): SharedToken[] {
    const now = this.#clock.now();
    const sessions = digests.flatMap((digest) => this.#sessionsByDigest.get(digest) ?? []);
    // The most recently used tokens come first, since the list may be cut off.
    const allSessions = includesAll ? [...this.#sessionsByDigest.values()] : [];
    allSessions.sort((a, b) => b.expiresAt - a.expiresAt);

    return [...sessions, ...allSessions]
      .filter(({ isExpiryConfirmed, expiresAt }) => isExpiryConfirmed && expiresAt >= now)
      .slice(0, DESCRIBED_TOKENS_MAX)
      .map(({ digest, username, expiresAt }) => ({
        digest,
        username,
        remainingMs: Math.floor(expiresAt - now),
      }));
  }

  adopt(tokens: readonly SharedToken[], askedAt: number): void {
    if (!this.#isEnabled) return;
    for (const { digest, username, remainingMs } of tokens) {
      const expiresAt = askedAt + Math.min(remainingMs, this.#ttlMs);
      const session = this.#getOrAddSession(digest, username, expiresAt);

      // An expiry time that stems only from applying the login's entry may be too late, so the
      // other member's time replaces it.
      const keepsOwnTime = session.isExpiryConfirmed || session.isUsed;
      session.expiresAt = keepsOwnTime ? Math.max(session.expiresAt, expiresAt) : expiresAt;

      // The response may be late, too. It confirms nothing if its time has already run out.
      if (!session.isExpiryConfirmed) session.isExpiryConfirmed = expiresAt >= this.#clock.now();
    }
  }

  // ---- sessions ----

  /**
   * Returns the session of a digest. An existing session is kept, as `#sessionsByToken` may have
   * it.
   */
  #getOrAddSession(digest: string, username: string, expiresAt: number): Session {
    return this.#sessionsByDigest.getOrInsertComputed(
      digest,
      () => new Session(digest, username, expiresAt),
    );
  }

  /** Returns the session of a token, and remembers it in `#sessionsByToken`. */
  #sessionOf(token: string): Session | undefined {
    const cached = this.#sessionsByToken.get(token);
    if (cached !== undefined) return cached;

    const session = this.#sessionsByDigest.get(this.digestOf(token));
    if (session === undefined) return undefined;
    session.token = token;
    this.#sessionsByToken.set(token, session);
    return session;
  }

  /** Gives a token its full TTL again. Returns false instead if it has expired. */
  #prolongUnlessExpired(session: Session, now: number): boolean {
    if (now > session.expiresAt) return false;
    session.expiresAt = now + this.#ttlMs;
    session.isUsed = true;
    return true;
  }

  #removeSessions(hasEnded: (session: Session) => boolean): void {
    for (const session of this.#sessionsByDigest.values()) {
      if (!hasEnded(session)) continue;
      this.#sessionsByDigest.delete(session.digest);
      this.#sessionsToReport.delete(session);
      if (session.token !== undefined) this.#sessionsByToken.delete(session.token);
    }
  }
}
