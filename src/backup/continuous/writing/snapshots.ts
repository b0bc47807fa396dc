/**
 * The three steps in which a snapshot gets into the backup:
 *
 * 1. `copySource` copies the member's `db` to a local file. While a member sends its `db`, it
 *    cannot reuse the pages that become free, and that must not last as long as a slow upload
 *    takes.
 * 2. `uploadSnapshot` compresses, encrypts and uploads that file. Readers still ignore the object.
 * 3. `commitSnapshot` writes the manifest. Only then do readers use the snapshot.
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import { hexOfBytes } from "../../../base/binary/text.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { mebibytes } from "../../../base/units.ts";
import type { Digest } from "../../../recovery/restore/snapshot-file.ts";
import { databasePoint } from "../../../storage/data-directory/database-facts.ts";
import { withDatabaseFile } from "../../../storage/data-directory/database-file.ts";
import type { BackupSource } from "../../service/contract.ts";
import { BackupError } from "../../service/errors.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { DIGEST_BYTES } from "../format/frame.ts";
import { manifestKey, shortIdOf, snapshotKey, type SnapshotName } from "../format/keys.ts";
import type { Manifest, TimelineRecord } from "../format/records.ts";
import { writeRecord } from "../reading/objects.ts";
import type { Pace } from "./pacer.ts";

const CHUNK_BYTES = mebibytes(1);

/** A `db` in a local file. */
export interface DatabaseCopy {
  readonly path: string;
  /** The size of the database, without the unused space at the end of its file. */
  readonly bytes: number;
  /** The last entry that the database includes, which is its consistent index. */
  readonly index: number;
  readonly revision: number;
  /** When the copy was complete, in milliseconds since 1970. */
  readonly at: number;
}

/** A snapshot whose data is in the bucket, with the manifest that `commitSnapshot` writes. */
export interface UploadedSnapshot {
  readonly timeline: number;
  readonly name: SnapshotName;
  readonly manifest: Manifest;
}

/** Where the log continues after a snapshot. */
export interface FramePosition {
  /** The first frame that can have an entry after the snapshot. */
  readonly sequence: number;
  /** The `Position.logBytes` near that frame. */
  readonly logBytes: number;
}

/** The position of a timeline's first snapshot. */
export const FIRST_POSITION: FramePosition = { sequence: 1, logBytes: 0 };

/**
 * Copies the member's `db` to `path`. The caller removes the file, also after an error.
 *
 * @throws BackupError, DiskError, or an error of the source
 */
export async function copySource(
  dependencies: BackupDependencies,
  source: BackupSource,
  path: string,
  pace: Pace,
): Promise<DatabaseCopy> {
  const file = await dependencies.disk.open(path, "replace");
  try {
    const digest = dependencies.sha256();
    let writtenBytes = 0;
    for await (const part of source.snapshot()) {
      // The stream may end with the SHA-256 of `db`, as that of etcd's `Snapshot` call does.
      const isDigest = part.length === DIGEST_BYTES;
      if (isDigest) {
        if (equalBytes(part, digest.digest())) break;
        throw new BackupError(
          "BACKUP_SOURCE_FAILED",
          `the SHA-256 of the snapshot of ${writtenBytes} bytes does not match`,
        );
      }
      digest.update(part);
      await file.write([part], writtenBytes);
      writtenBytes += part.length;
      await pace(part.length);
    }
  } finally {
    await file.close();
  }
  return describeCopy(dependencies, path);
}

/** Reads the size, the index and the revision of a local `db`, and dates it with the present time. */
export function describeCopy(
  dependencies: BackupDependencies,
  path: string,
): Promise<DatabaseCopy> {
  return withDatabaseFile(dependencies, path, (transaction) => {
    const { consistentIndex: index, revision } = databasePoint(transaction);
    const at = Math.floor(dependencies.clock.wallNow());
    return { path, bytes: transaction.sizeBytes, index, revision, at };
  });
}

/** Packs a local copy, and uploads it as a snapshot of the timeline that `record` describes. */
export async function uploadSnapshot(
  { disk, store, codec, sha256 }: BackupDependencies,
  record: TimelineRecord,
  copy: DatabaseCopy,
  { sequence, logBytes }: FramePosition,
  pace: Pace,
): Promise<UploadedSnapshot> {
  const { index, revision, at } = copy;
  const name = { index, revision, sequence, at, shortTimelineId: shortIdOf(record.id) };
  const file = await disk.open(copy.path, "read");
  try {
    // The manifest describes the stored bytes, so they are counted and hashed as they pass.
    const storedDigest = sha256();
    let storedBytes = 0;
    let recipientsId: string | undefined;
    async function* packedParts(): AsyncGenerator<Uint8Array> {
      // The keys may change at any time, so they are noted right when the packing begins.
      recipientsId = codec.recipientsId;
      for await (const part of codec.pack(snapshotFileParts(file, copy.bytes, sha256(), pace))) {
        storedDigest.update(part);
        storedBytes += part.length;
        yield part;
      }
    }

    const isEncrypted = codec.encrypts;
    const plainBytes = copy.bytes + DIGEST_BYTES;
    await store.write(snapshotKey(record.number, name, isEncrypted), packedParts(), plainBytes);

    const manifest = {
      timeline: record,
      index,
      isEncrypted,
      recipientsId,
      bytes: storedBytes,
      sha256: hexOfBytes(storedDigest.digest()),
      plainBytes,
      logBytes,
    };
    return { timeline: record.number, name, manifest };
  } finally {
    await file.close();
  }
}

/** Writes the manifest, which completes the snapshot. The call can be repeated. */
export async function commitSnapshot(
  { store }: BackupDependencies,
  { timeline, name, manifest }: UploadedSnapshot,
): Promise<void> {
  await writeRecord(store, manifestKey(timeline, name), manifest);
}

/**
 * Yields the database and then its SHA-256, which is the form that `etcdutl snapshot restore`
 * accepts. A part is valid until the next part is requested.
 */
async function* snapshotFileParts(
  file: DiskFile,
  databaseBytes: number,
  digest: Digest,
  pace: Pace,
): AsyncGenerator<Uint8Array> {
  const buffer = new Uint8Array(Math.min(databaseBytes, CHUNK_BYTES));
  for (let offset = 0; offset < databaseBytes; offset += buffer.length) {
    const readBytes = await file.read(buffer, offset);
    const chunk = buffer.subarray(0, Math.min(databaseBytes - offset, readBytes));
    digest.update(chunk);
    yield chunk;
    await pace(chunk.length);
  }
  yield digest.digest();
}
