/** The flags of `walnut top` (docs/operate/top.md). In a file of their own, so that they load little. */
import { type Command, InvalidArgumentError } from "commander";
import { parseTime } from "../../base/typed-values.js";
import { USAGE_SECONDS_MAX } from "../../server/usage/report.js";
import { addClientFlags, withClientErrors } from "../connection/client-flags.js";
import { addCommand, type OfflineContext } from "../command-line/offline-command.js";
import type { TopFlags } from "./run.js";

const EXIT_FAILED = 1;

/** Adds `top`. */
export function registerTop(program: Command, { exit }: OfflineContext): void {
  const command = addCommand(program, "top")
    .option("--endpoints <urls>", "comma-separated URLs of the members to ask (default 127.0.0.1:2379)")
    .option("--cluster", "also ask all other members; each member counts only its own clients", false)
    .option("--seconds <number>", "number of seconds over which the rates are averaged, 1 to 60", parseSeconds, 2)
    .option("--json", "print one JSON object, and exit", false);
  addClientFlags(command).action(async (flags: TopFlags) => {
    exit(await withClientErrors(EXIT_FAILED, async () => (await import("./run.js")).runTop(flags)));
  });
}

function parseSeconds(text: string): number {
  const seconds = /^\d+$/.test(text) ? Number(text) : (parseTime(text) ?? 0) / 1000;
  if (!Number.isInteger(seconds) || seconds < 1 || seconds > USAGE_SECONDS_MAX)
    throw new InvalidArgumentError(`It must be a number from 1 to ${USAGE_SECONDS_MAX}.`);
  return seconds;
}
