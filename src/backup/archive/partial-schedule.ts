/** Decides when the open segment is carried away. Pure. */

/** The progress of the archiver. */
export interface Progress {
  /** Bytes of the log that were copied since the start. */
  readonly logBytes: number;
  readonly lastIndex: number;
  readonly snapshotIndex: number;
}

export class PartialSchedule {
  readonly #timeoutMs: number;
  /** Undefined at the start: an earlier run may have been killed before it carried its last entries. */
  #carried: (Progress & { readonly at: number }) | undefined;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /** Whether the log has records that were not carried. */
  hasGrown({ logBytes }: Progress): boolean {
    return this.#carried?.logBytes !== logBytes;
  }

  /** A new snapshot does not wait for the timeout: without the log up to it, the carried files have a gap. @param now monotonic */
  isDue(progress: Progress, now: number): boolean {
    const carried = this.#carried;
    if (carried === undefined) return true;
    return (
      this.hasGrown(progress) && (now - carried.at >= this.#timeoutMs || carried.lastIndex < progress.snapshotIndex)
    );
  }

  /** Notes that everything up to `progress` was carried. */
  noteCarried(progress: Progress, now: number): void {
    this.#carried = { ...progress, at: now };
  }
}
