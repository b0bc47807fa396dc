/**
 * Parses the arguments of `watch`, with etcdctl's errors. The key and the range end come from the
 * command line, from a line of standard input, or from environment variables.
 */
import { CommanderError } from "commander";
import { WatchCreateRequest } from "../../../base/proto/generated/etcdserverpb/watch.ts";
import { prefixRange } from "../../../base/key-ranges.ts";
import type { CommandContext } from "../../command/command.ts";
import { badArguments } from "../../io/failure.ts";
import { quoteText } from "../../io/go-text.ts";
import type { ToBytes } from "./key-arguments.ts";

export interface WatchFlags {
  readonly interactive?: boolean;
  readonly prefix?: boolean;
  readonly rev: number;
  readonly prevKv?: boolean;
  readonly progressNotify?: boolean;
}

/** A line `watch ...` of the interactive mode. */
export interface WatchLine {
  /** The key, and perhaps the range end. */
  readonly keys: string[];
  readonly flags: WatchFlags;
  /** The command to run for each event: the words after `--`. Undefined if the line has no `--`. */
  readonly execWords: string[] | undefined;
}

const BAD_NUMBER = "bad number of arguments";

/** Returns the key and the range end that the environment sets: none, one or both. */
export function readEnvironmentKeys({ io }: CommandContext): string[] {
  const key = io.env["ETCDCTL_WATCH_KEY"] ?? "";
  const rangeEnd = io.env["ETCDCTL_WATCH_RANGE_END"] ?? "";
  if (key === "" && rangeEnd !== "") {
    const quoted = quoteText(rangeEnd);
    const sentence = `ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=${quoted}`;
    throw badArguments(sentence);
  }
  return [key, rangeEnd].filter((word) => word !== "");
}

/**
 * Returns the key and the range end, from the arguments or from the environment.
 *
 * @param words the arguments before `--`
 * @throws CommandFailure if both sources have a key, or if no command follows `--`
 */
export function combineKeys(
  words: readonly string[],
  execWords: readonly string[] | undefined,
  environmentKeys: readonly string[],
): string[] {
  if (execWords?.length === 0) {
    throw badArguments(`${BAD_NUMBER} (found separator --, but no commands)`);
  }
  if (words.length > 0 && environmentKeys.length > 0) {
    throw badArguments(`${BAD_NUMBER} (found conflicting environment key)`);
  }
  return [...environmentKeys, ...words];
}

/**
 * Parses the words that follow `watch` in a line of the interactive mode.
 *
 * @throws CommandFailure for an unknown flag, or arguments that `combineKeys` rejects
 */
export function parseWatchLine(
  { parseLine }: CommandContext,
  words: readonly string[],
  environmentKeys: readonly string[],
): WatchLine {
  const separator = words.indexOf("--");
  const ownWords = separator < 0 ? words : words.slice(0, separator);
  const execWords = separator < 0 ? undefined : words.slice(separator + 1);
  try {
    const { args, flags } = parseLine<WatchFlags>("watch", ownWords);
    return { keys: combineKeys(args, execWords, environmentKeys), flags, execWords };
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    // Reword the parser's error as etcdctl's.
    const sentence = error.message
      .replace(/^error: /, "")
      .replace(/^unknown option '(.*)'$/, "unknown flag: $1");
    throw badArguments(sentence, { cause: error });
  }
}

/**
 * Builds the request that creates a watch.
 *
 * @throws CommandFailure if `keys` is not a key with an optional range end, or conflicts with
 *   `--prefix`
 */
export function watchRequest(
  keys: readonly string[],
  flags: WatchFlags,
  toBytes: ToBytes,
): WatchCreateRequest {
  const [keyText, rangeEndText] = keys;
  if (keyText === undefined) throw badArguments(BAD_NUMBER);
  if (keys.length > 2) {
    throw badArguments(`${BAD_NUMBER} (a key and a range end at most; a command follows --)`);
  }
  if (keys.length === 2 && flags.prefix === true) {
    throw badArguments("`range_end` and `--prefix` are mutually exclusive");
  }

  const key = toBytes(keyText);
  const rangeEnd = rangeEndText === undefined ? new Uint8Array(0) : toBytes(rangeEndText);
  const range = flags.prefix === true ? prefixRange(key) : { key, rangeEnd };
  return {
    ...WatchCreateRequest.create(),
    ...range,
    startRevision: flags.rev,
    prevKv: flags.prevKv === true,
    progressNotify: flags.progressNotify === true,
  };
}
