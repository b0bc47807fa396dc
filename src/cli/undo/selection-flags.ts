/**
 * Reads the flags of `walnut undo` that narrow a range of requests down to some of them, or to some
 * keys.
 */
import { utf8FromText } from "../../base/binary/text.ts";
import type { ExceptedRange, Exceptions } from "../../tools/undo/exceptions.ts";
import type { Point } from "../command-line/flag-values.ts";

/** The values as they were typed. */
export interface SelectionFlags {
  readonly except?: string | undefined;
  readonly prefix?: string | undefined;
  readonly onlyKey?: string | undefined;
  readonly onlyKeyHex?: string | undefined;
}

export interface Selection {
  readonly exceptions: Exceptions | undefined;
  /** Empty for all keys. */
  readonly prefix: Uint8Array;
  /** Whether `prefix` is a whole key, so that longer keys are left out. */
  readonly isWholeKey: boolean;
}

type Reject = (detail: string) => never;

const EXCEPTIONS = /^(rev:)?(\d{1,15}(?:-\d{1,15})?(?:,\d{1,15}(?:-\d{1,15})?)*)$/;

/** @param from the value of `--from` */
export function selectionOf(
  flags: SelectionFlags,
  from: Point | undefined,
  reject: Reject,
): Selection {
  const { except, prefix, onlyKey, onlyKeyHex } = flags;
  if ([prefix, onlyKey, onlyKeyHex].filter((value) => value !== undefined).length > 1) {
    reject("give only one of --prefix, --only-key and --only-key-hex");
  }
  if (onlyKey === "") {
    reject("--only-key is empty: give a key, or leave the flag out to undo all keys");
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

  const unit = revisionMark === undefined ? "index" : "revision";
  if ((unit === "revision") !== (from.kind === "revision")) {
    reject("--except and --from must both name revisions, with rev: before each, or else neither");
  }
  const ranges = list.split(",").map(rangeOf);
  const isAscending = ranges.every(
    ({ first, last }, at) => first <= last && first > (ranges[at - 1]?.last ?? -1),
  );
  if (!isAscending) reject("--except needs its numbers in ascending order, without overlaps");
  return { unit, ranges };
}

function rangeOf(text: string): ExceptedRange {
  const numbers = text.split("-").map(Number);
  return { first: numbers[0]!, last: numbers.at(-1)! };
}
