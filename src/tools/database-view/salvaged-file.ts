/** A temporary copy of what is left of a damaged database, for commands that only read. */
import { WireError } from "../../base/binary/wire.ts";
import type { OnProgress } from "../../storage/bolt/check/check.ts";
import { BoltError } from "../../storage/bolt/errors.ts";
import { MvccError } from "../../storage/mvcc/errors.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import type { SalvageReport } from "../../recovery/salvage/report.ts";
import { oneFileDisk } from "./one-file-disk.ts";
import { createTemporary } from "./temporary-file.ts";

/** Called when a damaged file is read, with its name and with what is missing or in doubt. */
export type OnDamage = (name: string, report: SalvageReport) => void;

interface SalvagedFileDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly temporaryFolder: string;
  readonly onDamage?: OnDamage;
}

/** Whether reading failed because of what is in the file. */
export function isDamage(error: unknown): boolean {
  if (error instanceof BoltError) {
    return (
      error.code !== "BOLT_LOCKED" && error.code !== "BOLT_CLOSED" && error.code !== "BOLT_VERSION"
    );
  }
  return (
    error instanceof WireError || (error instanceof MvccError && error.code === "MVCC_CORRUPT")
  );
}

/**
 * Writes the copy, and tells `onDamage`. Undefined without `onDamage`, and if the file has no
 * damaged page or no readable one.
 *
 * @param target path of the copy; without it the copy has no name
 * @throws DiskError
 */
export async function maybeSalvage(
  { disk, clock, temporaryFolder, onDamage }: SalvagedFileDependencies,
  name: string,
  file: DiskFile,
  onProgress: OnProgress = () => undefined,
  target?: string,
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
      copy = await (target === undefined
        ? createTemporary(disk, temporaryFolder)
        : disk.open(target, "replace"));
      await salvage.writeForReading(copy);
      onDamage(name, salvage.report);
    });
    return copy;
  } catch (error) {
    await copy?.close();
    if (error instanceof SalvageError) return undefined;
    throw error;
  }
}
