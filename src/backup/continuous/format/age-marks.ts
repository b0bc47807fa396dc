/**
 * Counts how old the parts of a backup are, so that retention can remove the expired parts. It does
 * no I/O. Ages are in _running time_: the time that running processes have seen pass.
 *
 * The dates of objects come from wall clocks, and so does "now". A clock that jumps a week ahead
 * would make the whole backup look expired. Time that was counted on a monotonic clock has really
 * passed, so with these marks nothing is ever taken for older than it is.
 */

/** Says that the history had reached the entry `index` at least `ageMs` ago. */
export interface AgeMark {
  readonly index: number;
  readonly ageMs: number;
}

/**
 * The least distance between two marks, as a share of the retention time. It limits the number of
 * marks. In return, objects may be kept longer than the retention time, by up to this share.
 */
const SPACING_SHARE = 1 / 100;

/**
 * Returns the marks after `elapsedMs` more running time, oldest first. An expired mark ages no
 * further, so the marks of an idle history stop changing once the newest mark has expired.
 *
 * @param newMark where the history stands now, with the age 0. It is undefined if the history has
 *   not moved since the last mark, and is left out if the last mark is too recent.
 * @param keepMs the retention time
 */
export function advanceMarks<Mark extends AgeMark>(
  marks: readonly Mark[],
  elapsedMs: number,
  newMark: Mark | undefined,
  keepMs: number,
): Mark[] {
  const agedMarks = marks.map((mark) =>
    mark.ageMs >= keepMs ? mark : { ...mark, ageMs: mark.ageMs + Math.floor(elapsedMs) },
  );

  const lastAgeMs = agedMarks.at(-1)?.ageMs ?? Infinity;
  if (newMark !== undefined && lastAgeMs >= SPACING_SHARE * keepMs) agedMarks.push(newMark);

  // Of the expired marks, only the newest is needed.
  const expiredMark = maybeExpiredMark(agedMarks, keepMs);
  return expiredMark === undefined ? agedMarks : agedMarks.slice(agedMarks.indexOf(expiredMark));
}

/** Returns the newest mark that has reached the retention time, if there is one. */
export function maybeExpiredMark<Mark extends AgeMark>(
  marks: readonly Mark[],
  keepMs: number,
): Mark | undefined {
  return marks.findLast(({ ageMs }) => ageMs >= keepMs);
}
