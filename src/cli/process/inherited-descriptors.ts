/**
 * Finds the file descriptors that the process was started with, such as `3<key.pem`.
 *
 * Node marks them close-on-exec, like its own descriptors. So they reach another program only if
 * they are passed on explicitly, and the mark cannot tell the two kinds apart. Their type can: the
 * descriptors that Node opens at its start are event queues, and pipes of which it has both ends.
 */
import { fstatSync, lstatSync, readdirSync, type Stats } from "node:fs";

interface OpenDescriptor {
  readonly fd: number;
  readonly stats: Stats;
}

/** Returns the inherited descriptors above standard error. Call it before anything is opened. */
export function inheritedDescriptors(): number[] {
  const descriptors = openDescriptors();
  return descriptors
    .filter(({ fd, stats }) => fd > 2 && !isEventQueue(stats) && !isPipeOfNode(stats, descriptors))
    .map(({ fd }) => fd);
}

/** Returns the open descriptors in ascending order, or none on a system without `/dev/fd`. */
function openDescriptors(): OpenDescriptor[] {
  let names: string[];
  try {
    names = readdirSync("/dev/fd");
  } catch {
    return [];
  }

  const descriptors: OpenDescriptor[] = [];
  for (const fd of names.map(Number).sort((a, b) => a - b)) {
    try {
      descriptors.push({ fd, stats: fstatSync(fd) });
    } catch {
      // This was the descriptor of the listing itself, which is closed by now.
    }
  }
  return descriptors;
}

/** Whether a descriptor has none of the types of file that a shell can pass to a program. */
function isEventQueue(stats: Stats): boolean {
  const isDevice = stats.isCharacterDevice() || stats.isBlockDevice();
  const isStream = stats.isFIFO() || stats.isSocket();
  return !(stats.isFile() || stats.isDirectory() || isStream || isDevice);
}

/**
 * Whether a descriptor is an end of one of Node's own pipes. This process has both ends of such a
 * pipe, and Node has created it after its first event queue.
 */
function isPipeOfNode(pipe: Stats, descriptors: readonly OpenDescriptor[]): boolean {
  if (!pipe.isFIFO()) return false;
  const ends = descriptors.filter(({ stats }) => stats.isFIFO() && stats.ino === pipe.ino);
  if (ends.length !== 2) return false;

  const [lowerFd, higherFd] = [ends[0]!.fd, ends[1]!.fd];
  const firstQueueFd = descriptors.find(({ stats }) => isEventQueue(stats))?.fd ?? 0;
  return lowerFd > firstQueueFd && accessModeOf(lowerFd) !== accessModeOf(higherFd);
}

/** Returns the permissions of a descriptor's link, which show whether it reads or writes. */
function accessModeOf(fd: number): number {
  return lstatSync(`/dev/fd/${fd}`).mode;
}
