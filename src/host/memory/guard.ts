/**
 * Keeps garbage from filling a memory limit, and warns when the limit is too small.
 *
 * The kernel kills a process that exceeds its limit, even if most of its memory is garbage. A
 * maximum size for V8's heap would not prevent that. Most of a server's memory is in buffers
 * outside the heap, for which V8 has no limit, and a heap that reaches its maximum ends the
 * process.
 *
 * So the guard polls the resident memory, and forces a garbage collection when it nears the limit.
 * A collection stops the member, on a starved host for seconds. A member that talks to its peers
 * therefore collects only to avoid being killed:
 *
 * - It collects from 75 % of the limit on, and only if its memory has grown since the last time.
 * - After a collection that was slow enough to risk an election, it waits until 90 %.
 */
import type { Clock } from "../../base/platform/clock.ts";
import type { Log, LogFields } from "../../base/platform/log.ts";
import { mebibytes } from "../../base/units.ts";
import {
  fitsInLimit,
  LIMIT_BYTES_MIN,
  type MemorySizes,
  sizesFor,
  suggestedLimit,
} from "./sizes.ts";

/** The shortest interval between two checks. Far from the limit, the checks are rarer. */
const CHECK_INTERVAL_MS_MIN = 20;

/**
 * No load makes the memory grow by more than this in `CHECK_INTERVAL_MS_MIN`. The next check is due
 * before the free memory below the limit could be gone at this rate.
 */
const GROWTH_BYTES_MAX = LIMIT_BYTES_MIN / 4;

/**
 * The memory must grow by this share of the limit between two collections. Otherwise memory that is
 * in use would be searched for garbage again and again.
 */
const GROWTH_SHARE_MIN = 1 / 20;

/** The shortest interval between two warnings that the memory is nearly used up. */
const WARNING_INTERVAL_MS = 60_000;

/** The memory that a server process may use. */
export interface MemoryLimit {
  readonly bytes: number;
  /** The flag, or the file of the control group, that sets the limit. */
  readonly source: string;
}

interface MemoryGuardDependencies {
  readonly clock: Pick<Clock, "now" | "after">;
  readonly log: Log;
  /** The election timeout. A collection that takes half of it counts as slow. */
  readonly electionMs: number;
  residentBytes(): number;
  /** Collects all garbage, and returns its memory to the system. */
  release(): void;
}

/** Watches the memory of one process under one limit. It does nothing until `start` is called. */
export class MemoryGuard {
  /** The sizes that fit the limit. The caller passes `sizes.member` to the member. */
  readonly sizes: MemorySizes;
  /** Whether the guard has logged any warning about the limit. */
  hasWarned = false;

  readonly #limit: MemoryLimit;
  readonly #dependencies: MemoryGuardDependencies;

  /** The least resident memory since the last collection, or 0 before the first collection. */
  #lowestBytes = 0;
  /** Whether the last collection took so long that the next collection could cost an election. */
  #wasCollectionSlow = false;
  #hasBooted = false;
  #lastUsageWarningAt = -Infinity;

  constructor(limit: MemoryLimit, dependencies: MemoryGuardDependencies) {
    this.#limit = limit;
    this.#dependencies = dependencies;
    this.sizes = sizesFor(limit.bytes);
  }

  /**
   * Logs the sizes, and guards until the process ends. Call it before the member reads its data, so
   * that a start which the kernel kills has logged why.
   */
  start(): void {
    const { member, collectBytes } = this.sizes;
    this.#dependencies.log.info("sized the caches and the heap for the memory limit", {
      "memory-limit": sizeText(this.#limit.bytes),
      source: this.#limit.source,
      "db-cache": sizeText(member.cacheBytes),
      "kept-entries": sizeText(member.keptEntryBytes),
      "snapshot-after": sizeText(member.snapshotBytes),
      "work-in-progress": sizeText(member.workBytes),
      "collect-garbage-above": sizeText(collectBytes),
    });

    if (this.#limit.bytes < LIMIT_BYTES_MIN) {
      this.#warn(
        "the memory limit is too small; raise it, or the member may be killed under load",
        { "suggested-limit": sizeText(LIMIT_BYTES_MIN) },
      );
    }
    this.#check();
  }

  /**
   * Warns if the limit is too small for the member's data. Call it when the member has read its
   * data, but does not talk to its peers yet, because it may collect garbage. Only the first call
   * has an effect.
   */
  onBooted(): void {
    if (this.#hasBooted) return;
    this.#hasBooted = true;
    if (fitsInLimit(this.#limit.bytes, this.#dependencies.residentBytes())) return;

    // The garbage of the start must not count as data.
    const liveBytes = this.#collect();
    if (fitsInLimit(this.#limit.bytes, liveBytes)) return;

    // If the smallest recommended limit is enough, `start` has suggested it already.
    const suggestedBytes = suggestedLimit(liveBytes);
    if (suggestedBytes === LIMIT_BYTES_MIN) return;
    this.#warn(
      "the memory limit is too small for the data; raise it, or the member may be killed under load",
      { resident: sizeText(liveBytes), "suggested-limit": sizeText(suggestedBytes) },
    );
  }

  /** Schedules the next check, collects garbage if that is due, and warns if too much is left. */
  #check(): void {
    let usedBytes = this.#dependencies.residentBytes();
    const safeIntervalCount = Math.max(1, (this.#limit.bytes - usedBytes) / GROWTH_BYTES_MAX);
    this.#dependencies.clock.after(CHECK_INTERVAL_MS_MIN * safeIntervalCount, () => this.#check());

    this.#lowestBytes = Math.min(this.#lowestBytes, usedBytes);
    if (this.#isCollectionDue(usedBytes)) usedBytes = this.#collect();
    if (usedBytes >= this.sizes.warnBytes) this.#warnOfUsage(usedBytes);
  }

  #isCollectionDue(usedBytes: number): boolean {
    const hasGrown = usedBytes >= this.#lowestBytes + this.#limit.bytes * GROWTH_SHARE_MIN;
    const thresholdBytes = this.#wasCollectionSlow ? this.sizes.warnBytes : this.sizes.collectBytes;
    return hasGrown && usedBytes >= thresholdBytes;
  }

  /** Collects all garbage, and returns the resident memory that is left. */
  #collect(): number {
    const { clock, electionMs } = this.#dependencies;
    const startedAt = clock.now();
    this.#dependencies.release();
    this.#wasCollectionSlow = clock.now() - startedAt >= electionMs / 2;

    this.#lowestBytes = this.#dependencies.residentBytes();
    return this.#lowestBytes;
  }

  #warnOfUsage(usedBytes: number): void {
    const { clock } = this.#dependencies;
    if (clock.now() - this.#lastUsageWarningAt < WARNING_INTERVAL_MS) return;
    this.#lastUsageWarningAt = clock.now();
    this.#warn(
      "memory use has reached 90% of the limit; raise the limit, or the member may be killed",
      { resident: sizeText(usedBytes) },
    );
  }

  #warn(message: string, fields: LogFields): void {
    this.hasWarned = true;
    const limitField = { "memory-limit": sizeText(this.#limit.bytes) };
    this.#dependencies.log.warn(message, { ...limitField, ...fields });
  }
}

/** Formats a size in whole mebibytes, in a form that `--memory-limit` accepts. */
function sizeText(bytes: number): string {
  return `${Math.round(bytes / mebibytes(1))}MiB`;
}
