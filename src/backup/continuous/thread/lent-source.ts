/** In the member's thread: a source while the backup's thread uses it. A snapshot that stayed open would keep `db` from reusing its free space. */
import type { Clock } from "../../../base/platform/index.js";
import type { BackupSource, SourceStatus } from "../../service/index.js";

/** A follower's status is held back for up to this many pauses. Reading it is cheap, but a message between the threads is not. */
const HELD_PAUSES = 7;
const PAUSE_MS = 125;

export class LentSource {
  readonly source: BackupSource;
  readonly #clock: Clock;
  readonly #snapshots = new Map<number, AsyncIterator<Uint8Array>>();
  #hadNoRole = false;
  #isEnding = false;

  constructor(source: BackupSource, clock: Clock) {
    this.source = source;
    this.#clock = clock;
  }

  /** Returns as soon as the member has an upload role, and otherwise about once a second. */
  async status(): Promise<SourceStatus> {
    for (let pauses = 0; ; pauses++) {
      const status = await this.source.status();
      const isHeld = status.role === "none" && this.#hadNoRole && pauses < HELD_PAUSES && !this.#isEnding;
      this.#hadNoRole = status.role === "none";
      if (!isHeld) return status;
      await new Promise<void>((resolve) => void this.#clock.after(PAUSE_MS, resolve));
    }
  }

  /** The last upload must not wait for a status. */
  onEnding(): void {
    this.#isEnding = true;
  }

  /** Returns a copy of the next part, which can be transferred to the other thread. */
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
