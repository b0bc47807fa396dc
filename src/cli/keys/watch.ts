/**
 * `watch`: prints events until the server cancels the watch. In interactive mode several watches
 * are started, each by a line of input.
 *
 *     watch [options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]
 *
 * Arguments, errors and the environment of the command that is run for each event are etcdctl's.
 */
import { tlsAdviceOf } from "../../client/unreachable.ts";
import { CommanderError } from "commander";
import { quoteBytes } from "../../base/go/go-quote.ts";
import {
  WatchCreateRequest,
  WatchResponse,
} from "../../base/proto/generated/etcdserverpb/watch.ts";
import { prefixEnd } from "../../base/key-ranges.ts";
import { RpcError } from "../../client/errors.ts";
import type { Watch } from "../../client/watches/watch.ts";
import { bytesFromRaw } from "../raw-text.ts";
import type { Run, CommandContext } from "../command-line/command.ts";
import { CommandFailure, ExitCode, rejectArguments } from "../command-line/failure.ts";
import { quoteText } from "../command-line/go-text.ts";
import type { ToBytes } from "./keys.ts";
import { eventTypeName } from "../print/printer.ts";
import { rawLines } from "../command-line/command-io.ts";
import { splitWords } from "./txn.ts";

/** The flags of `watch`. */
export interface WatchFlags {
  readonly interactive?: boolean;
  readonly prefix?: boolean;
  readonly rev: number;
  readonly prevKv?: boolean;
  readonly progressNotify?: boolean;
}

const BAD_NUMBER = "bad number of arguments";

/** `watch` */
export const watch: Run<WatchFlags> = async (context, words, flags) => {
  const { io, execWords } = context;
  const fromEnvironment = keysOfEnvironment(context);
  if (flags.interactive === true) {
    rejectArguments(
      [...words, ...(execWords ?? [])],
      "watch --interactive accepts no arguments: it reads the keys from its input",
    );
    await watchInteractively(context, fromEnvironment);
    return;
  }
  const keys = keysOf(words, execWords, fromEnvironment);
  const request = requestOf(keys, flags, io.argumentBytes);
  await show(context, startWatch(context, request), execWords ?? []);
  throw new CommandFailure(ExitCode.interrupted, "watch is canceled by the server");
};

/**
 * A watch waits for members that are down. It would wait for ever, and without a word, if TLS is
 * set up wrongly.
 */
function startWatch(
  { client }: CommandContext,
  request: WatchCreateRequest,
  onConfirmed?: () => void,
): Watch {
  let hasConnected = false;
  return client.watch(request, {
    connected: () => {
      hasConnected = true;
      onConfirmed?.();
    },
    disconnected: (cause) => {
      if (!hasConnected && tlsAdviceOf(cause) !== undefined) {
        throw new CommandFailure(ExitCode.error, cause.message, { cause });
      }
    },
  });
}

/** Runs the lines `watch ...` and `progress` until the end of the input. */
async function watchInteractively(
  context: CommandContext,
  fromEnvironment: readonly string[],
): Promise<void> {
  const { io } = context;
  const watches: Watch[] = [];
  const { promise: failed, reject: fail } = Promise.withResolvers<never>();
  failed.catch(() => undefined); // handled by the race below
  const lines = rawLines(io.stdin());
  for (;;) {
    const { done, value: line } = await Promise.race([lines.next(), failed]);
    if (done === true) {
      throw new CommandFailure(ExitCode.invalidInput, "error reading watch request line: EOF");
    }
    const words = splitWords(line);
    if (words.length === 0) io.err(`Invalid command: ${line} (watch and progress supported)\n`);
    else if (words[0] === "progress") for (const each of watches) each.requestProgress();
    else if (words[0] !== "watch") io.err(`Invalid command ${line} (only support watch)\n`);
    else if (words.length < 2 && fromEnvironment.length === 0) {
      io.err(`Invalid command ${line} (command type or key is not provided)\n`);
    } else {
      const parsed = parseWatch(context, words.slice(1), fromEnvironment);
      let request: WatchCreateRequest;
      try {
        request = requestOf(parsed.keys, parsed.flags, bytesFromRaw);
      } catch (error) {
        if (!(error instanceof CommandFailure)) throw error;
        io.err(`Invalid command ${line} (${error.message})\n`);
        continue;
      }
      // As in etcdctl, the next line waits until the server has confirmed or rejected this watch.
      const answered = new Promise<void>((resolve) => {
        const started = startWatch(context, request, resolve);
        watches.push(started);
        show(context, started, parsed.execWords ?? []).then(resolve, fail);
      });
      await Promise.race([answered, failed]);
    }
  }
}

