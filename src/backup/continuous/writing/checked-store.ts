/**
 * Wraps the backup's bucket, and finds out whether it has conditional writes before anything relies
 * on them.
 *
 * Two writers are kept apart by `create`, which must fail if the object exists. Servers that speak
 * S3 differ here, so a probe object is written twice. There are three kinds of buckets:
 *
 * | the bucket                      | `isConditional` | `create`                              |
 * | ------------------------------- | --------------- | ------------------------------------- |
 * | honours the condition           | true            | makes a conditional write             |
 * | ignores the condition           | false           | reads, then makes a conditional write |
 * | rejects every conditional write | false           | reads, then makes a plain write       |
 */
import { hexOfBytes, utf8FromText } from "../../../base/binary/text.ts";
import type { Log } from "../../../base/platform/log.ts";
import type { Random } from "../../../base/platform/random.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { PROBE_KEY } from "../format/keys.ts";
import type { ObjectStore } from "../object-store.ts";

const PROBE = utf8FromText("Walnut writes this object to check that it cannot be written twice.\n");

/** `unsupported` means that the bucket rejects every conditional write. */
type CreateResult = "created" | "exists" | "unsupported";

export class CheckedStore implements ObjectStore {
  readonly url: string;
  readonly list: ObjectStore["list"];
  readonly read: ObjectStore["read"];
  readonly write: ObjectStore["write"];
  readonly remove: ObjectStore["remove"];
  readonly removeUnfinished: ObjectStore["removeUnfinished"];
  readonly close: ObjectStore["close"];
  /** Whether the bucket honours the condition of a write. Undefined until `check` has succeeded. */
  isConditional: boolean | undefined;

  readonly #store: ObjectStore;
  readonly #log: Log;
  readonly #random: Random;

  /** The probe that is in flight, which concurrent callers of `check` share. */
  #runningProbe: Promise<boolean> | undefined;
  /**
   * Whether the first of the probe's two writes has succeeded. A later attempt does not repeat that
   * write, because a bucket may allow only one write a second to a key.
   */
  #hasWrittenProbe = false;
  /** Whether the bucket accepts a conditional write of a new key. Undefined until that was seen. */
  #acceptsCondition: boolean | undefined;

  constructor({ store, log, random }: Pick<BackupDependencies, "store" | "log" | "random">) {
    this.#store = store;
    this.#log = log;
    this.#random = random;
    this.url = store.url;
    this.list = store.list.bind(store);
    this.read = store.read.bind(store);
    this.write = store.write.bind(store);
    this.remove = store.remove.bind(store);
    this.removeUnfinished = store.removeUnfinished.bind(store);
    this.close = store.close.bind(store);
  }

  /**
   * Returns whether the bucket has conditional writes, and probes it if that is not known yet.
   *
   * @throws BackupError
   */
  async check(): Promise<boolean> {
    if (this.isConditional !== undefined) return this.isConditional;
    this.#runningProbe ??= this.#probe().finally(() => {
      this.#runningProbe = undefined;
    });
    return this.#runningProbe;
  }

  /**
   * Writes an object unless it exists. Without conditional writes, it first checks that the object
   * is missing. Two writers can then collide in the short time between the check and the write.
   */
  async create(key: string, bytes: Uint8Array): Promise<boolean> {
    if (await this.check()) {
      const result = await this.#createIfSupported(key, bytes);
      if (result !== "unsupported") return result === "created";
    }

    if (await this.#exists(key)) return false;
    if (this.#acceptsCondition !== false) return this.#store.create(key, bytes);
    await this.#store.write(key, [bytes], bytes.length);
    return true;
  }

  /** Creates the probe object until the bucket rejects that, or has accepted it twice. */
  async #probe(): Promise<boolean> {
    // Some servers create a bucket at the first write. A mistyped name would then pass for an empty
    // backup. So a read comes first, which fails if there is no such bucket.
    if (this.#acceptsCondition === undefined) await this.#exists(PROBE_KEY);

    const result = await this.#createIfSupported(PROBE_KEY, PROBE);
    if (result === "exists") {
      this.isConditional = true;
      return true;
    }
    if (result === "created" && !this.#hasWrittenProbe) {
      this.#hasWrittenProbe = true;
      return this.#probe();
    }
    this.#onUnconditional();
    return false;
  }

  /** Makes a conditional write. If the bucket rejects the write, it finds out why. */
  async #createIfSupported(key: string, bytes: Uint8Array): Promise<CreateResult> {
    const isCreated = await this.#store.create(key, bytes);
    if (isCreated) {
      this.#acceptsCondition = true;
      return "created";
    }
    if (this.#acceptsCondition === true) return "exists";
    if (await this.#exists(key)) return "exists";

    // The write was rejected although the object is missing. But the object may just have been
    // removed, so only a key that nobody else uses gives certainty.
    const uniqueKey = `${PROBE_KEY}-${hexOfBytes(this.#random.bytes(8))}`;
    const isUniqueKeyCreated = await this.#store.create(uniqueKey, PROBE);
    this.#acceptsCondition = isUniqueKeyCreated || (await this.#exists(uniqueKey));
    if (!this.#acceptsCondition) {
      this.#onUnconditional();
      return "unsupported";
    }
    await this.#store.remove([uniqueKey]);
    return "exists";
  }

  #onUnconditional(): void {
    if (this.isConditional === false) return;
    this.isConditional = false;
    this.#log.warn(
      "the backup storage has no conditional writes: two clusters that write to this URL in the same second can damage the backup, and a change of leaders can delay it",
      { url: this.url },
    );
  }

  async #exists(key: string): Promise<boolean> {
    const parts = await this.#store.read(key);
    // The caller of `read` must iterate over the stream, but may stop at once.
    for await (const _ of parts ?? []) break;
    return parts !== undefined;
  }
}
