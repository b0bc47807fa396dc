/**
 * Writes the shell commands that `walnut doctor --endpoints` suggests for the problems that it
 * finds. Each command repeats the flags with which the user has connected to the cluster, so that
 * it works when it is pasted into the same shell.
 */
import { shellWord } from "../../base/display/shell-word.ts";

/** How the user has connected to the cluster. It never contains a password or a token. */
export interface Connection {
  /** The flags that were on the command line, by their names without dashes. */
  readonly flags: Readonly<Record<string, string>>;
  /** The names of the flags that `ETCDCTL_*` variables have set. The commands inherit these. */
  readonly variables: readonly string[];
}

/** How one command differs from the user's connection. */
export interface CommandOptions {
  /** Flags to add or to override. An empty value gives a flag without a value. */
  readonly flags?: Readonly<Record<string, string>>;
  /** Whether to leave out the user and the password, because a login would fail. */
  readonly withoutUser?: boolean;
}

/** The options for work on the whole database, which the default timeout of 5 s would cut short. */
export const LONG_COMMAND: CommandOptions = { flags: { "command-timeout": "10m" } };

/**
 * Returns a command line of `walnut`, quoted for a shell.
 *
 * @param words the command and its arguments, unquoted. Only the last word may begin with a dash.
 * @param endpoints the URLs for `--endpoints`. An empty list leaves that flag out.
 */
export function commandLine(
  connection: Connection,
  words: readonly string[],
  endpoints: readonly string[],
  { flags: extraFlags = {}, withoutUser = false }: CommandOptions = {},
): string {
  const droppedNames = withoutUser ? ["user", "password"] : [];
  const flags = {
    ...(endpoints.length === 0 ? {} : { endpoints: endpoints.join(",") }),
    ...connection.flags,
    ...extraFlags,
  };
  const flagWords = Object.entries(flags)
    .filter(([name]) => !droppedNames.includes(name))
    .map(([name, value]) => (value === "" ? `--${name}` : `--${name}=${shellWord(value)}`));

  // As in etcdctl, a flag and its variable must not both be set.
  const unsetWords = connection.variables
    .filter((name) => name in flags || droppedNames.includes(name))
    .flatMap((name) => ["-u", variableOf(name)]);
  const program = unsetWords.length === 0 ? ["walnut"] : ["env", ...unsetWords, "walnut"];

  const quotedWords = words.map(shellWord);
  const endsLikeFlag = words.at(-1)!.startsWith("-");
  if (!endsLikeFlag) return [...program, ...quotedWords, ...flagWords].join(" ");
  return [...program, ...quotedWords.slice(0, -1), ...flagWords, "--", quotedWords.at(-1)].join(
    " ",
  );
}

/** Returns the name of the environment variable that sets a client's flag. */
export function variableOf(flag: string): string {
  return `ETCDCTL_${flag.toUpperCase().replaceAll("-", "_")}`;
}
