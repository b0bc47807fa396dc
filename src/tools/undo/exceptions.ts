/**
 * Implements `walnut undo --except`, which names the requests within a range that are not undone.
 * The requests of one mistake are rarely adjacent in the log. Other clients write between them, and
 * those writes must stay.
 */
import { ReplayError } from "../../recovery/replay/errors.ts";
import type { Steps, KeyHistory } from "./key-history.ts";

/** A range of entry indexes or of revisions. Both `first` and `last` are included. */
export interface ExceptedRange {
  readonly first: number;
  readonly last: number;
}

/** The requests that `--except` names. */
export interface Exceptions {
  /** What the numbers are. It is the same unit as that of `--from`. */
  readonly unit: "index" | "revision";
  /** The ranges are in ascending order, and do not overlap. */
  readonly ranges: readonly ExceptedRange[];
}

/**
 * Returns the steps with the excepted requests marked. A later read of their changes throws
 * `REPLAY_NOT_REACHED` if it meets a step whose index or revision is not known.
 */
export function withExceptions(
  keyHistory: KeyHistory,
  steps: Steps,
  { unit, ranges }: Exceptions,
): Steps {
  const isExcepted = (step: number): boolean => {
    // The undo of a Kubernetes namespace follows its volumes beyond the end of the range.
    if (step > steps.last) return false;
    const number = keyHistory.historyPositionOf(step)[unit];
    if (number === undefined) {
      const detail = `--except cannot be applied, because the ${unit} of a request in the range is not certain: name the range and its exceptions by the indexes that \`walnut log\` shows`;
      throw new ReplayError("REPLAY_NOT_REACHED", detail);
    }
    return isWithin(ranges, number);
  };
  return { ...steps, isExcepted };
}

/** Whether one of the sorted ranges contains the number. */
function isWithin(ranges: readonly ExceptedRange[], number: number): boolean {
  let low = 0;
  let high = ranges.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const { first, last } = ranges[middle]!;
    if (number < first) high = middle;
    else if (number > last) low = middle + 1;
    else return true;
  }
  return false;
}
