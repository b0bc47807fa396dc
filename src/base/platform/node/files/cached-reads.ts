/**
 * Reads what the system has cached of a file, without ever waiting for the disk. It calls libc's
 * `preadv2` with `RWF_NOWAIT`, which costs as much as `readSync`. Where that is not available, the
 * caller measures how long its ordinary reads take instead.
 */
import { constants } from "node:fs";
import { cLibrary, type NativeFunction, optionalLinuxFunction } from "../libc.ts";

// Constants of Linux.
const F_SETFL = 4;
const RWF_NOWAIT = 8;

/** The `struct iovec` that every read reuses: the address and the length of the target buffer. */
const iovec = new BigUint64Array(2);

const preadv2 = optionalLinuxFunction(
  "int64_t preadv2(int fd, const void *vector, int count, int64_t offset, int flags)",
);
let fcntl: NativeFunction | undefined;

/**
 * Keeps reads from updating the file's access time. Even a cached read would wait for that update
 * while the file system's journal is being written. This has no effect for a user who does not own
 * the file.
 */
export function omitAccessTimes(fd: number): void {
  if (preadv2() === undefined) return;
  fcntl ??= cLibrary().declare("int fcntl(int fd, int command, ...)");
  fcntl(fd, F_SETFL, "int", constants.O_NOATIME);
}

/**
 * Implements `DiskFile.readCached`.
 *
 * @throws Error with the code `EIO` if the read has failed
 */
export function readCached(fd: number, into: Uint8Array, offset: number): number | undefined {
  const read = preadv2();
  if (read === undefined) return undefined;

  const { koffi, errorName } = cLibrary();
  iovec[0] = koffi.address(into);
  iovec[1] = BigInt(into.length);
  const count = read(fd, iovec, 1, offset, RWF_NOWAIT);
  if (count >= 0) return count;

  const code = errorName();
  if (code === "EAGAIN" || code === "EINTR") return 0;
  // The caller must not fall back to an ordinary read, because a second read could hide the
  // failure.
  if (code === "EIO") throw Object.assign(new Error(`${code}: preadv2 has failed`), { code });
  // The kernel, the file system or a filter of system calls does not support the flag.
  return undefined;
}
