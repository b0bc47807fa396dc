/**
 * The one assumption of the inference.
 *
 * Kubernetes writes only with transactions that compare a mod revision. Strictly, no database can
 * prove that any of them has succeeded, since each might be the late copy of a request from before
 * the log. But the log says a lot about itself. The next writer of a key names the revision that
 * the last one has made, and so does a row of `db` with the same value. That is called a hint.
 *
 * One hint can be wrong, because a request may have failed, and a client may compare with any
 * number. But where hint after hint names exactly the revision that counting predicts, that is no
 * chance. Such hints form a run. The assumption is that a long run never has three wrong hints in a
 * row. All else is proved from there, and a hint outside a run proves nothing.
 */
import type { RevisionBounds } from "./revision-bounds.ts";

const RUN_HINTS_MIN = 8;
/** Of this many consecutive hints in a run, at least one is right. */
const GROUP_HINTS = 3;

interface Hint {
  readonly position: number;
  readonly revision: number;
  /** The numbers of entries up to this one that have likely, and possibly, changed a key. */
  readonly likelyCount: number;
  readonly possibleCount: number;
}

/** The hints of one pass through the log. */
export class RevisionRuns {
  /** The revision that a hint names for each position, or 0. */
  readonly #revisions: Float64Array;
  readonly #likelyChanges: Uint8Array;

  constructor(entryCount: number) {
    this.#revisions = new Float64Array(entryCount + 1);
    this.#likelyChanges = new Uint8Array(entryCount + 1);
  }

  /** Notes whether an entry has likely changed a key, and forgets the hint of an earlier pass. */
  setLikelyChange(position: number, hasChanges: boolean): void {
    this.#likelyChanges[position] = hasChanges ? 1 : 0;
    this.#revisions[position] = 0;
  }

  isLikelyChange(position: number): boolean {
    return this.#likelyChanges[position] === 1;
  }

  /** Notes that an entry seems to have made a revision. */
  addHint(position: number, revision: number): void {
    this.#revisions[position] ||= revision;
  }

  /** Narrows the bounds by all runs. */
  narrow(bounds: RevisionBounds): void {
    // Only the last hints of the current run are kept.
    let run: Hint[] = [];
    let likelyCount = 0;
    let possibleCount = 0;
    for (let position = 1; position < this.#revisions.length; position++) {
      const hasChanges = bounds.hasChanges(position);
      if (hasChanges ?? this.isLikelyChange(position)) likelyCount++;
      if (hasChanges !== false) possibleCount++;
      if (bounds.mayBump(position)) run = [];

      const revision = this.#revisions[position]!;
      if (revision === 0 || hasChanges === false) continue;
      if (revision < bounds.low(position) || revision > bounds.high(position)) {
        run = [];
        continue;
      }

      const last = run.at(-1);
      const predicted =
        last === undefined ? revision : last.revision + likelyCount - last.likelyCount;
      if (revision !== predicted) run = [];
      run.push({ position, revision, likelyCount, possibleCount });
      if (run.length < RUN_HINTS_MIN) continue;

      const firstNewGroup = run.length === RUN_HINTS_MIN ? 0 : run.length - GROUP_HINTS;
      for (let start = firstNewGroup; start + GROUP_HINTS <= run.length; start++) {
        narrowByGroup(bounds, run.slice(start, start + GROUP_HINTS));
      }
      if (run.length > RUN_HINTS_MIN) run.shift();
    }
  }
}

/**
 * Whichever hint of a group is right, it limits how low the revision can have been at the group's
 * first entry, and how high at its last entry.
 */
function narrowByGroup(bounds: RevisionBounds, group: readonly Hint[]): void {
  const first = group[0]!;
  const last = group.at(-1)!;
  const offsets = group.map(({ revision, possibleCount }) => revision - possibleCount);
  bounds.narrow(first.position, Math.min(...offsets) + first.possibleCount, Infinity);
  bounds.narrow(last.position, 1, Math.max(...offsets) + last.possibleCount);
}
