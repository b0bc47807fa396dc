/**
 * The arguments with which `lock` starts the guard of its job (`job-guard.ts`). Every start of
 * `walnut` checks for them, so they are in a file of their own, which loads none of the guard's
 * code.
 */
export const GUARD_ARGUMENTS = ["lock", "--internal-job-guard"] as const;

/** Whether this process was started as a job's guard. */
export function isGuardCommandLine(args: readonly string[]): boolean {
  return (
    args.length === GUARD_ARGUMENTS.length &&
    GUARD_ARGUMENTS.every((word, position) => word === args[position])
  );
}
