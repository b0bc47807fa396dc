/**
 * Helpers for the commands that Walnut shares with etcdutl. They find the files, wait for a `db`
 * that is in use, and report errors in etcdutl's form.
 */
import { escapeLines } from "../../base/display/control-characters.ts";
import { CodedError } from "../../base/errors.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { RestoreError } from "../../recovery/restore/errors.ts";
import { maybeDataDirAround } from "../../storage/data-directory/locate.ts";
import { directoryPathOf } from "../../readers/source/source-parts.ts";
import type { CommandIo } from "../io/command-io.ts";
import { CommandFailure, ExitCode } from "../io/failure.ts";
import { keysPath, sourceAt } from "./source.ts";

/** The pause between two attempts to open a locked database. */
const RETRY_MS = 100;
/** After this many attempts, the command says what it is waiting for. */
const SILENT_ATTEMPTS = 10;

/** etcd's texts for the errors that the calculation of a hash can have, by Walnut's codes. */
const ETCD_TEXTS: Readonly<Record<string, string>> = {
  MVCC_COMPACTED: "mvcc: required revision has been compacted",
  MVCC_FUTURE_REVISION: "mvcc: required revision is a future revision",
};

export interface TimeoutFlag {
  /** How long to wait for a locked database, in milliseconds. 0 means no limit. */
  readonly timeout?: number;
}

/**
 * Returns the path of the database of any source that has one. A path that does not exist is
 * returned unchecked, so that the command fails with etcdutl's message.
 */
export async function findDatabaseFile(
  disk: Disk,
  given: string,
  { err }: CommandIo,
): Promise<string> {
  const source = await sourceAt(disk, given, "existing");
  if (source.kind === "unknown" && !source.exists) return source.path;
  return keysPath(disk, source, (text) => err(`walnut: ${escapeLines(text)}\n`));
}

/**
 * Returns the data directory of which `given` is a part. Any other directory is returned unchecked,
 * so that the command fails with etcdutl's message.
 *
 * @throws SourceError for other kinds of source
 */
export async function findDataDir(disk: Disk, given: string): Promise<string> {
  const path = directoryPathOf(await sourceAt(disk, given, "existing"));
  return (await maybeDataDirAround(disk, path)) ?? path;
}

/**
 * Repeats `open` for as long as another process has locked the database.
 *
 * @param timeoutMs 0 waits without a limit, and undefined does not wait at all
 * @param onLongWait called once, after about a second
 * @throws CommandFailure after the timeout, with the exit code of etcdutl 3.7
 */
export async function whenUnlocked<Value>(
  open: () => Promise<Value>,
  timeoutMs: number | undefined,
  onLongWait: () => void = () => undefined,
): Promise<Value> {
  const deadline = timeoutMs === 0 ? Infinity : performance.now() + (timeoutMs ?? 0);
  for (let attempts = 1; ; attempts++) {
    try {
      return await open();
    } catch (cause) {
      const isLocked = cause instanceof CodedError && cause.code === "BOLT_LOCKED";
      if (!isLocked) throw cause;
      if (performance.now() >= deadline) {
        throw new CommandFailure(ExitCode.badConnection, cause.message, { cause });
      }
    }
    if (attempts === SILENT_ATTEMPTS) onLongWait();
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

/**
 * Turns a coded error of `work` into a failure of the command. The errors that etcdutl has, too,
 * get etcdutl's text, without Walnut's error code.
 */
export async function withPlainErrors<Value>(work: Promise<Value>): Promise<Value> {
  try {
    return await work;
  } catch (cause) {
    if (!(cause instanceof CodedError)) throw cause;
    const text =
      cause instanceof RestoreError
        ? cause.detail
        : (ETCD_TEXTS[cause.code as string] ?? cause.message);
    throw new CommandFailure(ExitCode.error, text, { cause });
  }
}
