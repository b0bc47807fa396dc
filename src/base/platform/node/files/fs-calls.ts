/** Calls the functions of `node:fs`, and converts their failures to `DiskError`s. */
import { diskErrorOf, type DiskError } from "../../disk-error.ts";
import { errorNameOf } from "../libc.ts";

/** Starts a callback-style function of `node:fs`, with `done` as its callback. */
export type FsCall<Value> = (
  done: (error: NodeJS.ErrnoException | null, value?: Value) => void,
) => void;

/**
 * Runs a function of `node:fs`. A failure becomes a `DiskError` with this operation and path.
 *
 * A call that a signal has interrupted had no effect, so it is repeated; Node does not do that for
 * reads. The exception is `close`, which releases the descriptor even when it is interrupted.
 */
export function callFs<Value>(
  operation: string,
  path: string,
  start: FsCall<Value>,
): Promise<Value> {
  return new Promise((resolve, reject) => {
    const attempt = (): void => {
      start((error, value) => {
        // Deno passes `undefined` for success.
        if (!error) resolve(value as Value);
        else if (error.code === "EINTR" && operation !== "close") attempt();
        else reject(toDiskError(error, operation, path));
      });
    };
    attempt();
  });
}

/** Converts an error of `node:fs`, which becomes the `cause` of the result. */
export function toDiskError(error: unknown, operation: string, path: string): DiskError {
  const { code = "EIO", errno = 0 } = error as NodeJS.ErrnoException;
  // Node has no name for some error numbers, and then gives a code such as `UNKNOWN`.
  const isUnnamed = errno < 0 && !code.startsWith("E");
  return diskErrorOf(isUnnamed ? errorNameOf(-errno) : code, operation, path, error);
}

/** Returns the code of the system's error behind a `DiskError`, such as `ENOENT`. */
export function systemCodeOf(error: DiskError): string | undefined {
  return (error.cause as NodeJS.ErrnoException | undefined)?.code;
}
