/**
 * etcd's simple tokens: sixteen random letters, a dot, and the index of the entry before the authentication in decimal digits:
 * `KQqTnaXyWLpVsNrd.17`. Every member has all of them in memory, since each is sent through the log; they are lost at a restart.
 *
 * A token expires some time after its last use, by the clock of the member that receives the request.
 */
import type { Clock } from "../../base/platform/clock.js";
import type { Random } from "../../base/platform/random.js";
import type { Bearer, Tokens } from "./credentials.js";

const LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const PREFIX_LETTERS = 16;

/** Time to live after the last use: the default of etcd's `--auth-token-ttl`. */
const TOKEN_TTL_SECONDS = 300;

/** Interval between searches for expired tokens (as in etcd). */
const SWEEP_MS = 1_000;

const FORM = /^[^.]*\.([0-9]{1,20})$/;

class Session implements Bearer {
  readonly username: string;
  readonly revision = undefined;
  endsAt: number;

  constructor(username: string, endsAt: number) {
    this.username = username;
    this.endsAt = endsAt;
  }
}

export class SimpleTokens implements Tokens {
  readonly #clock: Pick<Clock, "now">;
  readonly #random: Pick<Random, "below">;
  readonly #ttlMs: number;
  readonly #sessions = new Map<string, Session>();
  #isEnabled = false;
  #sweptAt = Number.NEGATIVE_INFINITY;

  /** @param ttlSeconds 0 means the default */
  constructor(
    clock: Pick<Clock, "now">,
    random: Pick<Random, "below">,
    { ttlSeconds }: { readonly ttlSeconds: number } = { ttlSeconds: TOKEN_TTL_SECONDS },
  ) {
    this.#clock = clock;
    this.#random = random;
    this.#ttlMs = (ttlSeconds === 0 ? TOKEN_TTL_SECONDS : ttlSeconds) * 1000;
  }

  /** Number of tokens, those included that have expired since the last search. */
  get size(): number {
    return this.#sessions.size;
  }

  newPrefix(): string {
    let prefix = "";
    for (let i = 0; i < PREFIX_LETTERS; i++) prefix += LETTERS.charAt(this.#random.below(LETTERS.length));
    return prefix;
  }

  assign(username: string, prefix: string, index: number): string {
    const token = `${prefix}.${index}`;
    if (this.#isEnabled) this.#sessions.set(token, new Session(username, this.#clock.now() + this.#ttlMs));
    return token;
  }

  issue(assigned: string): Promise<string> {
    return Promise.resolve(assigned);
  }

  find(token: string): Bearer | undefined {
    const session = this.#sessions.get(token);
    if (session === undefined) return undefined;
    const now = this.#clock.now();
    if (now > session.endsAt) {
      this.#sessions.delete(token);
      return undefined;
    }
    session.endsAt = now + this.#ttlMs;
    return session;
  }

  peek(token: string): string | undefined {
    return this.#sessions.get(token)?.username;
  }

  /** One more than the index in the token. etcd waits only for that index, and may then miss a token that the next entry creates. */
  indexOf(token: string): number {
    const form = FORM.exec(token);
    return form === null ? 0 : Number(form[1]) + 1;
  }

  invalidate(username: string): void {
    for (const [token, session] of this.#sessions) {
      if (session.username === username) this.#sessions.delete(token);
    }
  }

  enable(): void {
    this.#isEnabled = true;
  }

  disable(): void {
    this.#isEnabled = false;
    this.#sessions.clear();
  }

  onTick(): void {
    const now = this.#clock.now();
    if (now < this.#sweptAt + SWEEP_MS) return;
    this.#sweptAt = now;
    for (const [token, session] of this.#sessions) {
      if (now > session.endsAt) this.#sessions.delete(token);
    }
  }
}
