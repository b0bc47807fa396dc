/**
 * Lists the directories into which the single executable may briefly extract a native library. It
 * needs such a directory because Linux loads a library only from a file, on a mount without
 * `noexec`.
 */
import { existsSync, realpathSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";

/**
 * The directory in which the .deb and the container image install the libraries. The path is fixed,
 * wherever the executable is, and only root can write to it.
 */
export const NATIVE_DIRECTORY = "/usr/lib/walnut";

const STICKY = 0o1000;
const WRITABLE_BY_OTHERS = 0o022;

/** The facts about a process of the executable that decide which directories it can use. */
export interface LibraryUser {
  readonly uid: number;
  /** The path of the executable. */
  readonly program: string;
  readonly workingDirectory: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** A server's data directory, which need not exist yet. */
  readonly dataDir: string | undefined;
}

/**
 * Yields the directories to try, in order. The temporary directories come first. The further
 * candidates are for hosts that mount those with `noexec`, and are yielded only if no other user
 * can tamper with them.
 *
 * @param root the path at which the calling process sees the root directory of the described
 *   process. It is empty if both are the same process.
 */
export function* libraryDirectories(
  { uid, program, workingDirectory, environment, dataDir }: LibraryUser,
  root = "",
): Generator<string> {
  const { TMPDIR, TMP, TEMP, RUNTIME_DIRECTORY, HOME } = environment;
  yield* new Set([
    resolve(workingDirectory, TMPDIR || TMP || TEMP || "/tmp"),
    "/var/tmp",
    "/dev/shm",
  ]);

  const candidates = [
    RUNTIME_DIRECTORY?.split(":")[0],
    dataDir && nearestExistingDirectory(root, resolve(workingDirectory, dataDir)),
    dirname(program),
    HOME,
    workingDirectory,
  ];
  const absolutePaths = candidates.flatMap((path) => (path ? resolve(workingDirectory, path) : []));
  for (const candidate of new Set(absolutePaths)) {
    try {
      const path = root === "" ? realpathSync(candidate) : candidate;
      if (isPrivate(root, path, uid)) yield path;
    } catch {
      // The directory does not exist, or this user cannot reach it.
    }
  }
}

/** Returns the path itself if it exists, and otherwise its closest ancestor that does. */
function nearestExistingDirectory(root: string, path: string): string {
  let directory = path;
  while (directory !== "/" && !existsSync(root + directory)) directory = dirname(directory);
  return directory;
}

/**
 * Returns whether a directory and all its ancestors are safe from users other than `uid` and root.
 * Such a user could otherwise replace the extracted library, and so run code in the process.
 */
function isPrivate(root: string, path: string, uid: number): boolean {
  const { uid: owner, mode } = statSync(join(root, path, "/"));
  const hasTrustedOwner = owner === 0 || owner === uid;
  const othersCanReplaceFiles = (mode & WRITABLE_BY_OTHERS) !== 0 && (mode & STICKY) === 0;
  if (!hasTrustedOwner || othersCanReplaceFiles) return false;
  return path === "/" || isPrivate(root, dirname(path), uid);
}
