/**
 * The interfaces to password hashing and to tokens. They are kept apart from the auth tables, which
 * must be deterministic and synchronous: hashes take long to calculate, and tokens need a clock and
 * randomness.
 *
 * `server/credentials/` implements them, except for `SimpleTokens` in this directory. The
 * simulation uses a hasher that costs nothing.
 */

export interface PasswordHasher {
  /**
   * Returns the hash of a password, in the form in which it is stored.
   *
   * @throws AuthError `AUTH_PASSWORD_TOO_LONG`, as a rejection
   */
  hash(password: string): Promise<Uint8Array>;
  /** Whether `hash` is the hash of this password. A malformed hash matches no password. */
  matches(password: string, hash: Uint8Array): Promise<boolean>;
}

/** The user that a token identifies. */
export interface Bearer {
  readonly username: string;
  /**
   * The auth revision at which the token was issued. Undefined for a kind of token that does not
   * record it, and so counts as issued at the current revision.
   */
  readonly revision: number | undefined;
  /**
   * Whether the token was issued while the user had this password. Undefined for a token that does
   * not identify its password, such as one that etcd has signed.
   */
  readonly isForPassword?: ((passwordHash: Uint8Array) => boolean) | undefined;
}

/** A token as one member describes it to another. */
export interface SharedToken {
  readonly digest: string;
  readonly username: string;
  /** The time until the token expires, unless it is used again. */
  readonly remainingMs: number;
}

/**
 * The operations with which members exchange tokens that exist only in their memory
 * (`member/access/token-sharing.ts`). They send digests, which identify a token without revealing
 * it.
 */
export interface SharedTokens {
  digestOf(token: string): string;

  /** Returns the digests of tokens whose use here is due to be reported, and clears that mark. */
  takeUsed(countMax: number): string[];

  /**
   * Prolongs a token because another member has reported its use.
   *
   * @returns false if the token is not valid here, or if no member has confirmed its expiry time
   */
  prolong(digest: string): boolean;

  /**
   * Describes the tokens with these digests that are valid here, and whose expiry time is
   * confirmed.
   *
   * @param includesAll also describes all other such tokens, up to a limit
   */
  describe(digests: readonly string[], includesAll: boolean): SharedToken[];

  /**
   * Adds the tokens that another member has described. The caller must have checked that they are
   * valid at the current auth revision.
   *
   * @param askedAt the `Clock.now` from which their remaining times count
   */
  adopt(tokens: readonly SharedToken[], askedAt: number): void;
}

/**
 * Issues and verifies one kind of token, like etcd's `TokenProvider`.
 *
 * A login has three steps. The member that receives it calls `newPrefix`, and proposes an entry.
 * Every member calls `assign` when it applies that entry. The receiving member then calls `issue`.
 *
 * `assign`, `invalidate`, `enable` and `disable` follow the log, so every member makes the same
 * calls. But each member decides by its own clock when a token expires.
 */
export interface Tokens {
  /** Undefined if these tokens are not shared, as for kinds that each member can verify alone. */
  readonly shared?: SharedTokens | undefined;

  /**
   * Returns the random part of a new token, or "" for kinds that need none. It is sent through the
   * log, so that all members know the same token.
   */
  newPrefix(): string;

  /**
   * Records a login whose entry is being applied.
   *
   * @param index the applied index before that entry
   * @returns the input from which `issue` makes the token
   */
  assign(username: string, prefix: string, index: number, passwordHash: Uint8Array): string;

  /**
   * Returns the token for the client.
   *
   * @param assigned the result of `assign`
   * @throws AuthError as a rejection, if this member cannot issue tokens
   */
  issue(assigned: string, username: string, revision: number): Promise<string>;

  /**
   * Returns the user of a token, or undefined if the token is unknown or has expired. For a simple
   * token, this counts as a use, and prolongs it.
   *
   * @param checksIssueTime if false, a token is accepted even if its time of issue is in the future
   */
  find(token: string, checksIssueTime?: boolean): Bearer | undefined | Promise<Bearer | undefined>;

  /**
   * Returns the user of a token that this member already knows. Unlike `find`, it neither checks
   * the expiry nor counts as a use.
   */
  peek(token: string): string | undefined;

  /**
   * Returns the log index that this member must have applied before `find` can decide about a
   * token. It is 0 if `find` can decide at once.
   */
  indexOf(token: string): number;

  /** Called when a user is deleted or gets a new password, to end the tokens of that user. */
  invalidate(username: string): void;

  /** Called when authentication is enabled. */
  enable(): void;

  /** Called when authentication is disabled or the tables are replaced, to forget all tokens. */
  disable(): void;

  /** Called at each tick, to remove expired tokens. */
  onTick(): void;
}

/** What a member needs to log users in. */
export interface Credentials {
  readonly hasher: PasswordHasher;
  readonly tokens: Tokens;
}
