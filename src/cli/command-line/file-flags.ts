/** The flags of etcdutl's commands `hashkv`, `migrate` and `check v2store`, and its `--timeout`. */
import { type Command, InvalidArgumentError } from "commander";
import { parseDuration } from "../../base/go-values.js";
import { CommandFailure, ExitCode } from "./failure.js";
import { quoteAscii, quoteText } from "./go-text.js";
import { parseInteger } from "../keys/requests.js";

export interface TimeoutFlag {
  /** In milliseconds; 0 for no limit. */
  readonly timeout?: number;
}

export interface HashKvFlags extends TimeoutFlag {
  readonly rev: number;
}

export interface MigrateFlags extends TimeoutFlag {
  readonly dataDir?: string;
  readonly targetVersion?: string;
  readonly force?: boolean;
}

export interface V2StoreFlags {
  readonly dataDir?: string;
  readonly walDir?: string;
}

/** Adds `--timeout`. @param help what happens without it, or why it has no effect */
export function addTimeoutFlag(command: Command, help: string): Command {
  return command.option("--timeout <duration>", help, (text) => {
    const milliseconds = parseDuration(text);
    if (milliseconds === undefined) throw new InvalidArgumentError(`time: invalid duration ${quoteAscii(text)}`);
    return milliseconds;
  });
}

/** The help of `--timeout` for a command that waits. */
export const WAITS = "time to wait for a member to close the database file; 0 waits without a limit";
/** The same for a command that does not. */
export const NEVER_WAITS = "accepted and ignored: this command does not wait for a file";

/** Adds the flags of `hashkv`. */
export function addHashKvFlags(command: Command): Command {
  return addTimeoutFlag(command, WAITS)
    .argument("[arguments...]")
    .usage("<filename> [options]")
    .option("--rev <revision>", "hash the history up to this revision; 0 selects the current one", parseInteger, 0);
}

/** Adds the flags of `migrate`. */
export function addMigrateFlags(command: Command): Command {
  return addTimeoutFlag(command, WAITS)
    .argument("[arguments...]")
    .usage("--data-dir <dir> --target-version <X.Y> [options]")
    .option("--data-dir <dir>", "path of the data directory of a stopped member")
    .option("--target-version <X.Y>", "storage version to convert to: 3.5 or later")
    .option("--force", "store the version even if the conversion is refused; a member may then fail to start");
}

/** Adds the flags of `check v2store`. */
export function addV2StoreFlags(command: Command): Command {
  return command
    .argument("[arguments...]")
    .usage("--data-dir <dir> [options]")
    .option("--data-dir <dir>", "path of the data directory")
    .option("--wal-dir <dir>", "path of a separate directory of the write-ahead log");
}

/** @param flags by their names @throws CommandFailure with the names of those that are not set */
export function requiredFlags<Name extends string>(
  flags: Readonly<Record<Name, string | undefined>>,
): Readonly<Record<Name, string>> {
  const missing = (Object.keys(flags) as Name[]).filter((name) => flags[name] === undefined);
  if (missing.length === 0) return flags as Record<Name, string>;
  throw new CommandFailure(ExitCode.error, `required flag(s) ${missing.map(quoteText).join(", ")} not set`);
}
