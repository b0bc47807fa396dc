/**
 * The command `watch`, which prints events until the server cancels the watch.
 *
 *     watch [options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]
 *
 * With `--interactive`, each line of standard input starts another watch. The arguments, the errors
 * and the environment of the command that runs for each event are etcdctl's.
 */
import { tlsAdviceOf } from "../../../client/unreachable.ts";
import type { WatchCreateRequest } from "../../../base/proto/generated/etcdserverpb/watch.ts";
import type { Watch } from "../../../client/watches/watch.ts";
import { bytesFromRaw } from "../../../config/environment/raw-text.ts";
import type { Run, CommandContext } from "../../command/command.ts";
import { CommandFailure, ExitCode, rejectArguments } from "../../io/failure.ts";
import { rawLines } from "../../io/command-io.ts";
import { invalidInput, splitWords } from "./input-line.ts";
import {
  combineKeys,
  parseWatchLine,
  readEnvironmentKeys,
  type WatchFlags,
  watchRequest,
} from "./watch-arguments.ts";
import { printWatch } from "./watch-output.ts";

export const watch: Run<WatchFlags> = async (context, words, flags) => {
  const { io, execWords } = context;
  const environmentKeys = readEnvironmentKeys(context);
  if (flags.interactive === true) {
    rejectArguments(
      [...words, ...(execWords ?? [])],
      "watch --interactive accepts no arguments: it reads the keys from its input",
    );
    return new InteractiveWatches(context, environmentKeys).run();
  }

  const keys = combineKeys(words, execWords, environmentKeys);
  const request = watchRequest(keys, flags, io.argumentBytes);
  await printWatch(context, startWatch(context, request), execWords ?? []);
  throw new CommandFailure(ExitCode.interrupted, "watch is canceled by the server");
};

/**
 * Starts a watch. A watch waits for members that are down, so with wrong TLS settings it would wait
 * silently for ever. Therefore, a TLS error before the first connection ends the command.
 *
 * @param onConfirmed is called whenever the server has confirmed the watch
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

/** The mode `--interactive`, which runs the lines `watch ...` and `progress` of standard input. */
class InteractiveWatches {
  readonly #context: CommandContext;
  readonly #environmentKeys: readonly string[];
  readonly #watches: Watch[] = [];
  /** Rejects when any watch fails. The watches print in the background, so each wait races with it. */
  readonly #failure = Promise.withResolvers<never>();

  constructor(context: CommandContext, environmentKeys: readonly string[]) {
    this.#context = context;
    this.#environmentKeys = environmentKeys;
    // The next race reports the failure, so it must not count as an unhandled rejection.
    this.#failure.promise.catch(() => undefined);
  }

  /** Runs the lines until a watch fails or the input ends. As in etcdctl, that end is an error, too. */
  async run(): Promise<never> {
    const lines = rawLines(this.#context.io.stdin());
    for (;;) {
      const { done, value: line } = await Promise.race([lines.next(), this.#failure.promise]);
      if (done === true) throw invalidInput("error reading watch request line: EOF");
      await this.#runLine(line);
    }
  }

  async #runLine(line: string): Promise<void> {
    const { io } = this.#context;
    const [command, ...words] = splitWords(line);
    if (command === undefined) {
      io.err(`Invalid command: ${line} (watch and progress supported)\n`);
    } else if (command === "progress") {
      for (const runningWatch of this.#watches) runningWatch.requestProgress();
    } else if (command !== "watch") {
      io.err(`Invalid command ${line} (only support watch)\n`);
    } else if (words.length === 0 && this.#environmentKeys.length === 0) {
      io.err(`Invalid command ${line} (command type or key is not provided)\n`);
    } else {
      await this.#addWatch(line, words);
    }
  }

  /**
   * Starts the watch of one line. As in etcdctl, the next line waits until the server has confirmed
   * or rejected this watch.
   */
  async #addWatch(line: string, words: readonly string[]): Promise<void> {
    const context = this.#context;
    const { keys, flags, execWords } = parseWatchLine(context, words, this.#environmentKeys);
    let request: WatchCreateRequest;
    try {
      request = watchRequest(keys, flags, bytesFromRaw);
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error;
      context.io.err(`Invalid command ${line} (${error.message})\n`);
      return;
    }

    const firstResponse = Promise.withResolvers<void>();
    const newWatch = startWatch(context, request, firstResponse.resolve);
    this.#watches.push(newWatch);
    printWatch(context, newWatch, execWords ?? []).then(
      firstResponse.resolve,
      this.#failure.reject,
    );
    await Promise.race([firstResponse.promise, this.#failure.promise]);
  }
}
