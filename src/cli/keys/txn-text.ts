/**
 * Parses a transaction from text: comparisons, an empty line, the requests on success, an empty line, the requests on failure, an empty line.
 *
 * Lines keep every byte (`raw-text.ts`), since keys and values need not be UTF-8.
 */
import { Command, CommanderError } from "commander";
import { bytesFromLatin1, latin1FromBytes } from "../../base/text.js";
import {
  Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  type RequestOp,
  type TxnRequest,
} from "../../base/proto/index.js";
import { bytesFromRaw, textFromRaw } from "../raw-text.js";
import { CommandFailure, ExitCode } from "../command-line/failure.js";
import { GO_QUOTED, goUnquote, quoteText } from "../command-line/go-text.js";
import {
  addDelFlags,
  addGetFlags,
  addPutFlags,
  clampInteger,
  type DelOptions,
  delRequest,
  type GetOptions,
  getRequest,
  goInteger,
  parseLease,
  type PutOptions,
  putRequest,
  type WarnOfRange,
} from "./requests.js";

/** Where the lines are read from, and messages are written to. */
export interface TxnTextDependencies {
  /** The next line without its end, or undefined at the end of the input. */
  readonly nextLine: () => Promise<string | undefined>;
  readonly prompt: (text: string) => void;
  readonly warn: WarnOfRange;
}

/** Reads a whole transaction. @throws CommandFailure for an invalid line */
export async function readTxn(dependencies: TxnTextDependencies): Promise<TxnRequest> {
  const { prompt } = dependencies;
  prompt("compares:");
  const compare = await readSection(dependencies, (line) => Promise.resolve(parseCompare(line)));
  prompt("success requests (get, put, del):");
  const success = await readSection(dependencies, (line) => parseOperation(line, dependencies.warn));
  prompt("failure requests (get, put, del):");
  const failure = await readSection(dependencies, (line) => parseOperation(line, dependencies.warn));
  return { compare, success, failure };
}

async function readSection<T>({ nextLine }: TxnTextDependencies, parse: (line: string) => Promise<T>): Promise<T[]> {
  const parsed: T[] = [];
  for (;;) {
    const line = (await nextLine())?.trim();
    if (line === undefined) throw invalid("EOF");
    if (line === "") return parsed;
    parsed.push(await parse(line));
  }
}

function invalid(sentence: string): CommandFailure {
  return new CommandFailure(ExitCode.invalidInput, sentence);
}

/** The parts after the target and its parenthesis. The value has the same form as the key. */
const KEY = new RegExp(String.raw`^\s*(${GO_QUOTED.source})`, "u");
const OPERATOR = /^\)\s*(\S+)/u;

const RESULTS = new Map<string, Compare_CompareResult>([
  ["=", Compare_CompareResult.EQUAL],
  ["!=", Compare_CompareResult.NOT_EQUAL],
  [">", Compare_CompareResult.GREATER],
  ["<", Compare_CompareResult.LESS],
]);