/** Parses the words of a line after `watch`. */
function parseWatch(
  { parseLine }: CommandContext,
  words: readonly string[],
  fromEnvironment: readonly string[],
): {
  readonly keys: string[];
  readonly flags: WatchFlags;
  readonly execWords: string[] | undefined;
} {
  const cut = words.indexOf("--");
  const execWords = cut < 0 ? undefined : words.slice(cut + 1);
  try {
    const { args, flags } = parseLine<WatchFlags>("watch", cut < 0 ? words : words.slice(0, cut));
    return { keys: keysOf(args, execWords, fromEnvironment), flags, execWords };
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    const sentence = error.message
      .replace(/^error: /, "")
      .replace(/^unknown option '(.*)'$/, "unknown flag: $1");
    throw new CommandFailure(ExitCode.badArguments, sentence, { cause: error });
  }
}

/** Key and range end from the environment. They precede those of the command line. */
function keysOfEnvironment({ io }: CommandContext): string[] {
  const key = io.env["ETCDCTL_WATCH_KEY"] ?? "";
  const rangeEnd = io.env["ETCDCTL_WATCH_RANGE_END"] ?? "";
  if (key === "" && rangeEnd !== "") {
    const quoted = quoteText(rangeEnd);
    const sentence = `ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=${quoted}`;
    throw new CommandFailure(ExitCode.badArguments, sentence);
  }
  return [key, rangeEnd].filter((word) => word !== "");
}

/** Key and range end. @param words without those after `--` */
function keysOf(
  words: readonly string[],
  execWords: readonly string[] | undefined,
  fromEnvironment: readonly string[],
): string[] {
  if (execWords?.length === 0) {
    throw new CommandFailure(
      ExitCode.badArguments,
      `${BAD_NUMBER} (found separator --, but no commands)`,
    );
  }
  if (words.length > 0 && fromEnvironment.length > 0) {
    throw new CommandFailure(
      ExitCode.badArguments,
      `${BAD_NUMBER} (found conflicting environment key)`,
    );
  }
  return [...fromEnvironment, ...words];
}

function requestOf(
  keys: readonly string[],
  flags: WatchFlags,
  toBytes: ToBytes,
): WatchCreateRequest {
  const [first, second] = keys;
  if (first === undefined) throw new CommandFailure(ExitCode.badArguments, BAD_NUMBER);
  if (keys.length > 2) {
    throw new CommandFailure(
      ExitCode.badArguments,
      `${BAD_NUMBER} (a key and a range end at most; a command follows --)`,
    );
  }
  if (keys.length === 2 && flags.prefix === true) {
    throw new CommandFailure(
      ExitCode.badArguments,
      "`range_end` and `--prefix` are mutually exclusive",
    );
  }
  let key = toBytes(first);
  let rangeEnd = keys.length === 2 ? toBytes(second!) : new Uint8Array(0);
  if (flags.prefix === true) {
    rangeEnd = key.length === 0 ? Uint8Array.of(0) : prefixEnd(key);
    if (key.length === 0) key = Uint8Array.of(0);
  }
  return {
    ...WatchCreateRequest.create(),
    key,
    rangeEnd,
    startRevision: flags.rev,
    prevKv: flags.prevKv === true,
    progressNotify: flags.progressNotify === true,
  };
}

/**
 * Prints the events of a watch, and runs the command for each. Resolves when the server has ended
 * the watch.
 */
async function show(
  { io, printer }: CommandContext,
  started: Watch,
  execWords: readonly string[],
): Promise<void> {
  for await (const answer of withErrorAsResponse(started)) {
    if (answer.canceled) io.err(`watch was canceled (${describeCancellation(answer)})\n`);
    const revision = answer.header?.revision ?? 0;
    const isProgress = answer.events.length === 0 && !answer.canceled && revision !== 0;
    if (isProgress) io.out(`progress notify: ${revision}\n`);
    printer.watch(answer);
    if (execWords.length > 0) await runForEach(io, answer, execWords);
  }
}

/** Converts an error that ends the watch to a last response, as etcd's client does. */
async function* withErrorAsResponse(started: Watch): AsyncGenerator<WatchResponse> {
  try {
    yield* started.answers();
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    yield WatchResponse.create({ canceled: true, cancelReason: error.message });
  }
}

/** The error that etcd's client reports for a cancelled watch. */
function describeCancellation({ compactRevision, cancelReason }: WatchResponse): string {
  if (cancelReason !== "") return cancelReason;
  if (compactRevision !== 0) return "etcdserver: mvcc: required revision has been compacted";
  return "etcdserver: mvcc: required revision is a future revision";
}

async function runForEach(
  io: CommandContext["io"],
  { header, events }: WatchResponse,
  execWords: readonly string[],
): Promise<void> {
  for (const { type, kv } of events) {
    const failure = await io.run(execWords, {
      ETCD_WATCH_REVISION: String(header?.revision ?? 0),
      ETCD_WATCH_EVENT_TYPE: `"${eventTypeName(type)}"`,
      ETCD_WATCH_KEY: quoteBytes(kv?.key ?? new Uint8Array(0)),
      ETCD_WATCH_VALUE: quoteBytes(kv?.value ?? new Uint8Array(0)),
    });
    if (failure === undefined) continue;
    const command = execWords.map((word) => quoteText(word)).join(" ");
    io.err(`command [${command}] error (${failure.message})\n`);
    throw new CommandFailure(ExitCode.error, failure.message, { isReported: true });
  }
}
