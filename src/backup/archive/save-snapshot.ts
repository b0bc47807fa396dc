/** Saves a snapshot of a running server in the archive: the file that `snapshot save` writes, named after its content. */
import { mebibytes } from "../../base/units.js";
import { readDatabasePoint } from "../../storage/data-directory/index.js";
import { joinPath, type Clock, type Disk, type DiskFile, type Log } from "../../base/platform/index.js";
import { ArchiveError } from "./errors.js";
import { snapshotName, SNAPSHOTS_FOLDER, UNFINISHED, type SnapshotName } from "./layout.js";
import type { Throttle } from "./throttle.js";

const DIGEST_BYTES = 32;
/** Bytes that are gathered before they are written. */
const WRITE_BYTES = mebibytes(1);

/** Calculates a SHA-256. */
export interface Digest {
  update(bytes: Uint8Array): void;
  digest(): Uint8Array;
}

export interface SnapshotDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
  readonly sha256: () => Digest;
}

/**
 * Writes a snapshot and gives it its name when it is complete, correct and durable.
 *
 * @param parts the database file in parts, then its SHA-256, as the Maintenance API sends them
 * @throws ArchiveError `ARCHIVE_SNAPSHOT_INVALID`
 */
export async function saveSnapshot(
  d: SnapshotDependencies,
  archive: string,
  parts: AsyncIterable<Uint8Array>,
  throttle: Throttle,
): Promise<SnapshotName> {
  const folder = joinPath(archive, SNAPSHOTS_FOLDER);
  const temporary = joinPath(folder, `incoming${UNFINISHED}`);
  const file = await d.disk.open(temporary, "replace");
  try {
    await receive(file, parts, d.sha256(), throttle);
    await file.sync();
  } finally {
    await file.close();
  }
  const { consistentIndex: index, storedRevision: revision } = await readDatabasePoint(d, temporary);
  const name = snapshotName(index, revision);
  await d.disk.rename(temporary, joinPath(folder, name.name));
  await d.disk.syncFolder(folder);
  return name;
}

async function receive(
  file: DiskFile,
  parts: AsyncIterable<Uint8Array>,
  hash: Digest,
  throttle: Throttle,
): Promise<void> {
  let written = 0;
  let gathered: Uint8Array[] = [];
  let gatheredBytes = 0;
  const flush = async (): Promise<void> => {
    await file.write(gathered, written);
    written += gatheredBytes;
    await throttle.spend(gatheredBytes);
    gathered = [];
    gatheredBytes = 0;
  };
  /** The last part, which is the checksum. */
  let last: Uint8Array | undefined;
  for await (const part of parts) {
    if (last !== undefined) hash.update(last);
    last = part;
    gathered.push(part);
    gatheredBytes += part.length;
    if (gatheredBytes >= WRITE_BYTES) await flush();
  }
  await flush();
  if (last?.length !== DIGEST_BYTES) {
    throw new ArchiveError(
      "ARCHIVE_SNAPSHOT_INVALID",
      `the snapshot ended after ${written} bytes, without its SHA-256`,
    );
  }
  const found = hash.digest();
  if (last.some((byte, at) => byte !== found[at])) {
    throw new ArchiveError(
      "ARCHIVE_SNAPSHOT_INVALID",
      `the SHA-256 of the snapshot of ${written} bytes does not match`,
    );
  }
}