/** Parses `TARGET("KEY") OP "VALUE"`. */
export function parseCompare(line: string): Compare {
  const parenthesis = line.indexOf("(");
  if (parenthesis < 0) throw invalid(`malformed comparison: ${line}`);
  const target = line.slice(0, parenthesis);
  let rest = line.slice(parenthesis + 1);
  const next = (part: RegExp): string | undefined => {
    const match = part.exec(rest);
    rest = match === null ? "" : rest.slice(match[0].length);
    return match?.[1];
  };
  const unquoted = (text = ""): string | undefined => (text === "" ? undefined : goUnquote(text));
  const key = unquoted(next(KEY));
  const operator = key === undefined ? undefined : next(OPERATOR);
  const value = operator === undefined ? undefined : unquoted(next(KEY));
  if (key === undefined || operator === undefined || value === undefined) {
    const got = `${target}(${quoteText(key ?? "")}) ${operator ?? ""} ${quoteText(value ?? "")}`;
    throw invalid(`malformed comparison: ${line}; got ${got}`);
  }
  const result = RESULTS.get(operator);
  if (result === undefined) throw invalid(`malformed comparison: ${line} (${operator} is not one of = != > <)`);
  const base = { ...Compare.create(), result, key: bytesFromRaw(key) };
  const number = (): number => {
    const parsed = goInteger(value);
    if (parsed === undefined) throw invalid(`invalid txn compare request: ${line}`);
    return clampInteger(parsed);
  };
  switch (target) {
    case "ver":
    case "version":
      return { ...base, target: Compare_CompareTarget.VERSION, targetUnion: { $case: "version", value: number() } };
    case "c":
    case "create":
      return {
        ...base,
        target: Compare_CompareTarget.CREATE,
        targetUnion: { $case: "createRevision", value: number() },
      };
    case "m":
    case "mod":
      return { ...base, target: Compare_CompareTarget.MOD, targetUnion: { $case: "modRevision", value: number() } };
    case "val":
    case "value":
      return {
        ...base,
        target: Compare_CompareTarget.VALUE,
        targetUnion: { $case: "value", value: bytesFromRaw(value) },
      };
    case "lease":
      // etcdctl crashes here. The value is a lease ID, as in `put --lease`.
      return {
        ...base,
        target: Compare_CompareTarget.LEASE,
        targetUnion: { $case: "lease", value: parseLease(value) },
      };
    default:
      throw invalid(`malformed comparison: ${line} (unknown target ${target})`);
  }
}

/** Words are separated by ASCII white space only, as in Go's patterns. */
const WORD = /"(?:[^"\\]|\\.)*"|'[^']*'|[^'"\t\n\f\r ][^\t\n\f\r ]*[^'"\t\n\f\r ]?/gu;

/** The words of a line. Escape sequences are valid in double quotes, as in Go, but not in single ones. */
export function splitWords(line: string): string[] {
  return (line.match(WORD) ?? []).map((word) => {
    if (word.startsWith("'")) return word.slice(1, -1);
    if (!word.startsWith('"')) return word;
    const text = goUnquote(word);
    if (text === undefined) throw invalid("invalid syntax");
    return text;
  });
}

/** Parses a request as on the command line: `put KEY VALUE`, `get KEY --prefix`, `del KEY END`. */
export async function parseOperation(line: string, warn: WarnOfRange): Promise<RequestOp> {
  const words = splitWords(line);
  if (words.length < 2) throw invalid(`invalid txn compare request: ${line}`);
  let operation: RequestOp | undefined;
  const silent = { writeOut: () => undefined, writeErr: () => undefined };
  const program = new Command("txn").exitOverride().configureOutput(silent);
  const add = (name: string): Command => program.command(name).exitOverride().configureOutput(silent);
  addGetFlags(add("get")).action((args: string[], options: GetOptions) => {
    operation = { request: { $case: "requestRange", value: getRequest(args, options, bytesFromRaw) } };
  });
  addPutFlags(add("put")).action(async (args: string[], options: PutOptions) => {
    const noValue = (): Promise<Uint8Array> => Promise.resolve(new Uint8Array(0));
    const value = await putRequest(args, options, bytesFromRaw, noValue);
    operation = { request: { $case: "requestPut", value } };
  });
  addDelFlags(add("del")).action(async (args: string[], options: DelOptions) => {
    const value = await delRequest(args, options, bytesFromRaw, warn);
    operation = { request: { $case: "requestDeleteRange", value } };
  });
  try {
    await program.parseAsync(words, { from: "user" });
  } catch (error) {
    if (error instanceof CommanderError) throw invalid(`invalid txn request: ${line}`);
    throw error;
  }
  if (operation === undefined) throw invalid(`invalid txn request: ${line}`);
  return operation;
}

/** The lines of a stream. An unterminated last line is ignored, as by etcdctl. */
export async function* rawLines(input: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  let rest = ""; // in latin1, since a character may be split between two chunks
  for await (const chunk of input) {
    const lines = (rest + latin1FromBytes(chunk)).split("\n");
    rest = lines.pop()!;
    for (const line of lines) yield textFromRaw(bytesFromLatin1(line));
  }
}
