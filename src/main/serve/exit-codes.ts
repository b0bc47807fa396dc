/**
 * The exit codes of a server. They let a service manager or a script tell why it has ended.
 *
 * A server that a signal stops normally has no exit code. It ends by that signal, as etcd does.
 * `stop-signals.ts` has the exceptions.
 */
import { CodedError } from "../../base/errors.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { MemberError } from "../../server/member/errors.ts";
import { ArgumentError } from "../../config/environment/argument-error.ts";

/** The cluster has removed the member. As in etcd, this is 0, so that nothing restarts it. */
const EXIT_REMOVED = 0;
/** The start was rejected, for example because of a flag or the data directory. */
const EXIT_REJECTED = 1;
/** The disk has failed. This is `EX_IOERR` of sysexits. */
const EXIT_DISK = 74;
/** An internal error. This is `EX_SOFTWARE` of sysexits. */
export const EXIT_BUG = 70;

export function exitCodeOfFailedStart(error: unknown): number {
  if (error instanceof ArgumentError) return error.exitCode;
  return error instanceof CodedError ? EXIT_REJECTED : EXIT_BUG;
}

/** Whether a member has ended because its cluster has removed it, which is no failure. */
export function wasRemoved(error: unknown): boolean {
  return error instanceof MemberError && error.code === "MEMBER_REMOVED";
}

/** Returns the exit code for the error with which a running member has ended. */
export function exitCodeOfFailure(error: unknown): number {
  if (wasRemoved(error)) return EXIT_REMOVED;
  for (let cause: unknown = error; cause instanceof Error; cause = cause.cause) {
    if (cause instanceof DiskError) return EXIT_DISK;
  }
  return EXIT_BUG;
}
