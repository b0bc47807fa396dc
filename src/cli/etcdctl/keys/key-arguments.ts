/** Parses the arguments and flags that several commands for keys have in common. */
import { EVERYTHING_FROM, type KeyRange, prefixRange } from "../../../base/key-ranges.ts";
import { badArguments, CommandFailure, ExitCode } from "../../io/failure.ts";
import { quoteText } from "../../io/go-text.ts";

/**
 * Converts an argument to bytes. It is a parameter because the same words can come from the command
 * line or from a line of standard input.
 */
export type ToBytes = (text: string) => Uint8Array;

/** The flags that extend a key to a range. */
export interface RangeFlags {
  readonly prefix?: boolean;
  readonly fromKey?: boolean;
}

/**
 * Parses the arguments `KEY [RANGE_END]`. The caller has checked that there are one or two.
 *
 * @throws CommandFailure if the range has both an end and a flag
 */
export function parseKeyRange(
  args: readonly string[],
  { prefix, fromKey }: RangeFlags,
  toBytes: ToBytes,
): KeyRange {
  const key = toBytes(args[0]!);
  if (args.length > 1) {
    if (prefix === true || fromKey === true) {
      throw badArguments(
        "too many arguments, only accept one argument when `--prefix` or `--from-key` is set",
      );
    }
    return { key, rangeEnd: toBytes(args[1]!) };
  }

  if (prefix === true) return prefixRange(key);
  if (fromKey === true) {
    // The server rejects an empty key, so the smallest key takes its place.
    return { key: key.length === 0 ? EVERYTHING_FROM : key, rangeEnd: EVERYTHING_FROM };
  }
  return { key, rangeEnd: new Uint8Array(0) };
}

/** A switch: its name without dashes, and whether it is set. */
type Switch = readonly [name: string, isSet: boolean | undefined];

/** Throws etcdctl's error if two switches that exclude each other are both set. */
export function rejectBothFlags(
  [firstName, isFirstSet]: Switch,
  [secondName, isSecondSet]: Switch,
): void {
  if (isFirstSet === true && isSecondSet === true) {
    throw badArguments(
      `\`--${firstName}\` and \`--${secondName}\` cannot be set at the same time, choose one`,
    );
  }
}

/** Parses `--consistency`, which is `s` for a serializable read or `l` for a linearizable read. */
export function isSerializable(consistency: string): boolean {
  if (consistency === "s" || consistency === "l") return consistency === "s";
  throw new CommandFailure(
    ExitCode.badFeature,
    `unknown consistency flag ${quoteText(consistency)}`,
  );
}
