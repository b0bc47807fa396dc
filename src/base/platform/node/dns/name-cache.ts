/**
 * Keeps slow DNS from delaying connections more than necessary
 * (docs/decisions/network.md#name-lookups).
 *
 * The system's resolver runs on a few threads, and its lookups cannot be canceled. Without a name
 * server they can last minutes, so a few dead names would delay all other names. A lookup therefore
 * has up to three stages, and the first result wins:
 *
 * 1. The system's resolver is asked at once.
 * 2. After 250 ms, a direct lookup that needs no thread is started, too.
 * 3. After 750 ms, or if the system's resolver fails, the last known result is used, but only if
 *    the caller allows that. A name that the system reports as nonexistent has no such result.
 *
 * Unlike in a usual cache, a stored result never saves a lookup. Invariants:
 *
 * - Each source has at most one lookup of a name in flight, which all callers share.
 * - A result is stored however late it arrives, unless a newer lookup has already delivered its
 *   result.
 */
import type { Clock, Timer } from "../../clock.ts";

/** Returns the addresses of a name, or the names of an address. The result is never empty. */
export type Lookup = (name: string) => Promise<readonly string[]>;

export interface NameSources {
  /** The system's resolver. It needs one of a few threads, and cannot be canceled. */
  readonly system: Lookup;
  /** A lookup that needs no thread. It knows fewer sources, so only its successes count. */
  readonly direct: Lookup;
}

/** The system's lookup may be waiting for a thread, so the direct lookup begins after this time. */
export const DIRECT_AFTER_MS = 250;
/**
 * After this time the last known result is used. That is before a dial between members times out,
 * which takes at least a second.
 */
export const LAST_RESULT_AFTER_MS = 750;
/** Beyond this number of names, the least recently used name is forgotten. */
const NAMES_MAX = 1_000;

/** What is known about one name. */
interface Entry {
  /** The last known result. It is undefined if there was none, or if the name is known not to exist. */
  result?: readonly string[] | undefined;
  /** When the lookup that gave `result` began. */
  askedAt: number;
  /** Whether the system's last lookup failed slowly, which suggests that no name server responded. */
  isUnresponsive: boolean;
  /** The lookups in flight. They store their results in this entry before they resolve. */
  systemLookup?: Promise<void> | undefined;
  directLookup?: Promise<void> | undefined;
}

export class NameCache {
  readonly #sources: NameSources;
  readonly #clock: Pick<Clock, "now" | "after">;
  /** The entries by name, with the most recently used entry last. */
  readonly #entries = new Map<string, Entry>();
  /**
   * The end of the queue of the system's lookups of unresponsive names. They run one at a time, so
   * that together they hold only one thread.
   */
  #unresponsiveQueue: Promise<unknown> = Promise.resolve();

  constructor(sources: NameSources, clock: Pick<Clock, "now" | "after">) {
    this.#sources = sources;
    this.#clock = clock;
  }

  /**
   * Looks a name up, in the stages that the header describes.
   *
   * @param mayBeOld whether the last known result will do. It may lead to another host by now, so
   *   this is only for callers that check whom they have reached.
   * @throws the error of the system's resolver, unless the last known result is used
   */
  lookUp(name: string, mayBeOld = false): Promise<readonly string[]> {
    const entry = this.#entryOf(name);
    const { promise, resolve, reject } = Promise.withResolvers<readonly string[]>();
    const timers: Timer[] = [];

    const cancelTimers = (): void => {
      for (const timer of timers) timer.cancel();
    };
    const resolveIfKnown = (): void => {
      if (entry.result === undefined) return;
      cancelTimers();
      resolve(entry.result);
    };
    const onSystemFailure = (error: Error): void => {
      if (mayBeOld && entry.result !== undefined) {
        resolveIfKnown();
        return;
      }
      cancelTimers();
      reject(error);
    };
    const askDirectly = (): void => {
      // A failure of the direct lookup proves nothing, so the wait for the system goes on.
      this.#joinDirectLookup(name, entry).then(resolveIfKnown, () => undefined);
    };

    timers.push(this.#clock.after(DIRECT_AFTER_MS, askDirectly));
    if (mayBeOld) timers.push(this.#clock.after(LAST_RESULT_AFTER_MS, resolveIfKnown));
    this.#joinSystemLookup(name, entry).then(resolveIfKnown, onSystemFailure);
    return promise;
  }

  /** Returns whether the system is looking the name up, or got no response to its last lookup. */
  isPending(name: string): boolean {
    const entry = this.#entries.get(name);
    return entry !== undefined && (entry.systemLookup !== undefined || entry.isUnresponsive);
  }

  /**
   * Returns the entry of a name, which it creates if necessary, and marks it as the most recently
   * used.
   */
  #entryOf(name: string): Entry {
    const entry = this.#entries.get(name) ?? { askedAt: -Infinity, isUnresponsive: false };
    this.#entries.delete(name);
    this.#entries.set(name, entry);
    if (this.#entries.size > NAMES_MAX) this.#entries.delete(this.#entries.keys().next().value!);
    return entry;
  }

  /** Returns the direct lookup that is in flight, or starts one. */
  #joinDirectLookup(name: string, entry: Entry): Promise<void> {
    entry.directLookup ??= this.#askDirectly(name, entry).finally(() => {
      entry.directLookup = undefined;
    });
    return entry.directLookup;
  }

  /** Returns the system's lookup that is in flight or queued, or starts one. */
  #joinSystemLookup(name: string, entry: Entry): Promise<void> {
    entry.systemLookup ??= this.#startSystemLookup(name, entry).finally(() => {
      entry.systemLookup = undefined;
    });
    return entry.systemLookup;
  }

  #startSystemLookup(name: string, entry: Entry): Promise<void> {
    if (!entry.isUnresponsive) return this.#askSystem(name, entry);
    const lookup = this.#unresponsiveQueue.then(() => this.#askSystem(name, entry));
    // The failure goes to the callers of this lookup. The queue only needs to know that it has
    // ended.
    this.#unresponsiveQueue = lookup.catch(() => undefined);
    return lookup;
  }

  async #askDirectly(name: string, entry: Entry): Promise<void> {
    const askedAt = this.#clock.now();
    storeResult(entry, await this.#sources.direct(name), askedAt);
  }

  async #askSystem(name: string, entry: Entry): Promise<void> {
    const askedAt = this.#clock.now();
    try {
      storeResult(entry, await this.#sources.system(name), askedAt);
      entry.isUnresponsive = false;
    } catch (error) {
      // Forget the addresses of a name that no longer exists: they may belong to another host by
      // now.
      const isGone = (error as NodeJS.ErrnoException).code === "ENOTFOUND";
      if (isGone) storeResult(entry, undefined, askedAt);
      entry.isUnresponsive = !isGone && this.#clock.now() - askedAt >= LAST_RESULT_AFTER_MS;
      throw error;
    }
  }
}

/**
 * Stores the result of a lookup that began at `askedAt`, unless the entry has that of a newer
 * lookup.
 */
function storeResult(entry: Entry, result: Entry["result"], askedAt: number): void {
  if (askedAt < entry.askedAt) return;
  entry.result = result;
  entry.askedAt = askedAt;
}
