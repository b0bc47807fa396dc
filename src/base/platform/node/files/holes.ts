/**
 * Finds the part at the end of a file that was never written, with libc's `lseek`. A reader can
 * skip that part, which would only fill the system's cache with zeros.
 */
import { cLibrary, optionalLinuxFunction } from "../libc.ts";

// Constants of Linux.
const SEEK_DATA = 3;
const SEEK_HOLE = 4;

const lseek = optionalLinuxFunction("int64_t lseek(int fd, int64_t offset, int whence)");

/**
 * Implements `DiskFile.endOfData`. It moves the descriptor's position, which does no harm, because
 * all reads and writes have explicit offsets.
 */
export function endOfData(fd: number, from: number): number | undefined {
  const seek = lseek();
  if (seek === undefined) return undefined;

  // Jump over one range of data after another, until ENXIO says that no data follows.
  let end = from;
  for (;;) {
    const dataStart = seek(fd, end, SEEK_DATA);
    if (dataStart < 0) return cLibrary().errorName() === "ENXIO" ? end : undefined;
    const holeStart = seek(fd, dataStart, SEEK_HOLE);
    if (holeStart <= end) return undefined;
    end = holeStart;
  }
}
