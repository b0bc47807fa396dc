/** Checks the arguments of a command in the style of etcdctl that takes exactly one. */
import { badArguments } from "../io/failure.ts";

/**
 * Returns the command's argument.
 *
 * @throws CommandFailure with `usage` if there is no argument, or more than one
 */
export function onlyArgument(args: readonly string[], usage: string): string {
  if (args.length !== 1) throw badArguments(usage);
  return args[0]!;
}
