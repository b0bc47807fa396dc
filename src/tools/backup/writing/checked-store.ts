/** Finds out whether a store has conditional writes, before anything relies on them. */
import { utf8FromText } from "../../../base/text.js";
import type { Log } from "../../../base/platform/index.js";
import { PROBE_KEY } from "../format/keys.js";
import type { ObjectStore } from "../object-store.js";

const PROBE = utf8FromText("Walnut writes this object to check that it cannot be written twice.\n");

export class CheckedStore implements ObjectStore {
  readonly url: string;
  readonly list: ObjectStore["list"];
  readonly read: ObjectStore["read"];
  readonly write: ObjectStore["write"];
  readonly remove: ObjectStore["remove"];
  readonly removeUnfinished: ObjectStore["removeUnfinished"];
  readonly close: ObjectStore["close"];
  /** Undefined until `check` has succeeded. */
  isConditional: boolean | undefined;
  readonly #store: ObjectStore;
  readonly #log: Log;

  constructor(store: ObjectStore, log: Log) {
    this.#store = store;
    this.#log = log;
    this.url = store.url;
    this.list = store.list.bind(store);
    this.read = store.read.bind(store);
    this.write = store.write.bind(store);
    this.remove = store.remove.bind(store);
    this.removeUnfinished = store.removeUnfinished.bind(store);
    this.close = store.close.bind(store);
  }

  /** @throws BackupError */
  async check(): Promise<boolean> {
    if (this.isConditional !== undefined) return this.isConditional;
    const isConditional =
      !(await this.#store.create(PROBE_KEY, PROBE)) || !(await this.#store.create(PROBE_KEY, PROBE));
    if (!isConditional && this.isConditional === undefined) {
      this.#log.warn(
        "the store has no conditional writes: two clusters that write to this URL in the same second can damage the backup, and a change of leaders can delay it",
        { url: this.url },
      );
    }
    return (this.isConditional = isConditional);
  }

  /** Without conditional writes it looks first, which leaves a short time for two writers to collide. */
  async create(key: string, bytes: Uint8Array): Promise<boolean> {
    if (await this.check()) return this.#store.create(key, bytes);
    const found = await this.#store.read(key);
    if (found === undefined) return this.#store.create(key, bytes);
    for await (const _ of found) break;
    return false;
  }
}
