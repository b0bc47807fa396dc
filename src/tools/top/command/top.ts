/**
 * The command `top`, which shows who puts load on a cluster. On a terminal, it refreshes its screen
 * every second. Otherwise, or with `--json`, it prints one report. `tools/top/` reads the figures.
 */
import { setTimeout } from "node:timers/promises";
import { describeError } from "../../../base/errors.ts";
import { type Top, TopReader } from "../top-reader.ts";
import { CommandFailure, ExitCode } from "../../../cli/io/failure.ts";
import { globalsOf } from "../../../cli/connection/client-flags.ts";
import { print } from "../../../cli/print/print.ts";
import { screenOf } from "./screen.ts";
import { takeTerminal } from "./terminal.ts";
import type { OwnContext } from "../../../cli/command/command.ts";

/** The flags of `top`. The parser adds the flags for the connection. */
export interface TopFlags {
  readonly endpoints?: string;
  readonly cluster: boolean;
  /** The length of the period over which the rates are averaged. */
  readonly seconds: number;
  readonly json: boolean;
}

const REFRESH_MS = 1_000;
/** The size of a screen that is printed once. */
const PRINTED_SIZE = { width: 160, height: 60 };
/** The exit code if the report lacks the load of some members. */
const EXIT_INCOMPLETE = 2;

/**
 * Runs the command, and returns its exit code.
 *
 * @throws CommandFailure if no endpoint responds to the first reading
 * @throws LoginError
 */
export async function showTop(_context: OwnContext, _args: [], flags: TopFlags): Promise<number> {
  const { client } = await globalsOf({ ...flags });
  const reader = new TopReader(client, flags.seconds, flags.cluster);
  try {
    const firstReading = await reader.read();
    if (firstReading.endpoints.every(({ source }) => source === null)) {
      const problems = firstReading.endpoints.map(
        ({ endpoint, problem }) => `${endpoint}: ${problem!}`,
      );
      throw new CommandFailure(ExitCode.error, problems.join("\n"));
    }
    if (process.stdout.isTTY && !flags.json) return await showLive(reader, firstReading);
    return await printOnce(reader, firstReading, flags);
  } finally {
    reader.close();
  }
}

/** Prints one report, and returns the exit code. */
async function printOnce(reader: TopReader, firstReading: Top, flags: TopFlags): Promise<number> {
  let top = firstReading;
  // Metrics are counters, so their rates need a second reading.
  if (top.endpoints.some(({ source }) => source === "metrics")) {
    await setTimeout(flags.seconds * 1000);
    top = await reader.read();
  }

  if (flags.json) {
    print(JSON.stringify(top));
  } else {
    print(...screenOf(top, PRINTED_SIZE.width, PRINTED_SIZE.height).map(({ text }) => text));
  }

  const lacksMembers = flags.cluster && top.leftOut?.length !== 0;
  const hasSilentEndpoint = top.endpoints.some(({ source }) => source === null);
  return lacksMembers || hasSilentEndpoint ? EXIT_INCOMPLETE : 0;
}

/**
 * Refreshes the screen until the user quits. If a reading fails, the last figures stay on the
 * screen with their time, and a note shows the error.
 */
async function showLive(reader: TopReader, firstReading: Top): Promise<never> {
  const showScreen = takeTerminal();
  let latest = firstReading;
  for (;;) {
    const top = latest;
    showScreen((width, height) => screenOf(top, width, height));
    await setTimeout(REFRESH_MS);
    latest = await reader
      .read()
      .catch((error: unknown) => ({ ...top, notes: [describeError(error)] }));
  }
}
