/**
 * If nobody has compacted for an hour, autopilot compacts the history that is older than an hour.
 * This class finds the revision for that. Revisions have no timestamps, so it samples the current
 * revision once a minute. It also notes each compaction, whoever has made it, because autopilot
 * must not interfere with a client that compacts regularly.
 */

/** How much history the hourly compaction keeps, and also the interval between two such compactions. */
const RETENTION_MS = 3_600_000;
const SAMPLE_MS = 60_000;

export class RevisionAges {
  /** The samples, oldest first. Only the first sample may be older than the retention. */
  readonly #samples: { readonly at: number; readonly revision: number }[] = [];
  #compactRevision: number | undefined;
  /** When the current hour without a compaction began. */
  #compactedAt = 0;

  /**
   * Records the current revisions. It returns the revision of an hour ago, if nobody has compacted
   * for an hour, and that revision is not compacted yet.
   */
  onRound(now: number, revision: number, compactRevision: number): number | undefined {
    const samples = this.#samples;
    const sampledAt = samples.at(-1)?.at ?? -Infinity;
    if (now - sampledAt >= SAMPLE_MS) samples.push({ at: now, revision });
    while (samples.length > 1 && now - samples[1]!.at >= RETENTION_MS) samples.shift();

    if (compactRevision !== this.#compactRevision) this.postpone(now);
    this.#compactRevision = compactRevision;
    if (now - this.#compactedAt < RETENTION_MS) return undefined;

    const hourOldRevision = samples[0]!.revision;
    return hourOldRevision > Math.max(1, compactRevision) ? hourOldRevision : undefined;
  }

  /** Postpones the next hourly compaction until an hour after `now`. */
  postpone(now: number): void {
    this.#compactedAt = now;
  }
}
