/**
 * Splits a line that `txn` or `watch --interactive` has read from standard input into words, like
 * etcdctl's `argify`.
 */
import { CommandFailure, ExitCode } from "../../io/failure.ts";
import { goUnquote } from "../../io/go-text.ts";

/**
 * Matches a word in double quotes, in single quotes, or without quotes. Only ASCII white space
 * separates words, because etcdctl uses Go's `\s`, which matches no other white space.
 */
const WORD = /"(?:[^"\\]|\\.)*"|'[^']*'|[^'"\t\n\f\r ][^\t\n\f\r ]*[^'"\t\n\f\r ]?/gu;

/**
 * Returns the words of a line, without their quotes. Go's escape sequences are decoded in double
 * quotes, but not in single quotes.
 *
 * @throws CommandFailure for an invalid escape sequence
 */
export function splitWords(line: string): string[] {
  return (line.match(WORD) ?? []).map((word) => {
    if (word.startsWith("'")) return word.slice(1, -1);
    if (!word.startsWith('"')) return word;
    const text = goUnquote(word);
    if (text === undefined) throw invalidInput("invalid syntax");
    return text;
  });
}

/** Returns the failure of a command whose standard input is malformed. */
export function invalidInput(sentence: string): CommandFailure {
  return new CommandFailure(ExitCode.invalidInput, sentence);
}
