/**
 * Allocates disk space for a file before it is written. Node has no such function, so libc's
 * `posix_fallocate` is called (through koffi, in libuv's thread pool). The allocated blocks are not
 * written and read as zeros, so this causes no disk writes.
 */
import { diskErrorOf } from "../../disk-error.ts";
import { errorNameOf, type NativeFunction, optionalLinuxFunction } from "../libc.ts";

/** The errors that mean that the operating system or the file system cannot allocate in advance. */
const UNSUPPORTED_CODES: ReadonlySet<string> = new Set([
  "EOPNOTSUPP",
  "ENOTSUP",
  "ENOSYS",
  "EINVAL",
  "ENODEV",
  "EPERM",
]);

/**
 * Returns the C function, or undefined where it is not available. The function returns 0 or an
 * error number, and does not set `errno`.
 */
export const posixFallocate: () => NativeFunction | undefined = optionalLinuxFunction(
  "int posix_fallocate(int fd, int64_t offset, int64_t length)",
);

/**
 * Extends a file to `size`, and allocates all of it. Returns false, without an effect, if the
 * system does not support that. The caller then writes zeros instead.
 */
export async function allocateDescriptor(fd: number, path: string, size: number): Promise<boolean> {
  const allocate = posixFallocate();
  if (allocate === undefined) return false;

  for (;;) {
    const errno = await new Promise<number>((resolve, reject) => {
      allocate.async(fd, 0, size, (error: Error | null, result: number) => {
        if (error === null) resolve(result);
        else reject(error);
      });
    });
    if (errno === 0) return true;

    const code = errorNameOf(errno);
    if (code === "EINTR") continue;
    if (UNSUPPORTED_CODES.has(code)) return false;
    throw diskErrorOf(code, "fallocate", path);
  }
}
