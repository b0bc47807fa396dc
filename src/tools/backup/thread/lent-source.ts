/** In the member's thread: a source while the backup's thread uses it. A snapshot that stayed open would keep `db` from reusing its free space. */
import type { BackupSource } from "../../../server/backup/index.js";

export class LentSource {
  readonly source: BackupSource;
  readonly #snapshots = new Map<number, AsyncIterator<Uint8Array>>();

  constructor(source: BackupSource) {
    this.source = source;
  }

  /** A copy, which can be moved to the other thread. */
  async nextPart(snapshot: number): Promise<Uint8Array | undefined> {
    const parts = this.#snapshots.get(snapshot) ?? this.source.snapshot()[Symbol.asyncIterator]();
    this.#snapshots.set(snapshot, parts);
    const next = await parts.next();
    return next.done === true ? undefined : new Uint8Array(next.value);
  }

  release(snapshot: number): void {
    const parts = this.#snapshots.get(snapshot);
    this.#snapshots.delete(snapshot);
    parts?.return?.().catch(() => undefined); // nobody needs it any more
  }

  releaseAll(): void {
    for (const snapshot of this.#snapshots.keys()) this.release(snapshot);
  }
}
