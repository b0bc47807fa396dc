/**
 * Reads the flags of `walnut undo` that narrow a range of requests down to some of them, or to some
 * keys.
 */
import { utf8FromText } from "../../../base/binary/text.ts";
import type { ExceptedRange, Exceptions } from "../exceptions.ts";
import type { Point } from "../../../cli/command/flag-values.ts";

/** The values of those flags, as they were typed. */
export interface SelectionFlags {
  readonly except?: string | undefined;
  readonly prefix?: string | undefined;
  readonly onlyKey?: string | undefined;
  readonly onlyKeyHex?: string | undefined;
  readonly onlyUser?: string | undefined;
  readonly onlyDeletes?: boolean;
}

/** The same flags after they were parsed. */
export interface Selection {
  /** The requests of the range that are not undone. */
  readonly exceptions: Exceptions | undefined;
  /** The prefix of the keys to undo. It is empty for all keys. */
  readonly prefix: Uint8Array;
  /** Whether `prefix` is a whole key, so that longer keys are left out. */
  readonly isWholeKey: boolean;
  readonly onlyDeletes: boolean;
}

/** Ends the command with an error about its arguments. */
type Reject = (detail: string) => never;

/** Matches a value of `--except`, such as `14,20-23` or `rev:14,20-23`. */
const EXCEPTIONS = /^(rev:)?(\d{1,15}(?:-\d{1,15})?(?:,\d{1,15}(?:-\d{1,15})?)*)$/;

/**
 * Parses and checks the flags.
 *
 * @param from the value of `--from`. If it is a revision, `--except` must name revisions, too
 */
export function selectionOf(
  flags: SelectionFlags,
  from: Point | undefined,
  reject: Reject,
): Selection {
  const { except, prefix, onlyKey, onlyKeyHex, onlyUser, onlyDeletes = false } = flags;
  const keyFlagCount = [prefix, onlyKey, onlyKeyHex].filter((value) => value !== undefined).length;
  if (keyFlagCount > 1) reject("give only one of --prefix, --only-key and --only-key-hex");
  if (onlyKey === "") {
    reject("--only-key is empty: give a key, or leave the flag out to undo all keys");
  }
  if (onlyUser === "") {
    reject("--only-user is empty: give a name, or leave the flag out to undo all users' requests");
  }
  if (onlyKeyHex !== undefined && !/^(?:[\da-f]{2})+$/i.test(onlyKeyHex)) {
    reject("--only-key-hex needs two hexadecimal digits for each byte of the key, such as 6b6579");
  }

  return {
    exceptions: except === undefined ? undefined : exceptionsOf(except, from, reject),
    prefix:
      onlyKeyHex === undefined
        ? utf8FromText(onlyKey ?? prefix ?? "")
        : Uint8Array.fromHex(onlyKeyHex),
    isWholeKey: onlyKey !== undefined || onlyKeyHex !== undefined,
    onlyDeletes,
  };
}

function exceptionsOf(text: string, from: Point | undefined, reject: Reject): Exceptions {
  if (from === undefined) {
    return reject("--except leaves requests out of a range: give --from and --to");
  }
  const [, revisionMark, list] = EXCEPTIONS.exec(text) ?? [];
  if (list === undefined) {
    return reject("--except needs indexes such as 14,20-23, or revisions such as rev:14,20-23");
  }

  const exceptsRevisions = revisionMark !== undefined;
  const startsAtRevision = from.kind === "revision";
  if (exceptsRevisions !== startsAtRevision) {
    reject("--except and --from must both name revisions, with rev: before each, or else neither");
  }

  const ranges = list.split(",").map(rangeOf);
  const isAscending = ranges.every(
    ({ first, last }, position) => first <= last && first > (ranges[position - 1]?.last ?? -1),
  );
  if (!isAscending) reject("--except needs its numbers in ascending order, without overlaps");
  return { unit: exceptsRevisions ? "revision" : "index", ranges };
}

/** Parses `20-23`, or a single number. */
function rangeOf(text: string): ExceptedRange {
  const numbers = text.split("-").map(Number);
  return { first: numbers[0]!, last: numbers.at(-1)! };
}
