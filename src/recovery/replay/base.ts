/**
 * Copies the base of a replay, and explains errors that the base may have caused.
 *
 * The base is the database from which a replay starts: a snapshot file, a `.snap.db` that a leader
 * has sent, or a member's `db`. The replay works on a copy, so the original is only read.
 */
import { copyDatabaseFile, type OnCopyProgress } from "../../storage/data-directory/copy.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { WireError } from "../../base/binary/wire.ts";
import { BoltError } from "../../storage/bolt/errors.ts";
import { MvccError } from "../../storage/mvcc/errors.ts";
import { ReplayError } from "./errors.ts";

/**
 * Copies a database, which a running server may have open.
 *
 * @throws ReplayError `REPLAY_BASE_IN_USE`
 * @throws DiskError
 */
export async function copyBase(
  disk: Disk,
  from: string,
  to: string,
  onCopy?: OnCopyProgress,
): Promise<void> {
  const isCopied = await copyDatabaseFile(disk, from, to, onCopy);
  if (isCopied) return;
  throw new ReplayError(
    "REPLAY_BASE_IN_USE",
    `a server has ${from} open and changes it faster than it can be copied: use a snapshot that \`etcdctl snapshot save\` makes now`,
  );
}

/** Whether an error says that a replay has met bytes that it cannot read. */
export function isMalformed(error: unknown): error is BoltError | MvccError | WireError {
  return error instanceof BoltError || error instanceof MvccError || error instanceof WireError;
}

/**
 * Adds the name of the base, and what to do next, to an error about malformed bytes. By itself,
 * such an error names only the temporary copy, or no file at all. It does not prove that the base
 * is at fault, because a log entry can be malformed, too. Any other error is returned unchanged.
 */
export function withBaseAdvice(error: unknown, baseName: string): unknown {
  if (isMalformed(error)) {
    error.addAdvice(
      `This recovery began with a copy of ${baseName}. If that file is damaged, name another with --base, or repair its directory with \`walnut doctor DIR\``,
    );
  }
  return error;
}
