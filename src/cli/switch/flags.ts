/** The flags of `check switch`. In a file of their own, so that they load little. */
import { type Command, InvalidArgumentError, Option } from "commander";

/** The values of these flags. The parser adds those for the connection. */
export interface SwitchFlags {
  readonly unit?: string;
  readonly pid?: number;
  readonly base?: string;
  readonly json: boolean;
}

const HELP = `
The endpoint and the certificates are those of etcd's own settings, unless you give others.

Exit codes:
  0  ready
  1  the command failed
  2  no problem was found, but something could not be checked
  3  a warning
  4  a critical problem`;

/** Adds the flags. */
export function addSwitchFlags(command: Command): Command {
  const pid = new Option("--pid <number>", "the process of etcd; by default the only one on this machine");
  return command
    .argument("[arguments...]")
    .usage("[options]")
    .addOption(pid.argParser(parsePid).conflicts("unit"))
    .option("--unit <name>", "the systemd unit that runs etcd")
    .option("--base <file>", "an earlier snapshot from which to replay a log that has lost its beginning")
    .option("--json", "print a JSON object", false)
    .addHelpText("after", HELP);
}

function parsePid(text: string): number {
  if (!/^[1-9]\d{0,9}$/.test(text)) throw new InvalidArgumentError("It must be the ID of a process.");
  return Number(text);
}
