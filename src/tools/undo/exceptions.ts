/**
 * Leaves some changes of a range out of an undo, for `--except`, `--only-user` and
 * `--only-deletes`. The requests of one mistake are rarely adjacent in the log. Other clients write
 * between them, and those writes must stay.
 */
import { ReplayError } from "../../recovery/replay/errors.ts";
import type { HistoryPosition, HistoryRow, Steps, KeyHistory } from "./key-history.ts";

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

/** Selects changes within a range. A change must pass each part that is set. */
export interface ChangeFilter {
  /** The requests that are not undone. */
  readonly exceptions?: Exceptions | undefined;
  /** Whether the wanted user has sent a request. It throws if that is not known. */
  readonly isOfUser?: ((request: HistoryPosition) => boolean) | undefined;
  /** Whether only the deletions of keys are undone. The puts of the same transaction then stay. */
  readonly onlyDeletes?: boolean;
}

/**
 * Returns the steps with the changes marked that the filter leaves out. A later read of their
 * changes throws `REPLAY_NOT_REACHED` if it meets a step whose request is not known.
 */
export function withExceptions(keyHistory: KeyHistory, steps: Steps, filter: ChangeFilter): Steps {
  const { exceptions, isOfUser, onlyDeletes = false } = filter;
  if (exceptions === undefined && isOfUser === undefined && !onlyDeletes) return steps;

  const isExcepted = ({ step, keyValue }: HistoryRow): boolean => {
    // The undo of a Kubernetes namespace follows its volumes beyond the end of the range.
    if (step > steps.last) return false;
    if (onlyDeletes && keyHistory.stateOf(keyValue) !== "missing") return true;

    const request = keyHistory.historyPositionOf(step);
    if (exceptions !== undefined && isNamedBy(exceptions, request)) return true;
    return isOfUser !== undefined && !isOfUser(request);
  };
  return { ...steps, isExcepted };
}

function isNamedBy({ unit, ranges }: Exceptions, request: HistoryPosition): boolean {
  const number = request[unit];
  if (number === undefined) {
    const detail = `--except cannot be applied, because the ${unit} of a request in the range is not certain: name the range and its exceptions by the indexes that \`walnut log\` shows`;
    throw new ReplayError("REPLAY_NOT_REACHED", detail);
  }
  return isWithin(ranges, number);
}

/** Whether one of the sorted ranges contains the number. */
export function isWithin(ranges: readonly ExceptedRange[], number: number): boolean {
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
