/**
 * Describes a call that was denied for lack of a permission, and creates the commands that would
 * allow it. A member reports such calls in its log and to `walnut doctor`.
 */
import { shellBytes } from "../../base/display/shell-word.ts";
import { latin1FromBytes, utf8FromText } from "../../base/binary/text.ts";

/** The denied calls of a user for one range of keys. */
export interface DeniedCall {
  readonly user: string;
  /** What was denied, in words that complete "the user may not". */
  readonly action: string;
  /** The time of the last denied call, in milliseconds since 1970. */
  readonly at: number;
  /**
   * The permission that would allow the calls. It is undefined if no command line can or should
   * grant that permission.
   */
  readonly grant?: Grant | undefined;
  /**
   * Another user, not root, that may write some of these keys. If there is such a user, the keys
   * probably belong to another application.
   */
  readonly holder?: string | undefined;
}

/** The arguments of `role grant-permission`. */
export interface Grant {
  readonly role: string;
  /** Whether the role must first be added, and granted to the user. */
  readonly isNewRole: boolean;
  /** The type of the permission, such as `read`. */
  readonly type: string;
  readonly flags: readonly string[];
  /** The key, and the end of the range if there is one, as latin1 strings. */
  readonly keys: readonly string[];
}

/**
 * Returns the shell commands that grant a permission to a user.
 *
 * @param beginCommand Returns the start of a command line for the words of a command's name,
 *   including any flags for the connection.
 */
export function grantCommands(
  user: string,
  { role, isNewRole, type, flags, keys }: Grant,
  beginCommand: (name: readonly string[]) => string,
): string[] {
  const commandLine = (
    name: readonly string[],
    options: readonly string[],
    operands: readonly string[],
  ): string => {
    const needsSeparator = operands.some((operand) => operand.startsWith("-"));
    const words = needsSeparator ? [...options, "--", ...operands] : [...options, ...operands];
    return [beginCommand(name), ...words.map(shellBytes)].join(" ");
  };

  // `shellBytes` takes bytes, so the names are converted to the same form as the keys.
  const userBytes = latin1FromBytes(utf8FromText(user));
  const roleBytes = latin1FromBytes(utf8FromText(role));

  const grant = commandLine(["role", "grant-permission"], flags, [roleBytes, type, ...keys]);
  if (!isNewRole) return [grant];
  return [
    commandLine(["role", "add"], [], [roleBytes]),
    commandLine(["user", "grant-role"], [], [userBytes, roleBytes]),
    grant,
  ];
}
