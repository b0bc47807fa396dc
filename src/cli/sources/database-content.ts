/**
 * Decides by its content whether a path holds a database. Names are no proof where the source may
 * also be a file or a folder of keys: settings can have a file `db`, or a folder `member`.
 */
import { open } from "node:fs/promises";
import {
  listSnapshots,
  SNAPSHOTS_DIRECTORY,
  STATE_FILE,
  TIMES_DIRECTORY,
} from "../../backup/archive/layout.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { MAGIC, PAGE_HEADER_BYTES } from "../../storage/bolt/format/format.ts";
import { maybePackedFault } from "../../storage/bolt/packed-file.ts";
import { PART_NAMES } from "../../storage/data-directory/layout.ts";
import { segmentsAmong } from "../../storage/wal/segment-names.ts";
import type { Source } from "../../tools/inspect/source.ts";

/** Where the two meta pages can begin. The second one identifies a file whose first is damaged. */
const META_PAGE_OFFSETS = [0, 1024, 2048, 4096, 8192, 16_384, 32_768, 65_536];
const HEAD_BYTES = META_PAGE_OFFSETS.at(-1)! + PAGE_HEADER_BYTES + 4;

/** Whether a source on this machine has a file with bbolt's magic number, or a segment of a log. */
export async function holdsDatabase(disk: Disk, source: Source): Promise<boolean> {
  try {
    if (source.kind === "file") return await hasMagicNumber(source.path);
    if (source.kind !== "directory" && source.kind !== "archive") return false;
    const { walDir, dbPath } = source.layout;
    if (await hasSegment(disk, walDir)) return true;
    if (source.kind === "archive") return await isRealArchive(disk, source.directory);
    return (await disk.stat(dbPath))?.kind === "file" && (await hasMagicNumber(dbPath));
  } catch (error) {
    // Only root and the member's user may read a database, and its reader explains that.
    if (/^(?:EACCES|DISK_DENIED)$/.test(String((error as NodeJS.ErrnoException).code))) return true;
    throw error;
  }
}

/** An archive that has received nothing yet has no database, but it has no other files either. */
async function isRealArchive(disk: Disk, folder: string): Promise<boolean> {
  if ((await listSnapshots(disk, folder)).length > 0) return true;
  const ownNames: readonly string[] = [
    STATE_FILE,
    SNAPSHOTS_DIRECTORY,
    TIMES_DIRECTORY,
    PART_NAMES.wal,
  ];
  return (await disk.list(folder)).every(
    ({ name }) => name.startsWith(".") || ownNames.includes(name),
  );
}

async function hasSegment(disk: Disk, folder: string): Promise<boolean> {
  if ((await disk.stat(folder))?.kind !== "folder") return false;
  return segmentsAmong((await disk.list(folder)).map(({ name }) => name)).length > 0;
}

async function hasMagicNumber(path: string): Promise<boolean> {
  await using file = await open(path);
  const { buffer } = await file.read(Buffer.alloc(HEAD_BYTES));
  // The reader of databases tells how to unpack such a file.
  if (maybePackedFault(buffer) !== undefined) return true;
  return META_PAGE_OFFSETS.some(
    (offset) => buffer.readUInt32LE(offset + PAGE_HEADER_BYTES) === MAGIC,
  );
}
