/**
 * The files of the record. Each is named after the index of its first entry, in 16 hexadecimal
 * digits: `00000000000003e8.outcomes`. It describes the entries up to the next file's index. If it
 * has later entries too, the member has applied them again after a crash, and the next file
 * counts.
 */
import { hexText } from "../../base/binary/text.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";

const NAME_PATTERN = /^([0-9a-f]{16})\.outcomes$/;

export function recordPathOf(directory: string, firstIndex: number): string {
  return joinPath(directory, `${hexText(firstIndex, 16)}.outcomes`);
}

/** Returns the index in the name of a file of the record, or undefined for any other name. */
export function parseRecordName(name: string): number | undefined {
  const digits = NAME_PATTERN.exec(name)?.[1];
  if (digits === undefined) return undefined;
  const firstIndex = Number.parseInt(digits, 16);
  return Number.isSafeInteger(firstIndex) ? firstIndex : undefined;
}

/** Returns the first index of each file, in ascending order. A missing directory has no files. */
export async function listRecordFiles(disk: Disk, directory: string): Promise<number[]> {
  try {
    const entries = await disk.list(directory);
    return entries.flatMap(({ name, kind }) =>
      kind === "file" ? (parseRecordName(name) ?? []) : [],
    );
  } catch (error) {
    if (error instanceof DiskError && error.code === "DISK_NOT_FOUND") return [];
    throw error;
  }
}
