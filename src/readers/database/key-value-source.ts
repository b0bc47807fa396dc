/**
 * The interface through which commands such as `walnut export` read either a database file or a
 * running server. Both can list their key-values at one revision, in the order of the keys.
 */
import type { OnProgress } from "../../storage/bolt/check/check.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";

/** Selects what is read. */
export interface ReadOptions {
  /** Reads only the keys that begin with this prefix. */
  readonly prefix?: Uint8Array;
  /**
   * Reads the state at this revision instead of the newest state. A revision that is compacted, or
   * does not exist yet, is an error.
   */
  readonly revision?: number;
}

export interface KeyValueSource {
  /** The path or URL that was opened, for messages. */
  readonly name: string;
  /** The newest revision when the source was opened. Reads use it unless they name another. */
  readonly revision: number;
  /**
   * Yields the key-value of each key that exists, in ascending order of the keys, in batches.
   *
   * @param onProgress A file calls this while it sorts its keys, before the first batch. A server
   *   calls it for each batch.
   */
  keyValues(options?: ReadOptions, onProgress?: OnProgress): AsyncIterable<readonly KeyValue[]>;
  /** Ends all reads and removes temporary files. Further calls have no effect. */
  close(): Promise<void>;
}
