/**
 * `walnut import` and `walnut diff` can read a directory in which each file is a key, and they skip
 * the names that begin with a dot. This class records the skipped paths. Their keys only seem to be
 * missing, so `import --prune` must not delete them, and `diff` must not report them.
 */
import { latin1FromBytes } from "../../base/binary/text.ts";

export class HiddenPaths {
  readonly #paths = new Set<string>();

  /** Records a hidden path, relative to the directory of keys. */
  add(path: Uint8Array): void {
    this.#paths.add(latin1FromBytes(path));
  }

  /** Whether the key is the path of a hidden file, or of anything in a hidden directory. */
  covers(key: Uint8Array): boolean {
    if (this.#paths.size === 0) return false;
    // The reader does not enter a hidden directory, so only the first hidden name of a path counts.
    const path = /^(?:[^./][^/]*\/)*\.[^/]*/.exec(latin1FromBytes(key))?.[0];
    return path !== undefined && this.#paths.has(path);
  }
}
