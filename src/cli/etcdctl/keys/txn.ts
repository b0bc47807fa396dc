/**
 * The command `txn`, which reads a transaction from standard input. The input has three sections,
 * and an empty line ends each of them: the comparisons, the requests on success, and the requests
 * on failure.
 *
 * Keys and values need not be UTF-8, so the lines keep every byte (`raw-text.ts`).
 */
import { CommanderError } from "commander";
import type { RequestOp, TxnRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { bytesFromRaw } from "../../../config/environment/raw-text.ts";
import { rejectArguments } from "../../io/failure.ts";
import { type DelOptions, delRequest, type RangeGuard, rangeGuard } from "./del.ts";
import { type GetOptions, getRequest } from "./get.ts";
import { type PutOptions, putRequest } from "./put.ts";
import { rawLines } from "../../io/command-io.ts";
import type { Run, ParseLine } from "../../command/command.ts";
import { invalidInput, splitWords } from "./input-line.ts";
import { parseCompare } from "./txn-compare.ts";

/** What `readTxn` needs to talk to the user. */
export interface TxnTextDependencies {
  /** Returns the next line without its line end, or undefined at the end of the input. */
  readonly nextLine: () => Promise<string | undefined>;
  /** Announces the next section. */
  readonly prompt: (text: string) => void;
  /** Is called for a `del` of a range without `--range`. */
  readonly guardRange: RangeGuard;
  /** Parses the flags of a request, in the same way as on the command line. */
  readonly parseLine: ParseLine;
}

export const txn: Run<{ interactive?: boolean }> = async (context, args, { interactive }) => {
  const { io, client, printer } = context;
  rejectArguments(args, "txn command does not accept argument");
  const lines = rawLines(io.stdin());
  const request = await readTxn({
    nextLine: async () => {
      const { done, value } = await lines.next();
      return done === true ? undefined : value;
    },
    prompt: (text) => {
      if (interactive === true) io.out(`${text}\n`);
    },
    guardRange: rangeGuard(context),
    parseLine: context.parseLine,
  });
  printer.txn(await client.txn(request));
};

/**
 * Reads the three sections of a transaction.
 *
 * @throws CommandFailure for a malformed line, or if the input ends too early
 */
export async function readTxn(dependencies: TxnTextDependencies): Promise<TxnRequest> {
  const { prompt } = dependencies;
  prompt("compares:");
  const compare = await readSection(dependencies, (line) => Promise.resolve(parseCompare(line)));
  prompt("success requests (get, put, del):");
  const success = await readSection(dependencies, (line) => parseOperation(line, dependencies));
  prompt("failure requests (get, put, del):");
  const failure = await readSection(dependencies, (line) => parseOperation(line, dependencies));
  return { compare, success, failure };
}

/** Parses each line up to the next empty line. The input must not end before that line. */
async function readSection<Item>(
  { nextLine }: TxnTextDependencies,
  parse: (line: string) => Promise<Item>,
): Promise<Item[]> {
  const items: Item[] = [];
  for (;;) {
    const line = (await nextLine())?.trim();
    if (line === undefined) throw invalidInput("EOF");
    if (line === "") return items;
    items.push(await parse(line));
  }
}

/**
 * Parses a request that is written as on the command line: `put KEY VALUE`, `get KEY --prefix` or
 * `del KEY END`.
 *
 * @throws CommandFailure if the line is malformed
 */
export async function parseOperation(
  line: string,
  { guardRange, parseLine }: Pick<TxnTextDependencies, "guardRange" | "parseLine">,
): Promise<RequestOp> {
  const [name = "", ...words] = splitWords(line);
  // etcdctl calls this line a comparison, too.
  if (words.length === 0) throw invalidInput(`invalid txn compare request: ${line}`);

  try {
    if (name === "get") {
      const { args, flags } = parseLine<GetOptions>(name, words);
      return { request: { $case: "requestRange", value: getRequest(args, flags, bytesFromRaw) } };
    }
    if (name === "put") {
      const { args, flags } = parseLine<PutOptions>(name, words);
      if (flags.ifRevision !== undefined) {
        throw invalidInput(
          `a transaction cannot have --if-revision; add the comparison mod("KEY") = "${flags.ifRevision}" instead: ${line}`,
        );
      }
      // Standard input has the transaction, so a value cannot be read from there.
      const readNothing = (): Promise<Uint8Array> => Promise.resolve(new Uint8Array(0));
      const value = await putRequest(args, flags, bytesFromRaw, readNothing);
      return { request: { $case: "requestPut", value } };
    }
    if (name === "del") {
      const { args, flags } = parseLine<DelOptions>(name, words);
      const value = await delRequest(args, flags, bytesFromRaw, guardRange);
      return { request: { $case: "requestDeleteRange", value } };
    }
  } catch (error) {
    // A flag that the parser rejects gets the same error as an unknown request.
    if (!(error instanceof CommanderError)) throw error;
  }
  throw invalidInput(`invalid txn request: ${line}`);
}
