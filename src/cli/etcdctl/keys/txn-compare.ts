/** Parses a comparison of `txn`, such as `mod("key") > "0"`, like etcdctl's `ParseCompare`. */
import {
  Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { bytesFromRaw } from "../../../config/environment/raw-text.ts";
import { GO_QUOTED, goUnquote, quoteText, clampInteger, goInteger } from "../../io/go-text.ts";
import { parseLease } from "./put.ts";
import { invalidInput } from "./input-line.ts";

/** Matches a key or a value, which is a string literal of Go. */
const QUOTED_TEXT = new RegExp(String.raw`^\s*(${GO_QUOTED.source})`, "u");
/** Matches the parenthesis after the key, and captures the operator. */
const OPERATOR = /^\)\s*(\S+)/u;

const RESULT_BY_OPERATOR = new Map<string, Compare_CompareResult>([
  ["=", Compare_CompareResult.EQUAL],
  ["!=", Compare_CompareResult.NOT_EQUAL],
  [">", Compare_CompareResult.GREATER],
  ["<", Compare_CompareResult.LESS],
]);

/** The parts of `TARGET("KEY") OPERATOR "VALUE"`, without their quotes. */
interface ComparisonParts {
  readonly target: string;
  readonly key: string;
  readonly operator: string;
  readonly value: string;
}

/**
 * Parses a line of the form `TARGET("KEY") OPERATOR "VALUE"`.
 *
 * @throws CommandFailure if the line is malformed
 */
export function parseCompare(line: string): Compare {
  const parts = splitComparison(line);
  const result = RESULT_BY_OPERATOR.get(parts.operator);
  if (result === undefined) {
    throw invalidInput(`malformed comparison: ${line} (${parts.operator} is not one of = != > <)`);
  }
  return { ...Compare.create(), result, key: bytesFromRaw(parts.key), ...parseTarget(parts, line) };
}

function splitComparison(line: string): ComparisonParts {
  const parenthesis = line.indexOf("(");
  if (parenthesis < 0) throw invalidInput(`malformed comparison: ${line}`);
  const target = line.slice(0, parenthesis);

  let rest = line.slice(parenthesis + 1);
  /** Consumes the next part of the line. Returns undefined if the pattern does not match. */
  const take = (pattern: RegExp): string | undefined => {
    const match = pattern.exec(rest);
    rest = match === null ? "" : rest.slice(match[0].length);
    return match?.[1];
  };
  const takeQuoted = (): string | undefined => {
    const literal = take(QUOTED_TEXT);
    return literal === undefined ? undefined : goUnquote(literal);
  };

  // Parsing stops at the first bad part. The error shows the parts before it.
  const key = takeQuoted();
  const operator = key === undefined ? undefined : take(OPERATOR);
  const value = operator === undefined ? undefined : takeQuoted();
  if (key === undefined || operator === undefined || value === undefined) {
    const understood = `${target}(${quoteText(key ?? "")}) ${operator ?? ""} ${quoteText(value ?? "")}`;
    throw invalidInput(`malformed comparison: ${line}; got ${understood}`);
  }
  if (rest.trim() !== "") {
    throw invalidInput(
      `malformed comparison: ${line} (write each comparison on a line of its own)`,
    );
  }
  return { target, key, operator, value };
}

/** Returns which field of the key is compared, and with what value. `line` is for the errors. */
function parseTarget(
  { target, value }: ComparisonParts,
  line: string,
): Pick<Compare, "target" | "targetUnion"> {
  const { VERSION, CREATE, MOD, VALUE, LEASE } = Compare_CompareTarget;
  const parseNumber = (): number => {
    const number = goInteger(value);
    if (number === undefined) throw invalidInput(`invalid txn compare request: ${line}`);
    return clampInteger(number);
  };

  switch (target) {
    case "ver":
    case "version":
      return { target: VERSION, targetUnion: { $case: "version", value: parseNumber() } };
    case "c":
    case "create":
      return { target: CREATE, targetUnion: { $case: "createRevision", value: parseNumber() } };
    case "m":
    case "mod":
      return { target: MOD, targetUnion: { $case: "modRevision", value: parseNumber() } };
    case "val":
    case "value":
      return { target: VALUE, targetUnion: { $case: "value", value: bytesFromRaw(value) } };
    case "lease":
      // etcdctl crashes on this target. Walnut reads the value as a lease ID, as in `put --lease`.
      return { target: LEASE, targetUnion: { $case: "lease", value: parseLease(value) } };
    default:
      throw invalidInput(`malformed comparison: ${line} (unknown target ${target})`);
  }
}
