/**
 * Hashes and checks passwords in etcd's format, which is bcrypt: `$2a$10$…`.
 *
 * A hash takes tens of milliseconds by design, so it is calculated in Node's thread pool. That pool
 * also does the disk's work, which a burst of logins must not hold up. So only a few hashes are
 * calculated at a time, and the others wait in a queue.
 */
import type { PasswordHasher } from "../auth/credentials.ts";
import { AuthError } from "../auth/errors.ts";
import { PASSWORD_BYTES_MAX } from "../../base/limits.ts";
import { type Bcrypt, nativeBcrypt, portableBcrypt } from "./bcrypt.ts";

/** The range of costs that bcrypt defines. Each step doubles the work. */
const COST_MIN = 4;
const COST_MAX = 31;
/** The default of etcd's `--bcrypt-cost`, which also replaces an invalid cost. */
export const BCRYPT_COST = 10;

/** The most hashes that are calculated at a time. The pool has four threads. */
const PARALLEL_HASHES_MAX = 2;

const HASH_PATTERN = /^\$2[abxy]?\$\d\d\$[./A-Za-z0-9]{53}$/;

let loadedBcrypt: Promise<Bcrypt> | undefined;

/** Returns the native bcrypt if it is installed, or else the portable one. The first call loads it. */
async function loadBcrypt(): Promise<Bcrypt> {
  loadedBcrypt ??= Promise.resolve(nativeBcrypt() ?? portableBcrypt());
  return loadedBcrypt;
}

export class BcryptHasher implements PasswordHasher {
  readonly #cost: number;
  readonly #load: () => Promise<Bcrypt>;
  /** The calls that wait for a slot, oldest first. */
  readonly #waiters: (() => void)[] = [];
  /** The number of slots in use. It is at most `PARALLEL_HASHES_MAX`. */
  #runningCount = 0;

  /** @param load provides the implementation; tests replace it */
  constructor(
    { cost }: { readonly cost: number } = { cost: BCRYPT_COST },
    load: () => Promise<Bcrypt> = loadBcrypt,
  ) {
    this.#load = load;
    const isOutOfRange = cost < COST_MIN || cost > COST_MAX;
    this.#cost = isOutOfRange ? BCRYPT_COST : cost;
  }

  async hash(password: string): Promise<Uint8Array> {
    const byteCount = Buffer.byteLength(password);
    if (byteCount > PASSWORD_BYTES_MAX) {
      throw new AuthError(
        "AUTH_PASSWORD_TOO_LONG",
        `a password of ${byteCount} bytes exceeds the maximum of ${PASSWORD_BYTES_MAX}`,
      );
    }
    const text = await this.#runInSlot((bcrypt) => bcrypt.hash(password, this.#cost));
    return Buffer.from(text, "latin1");
  }

  async matches(password: string, hash: Uint8Array): Promise<boolean> {
    const text = Buffer.from(hash).toString("latin1");
    if (!HASH_PATTERN.test(text)) return false;
    return this.#runInSlot((bcrypt) => bcrypt.verify(password, text));
  }

  /** Runs `work` as soon as one of the `PARALLEL_HASHES_MAX` slots is free. */
  async #runInSlot<Result>(work: (bcrypt: Bcrypt) => Promise<Result>): Promise<Result> {
    if (this.#runningCount >= PARALLEL_HASHES_MAX) {
      await new Promise<void>((resolve) => this.#waiters.push(resolve));
    } else {
      this.#runningCount++;
    }

    try {
      return await work(await this.#load());
    } finally {
      // Hand the slot directly to the next waiter, so that no new call can overtake it.
      const resumeWaiter = this.#waiters.shift();
      if (resumeWaiter === undefined) this.#runningCount--;
      else resumeWaiter();
    }
  }
}
