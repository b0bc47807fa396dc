/** Refuses URLs in the flags and arguments that are paths, before a command has created anything. */
import type { Command } from "commander";
import { urlAsPathFault } from "../../base/url-as-path.js";

/** A flag takes a path if its help calls the value one of these. Sources are checked by `sourceAt`, since some may be servers. */
const PATH_VALUE = /<(dir|file|folder|path)(\.\.\.)?>/;

/** Ways out that are better than the general one, by command and flag. */
const WAYS_OUT: Readonly<Record<string, string>> = {
  "run --to":
    "give s3://bucket/prefix or file:///path; or a local folder, and an --archive-command that copies each file (%p, named %f) to that place",
  "fetch <folder>": "give a local folder; --restore-command says where the files come from",
};

/** Ends the command with an error if a flag that takes a path has a URL. */
export function rejectUrlsInFlags(command: Command): void {
  for (const option of command.options) {
    if (!PATH_VALUE.test(option.flags)) continue;
    const values: unknown[] = [command.getOptionValue(option.attributeName())].flat();
    for (const value of values) if (typeof value === "string") rejectUrl(command, option.long ?? option.flags, value);
  }
}

/** The same for one value. @param where the flag or the argument, as the help names it */
export function rejectUrl(command: Command, where: string, value: string): void {
  const fault = urlAsPathFault(value, WAYS_OUT[`${command.name()} ${where}`]);
  if (fault !== undefined) command.error(`error: ${where}: ${fault}`);
}
