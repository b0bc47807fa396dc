/**
 * Records the damage that has been seen in one open database file, so that a part which meets it
 * does not keep it to itself.
 *
 * One failed read proves little, because a disk or a cable may have returned wrong bytes only once.
 * So damage is first _suspected_. A check of the whole file then confirms it, or clears it.
 */
import type { BoltErrorCode } from "./errors.ts";

/** What a read or a check has found. A `BoltError` and a `BoltProblem` both have these fields. */
export interface DamageFinding {
  readonly code: BoltErrorCode;
  /** One sentence that includes the position. */
  readonly detail: string;
}

export interface Damage extends DamageFinding {
  /** Whether a check of the whole file has found it. Otherwise it is only suspected. */
  readonly isConfirmed: boolean;
}

export class KnownDamage {
  #current: Damage | undefined;
  #sightingCount = 0;

  /** The damage, or undefined if none is known. It stays the same object until something changes. */
  get current(): Damage | undefined {
    return this.#current;
  }

  /** The number of calls of `suspect`. A check passes it to `clear`. */
  get sightingCount(): number {
    return this.#sightingCount;
  }

  /**
   * Records that a reader has met damage. The first finding is kept, except that a wrong page
   * checksum replaces a damaged page, because it outlasts a defragmentation.
   */
  suspect({ code, detail }: DamageFinding): void {
    this.#sightingCount++;
    const isWorse = code === "BOLT_PAGE_SUM" && this.#current?.code !== code;
    if (this.#current === undefined || isWorse) {
      this.#current = { code, detail, isConfirmed: false };
    }
  }

  /** Records the first problem that a check of the whole file has found. */
  confirm({ code, detail }: DamageFinding): void {
    const isKnown = this.#current?.isConfirmed === true && this.#current.code === code;
    if (!isKnown) this.#current = { code, detail, isConfirmed: true };
  }

  /**
   * Records that a check has found the whole file intact. That does not count if a reader has met
   * damage during the check.
   *
   * @param sightingCount the value of `sightingCount` when the check began
   */
  clear(sightingCount: number): void {
    if (sightingCount === this.#sightingCount) this.#current = undefined;
  }
}
