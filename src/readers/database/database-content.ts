/**
 * Decides whether the path that `walnut import` or `walnut diff` is to read holds a database.
 *
 * These commands also accept a directory in which each file is a key, and such a directory may
 * happen to have a file `db` or a directory `member`. So the content decides, and not the names.
 *
 * An archive is a backup that consists of copies of snapshots and WAL segments.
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
import type { Source } from "../source/source.ts";

/**
 * The offsets at which a meta page can begin: the first page at 0, and the second page at any page
 * size. The second meta page identifies a file whose first page is damaged.
 */
const META_PAGE_OFFSETS = [0, 1024, 2048, 4096, 8192, 16_384, 32_768, 65_536];
const MAGIC_BYTES = 4;
const HEAD_BYTES = META_PAGE_OFFSETS.at(-1)! + PAGE_HEADER_BYTES + MAGIC_BYTES;

/** The names that an archive has at its top level. */
const ARCHIVE_NAMES: readonly string[] = [
  STATE_FILE,
  SNAPSHOTS_DIRECTORY,
  TIMES_DIRECTORY,
  PART_NAMES.wal,
];

/**
 * Whether a source on this machine has a file with bbolt's magic number or a WAL segment, or is an
 * archive by its content, too (`isRealArchive`).
 */
export async function holdsDatabase(disk: Disk, source: Source): Promise<boolean> {
  try {
    if (source.kind === "file") return await hasMagicNumber(source.path);
    if (source.kind !== "directory" && source.kind !== "archive") return false;

    const { walDir, dbPath } = source.layout;
    if (await hasSegment(disk, walDir)) return true;
    if (source.kind === "archive") return await isRealArchive(disk, source.directory);
    return (await disk.stat(dbPath))?.kind === "file" && (await hasMagicNumber(dbPath));
  } catch (error) {
    // Only root and the member's user may read a database. So a denied path counts as a database,
    // and the reader of databases then explains the missing permission.
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EACCES" || code === "DISK_DENIED") return true;
    throw error;
  }
}

/**
 * Whether a directory that looks like an archive is one: it has a snapshot, or has nothing but
 * hidden files and `ARCHIVE_NAMES`. An archive that has received nothing yet has no database, but
 * it has no foreign files either.
 */
async function isRealArchive(disk: Disk, directory: string): Promise<boolean> {
  if ((await listSnapshots(disk, directory)).length > 0) return true;
  const entries = await disk.list(directory);
  return entries.every(({ name }) => name.startsWith(".") || ARCHIVE_NAMES.includes(name));
}

async function hasSegment(disk: Disk, directory: string): Promise<boolean> {
  if ((await disk.stat(directory))?.kind !== "folder") return false;
  const entries = await disk.list(directory);
  return segmentsAmong(entries.map(({ name }) => name)).length > 0;
}

async function hasMagicNumber(path: string): Promise<boolean> {
  await using file = await open(path);
  const { buffer } = await file.read(Buffer.alloc(HEAD_BYTES));
  // A packed file, such as a gzip file, counts, too. Opening it as a database then fails with an
  // error that explains how to unpack it.
  if (maybePackedFault(buffer) !== undefined) return true;
  return META_PAGE_OFFSETS.some(
    (offset) => buffer.readUInt32LE(offset + PAGE_HEADER_BYTES) === MAGIC,
  );
}
