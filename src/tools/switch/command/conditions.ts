/**
 * Reads the conditions under which Walnut would run in place of etcd: the user, the mounts and the
 * limits of etcd's process. Those of the shell that runs the check do not count.
 */
import { existsSync, statSync } from "node:fs";
import { dirname } from "node:path";
import {
  libraryDirectories,
  NATIVE_DIRECTORY,
} from "../../../base/platform/node/library-directories.ts";
import { maybeMountOf } from "../../../base/platform/node/mounts.ts";
import { maybeRead } from "../../../base/platform/node/maybe-read.ts";
import {
  RUNTIME_THREADS,
  type ThreadLimit,
  threadLimitOf,
} from "../../../cli/process/thread-limit.ts";
import { type EtcdProcess, maybeFileId, procNumber } from "./etcd-process.ts";

/** Permission bits of a file's mode. */
const EXECUTE = 0o1;
const WRITE_AND_EXECUTE = 0o3;

/** What Walnut would find in place of etcd. */
export interface Conditions {
  /** The paths among Walnut's executable, or Node and the script, that etcd's user cannot run. */
  readonly unrunnablePaths: readonly string[];
  /**
   * The directories in which the executable would try to unpack its native library, if none of them
   * is usable. It is undefined if the library can be loaded.
   */
  readonly unusableLibraryDirectories: readonly string[] | undefined;
  /**
   * The limit of threads, or undefined if it is ample or unknown. Its `availableThreads` are the
   * threads that would be left for Node's thread pool.
   */
  readonly threads: ThreadLimit | undefined;
  /** The value of `NODE_OPTIONS`. It is empty for the executable, which ignores the variable. */
  readonly nodeOptions: string;
  /** The limit of private mappings (`ulimit -d`), or Infinity if there is none. */
  readonly dataBytesMax: number;
}

/**
 * @param program the path of Walnut's executable, or the paths of Node and the script
 * @param dataDir the data directory as this process sees it, if it is known
 */
export function conditionsOf(
  etcd: EtcdProcess,
  program: readonly string[],
  dataDir: string | undefined,
): Conditions {
  const isExecutable = program.length === 1;
  const view = new ProcessView(etcd);
  const { NODE_OPTIONS: nodeOptions = "" } = etcd.environment;

  const futureProcess = {
    ...etcd,
    program: program[0]!,
    dataDir: dataDir?.replace(view.root, ""),
  };
  const directories = [...libraryDirectories(futureProcess, view.root)];
  const canLoadLibrary =
    !isExecutable ||
    existsSync(view.root + NATIVE_DIRECTORY) ||
    directories.some((path) => view.canLoadFrom(path));

  return {
    unrunnablePaths: program.filter((path) => !view.canRun(path)),
    unusableLibraryDirectories: canLoadLibrary ? undefined : directories,
    threads: threadLimitAfterSwitch(etcd.pid, isExecutable),
    nodeOptions: isExecutable ? "" : nodeOptions.trim(),
    dataBytesMax: dataLimitOf(etcd.pid),
  };
}

/** Returns the limit as it is when etcd's threads have ended and Node has started its own. */
function threadLimitAfterSwitch(pid: number, isExecutable: boolean): ThreadLimit | undefined {
  const limit = threadLimitOf(pid);
  if (limit === undefined) return undefined;

  // Node as a program has one more thread than the executable, for its debugger.
  const nodeThreads = isExecutable ? RUNTIME_THREADS : RUNTIME_THREADS + 1;
  const etcdThreads = procNumber(`${pid}/status`, "Threads");
  return { ...limit, availableThreads: limit.availableThreads + etcdThreads - nodeThreads };
}

function dataLimitOf(pid: number): number {
  const limits = maybeRead(`/proc/${pid}/limits`) ?? "";
  const bytes = /^Max data size\s+(\d+)/m.exec(limits)?.[1];
  return bytes === undefined ? Infinity : Number(bytes);
}

/**
 * The file system as another process sees it. A systemd unit may hide `/home` and `/tmp`, and mount
 * any directory with `noexec` or read-only.
 */
class ProcessView {
  /** The path at which this process finds the other process's root directory. */
  readonly root: string;
  readonly #uid: number;
  /** The words of the lines `Gid` and `Groups` of the process's status, with all its group IDs. */
  readonly #groups: readonly string[];
  /** The text of the process's `mountinfo`. */
  readonly #mounts: string;

  constructor({ pid, uid }: EtcdProcess) {
    const groupLines = maybeRead(`/proc/${pid}/status`)?.match(/^(Gid|Groups):.*/gm) ?? [];
    this.root = `/proc/${pid}/root`;
    this.#uid = uid;
    this.#groups = groupLines.join(" ").split(/\s+/);
    this.#mounts = maybeRead(`/proc/${pid}/mountinfo`) ?? "";
  }

  /** Whether the process sees the same file at this path as this process, and may execute it. */
  canRun(program: string): boolean {
    const isSameFile = maybeFileId(this.root + program) === maybeFileId(program);
    return isSameFile && !this.#isMountedWith(program, "noexec") && this.#allows(program, EXECUTE);
  }

  /** Whether the process can write a library to a directory, and load it from there. */
  canLoadFrom(directory: string): boolean {
    if (maybeFileId(this.root + directory) === undefined) return false;
    return (
      !this.#isMountedWith(directory, "noexec") &&
      !this.#isMountedWith(directory, "ro") &&
      this.#allows(directory, WRITE_AND_EXECUTE)
    );
  }

  #isMountedWith(path: string, option: string): boolean {
    return maybeMountOf(this.#mounts, path)?.options.includes(option) ?? false;
  }

  /** Whether the process has these permission bits for a path, and may enter all its parents. */
  #allows(path: string, access: number): boolean {
    if (this.#uid === 0) return true;
    if ((this.#grantedBits(path) & access) !== access) return false;
    return path === "/" || this.#allows(dirname(path), EXECUTE);
  }

  /** Returns the mode of a path, shifted so that its lowest three bits apply to the process. */
  #grantedBits(path: string): number {
    const { uid, gid, mode } = statSync(this.root + path);
    if (uid === this.#uid) return mode >> 6;
    if (this.#groups.includes(String(gid))) return mode >> 3;
    return mode;
  }
}
