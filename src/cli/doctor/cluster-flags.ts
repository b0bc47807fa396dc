/** The flags with which `walnut doctor` checks a running cluster instead of directories. In a file of their own, so that they load little. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { CHECK_NAMES, type CheckName } from "../../tools/doctor/cluster/facts.js";
import { addClientFlags } from "../connection/client-flags.js";

/** The values of these flags. The parser adds those for the connection. */
export interface ClusterFlags {
  readonly endpoints?: string;
  readonly skip?: readonly CheckName[];
  readonly json: boolean;
}

const GROUP = "Flags for a running server:";

const EXIT_CODES_HELP = `
Exit codes with --endpoints:
  0  healthy
  1  the command failed
  2  no problem was found, but something could not be checked
  3  a warning
  4  a critical problem`;

/** Adds `--endpoints`, `--skip` and the flags for the connection. Call it after the flags for directories, which `--endpoints` excludes. */
export function addClusterFlags(command: Command): Command {
  const forDirectories = command.options.map((option) => option.attributeName()).filter((name) => name !== "json");
  const endpoints = new Option("--endpoints <urls>", "check the running cluster of these comma-separated URLs instead");
  const skip = new Option("--skip <checks>", `comma-separated checks to leave out: ${CHECK_NAMES.join(", ")}`);
  command.addOption(endpoints.conflicts(forDirectories).helpGroup(GROUP));
  command.addOption(skip.argParser(parseChecks).helpGroup(GROUP));
  return addClientFlags(command)
    .addHelpText("after", EXIT_CODES_HELP)
    .hook("preAction", () => {
      const flags = command.opts<ClusterFlags>();
      if ((command.args.length === 0) === (flags.endpoints === undefined)) {
        command.error(
          "error: name either data directories, or a running cluster with --endpoints URL or --cluster-dir",
        );
      }
      const misplaced = forDirectories.find((name) => command.getOptionValueSource(name) === "cli");
      if (flags.endpoints !== undefined && misplaced !== undefined)
        command.error("error: a running cluster is only checked; name a data directory for flags such as --fix");
      if (flags.skip !== undefined && flags.endpoints === undefined) command.error("error: --skip needs --endpoints");
    });
}

function parseChecks(text: string, before: readonly CheckName[] = []): CheckName[] {
  const names = text.split(",").map((name) => name.trim());
  const unknown = names.find((name) => !(CHECK_NAMES as readonly string[]).includes(name));
  if (unknown !== undefined) throw new InvalidArgumentError(`The checks are ${CHECK_NAMES.join(", ")}.`);
  return [...before, ...(names as CheckName[])];
}
