/**
 * Reads what the user, the mounts and the limits of etcd would allow Walnut. Those of the shell
 * that runs the check do not count.
 */
import { existsSync, statSync } from "node:fs";
import { dirname } from "node:path";
import {
  libraryDirectories,
  NATIVE_DIRECTORY,
} from "../../base/platform/node/library-directories.ts";
import { maybeMountOf } from "../../base/platform/node/mounts.ts";
import { maybeRead } from "../server/memory/limit.ts";
import { RUNTIME_THREADS, type ThreadLimit, threadLimitOf } from "../process/thread-limit.ts";
import { type EtcdProcess, maybeFileId, procNumber } from "./etcd-process.ts";

const EXECUTE = 0o1;
const WRITE_AND_EXECUTE = 0o3;

/** What Walnut would find in the place of etcd. */
export interface Conditions {
  /** The words of the program that etcd's user cannot run. */
  readonly outOfReach: readonly string[];
  /** The folders that the executable would try, if none of them can hold its native library. */
  readonly uselessFolders: readonly string[] | undefined;
  /** Its `availableThreads` are what would be left for the thread pool. */
  readonly threads: ThreadLimit | undefined;
  /** The value of `NODE_OPTIONS`, if the program is Node, which obeys it. */
  readonly nodeOptions: string;
  /** The limit of private mappings (`ulimit -d`); NaN without one. */
  readonly dataBytesMax: number;
}

/** @param program the executable, or Node and the script @param dataDir as this process sees it */
export function conditionsOf(
  etcd: EtcdProcess,
  program: readonly string[],
  dataDir: string | undefined,
): Conditions {
  const isExecutable = program.length === 1;
  const view = new ProcessView(etcd);
  const user = {
    ...etcd,
    workingDirectory: etcd.folder,
    program: program[0]!,
    dataDir: dataDir?.replace(view.root, ""),
  };
  const folders = [...libraryDirectories(user, view.root)];
  const hasLibrary =
    !isExecutable ||
    existsSync(view.root + NATIVE_DIRECTORY) ||
    folders.some((path) => view.canLoadFrom(path));
  const { NODE_OPTIONS: nodeOptions = "" } = etcd.environment;
  const limit = threadLimitOf(etcd.pid);
  const freed =
    procNumber(`${etcd.pid}/status`, "Threads") - RUNTIME_THREADS - (isExecutable ? 0 : 1);
  return {
    outOfReach: program.filter((path) => !view.canRun(path)),
    uselessFolders: hasLibrary ? undefined : folders,
    threads: limit && { ...limit, availableThreads: limit.availableThreads + freed },
    nodeOptions: isExecutable ? "" : nodeOptions.trim(),
    dataBytesMax: Number(
      /^Max data size\s+(\d+)/m.exec(maybeRead(`/proc/${etcd.pid}/limits`) ?? "")?.[1],
    ),
  };
}

/**
 * The files as another process sees them: a unit may hide `/home` and `/tmp`, and mount any folder
 * with `noexec` or read-only.
 */
class ProcessView {
  readonly root: string;
  readonly #uid: number;
  readonly #groups: readonly string[];
  readonly #mounts: string;

  constructor({ pid, uid }: EtcdProcess) {
    this.root = `/proc/${pid}/root`;
    this.#uid = uid;
    this.#groups = (maybeRead(`/proc/${pid}/status`)?.match(/^(Gid|Groups):.*/gm) ?? [])
      .join(" ")
      .split(/\s+/);
    this.#mounts = maybeRead(`/proc/${pid}/mountinfo`) ?? "";
  }

  canRun(program: string): boolean {
    const isSame = maybeFileId(this.root + program) === maybeFileId(program);
    return isSame && !this.#isMountedWith(program, "noexec") && this.#allows(program, EXECUTE);
  }

  /** Whether it can write a library to a folder, and load it. */
  canLoadFrom(folder: string): boolean {
    if (maybeFileId(this.root + folder) === undefined) return false;
    return (
      !this.#isMountedWith(folder, "noexec") &&
      !this.#isMountedWith(folder, "ro") &&
      this.#allows(folder, WRITE_AND_EXECUTE)
    );
  }

  #isMountedWith(path: string, option: string): boolean {
    return maybeMountOf(this.#mounts, path)?.options.includes(option) ?? false;
  }

  #allows(path: string, access: number): boolean {
    if (this.#uid === 0) return true;
    const { uid, gid, mode } = statSync(this.root + path);
    let granted = mode;
    if (uid === this.#uid) granted = mode >> 6;
    else if (this.#groups.includes(String(gid))) granted = mode >> 3;
    return (granted & access) === access && (path === "/" || this.#allows(dirname(path), EXECUTE));
  }
}
