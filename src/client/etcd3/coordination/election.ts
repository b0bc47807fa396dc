/**
 * The elections of `walnut/etcd3`. Each candidate creates the key `election/NAME/LEASE` with its
 * own lease, and the candidate with the oldest key leads. `campaign.ts` takes part in an election,
 * and `election-observer.ts` follows its leader.
 *
 * npm `etcd3` uses the same keys, so its clients can take part in the same elections. For etcd's
 * Election service and for `walnut/client`, the name of such an election is `election/NAME`.
 */
import { Campaign } from "./campaign.ts";
import { ElectionObserver } from "./election-observer.ts";
import type { ElectionStore } from "./election-store.ts";

const TTL_SECONDS_DEFAULT = 60;

/** Elects one leader among the candidates of a name. */
export class Election {
  /** Prefix of the keys of all elections in a namespace. */
  static readonly prefix = "election";
  readonly name: string;
  readonly #ttlSeconds: number;
  /** The namespace that has the keys of this election's candidates. */
  readonly #store: ElectionStore;

  constructor(parent: ElectionStore, name: string, ttl?: number) {
    this.name = name;
    this.#ttlSeconds = ttl ?? TTL_SECONDS_DEFAULT;
    this.#store = parent.namespace(`${Election.prefix}/${name}/`);
  }

  /** Becomes a candidate with a value, such as the host's name. */
  campaign(value: string | Buffer): Campaign {
    return new Campaign(this.#store, value, this.#ttlSeconds);
  }

  /** Reads the leader's value. Returns `undefined` if there is no leader. */
  async leader(encoding?: BufferEncoding): Promise<string | undefined>;
  async leader(encoding: "buffer"): Promise<Buffer | undefined>;
  async leader(encoding: BufferEncoding | "buffer" = "utf8"): Promise<string | Buffer | undefined> {
    const { kvs } = await this.#store.getAll().sort("Create", "Ascend").limit(1).exec();
    const value = kvs[0]?.value;
    return encoding === "buffer" ? value : value?.toString(encoding);
  }

  /**
   * Starts an observer, which reports each change of the leader until it is canceled. Resolves when
   * the observer knows the present leader.
   */
  observe(): Promise<ElectionObserver> {
    return new ElectionObserver(this.#store).ready();
  }
}
