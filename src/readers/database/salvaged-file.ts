/**
 * Lets read-only commands such as `walnut export` work on a damaged database. The salvage code
 * (`recovery/salvage/`) writes the rows that are still readable into a new file, and the command
 * reads that copy instead.
 */
import { WireError } from "../../base/binary/wire.ts";
import type { OnProgress } from "../../storage/bolt/check/check.ts";
import { BoltError } from "../../storage/bolt/errors.ts";
import { MvccError } from "../../storage/mvcc/errors.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import type { SalvageReport } from "../../recovery/salvage/report.ts";
import { oneFileDisk } from "./one-file-disk.ts";
import { createTemporaryFile } from "./temporary-file.ts";

/** Called when a damaged file has been salvaged. The report says what is missing or in doubt. */
export type OnDamage = (name: string, report: SalvageReport) => void;

interface SalvagedFileDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly temporaryDirectory: string;
  readonly onDamage?: OnDamage;
}

/** Whether a read has failed because the content of the file is damaged. */
export function isDamage(error: unknown): boolean {
  if (error instanceof BoltError) {
    const { code } = error;
    // A locked or closed file, or one in an unsupported version of the format, may well be intact.
    return code !== "BOLT_LOCKED" && code !== "BOLT_CLOSED" && code !== "BOLT_VERSION";
  }
  if (error instanceof MvccError) return error.code === "MVCC_CORRUPT";
  return error instanceof WireError;
}

/**
 * Writes the readable rows of a damaged file into a copy, calls `onDamage`, and returns the open
 * copy. Returns undefined if there is no `onDamage`, if no page is damaged, or if no page is
 * readable.
 *
 * @param name The name of the file in messages.
 * @param copyPath Where to write the copy. By default it is an unlinked temporary file.
 * @throws DiskError
 */
export async function maybeSalvage(
  { disk, clock, temporaryDirectory, onDamage }: SalvagedFileDependencies,
  name: string,
  file: DiskFile,
  onProgress: OnProgress = () => undefined,
  copyPath?: string,
): Promise<DiskFile | undefined> {
  if (onDamage === undefined) return undefined;
  const { SalvageError } = await import("../../recovery/salvage/errors.ts");
  const { withSalvage } = await import("../../recovery/salvage/salvage.ts");

  let copy: DiskFile | undefined;
  try {
    const options = {
      path: name,
      onProgress: (_: string, done: number, total: number) => onProgress(done, total),
    };
    await withSalvage({ disk: oneFileDisk(file), clock }, options, async (salvage) => {
      if (salvage.report.damage.length === 0) return;
      if (copyPath === undefined) copy = await createTemporaryFile(disk, temporaryDirectory);
      else copy = await disk.open(copyPath, "replace");
      await salvage.writeForReading(copy);
      onDamage(name, salvage.report);
    });
    return copy;
  } catch (error) {
    await copy?.close();
    // The file cannot be salvaged. The caller then reports the damage that it has met itself.
    if (error instanceof SalvageError) return undefined;
    throw error;
  }
}
