/** The flags with which a command reaches all members of a cluster. */
import { type Connection, variableOf } from "../../tools/doctor/cluster/index.js";
import { CommandFailure, ExitCode } from "../command-line/failure.js";
import { GLOBAL_FLAGS } from "./global-flag-table.js";
import { cleanEnvironment } from "../environment.js";
import { flagsToRepeat } from "./client-flags.js";

/** The URLs of `--endpoints`. @throws CommandFailure */
export function parseEndpoints(text: string): string[] {
  const endpoints = text.split(",").flatMap((endpoint) => endpoint.trim() || []);
  if (endpoints.length === 0) throw new CommandFailure(ExitCode.error, "--endpoints needs the URL of a member");
  if (endpoints.some((endpoint) => /^(https?:\/\/)?[^/]*@/.test(endpoint))) {
    throw new CommandFailure(ExitCode.error, "--endpoints cannot have a user or a password: use --user");
  }
  return endpoints;
}

/** How the user has connected, for the commands that are printed. */
export function connectionOf(given: Readonly<Record<string, unknown>>): Connection {
  const environment = cleanEnvironment();
  const variables = GLOBAL_FLAGS.map(({ name }) => name).filter((name) => environment[variableOf(name)] !== undefined);
  return { flags: flagsToRepeat(given), variables };
}
