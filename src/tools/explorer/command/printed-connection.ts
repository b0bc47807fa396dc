/**
 * Finds the connection flags for the commands that the page prints. The user runs those commands in
 * another terminal, because `walnut open` occupies its own. That terminal may lack the environment
 * variables of this process, so their values become flags.
 */
import { type Connection, variableOf } from "../../../readers/cluster/command-lines.ts";
import { maybeClusterDir } from "../../../config/cluster-dir/layout.ts";
import { connectionOf, flagsToRepeat } from "../../../cli/connection/client-flags.ts";
import { cleanEnvironment } from "../../../config/environment/environment.ts";

/**
 * The flags for credentials, by the names under which the parser stores them. `--cluster-dir`
 * overrides their variables, which may be meant for another cluster.
 */
const CREDENTIAL_FLAGS = { cacert: "cacert", cert: "cert", key: "key", user: "user" };
/** The flags whose variables apply with `--cluster-dir`, too. */
const OTHER_FLAGS = {
  insecureSkipTlsVerify: "insecure-skip-tls-verify",
  dialTimeout: "dial-timeout",
  commandTimeout: "command-timeout",
};

/**
 * Returns the connection for the printed commands. Like every `Connection`, it has no password and
 * no token.
 */
export function printedConnectionOf(givenFlags: Readonly<Record<string, unknown>>): Connection {
  const environment = cleanEnvironment();
  const inheritableFlags =
    givenFlags["clusterDir"] === undefined ? { ...CREDENTIAL_FLAGS, ...OTHER_FLAGS } : OTHER_FLAGS;
  const variableValues = Object.entries(inheritableFlags).map(([option, flag]) => [
    option,
    environment[variableOf(flag)],
  ]);

  const clusterDir = maybeClusterDir(givenFlags["clusterDir"], environment);
  const { flags, variables } = connectionOf({ ...givenFlags, clusterDir });
  return {
    flags: { ...flagsToRepeat(Object.fromEntries(variableValues)), ...flags },
    // The commands unset each variable that would conflict with its flag. The variable of
    // `--cluster-dir` causes no conflict.
    variables: variables.filter((name) => name !== "cluster-dir"),
  };
}
