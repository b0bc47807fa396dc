/**
 * Finds environment variables whose value seems to end with a comment. Unlike a shell, Docker's
 * `--env-file` and systemd's `EnvironmentFile` keep the comment of `ETCD_NAME=m1 # first` in the
 * value.
 */
import type { Environment } from "./environment.ts";

/** The end of a message about such a variable. No message shows the value, which may be a secret. */
export const COMMENT_ADVICE =
  "if the # begins a comment, move it to a line of its own in the file of variables";

/**
 * Returns the names of the variables whose value has a `#` after a space or a tab.
 *
 * @param isRead whether the caller reads a variable. The other variables are not checked.
 */
export function variablesWithComments(
  environment: Environment,
  isRead: (variable: string) => boolean,
): string[] {
  return Object.keys(environment).filter(
    (variable) => isRead(variable) && /[ \t]#/.test(environment[variable] ?? ""),
  );
}
